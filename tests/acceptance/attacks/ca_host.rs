//! Attackers on a CA host: the `etcd` user, whose certificates have the same root and all of the
//! host's names; the step-ca user; and anyone who saw a signing token that the helper used.

use std::error::Error;

use lab::{Host, HostSpec, Release};
use serde_json::{Value as Json, json};
use tests::{Outcome, Site, cluster::until};

/// `$1` serves certificate `$2` with key `$3` on the CA's port, and writes what it receives to
/// /run/$4.
const POSE: &str = r#"
sed '1,/END CERT/d' /etc/etcd/ssl/etcd-demo-1-server.crt > /run/above.crt
install -m 0666 /dev/null "/run/$4"
systemd-run --quiet --collect --unit="$4" --property=User="$1" sh -c "sleep infinity | openssl s_server -quiet \
  -accept 9000 -cert '$2' -key '$3' -cert_chain /run/above.crt > /run/$4 2>&1"
"#;

/// A certificate like step-ca's own, created with root's access.
const AS_THE_CA: &str = "
cd /etc/step-ca
/opt/bin/step certificate create main.ca.etcd.internal /root/ca.crt /root/ca.key --profile leaf \
                         --ca certs/intermediate_ca.crt --ca-key secrets/intermediate_ca_key \
                         --ca-password-file secrets/intermediate_password --no-password --insecure
";

/// Asks a freshly started step-ca, which has seen no token yet, to sign `$1`.
const REPLAY: &str = r#"
systemctl reset-failed step-ca
systemctl restart step-ca
ask() { curl --silent --cacert /etc/step-ca/certs/root_ca.crt "$@"; }
for try in $(seq 100); do ask https://127.0.0.1:9000/health > /dev/null && break; sleep 0.1; done
ask --write-out ' %{http_code}' --json "$1" https://127.0.0.1:9000/1.0/sign
"#;

/// A CSR with another key for the names in /run/seen.csr.
const OTHER_KEY: &str = r"
cd /run
said=$(openssl req -in seen.csr -noout -text)
names=$(echo $(echo $said | sed 's/.*Alternative Name: *//; s/ Signature.*//; s/IP Address/IP/g; s/, /,/g'))
openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout other.key \
  -subj /CN=demo.server.etcd.internal -addext subjectAltName=$names
";

fn pose(host: &Host, user: &str, certificate: &str, key: &str, name: &str) -> Outcome {
    host.root_text(&["systemctl", "stop", "step-ca"])?;
    host.root_text(&["sh", "-ec", POSE, "pose", user, certificate, key, name])?;
    Ok(())
}

/// The request that an impostor of the CA received, if it is complete.
fn captured(host: &Host) -> Option<Json> {
    let text = host.root_text(&["cat", "/run/witness"]).ok()?;
    let body = &text[text.find('{')?..];
    let mut values = serde_json::Deserializer::from_str(body).into_iter();
    values.next()?.ok()
}

/// The body and status of step-ca's response to a replayed request.
fn replay(host: &Host, request: &Json) -> Result<String, Box<dyn Error>> {
    let request = request.to_string();
    Ok(host.root_text(&["sh", "-ec", REPLAY, "replay", &request])?)
}

/// Prints one line for each forbidden action that succeeds for the step-ca user, `$1`.
const AS_STEP_CA: &str = r#"
for key in root_ca_key root_password provisioner_key; do
  runuser -u "$1" -- test ! -r "/etc/step-ca/secrets/$key" || echo "reads $key"
done
runuser -u "$1" -- find /etc/step-ca -writable -print 2>/dev/null || true
! runuser -u "$1" -- systemctl start systemd-tmpfiles-clean.service 2>/dev/null || echo "starts units"
"#;

