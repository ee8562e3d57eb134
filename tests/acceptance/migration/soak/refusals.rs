//! Old members whose settings prevent a join. The error names the cause, and the join succeeds once
//! that is corrected.

use lab::{HostSpec, Release};
use tests::{Outcome, cluster::until, shell};

use crate::migration::scene::{PKI, Scene};

#[test]
fn each_refusal_names_its_cause() -> Outcome {
    let scene = Scene::new("refusals", vec![HostSpec::new(Release::Bookworm)], "https", 1)?;
    let host = &scene.hosts()[0];
    scene.certify()?;
    let request =
        format!("openssl req -x509 -key peer.key -addext subjectAltName=IP:{}", host.address());
    shell(
        host,
        &format!(
            "cd {PKI}; {request} -subj /CN=other -out other.crt -addext basicConstraints=CA:FALSE
         {request} -subj /CN=signer -out signer.crt -CA ca.crt -CAkey ca.key"
        ),
    )?;
    let restart = |last_flag: &str| {
        shell(host, "systemctl stop old || true")?;
        let options =
            scene.options(host).into_iter().map(|(name, value)| format!("--{name}={value}"));
        let more =
            ["--data-dir=/var/lib/old", "--listen-metrics-urls=http://127.0.0.1:2381", last_flag];
        let flags: Vec<String> = options.chain(more.map(|flag| flag.replace("PKI", PKI))).collect();
        Scene::run_old(host, "3.5.21", &flags)?;
        until("the old member is healthy", || scene.get("http://127.0.0.1:2381/health", "").is_ok())
    };
    restart("--client-cert-auth=true")?;
    scene.enable_authentication()?;
    let join = scene.join() + "\nadmin_user = \"root\"";
    for (flag, reason) in [
        ("--client-cert-auth=false", "because it runs without client-cert-auth"),
        ("--trusted-ca-file=PKI/other.crt", "root to trusted-ca-file of the old members"),
        ("--cert-file=PKI/other.crt", "did not sign the member's server certificate"),
        ("--cert-file=PKI/signer.crt", "not be a CA certificate"),
        ("--peer-cert-file=PKI/other.crt", "did not sign the peer certificate"),
        ("--peer-cert-allowed-cn=old", "Remove peer-cert-allowed-cn"),
    ] {
        restart(flag)?;
        scene.expect_refusal(&join, reason)?;
    }
    restart("--client-cert-auth=true")?;
    scene.reach(Some(&join), None)?;
    scene.site.down()
}
