//! A CA that a company's root certifies, and CAs that are imported. OpenSSL is the company's CA.

use lab::{
    Host, HostSpec, Release,
    bucket::{self, Bucket},
};
use property::assert_error;
use tests::{Outcome, Site, page::code};

use crate::backups::Age;

const GUIDE: &str = "docs/guides/own-ca.md";

/// The name repeats an attribute type, as those of Active Directory do.
const COMPANY_ROOT: &str = "
openssl req -x509 -newkey rsa:2048 -nodes -keyout corp-root.key -out corp-root.crt -days 3650 \
                            -subj '/DC=example/DC=corp/CN=Corp Root'
";

/// Runs a script in the company CA's directory.
fn shell(host: &Host, script: &str) -> Result<String, Box<dyn std::error::Error>> {
    let script = format!("mkdir -p /root/pki; cd /root/pki; PATH=/opt/bin:$PATH\n{script}");
    Ok(host.root_text(&["sh", "-ec", &script])?)
}

fn download(site: &Site, host: &Host, name: &str) -> Outcome {
    site.write(name, &shell(host, &format!("cat {name}"))?)
}

fn cluster(name: &str, ca: &str, host: &Host, lines: &str) -> String {
    format!(
        r#"
resource "etcd_cluster" "{name}" {{
  name   = "{name}"
  issuer = etcd_step_ca.{ca}.issuer
  nodes  = {{ "1" = {{ host = "{}" }} }}
  {lines}
}}
"#,
        host.address()
    )
}

/// Renews the server certificate of a cluster's member, as its timer does.
fn renew(host: &Host, cluster: &str, ca: &str) -> Outcome {
    let stem = format!("/etc/etcd/ssl/etcd-{cluster}-1-server");
    let renew = format!(
        "/opt/etcd-node/current/etcd-node renew --force --issuer /etc/etcd/issuers/{ca}.json \
         --certificate {stem}.crt --key {stem}.key"
    );
    shell(host, &renew).map(drop)
}

/// Checks that OpenSSL accepts the member's certificate under each of these roots alone.
fn verify(host: &Host, cluster: &str, roots: [&str; 2]) -> Outcome {
    let chain = format!("/etc/etcd/ssl/etcd-{cluster}-1-server.crt");
    for root in roots {
        let verify = format!("openssl verify -CAfile {root} -untrusted {chain} {chain}");
        shell(host, &verify)?;
    }
    Ok(())
}

#[test]
fn a_company_root_certifies_the_ca_but_not_its_clients() -> Outcome {
    let site = Site::new("company", vec![HostSpec::new(Release::Bookworm); 2])?.with_helper()?;
    let [first, second] = site.hosts() else {
        return Err("two hosts".into());
    };
    shell(first, COMPANY_ROOT)?;
    download(&site, first, "corp-root.crt")?;
    let configure = |active: &str, lines: &str| {
        let ca = format!(
            r#"
resource "etcd_step_ca" "main" {{
  name        = "main"
  nodes       = {{ "1" = {{ host = "{}" }}, "2" = {{ host = "{}" }} }}
  active_node = "{active}"
  parent_root = file("corp-root.crt")
  {lines}
}}
"#,
            first.address(),
            second.address()
        );
        let cluster = cluster("demo", "main", first, "");
        site.write("main.tf", &format!("{}{ca}{cluster}", site.head()))
    };
    configure("1", "")?;
    site.init()?;
    site.apply()?.expect_ok();
    let process = || shell(first, "systemctl show -P MainPID etcd-demo-1");
    let started = process()?;

    // The company signs a request for another key by mistake.
    let sign = code(GUIDE, "## Run under a company root", "shell")?.concat();
    let request = "openssl req -new -newkey rsa:2048 -nodes -keyout other.key -out etcd.csr -subj \
                   '/CN=main Intermediate CA'";
    shell(first, &format!("{request}\n{sign}"))?;
    download(&site, first, "etcd-chain.crt")?;
    let chain = r#"signed_chain = file("etcd-chain.crt")"#;
    configure("1", chain)?;
    let refused = site.plan()?;
    assert_eq!(refused.code, 1, "{refused}");
    refused.expect_output("It certifies a different key");

    // The first signature, and its renewal together with a failover.
    let ca = site.state("etcd_step_ca.main")?;
    let request = ca["intermediate_csr"].as_str().ok_or("a request")?;
    for active in ["1", "2"] {
        shell(first, &format!("echo '{request}' > etcd.csr\n{sign}"))?;
        download(&site, first, "etcd-chain.crt")?;
        configure(active, chain)?;
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        renew(first, "demo", "main")?;
        let signed = shell(first, "cat etcd-chain.crt")?;
        let served = shell(first, "cat /etc/etcd/ssl/etcd-demo-1-server.crt")?;
        assert!(served.contains(signed.trim()), "{served}");
        let roots = ["corp-root.crt", "/etc/etcd/ssl/main-root_ca.crt"];
        verify(first, "demo", roots)?;
    }
    assert_eq!(process()?, started);

    // A client may trust the company root, but the cluster does not.
    let put = |stem: &str| {
        let put = format!(
            "etcdctl --endpoints https://127.0.0.1:2379 --cacert corp-root.crt --cert {stem}.crt \
             --key {stem}.key --command-timeout 2s put a b"
        );
        shell(first, &put)
    };
    let cluster = site.state("etcd_cluster.demo")?;
    let name = cluster["cluster"]["client_name"].as_str().ok_or("a name")?;
    let sibling = format!(
        "openssl req -x509 -newkey rsa:2048 -nodes -keyout sibling.key -out sibling.crt -subj \
         /CN=sibling -CA corp-root.crt -CAkey corp-root.key -addext subjectAltName=DNS:{name} \
         -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth"
    );
    shell(first, &sibling)?;
    assert_error(put("sibling"), "deadline exceeded");
    put("/etc/etcd/ssl/etcd-demo-1-client")?;
    site.down()
}

