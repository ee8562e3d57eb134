//! The HTTP gateway serves its own cluster's clients and no others.

use std::error::Error;

use lab::{Host, HostSpec, Release};
use tests::{Outcome, Site, cluster::while_writing, page::demo_code};

const GUIDE: &str = "docs/guides/clients.md";
const ENABLED: &str = "http_gateway = true";
const TLS_1_3: &str = r#"extra_options = { tls-min-version = "TLS1.3" }"#;

/// The certificate of the guide, and those of the first member, without their extensions.
const CLIENT: &str = "/etc/etcd-client/ssl/etcd-demo-client";
const MEMBER: &str = "/etc/etcd/ssl/etcd-demo-1";

/// A second cluster under the same CA, on the first host.
const SIBLING: &str = r#"
resource "etcd_cluster" "other" {
  name        = "other"
  issuer      = etcd_step_ca.main.issuer
  nodes       = { "1" = { host = var.hosts[0] } }
  client_port = 2479
  peer_port   = 2480
}
"#;

/// Reads the key `foo` on `host` with the certificate at `stem`. Returns the response or curl's
/// error.
pub(crate) fn read(host: &Host, stem: &str, options: &str) -> Result<String, Box<dyn Error>> {
    curl(host, stem, "kv/range", &format!(r#"-d '{{"key":"Zm9v"}}' {options}"#))
}

fn curl(host: &Host, stem: &str, path: &str, options: &str) -> Result<String, Box<dyn Error>> {
    let script = format!(
        "curl -sS -m 10 --cacert /etc/etcd/ssl/root_ca.crt --cert {stem}.crt --key {stem}.key \
         {options} https://127.0.0.1:2379/v3/{path} 2>&1 || true"
    );
    Ok(host.root_text(&["sh", "-c", &script])?)
}

#[track_caller]
fn expect(response: &str, words: &str) {
    assert!(response.contains(words), "no {words:?} in {response:?}");
}

/// With TLS 1.2, curl receives the server's alert during the handshake, and so always reports it.
fn expect_rejected(host: &Host, stem: &str) -> Outcome {
    expect(&read(host, stem, "--tls-max 1.2")?, "alert bad certificate");
    Ok(())
}

/// A CA and a cluster with the gateway on the first host. `ca` names the cluster's issuer.
fn single(site: &Site, ca: &str, lines: &str) -> String {
    let (head, address) = (site.head(), site.hosts()[0].address());
    format!(
        r#"{head}
resource "etcd_step_ca" "main" {{
  name        = "main"
  nodes       = {{ "1" = {{ host = "{address}" }} }}
  active_node = "1"
}}
resource "etcd_cluster" "demo" {{
  name   = "demo"
  issuer = etcd_step_ca.{ca}.issuer
  nodes  = {{ "1" = {{ host = "{address}" }} }}
  {ENABLED}
  {lines}
}}
"#
    )
}

/// Certificates without a common name. Two of them have additional names.
const NAMELESS: &str = r#"
resource "etcd_client_certificate" "http" {
  for_each         = { plain = [], dns = ["app.example"], ip = ["192.0.2.1"] }
  name             = each.key
  cluster          = etcd_cluster.demo.cluster
  common_name      = ""
  sans             = each.value
  ca_file          = "/etc/http/${each.key}-ca.crt"
  certificate_file = "/etc/http/${each.key}.crt"
  key_file         = "/etc/http/${each.key}.key"
}
"#;

mod soak {
    use super::*;

    #[test]
    fn the_gateway_survives_drift_another_user_and_a_ca_rotation() -> Outcome {
        const NEXT: &str = r#"
resource "etcd_step_ca" "next" {
  name        = "next"
  nodes       = { "1" = { host = "ADDRESS" } }
  active_node = "1"
}
"#;
        let site = Site::new("anchors", vec![HostSpec::new(Release::Bookworm); 2])?;
        let (host, client) = (&site.hosts()[0], format!("{MEMBER}-client"));
        let next = NEXT.replace("ADDRESS", &site.hosts()[1].address().to_string());
        let apply = |ca: &str, lines: &str| -> Outcome {
            site.write("main.tf", &(single(&site, ca, lines) + &next))?;
            site.apply()?.expect_ok();
            expect(&read(host, &client, "")?, "cluster_id");
            site.expect_no_change()
        };
        site.write("main.tf", &site.head())?;
        site.init()?;
        apply("main", "")?;

        let defragment =
            "/opt/etcd-node/current/etcd-node defragment /etc/etcd/etcd-demo-1-conf.yaml";
        expect(&host.root_text(&["sh", "-ec", defragment])?, "not needed");

        let damage =
            format!("rm {MEMBER}-gateway.pem; cp /etc/etcd/ssl/root_ca.crt {MEMBER}-gateway-*.crt");
        host.root_text(&["sh", "-ec", &damage])?;
        let plan = site.plan()?;
        plan.expect_output("etcd-demo-1-gateway.pem is missing");
        plan.expect_output("-anchors.crt was edited");
        apply("main", "")?;
        expect_rejected(host, &format!("{MEMBER}-server"))?;

        let user = r#"user = "etcd-renamed""#;
        apply("main", user)?;
        let keep = format!("cp {client}.crt /root/former.crt; cp {client}.key /root/former.key");
        host.root_text(&["sh", "-ec", &keep])?;
        apply("next", user)?;
        expect(&read(host, "/root/former", "--tls-max 1.2")?, "alert");
        site.down()
    }

    #[test]
    fn a_request_without_a_token_has_no_user_in_any_version() -> Outcome {
        let site = Site::new("tokens", vec![HostSpec::new(Release::Bookworm)])?;
        let (host, plain) = (&site.hosts()[0], "/etc/http/plain");
        let enabled = single(&site, "main", "") + NAMELESS;
        site.write("main.tf", &enabled.replace(ENABLED, ""))?;
        site.init()?;
        site.apply()?.expect_ok();
        host.root_text(&["cp", "-r", "/etc/http", "/root/named"])?;
        site.write("main.tf", &enabled)?;
        let refused = site.plan()?;
        assert_eq!(refused.code, 1, "{refused}");
        refused.expect_output("sans cannot be used with http_gateway");
        let certificates = NAMELESS.replace("each.value", "null");
        // Whichever of the member's own certificates the gateway presented, it would be an
        // administrator.
        for user in ["root", "demo.client.etcd.internal", "demo.server.etcd.internal"] {
            let member = site.member(1);
            member.etcdctl(&["user", "add", &format!("{user}:password")])?;
            member.etcdctl(&["user", "grant-role", user, "root"])?;
        }
        site.member(1).etcdctl(&["auth", "enable"])?;

        for version in ["3.5.37", "3.6.18", "3.7.5"] {
            let lines = format!("version = \"{version}\"");
            site.write("main.tf", &(single(&site, "main", &lines) + &certificates))?;
            site.apply()?.expect_ok();
            // etcd ignores the common name of the gateway's certificate only if the request has
            // this header.
            expect(&read(host, plain, "-H 'Accept: */*'")?, "user name is empty");
            expect(&read(host, plain, "-H Accept:")?, "permission denied");
            let login = r#"-d '{"name":"root","password":"password"}'"#;
            let login = curl(host, plain, "auth/authenticate", login)?;
            let session: serde_json::Value = serde_json::from_str(&login)?;
            let token = session["token"].as_str().ok_or(login.as_str())?;
            let header = format!("-H 'Authorization: {token}'");
            expect(&read(host, plain, &header)?, "cluster_id");
            expect(&read(host, &format!("{MEMBER}-client"), &header)?, "CommonName");
            for stem in ["/root/named/dns", "/root/named/ip", &format!("{MEMBER}-server")] {
                expect_rejected(host, stem)?;
            }
        }
        site.down()
    }

    #[test]
    fn switching_the_gateway_and_tls_1_3_loses_no_write_and_admits_no_other_cluster() -> Outcome {
        let site =
            Site::prepared("gateway", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
        let certificate = demo_code(GUIDE, "### Use curl", "terraform")?.concat();
        site.write("clients.tf", &(certificate + SIBLING))?;
        let (on, off) = (site.with(ENABLED)?, site.with(TLS_1_3)?);
        site.apply()?.expect_ok();
        let (host, members) = (&site.hosts()[0], [1, 2, 3].map(|key| site.member(key)));
        expect(&read(host, CLIENT, "--tls-max 1.2")?, "404");

        site.write("main.tf", &on)?;
        while_writing(&members, || {
            let apply = site.apply()?;
            apply.expect_ok();
            apply.expect_output("Lose access: client certificates with additional names");
            Ok(())
        })?;
        site.expect_no_change()?;
        let commands = demo_code(GUIDE, "### Use curl", "shell")?.concat();
        for host in site.hosts() {
            expect(&host.root_text(&["sh", "-ec", &commands])?, "YmFy");
        }
        for role in ["client", "server", "peer"] {
            expect_rejected(host, &format!("/etc/etcd/ssl/etcd-other-1-{role}"))?;
        }
        expect_rejected(host, &format!("{MEMBER}-server"))?;
        expect_rejected(host, &format!("{MEMBER}-peer"))?;

        site.write("main.tf", &off)?;
        while_writing(&members, || site.apply().map(|apply| apply.expect_ok()))?;
        site.expect_no_change()?;
        expect(&read(host, CLIENT, "--tlsv1.3")?, "404");
        expect(&read(host, CLIENT, "--tls-max 1.2")?, "alert protocol version");
        host.root_text(&["test", "!", "-e", &format!("{MEMBER}-gateway.pem")])?;
        site.down()
    }
}
