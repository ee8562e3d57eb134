//! Follows the certificate guide verbatim, including a user who requests more than it allows.

use std::{error::Error, fs};

use lab::{Host, HostSpec, Release};
use tests::{Outcome, Site, page::demo_code};

use crate::pki::renewal::forced;

pub(crate) const GUIDE: &str = "docs/guides/certificates.md";
const HELPER: &str = "/opt/etcd-node/current/etcd-node";

/// Runs a script in the home of a user.
fn shell(host: &Host, user: &str, script: &str) -> Result<String, Box<dyn Error>> {
    let script = format!("cd; PATH=$PATH:/opt/bin\n{script}");
    Ok(host.root_text(&["runuser", "-u", user, "--", "sh", "-ec", &script])?)
}

#[track_caller]
fn expect_refused(host: &Host, user: &str, script: &str, words: &str) {
    let reported = shell(host, user, script).expect_err(script).to_string();
    assert!(reported.contains(words), "{reported}");
}

#[test]
fn client_certificates_are_valid_for_one_cluster_only() -> Outcome {
    let mut site =
        Site::prepared("people", vec![HostSpec::new(Release::Bookworm)])?.with_helper()?;
    let programs = lab::peers::program::Program::newest("etcd")?.ensure(&lab::Home::open()?)?;
    site.environment.push(("PATH", format!("{}:/usr/bin:/bin", programs.display()).into()));
    let host = &site.hosts()[0];
    shell(host, "root", "useradd -m ada; useradd -m eve")?;
    let plain = fs::read_to_string(site.directory().join("main.tf"))?;
    let ca = "resource \"etcd_step_ca\" \"main\" {\n";
    let may_issue = demo_code(GUIDE, "## Certificates for operators", "terraform")?.concat();
    site.write("main.tf", &plain.replace(ca, &format!("{ca}{may_issue}")))?;
    site.write("run.tf", &demo_code(GUIDE, "## Certificates for CI", "terraform")?.concat())?;
    site.apply()?.expect_ok();
    keeps_no_key(&site)?;

    let commands = demo_code(GUIDE, "## Certificates for operators", "shell")?
        .concat()
        .replace("ssh 10.0.1.10 ", "");
    let commands = commands.replace("10.0.1.10", &host.address().to_string());
    assert_eq!(shell(host, "ada", &commands)?, "greeting\nhello");
    shell(
        host,
        "root",
        "visudo -c; grep '\"ada\",\"call\":\"issue\"' /var/lib/etcd-node/log.jsonl",
    )?;
    gets_no_more(&site)?;

    let timers =
        shell(host, "root", &demo_code(GUIDE, "## Renew certificates", "shell")?.concat())?;
    assert!(timers.contains("3 timers listed"), "{timers}");
    meets_faults_at_renewal(host)?;
    shell(host, "root", "echo 'eve ALL=ALL' >> /etc/sudoers.d/etcd-issue-main")?;
    site.write("main.tf", &plain)?;
    site.write(
        "main.tf",
        &site.with(&demo_code(GUIDE, "## Renew certificates", "terraform")?.concat())?,
    )?;
    let apply = site.apply()?;
    apply.expect_ok();
    apply.expect_output("/etc/sudoers.d/etcd-issue-main was edited");
    apply.expect_output("etcd-demo-1-peer.crt is not a certificate");
    apply.expect_output("does not match its key /etc/etcd/ssl/etcd-demo-1-client.key");
    expect_refused(host, "ada", &commands, "password is required");
    site.member(1).etcdctl(&["endpoint", "health"])?;
    site.expect_no_change()?;
    site.destroy()?.expect_ok();
    site.down()
}

/// Neither the state, nor a saved plan, nor a log has the key of an ephemeral certificate.
fn keeps_no_key(site: &Site) -> Outcome {
    let log = site.directory().join("trace.log");
    let plan = site
        .command(&["plan", "-detailed-exitcode", "-out=saved"])?
        .env("TF_LOG", "trace")
        .env("TF_LOG_PATH", &log)
        .output()?;
    tests::Run::from(plan).expect_ok();
    let log = fs::read_to_string(log)?;
    assert!(log.contains("OpenEphemeralResource"), "a plan opens it");
    let state = fs::read_to_string(site.directory().join("terraform.tfstate"))?;
    for text in [log, state, site.run(&["show", "-json", "saved"])?.text] {
        assert!(text.contains("etcd_cluster") && !text.contains("PRIVATE KEY"));
    }
    Ok(())
}