/// An RSA intermediate in PKCS #1, and an EC root in SEC 1 that is preceded by its parameters.
const EXISTING: &str = "
openssl genrsa -traditional -out ca.key 2048
openssl req -x509 -key ca.key -out ca.crt -days 1825 -subj '/DC=example/DC=corp/CN=etcd' -CA \
                        corp-root.crt -CAkey corp-root.key -addext \
                        basicConstraints=critical,CA:TRUE,pathlen:0
openssl ecparam -name secp384r1 -genkey -out ec.key
openssl req -x509 -key ec.key -out ec.crt -days 1825 -subj /CN=etcd-ca
";

/// Backs up the CA `main`, whose intermediate its own root has not signed, and tests the backup.
fn back_up(site: &Site, host: &Host) -> Outcome {
    let network = site.lab.network().ok_or("a network")?;
    let bucket = Bucket::start_at(network.gateway(lab::Family::V4))?;
    let schedule = format!(
        r#"
resource "etcd_backup_schedule" "ca" {{
  name            = "ca"
  issuer          = etcd_step_ca.main.issuer
  recipients      = ["{}"]
  secrets_version = 1

  s3 {{
    bucket            = "{}"
    endpoint          = "{}"
    access_key_id     = "{}"
    secret_access_key = "{}"
  }}

  rehearsal {{
    node     = "1"
    identity = file("identity.txt")
  }}
}}
"#,
        Age::new(site.directory())?.recipient,
        bucket.name(),
        bucket.endpoint(),
        bucket::KEY,
        bucket::SECRET,
    );
    site.write("backup.tf", &schedule)?;
    site.apply()?.expect_ok();
    let tested = shell(host, "/opt/etcd-node/current/etcd-node rehearse ca")?;
    assert!(tested.contains("its keys can sign and chain to the root"), "{tested}");
    Ok(())
}

mod soak {
    use super::*;

