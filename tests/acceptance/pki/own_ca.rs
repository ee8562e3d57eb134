//! A cluster under a step-ca that was set up with the `step` CLI.

use lab::{HostSpec, Release};
use tests::{Outcome, Site, page::code};

const GUIDE: &str = "docs/guides/own-ca.md";

/// Sets up a CA at an address, and prints the fingerprint of its root.
const SET_UP: &str = "
umask 077
export STEPPATH=/root/corp PATH=/opt/bin:$PATH
printf s3cret > /root/password
step ca init --name Corp --dns \"$1\" --address :8443 --provisioner admin --password-file \
                      /root/password --provisioner-password-file /root/password --deployment-type \
                      standalone > /dev/null 2>&1
systemd-run --quiet --unit corp-ca /opt/bin/step-ca --password-file /root/password \
                      /root/corp/config/ca.json
step certificate fingerprint /root/corp/certs/root_ca.crt
";

#[test]
fn a_cluster_uses_an_external_ca() -> Outcome {
    let site = Site::new("own-ca", vec![HostSpec::new(Release::Bookworm); 2])?.with_helper()?;
    let [first, second] = site.hosts() else {
        return Err("two hosts".into());
    };
    // It installs the binaries.
    let ca = format!(
        r#"{}
resource "etcd_step_ca" "other" {{
  name        = "other"
  nodes       = {{ "1" = {{ host = "{}" }} }}
  active_node = "1"
}}
"#,
        site.head(),
        first.address()
    );
    site.write("main.tf", &ca)?;
    site.init()?;
    site.apply()?.expect_ok();
    let address = first.address().to_string();
    let root = first.root_text(&["sh", "-ec", SET_UP, "sh", &address])?;

    // Follows the guide.
    let cluster = code(GUIDE, "### Configure the issuer", "terraform")?.concat();
    let (before, rest) = cluster.split_once("root_fingerprint = \"").ok_or("a root")?;
    let (_, after) = rest.split_once('"').ok_or("its end")?;
    let cluster = format!("{before}root_fingerprint = \"{}\"{after}", root.trim());
    let cluster = cluster.replace("ca.example", &address);
    let cluster = cluster.replace("10.0.1.11", &second.address().to_string());

    let apply = |password: &str| {
        let password = format!("provisioner_password={password}");
        site.run(&["apply", "-auto-approve", "-no-color", "-var", &password])
    };
    let mistaken = cluster.replace(root.trim(), &"0".repeat(64));
    site.write("main.tf", &format!("{ca}{mistaken}"))?;
    apply("s3cret")?.expect_output("Check urls and root_fingerprint in issuer");
    site.write("main.tf", &format!("{ca}{cluster}"))?;
    let refused = apply("wrong")?;
    assert_eq!(refused.code, 1, "{refused}");
    refused.expect_output("the password does not decrypt its key");
    assert!(!refused.text.contains("consumers.json"), "{refused}");
    let client = code(GUIDE, "### Issue client certificates", "terraform")?.concat();
    site.write("client.tf", &client.replace("10.0.1.21", &address))?;
    apply("s3cret")?.expect_ok();
    let files = "/etc/etcd-client/ssl/etcd-k8s";
    let renew_and_connect = format!(
        "/opt/etcd-node/current/etcd-node renew --force --certificate {files}-client.crt --key \
         {files}-client.key --issuer /etc/etcd/issuers/corp.json
         curl -fsS --cacert {files}-ca.crt --cert {files}-client.crt --key {files}-client.key \
         https://{}:2379/health",
        second.address()
    );
    first.root_text(&["sh", "-ec", &renew_and_connect])?;
    let stem = "/etc/etcd/ssl/etcd-k8s-1-client";
    let health = format!(
        "/opt/bin/etcdctl --endpoints https://127.0.0.1:2379 --cacert /etc/etcd/ssl/root_ca.crt \
         --cert {stem}.crt --key {stem}.key endpoint health"
    );
    let renew = format!(
        "/opt/etcd-node/current/etcd-node renew --force --certificate {stem}.crt --key {stem}.key \
         --issuer /etc/etcd/issuers/corp.json"
    );
    for command in [&health, &renew, &health] {
        second.root_text(&["sh", "-ec", command])?;
    }
    let plan = ["plan", "-detailed-exitcode", "-no-color", "-var", "provisioner_password="];
    let plan = site.run(&plan)?;
    assert_eq!(plan.code, 0, "{plan}");
    let state = std::fs::read_to_string(site.directory().join("terraform.tfstate"))?;
    assert!(!state.contains("s3cret"));
    site.down()
}