/// Ada has a rule for the cluster, and Eve has none.
fn gets_no_more(site: &Site) -> Outcome {
    let host = &site.hosts()[0];
    let own = "issue --cluster demo --ca main";
    for (user, words) in [
        ("eve", own),
        ("ada", "issue --cluster other --ca main"),
        ("ada", "issue --cluster demo --ca other"),
        ("ada", "issue --cluster demo --ca main --cluster other"),
        ("ada", "serve 0"),
    ] {
        expect_refused(host, user, &format!("sudo -n {HELPER} {words}"), "password is required");
    }
    expect_refused(host, "eve", &format!("{HELPER} {own} < /dev/null"), "ermission denied");
    let issue = format!("sudo -n {HELPER} {own}");
    expect_refused(
        host,
        "ada",
        &format!("{issue} < /dev/zero"),
        "not a PEM certificate signing request",
    );
    let unknown = format!("{HELPER} issue --cluster other --ca main < /dev/null");
    expect_refused(host, "root", &unknown, "has no client name registered for cluster other");

    // She requests certificates as etcd's root user, as a member and as a CA.
    let state = site.state("etcd_cluster.demo")?;
    let client = state["cluster"]["client_name"].as_str().ok_or("a name")?;
    let peer = client.replace(".client.", ".peer.");
    let greedy = format!(
        "openssl req -new -key demo.key -subj /CN=root -addext subjectAltName=DNS:{peer} -addext \
         basicConstraints=CA:TRUE | {issue} > demo.pem; step certificate inspect --format json \
         demo.pem"
    );
    let got: serde_json::Value = serde_json::from_str(&shell(host, "ada", &greedy)?)?;
    assert_eq!(got["subject_dn"], "CN=demo.client.etcd.internal");
    assert_eq!(got["extensions"]["subject_alt_name"], serde_json::json!({ "dns_names": [client] }));
    assert!(got["extensions"]["basic_constraints"].is_null(), "{got}");
    assert_eq!(got["validity"]["length"], 3660);
    let curl = format!(
        "curl -sS --fail --cacert demo.pem --cert demo.pem --key demo.key https://{}",
        host.address()
    );
    shell(host, "ada", &format!("{curl}:2379/version"))?;
    expect_refused(host, "ada", &format!("{curl}:2380/version"), "curl: (");
    expect_refused(host, "ada", &format!("{curl}:9000/1.0/renew -X POST"), "error: 401");
    Ok(())
}

/// Puts the certificates on a disk that is full, for the script that follows in the same mount
/// namespace.
const FULL: &str = "
mount -t tmpfs -o size=256k none /mnt
cp -a /etc/etcd/ssl/. /mnt
mount --bind /mnt /etc/etcd/ssl
cat /dev/zero > /mnt/filler 2> /dev/null || true
";

/// A full disk changes nothing. Leaves a certificate and a key half written, for an apply to
/// replace.
fn meets_faults_at_renewal(host: &Host) -> Outcome {
    let renew = forced("step-renew-demo-peer");
    let files = "find /mnt -type f | sort | xargs cksum";
    let script = format!(
        "{FULL} before=$({files}); if {renew} 2>&1; then exit 1; fi; test \"$({files})\" = \
         \"$before\"; rm /mnt/filler; {renew}"
    );
    let reported = host.root_text(&["unshare", "--mount", "sh", "-ec", &script])?;
    assert!(reported.contains("No space left") && reported.contains("\nrenewed "), "{reported}");

    // A power cut before the rename leaves this, from a process that cannot exist.
    let left = "/etc/etcd/ssl/.etcd-demo-1-peer.crt.99999999.0.etcd-node-new";
    shell(host, "root", &format!("echo half > {left}; {renew}; test ! -e {left}"))?;
    for (role, file) in [("peer", "crt"), ("client", "key")] {
        let renew = forced(&format!("step-renew-demo-{role}"));
        let script = format!("truncate -s 100 /etc/etcd/ssl/etcd-demo-1-{role}.{file}; {renew}");
        expect_refused(host, "root", &script, "The next apply issues a new certificate");
    }
    Ok(())
}
