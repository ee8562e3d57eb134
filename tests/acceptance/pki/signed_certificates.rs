//! Certificates for clients that keep their keys to themselves.

use std::{error::Error, fs};

use lab::{Host, HostSpec, Release};
use serde_json::Value as Json;
use tests::{Outcome, Site, frozen, page::demo_code};

const GUIDE: &str = "docs/guides/certificates.md";
const CERTIFICATE: &str = "etcd_signed_certificate.app";

fn shell(host: &Host, script: &str) -> Result<String, Box<dyn Error>> {
    Ok(host.root_text(&["sh", "-ec", &format!("cd /root\n{script}")])?)
}

/// Delivers the certificate in the state to `app.crt`, and its root to `root.crt`.
pub(crate) fn deliver(site: &Site, host: &Host) -> Result<Json, Box<dyn Error>> {
    let state = site.state(CERTIFICATE)?;
    for (attribute, file) in [("certificate", "app.crt"), ("root_certificate", "root.crt")] {
        let pem = state[attribute].as_str().ok_or("PEM")?;
        shell(host, &format!("echo '{pem}' > {file}"))?;
    }
    Ok(state)
}

#[test]
fn signs_only_the_key_of_a_request_and_reissues_in_time() -> Outcome {
    let site = Site::prepared("signed", vec![HostSpec::new(Release::Bookworm)])?.with_helper()?;
    let host = &site.hosts()[0];
    let request = demo_code(GUIDE, "### Sign a request", "shell")?.concat().replace(
        "/CN=any",
        "/CN=root -addext subjectAltName=DNS:main.ca.etcd.internal -addext \
         basicConstraints=CA:TRUE",
    );
    site.write("app.csr", &shell(host, &format!("{request}cat app.csr"))?)?;
    let resource = demo_code(GUIDE, "### Sign a request", "terraform")?.concat();
    site.write("app.tf", &resource.replace("= \"app\"", "= \"root\""))?;
    site.plan()?.expect_output("Reserved common name");
    site.write("app.tf", &resource)?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    frozen::keep_resource(site.directory(), "etcd_signed_certificate")?;
    let provider = provider::EtcdProvider::new();
    tests::defaults::expect_same_when_written(&site, &provider, "etcd_signed_certificate")?;

    // A checkout on Windows, and a request that was saved with its description.
    let request = fs::read_to_string(site.directory().join("app.csr"))?;
    for saved in [request.replace('\n', "\r\n"), format!("Certificate Request:\n{request}\n")] {
        site.write("app.csr", &saved)?;
        site.expect_no_change()?;
    }

    let first = deliver(&site, host)?;
    let shown = shell(host, "openssl x509 -in app.crt -noout -text")?;
    assert!(shown.contains("Subject: CN = app\n"), "{shown}");
    for requested in ["main.ca.etcd.internal", "CA:TRUE"] {
        assert!(!shown.contains(requested), "{shown}");
    }
    let put = "/opt/bin/etcdctl --endpoints https://127.0.0.1:2379 --cacert root.crt --cert \
               app.crt --key app.key put a b";
    shell(host, put)?;
    let renew = "/opt/etcd-node/current/etcd-node renew --force --issuer \
                 /etc/etcd/issuers/main.json --certificate /root/app.crt --key /root/app.key";
    let refused = shell(host, renew).expect_err("not renewable").to_string();
    assert!(refused.contains("401 Unauthorized"), "{refused}");

    // The state as it is once two thirds of the lifetime have passed.
    let state = fs::read_to_string(site.directory().join("terraform.tfstate"))?;
    let renew_at = first["renew_at"].as_str().ok_or("a time")?;
    let aged = state.replace(renew_at, "2020-01-01T00:00:00Z");
    site.write("terraform.tfstate", &aged)?;
    let applied = site.apply()?;
    applied.expect_ok();
    applied.expect_output("renewal is due");
    let second = deliver(&site, host)?;
    assert_ne!(second["certificate"], first["certificate"]);
    assert_eq!(second["status"], "ready");
    shell(host, put)?;
    site.expect_no_change()?;

    // A replacement is killed after the revocation, so the state keeps the revoked certificate.
    let state = fs::read_to_string(site.directory().join("terraform.tfstate"))?;
    site.run(&["apply", "-auto-approve", &format!("-replace={CERTIFICATE}")])?.expect_ok();
    site.write("terraform.tfstate", &state)?;
    site.apply()?.expect_output("\"revoked\"");
    deliver(&site, host)?;
    shell(host, put)?;
    site.expect_no_change()?;
    site.down()
}