    #[test]
    fn a_company_may_permit_only_its_own_domain_and_network() -> Outcome {
        let site =
            Site::new("constraints", vec![HostSpec::new(Release::Bookworm)])?.with_helper()?;
        let host = &site.hosts()[0];
        let constraints = format!(
            "nameConstraints=critical,permitted;DNS:corp.example,permitted;IP:{}/255.255.255.255",
            host.address()
        );
        shell(host, &format!("{} -addext '{constraints}'", COMPANY_ROOT.trim()))?;
        let domain = "certificate_domain = \"corp.example\"";
        let configure = |ca_line: &str, cluster_line: &str| {
            let ca = format!(
                "resource \"etcd_step_ca\" \"main\" {{\n name = \"main\"\n nodes = {{ 1 = {{ host \
                 = \"{}\" }} }}\n active_node = \"1\"\n import_certificate = \
                 file(\"corp-root.crt\")\n import_key = file(\"corp-root.key\")\n {ca_line}\n}}\n",
                host.address()
            );
            let cluster =
                cluster("demo", "main", host, &format!("http_gateway = true\n{cluster_line}"));
            site.write("main.tf", &format!("{}{ca}{cluster}", site.head()))
        };
        download(&site, host, "corp-root.crt")?;
        download(&site, host, "corp-root.key")?;
        configure("", domain)?;
        site.init()?;
        site.plan()?
            .expect_output("would contain 127.0.0.1, ::1, localhost, main.ca.etcd.internal.");
        configure(domain, "")?;
        site.plan()?.expect_output("demo.server.etcd.internal, etcd-demo-1, localhost.");
        configure(domain, domain)?;
        site.apply()?.expect_ok();
        renew(host, "demo", "main")?;
        verify(host, "demo", ["corp-root.crt", "/etc/etcd/ssl/main-root_ca.crt"])?;
        site.member(1).etcdctl(&["put", "a", "1"])?;
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn imports_an_rsa_intermediate_and_an_ec_root() -> Outcome {
        let site = Site::new("import-ca", vec![HostSpec::new(Release::Bookworm)])?;
        let host = &site.hosts()[0];
        shell(host, &format!("{COMPANY_ROOT}{EXISTING}"))?;
        download(&site, host, "ca.crt")?;
        let address = host.address().to_string();
        let inline = code(GUIDE, "## Import an existing CA", "terraform")?.remove(0);
        let configuration = format!(
            r#"{}{}
resource "etcd_step_ca" "ec" {{
  name                    = "ec"
  instance                = "ec"
  port                    = 9001
  nodes                   = {{ "1" = {{ host = "{address}" }} }}
  active_node             = "1"
  import_certificate_file = "/root/pki/ec.crt"
  import_key_file         = "/root/pki/ec.key"
}}
{}{}"#,
            site.head(),
            inline.replace("10.0.1.10", &address),
            cluster("demo", "main", host, ""),
            cluster("other", "ec", host, "client_port = 2479\npeer_port = 2480"),
        );
        let set_key = |name: &str| -> Result<String, Box<dyn std::error::Error>> {
            let key = shell(host, &format!("cat {name}"))?;
            site.set(&serde_json::json!({ "ca_key": key }))?;
            Ok(key)
        };
        site.write("main.tf", &configuration.replace("ec.key", "ca.key"))?;
        set_key("ec.key")?;
        site.init()?;
        let refused = site.plan()?;
        refused.expect_output("import_key is not the key of import_certificate");
        refused.expect_output("is not a regular file with the unencrypted key of /root/pki/ec.crt");

        site.write("main.tf", &configuration)?;
        let key = set_key("ca.key")?;
        site.apply()?.expect_ok();
        let state = std::fs::read_to_string(site.directory().join("terraform.tfstate"))?;
        // The first lines hold the modulus, which the certificate has too.
        for line in key.lines().skip(8).filter(|line| line.len() == 64) {
            assert!(!state.contains(line), "the state has a part of the key");
        }
        // Nothing needs the originals again.
        site.set(&serde_json::json!({}))?;
        shell(host, "rm ec.key")?;
        site.expect_no_change()?;

        for (cluster, ca, port, original) in
            [("demo", "main", 2379, "corp-root.crt"), ("other", "ec", 2479, "ec.crt")]
        {
            renew(host, cluster, ca)?;
            let root = format!("/etc/etcd/ssl/{ca}-root_ca.crt");
            verify(host, cluster, [original, &root])?;
            // The helper signs this one itself.
            let issue = format!(
            "openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout my.key \
             -subj /CN=any |
               /opt/etcd-node/current/etcd-node issue --cluster {cluster} --ca {ca} > my.pem
             etcdctl --endpoints https://127.0.0.1:{port} --cacert {root} --cert my.pem --key \
             my.key put a b"
        );
            shell(host, &issue)?;
        }
        back_up(&site, host)?;
        site.down()
    }
}
