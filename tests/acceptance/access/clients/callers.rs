//! Tries each kind of caller against each way to admit clients, and expects the table in
//! `docs/security.md`.

use std::{error::Error, thread};

use lab::{Host, HostSpec, Release};
use property::assert_error;
use tests::{Outcome, Site, page::code};

use crate::pki::renewal::renew_under_same_number;

const MODEL: &str = include_str!("../../../../docs/security.md");

/// The columns of the table.
const MODES: [&str; 5] = [
    "client_admission = \"cluster\"",
    "http_gateway = true",
    "client_admission = \"ca\"",
    "client_admission = \"ca\"\nhttp_gateway = true",
    "client_admission = \"password\"\nhttp_gateway = true",
];

const FORMER: &str = "--cert former.crt --key former.key";
const LOGIN: &str = "--user dashboard:a-password";

/// Rows of the table, with the credentials of such a caller.
const CALLERS: [(&str, &str); 8] = [
    ("clients that a certificate identifies", "--cert own.crt --key own.key"),
    ("withdrawn client certificates", "--cert revoked.crt --key revoked.key"),
    ("certificates of members", "--cert member.crt --key member.key"),
    ("certificates of removed members", FORMER),
    ("clients of the CA's other clusters", "--cert neighbour.crt --key neighbour.key"),
    (
        "members of the CA's other clusters",
        "--cert etcd-other-1-client.crt --key etcd-other-1-client.key",
    ),
    ("users with a password but no certificate", LOGIN),
    ("anyone who can reach the port", ""),
];

fn shell(host: &Host, script: &str) -> Result<String, Box<dyn Error>> {
    Ok(host.root_text(&["sh", "-ec", &format!("cd /root; PATH=/opt/bin:$PATH\n{script}")])?)
}

/// What a caller gets, in the words of the table.
fn access(host: &Host, credentials: &str) -> String {
    let etcdctl = format!(
        "etcdctl --endpoints https://127.0.0.1:2379 --cacert roots.crt --dial-timeout 8s \
         --command-timeout 8s {credentials}"
    );
    let script = format!(
        "exec 2>&1; {etcdctl} get /app/a && echo can-read && {etcdctl} user list && echo \
         can-administer; true"
    );
    let output = shell(host, &script).expect("the host runs");
    let signs = [
        ("can-administer", "**root**"),
        ("can-read", "user"),
        ("user name is empty", "must log in"),
        ("deadline exceeded", "rejected"),
    ];
    let found = signs.into_iter().find(|(sign, _)| output.contains(sign));
    found.map_or(output, |(_, access)| access.to_owned())
}

fn stated(caller: &str, column: usize) -> &'static str {
    let row = MODEL.lines().find_map(|line| line.strip_prefix(&format!("| {caller} |")));
    row.and_then(|row| row.split('|').nth(column)).expect("the table has the cell").trim()
}

fn http_access(host: &Host) -> Result<String, Box<dyn Error>> {
    // Without this header, etcd takes the user from the gateway's own certificate.
    let output = shell(
        host,
        "curl -s --http1.1 -m 8 --cacert roots.crt --cert nameless.crt --key nameless.key -H \
         Accept: -d '{\"key\":\"L2FwcC9h\"}' https://127.0.0.1:2379/v3/kv/range",
    )?;
    let signs = [
        ("404", "rejected"),
        ("user name is empty", "must log in"),
        ("permission denied", "must log in"),
    ];
    let found = signs.into_iter().find(|(sign, _)| output.contains(sign));
    Ok(found.map_or(output, |(_, access)| access.to_owned()))
}

#[test]
fn every_caller_gets_the_access_that_the_security_model_states() -> Outcome {
    let site = Site::new("callers", vec![HostSpec::new(Release::Bookworm); 2])?.with_helper()?;
    let [first, second] = site.hosts() else {
        return Err("two hosts".into());
    };
    let maps =
        code("docs/guides/authentication.md", "## Roles and users from variables", "terraform")?
            .concat();
    let apply = |stage: &str, mode: &str| -> Result<_, Box<dyn Error>> {
        let body = include_str!("callers.tf").replace("# MODE", mode).replace("# MAPS", &maps);
        let locals = format!(
            "locals {{\n hosts = [\"{}\", \"{}\"]\n stage = \"{stage}\"\n}}\n",
            first.address(),
            second.address()
        );
        site.write("main.tf", &format!("{}{locals}{body}", site.head()))?;
        if stage == "whole" {
            site.init()?;
        }
        let run = site.apply()?;
        run.expect_ok();
        Ok(run)
    };
    apply("whole", MODES[0])?;
    shell(
        first,
        "cp /etc/callers/* /etc/etcd/ssl/etcd-other-1-client.* .; cp \
         /etc/etcd/ssl/main-root_ca.crt roots.crt",
    )?;
    for end in ["crt", "key"] {
        shell(first, &format!("cp /etc/etcd/ssl/etcd-demo-1-client.{end} member.{end}"))?;
        std::fs::copy(
            second.root_directory().join(format!("etc/etcd/ssl/etcd-demo-2-client.{end}")),
            first.root_directory().join(format!("root/former.{end}")),
        )?;
    }
    // No plan observes these renewals.
    for stem in ["/root/former", "/root/revoked"] {
        let renew = format!(
            "/opt/etcd-node/current/etcd-node renew --force --issuer /etc/etcd/issuers/main.json \
             --certificate {stem}.crt --key {stem}.key"
        );
        shell(first, &renew)?;
    }
    let other_number = "step ca renew --force --ca-url https://127.0.0.1:9000 --root roots.crt \
                        former.crt former.key";
    assert_error(shell(first, other_number), "authorization");

    for (column, mode) in MODES.into_iter().enumerate() {
        apply("reduced", mode)?;
        let found = thread::scope(|scope| {
            let tries = CALLERS.map(|(caller, credentials)| {
                scope.spawn(move || (caller, access(first, credentials)))
            });
            tries.map(|attempt| attempt.join().expect("no panic"))
        });
        assert_eq!(
            found,
            CALLERS.map(|(caller, _)| (caller, stated(caller, column).to_owned())),
            "{mode}"
        );
        assert_eq!(http_access(first)?, stated("HTTP clients, such as Patroni", column), "{mode}");
    }
    assert_eq!(shell(second, "find /etc -name 'etcd-demo-2-*.key' -o -name 'step-renew-*'")?, "");

    apply("reduced", MODES[0])?.expect_output("Can act as root: certificates of members.");
    apply("rotated", MODES[0])?;
    renew_under_same_number(first, "step-renew-demo-peer", "/etc/etcd/ssl/etcd-demo-1-peer.crt")?;
    shell(
        first,
        "cp /etc/callers/own.* /etc/callers/nameless.* .; cp /etc/etcd/ssl/next-root_ca.crt \
         roots.crt",
    )?;
    assert_eq!([access(first, CALLERS[0].1), access(first, FORMER)], ["user", "rejected"]);

    // A new resource finds the user, and removes the password that it does not configure.
    let login = format!("--cert nameless.crt --key nameless.key {LOGIN}");
    assert_eq!(access(first, &login), "user");
    let main = std::fs::read_to_string(site.directory().join("main.tf"))?;
    site.write("main.tf", &main.replace("  password", "  # password"))?;
    site.run(&["apply", "-auto-approve", "-replace=etcd_rbac.demo"])?.expect_ok();
    assert!(access(first, &login).contains("authentication failed"));
    site.down()
}