/// A compromised step-ca can access its signing key and nothing else on its host.
fn step_ca_is_confined(host: &Host) -> Outcome {
    let process = host.root_text(&["systemctl", "show", "-P", "MainPID", "step-ca"])?;
    let status = host.root_text(&["cat", &format!("/proc/{process}/status")])?;
    let value = |name: &str| {
        let mut lines = status.lines().filter_map(|line| line.strip_prefix(name));
        lines.next().unwrap_or_default().trim().to_owned()
    };
    let uid = value("Uid:");
    assert!(!uid.split_whitespace().any(|uid| uid == "0"), "{status}");
    assert_eq!(value("CapBnd:"), "0000000000000000");
    // A filter blocks sockets such as the D-Bus socket.
    assert_eq!((value("NoNewPrivs:"), value("Seccomp:")), ("1".into(), "2".into()));
    let user = host.root_text(&["stat", "-c", "%U", &format!("/proc/{process}")])?;
    assert_eq!(user, "step-ca");
    let may = host.root_text(&["sh", "-ec", AS_STEP_CA, "try", &user])?;
    assert_eq!(may, "");
    Ok(())
}

#[test]
fn local_users_and_observed_tokens_cannot_impersonate_the_ca_or_get_certificates() -> Outcome {
    let site = Site::prepared("posing", vec![HostSpec::new(Release::Bookworm)])?.with_helper()?;
    site.apply()?.expect_ok();
    let host = &site.hosts()[0];

    step_ca_is_confined(host)?;

    // Any run of a timer learns the name of the CA.
    host.root_text(&["systemctl", "start", "step-renew-demo-peer.service"])?;
    let stem = "/etc/etcd/ssl/etcd-demo-1-server";
    let (certificate, key) = (format!("{stem}.crt"), format!("{stem}.key"));
    pose(host, "etcd-demo", &certificate, &key, "impostor")?;
    let printed = |name: &str| host.root_text(&["cat", &format!("/run/{name}")]);
    until("etcd presents a certificate that other clients accept", || {
        let script = "echo | openssl s_client -connect 127.0.0.1:9000 -verify_ip 127.0.0.1 \
                      -verify_return_error -CAfile /etc/step-ca/certs/root_ca.crt";
        host.root_text(&["sh", "-ec", script]).is_ok()
    })?;
    let renewal = "$(sed -n 's/^ExecStart=//p' /etc/systemd/system/step-renew-demo-peer.service) \
                   --force 2>&1";
    let renewal = format!("! {renewal}");
    let refused = host.root_text(&["sh", "-c", &renewal])?;
    assert!(refused.contains("not valid for name"), "{refused}");

    // New names need new certificates. The plan does not detect the impostor.
    site.write("main.tf", &site.with("server_sans         = [\"etcd.example\"]")?)?;
    let apply = ["apply", "-refresh=false", "-auto-approve", "-no-color"];
    let mut apply = site.start(&apply, &site.directory().join("apply.log"))?;
    until("the helper has rejected it repeatedly", || {
        printed("impostor").is_ok_and(|text| text.matches("alert").count() > 5)
    })?;
    let text = printed("impostor")?;
    assert!(!text.contains("POST"), "{text}");
    host.root_text(&["systemctl", "stop", "impostor"])?;

    // Intercepting a token requires the CA's keys.
    host.root_text(&["sh", "-ec", AS_THE_CA])?;
    pose(host, "root", "/root/ca.crt", "/root/ca.key", "witness")?;
    until("a token was captured", || captured(host).is_some())?;
    let captured = captured(host).ok_or("a request with a token")?;
    host.root_text(&["systemctl", "stop", "witness"])?;
    let request = captured["csr"].as_str().ok_or("a request")?;
    let write = ["sh", "-ec", "printf %s \"$1\" > /run/seen.csr", "write", request];
    host.root_text(&write)?;
    let other = host.root_text(&["sh", "-ec", OTHER_KEY])?;
    let mut stolen = captured.clone();
    stolen["csr"] = json!(other);
    let answer = replay(host, &stolen)?;
    assert!(answer.contains("fingerprint"), "another key: {answer}");
    let answer = replay(host, &captured)?;
    assert!(answer.ends_with("201"), "nothing else was wrong: {answer}");

    host.root_text(&["systemctl", "restart", "step-ca"])?;
    assert!(apply.wait()?.success(), "the real one signs again");
    site.expect_no_change()?;
    site.down()
}
