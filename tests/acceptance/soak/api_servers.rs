//! The guide for API servers: a real kube-apiserver keeps its objects in a cluster, set up by
//! kubeadm, by the flags of an output, and on a host of its own with a certificate that the
//! provider issued. Two Kubernetes clusters share one etcd cluster.

use std::{error::Error, fs, path::Path};

use lab::{Home, Host, HostSpec, Release, peers::program::Program};
use serde_json::Value as Json;
use tests::{Outcome, Site, cluster::until, newcomer::Newcomer, page::code};

use crate::manual::installation::get_started;

pub(super) const GUIDE: &str = "docs/guides/kubernetes.md";

/// Everything that kubeadm does for an API server. The flags end up in a kubelet manifest.
const KUBEADM: &str = "
for phase in 'certs all' 'kubeconfig super-admin' 'control-plane apiserver'; do
  kubeadm init phase $phase --config /root/kubeadm.yaml >&2
done
for kind in certificate key; do
  sed -n \"s/ *client-$kind-data: //p\" /etc/kubernetes/super-admin.conf | base64 -d
done > /root/admin.pem
sed -n 's/^ *- \\(--.*\\)/\\1/p' /etc/kubernetes/manifests/kube-apiserver.yaml
";

/// kubeadm takes the address of the default route, which the lab does not have.
fn endpoint(host: &Host) -> String {
    format!(
        "---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint:\n  \
         advertiseAddress: {}\n",
        host.address()
    )
}

/// Starts an API server with these flags, replacing any running one.
pub(super) fn serve(host: &Host, flags: &[String]) -> Outcome {
    let stop = "systemctl stop kube-apiserver 2> /dev/null || true";
    host.root_text(&["sh", "-c", stop])?;
    let start = ["systemd-run", "--collect", "--unit=kube-apiserver"];
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    host.root_text(&[&start[..], &["/usr/local/bin/kube-apiserver"], &flags].concat())?;
    until("the API server is ready", || ask(host, "readyz", &[]).is_ok_and(|text| text == "ok"))
}

/// Sends an administrator's request to the API server.
pub(super) fn ask(host: &Host, path: &str, more: &[&str]) -> Result<String, Box<dyn Error>> {
    let url = format!("https://{}:6443/{path}", host.address());
    let curl = "curl --silent --fail --cacert /etc/kubernetes/pki/ca.crt --cert /root/admin.pem";
    let curl: Vec<&str> = curl.split(' ').collect();
    Ok(host.root_text(&[&curl[..], more, &[&url]].concat())?)
}

/// The names of the objects that the test has created.
fn kept(host: &Host) -> Result<Vec<String>, Box<dyn Error>> {
    let list: Json = serde_json::from_str(&ask(host, "api/v1/namespaces", &[])?)?;
    let items = list["items"].as_array().ok_or("a list")?;
    let names = items.iter().filter_map(|item| item["metadata"]["name"].as_str());
    let names = names.filter(|name| name.starts_with("by-"));
    Ok(names.map(str::to_owned).collect())
}

fn keep(host: &Host, name: &str) -> Outcome {
    let body = format!(r#"{{"metadata": {{"name": "{name}"}}}}"#);
    ask(host, "api/v1/namespaces", &["--json", &body])?;
    Ok(())
}

/// Gives a host what an API server needs, with its configuration for kubeadm. Returns the server's
/// flags.
pub(super) fn prepare(
    host: &Host,
    programs: &Path,
    configuration: &str,
) -> Result<String, Box<dyn Error>> {
    for name in ["kubeadm", "kube-apiserver"] {
        let place = host.root_directory().join("usr/local/bin").join(name);
        fs::copy(programs.join(name), place)?;
    }
    let place = host.root_directory().join("root/kubeadm.yaml");
    fs::write(place, configuration.to_owned() + &endpoint(host))?;
    Ok(host.root_text(&["sh", "-ec", KUBEADM])?)
}

/// The flags of kubeadm, with those of an output in place of its own for etcd.
pub(super) fn with_output(
    flags: &str,
    output: Option<&Vec<Json>>,
) -> Result<Vec<String>, Box<dyn Error>> {
    let own = flags.lines().filter(|flag| !flag.starts_with("--etcd"));
    let given = output.ok_or("its flags")?.iter().filter_map(Json::as_str);
    Ok(own.chain(given).map(str::to_owned).collect())
}

fn output_of(newcomer: &Newcomer<'_>, name: &str) -> Result<Json, Box<dyn Error>> {
    // The host may cause additional warnings.
    let shown = newcomer.follow(&format!("tofu output -json {name} > output.json"))?;
    shown.expect_ok();
    let text = fs::read_to_string(newcomer.home().join("output.json"))?;
    Ok(serde_json::from_str(&text)?)
}

#[test]
fn api_servers_keep_their_objects_in_a_cluster() -> Outcome {
    let site = Site::new("kubernetes", vec![HostSpec::new(Release::Bookworm); 4])?;
    let (host, other) = (&site.hosts()[0], &site.hosts()[3]);
    let newcomer = Newcomer::new(&site)?;
    let output = code(GUIDE, "## On the hosts of members", "terraform")?;
    let main = get_started(&newcomer, |text| text + &output.concat())?;

    let programs = Program::newest("kubernetes")?.ensure_any(&Home::open()?)?;
    let links = code(GUIDE, "## With kubeadm", "shell")?;
    host.root_text(&["sh", "-ec", &links.concat()])?;
    let configuration = newcomer.read(&code(GUIDE, "## With kubeadm", "yaml")?.concat());
    let manifest = prepare(host, &programs, &configuration)?;
    let flags: Vec<String> = manifest.lines().map(str::to_owned).collect();
    serve(host, &flags)?;
    keep(host, "by-kubeadm")?;

    let shown = output_of(&newcomer, "apiserver_flags")?;
    let of_host = shown[host.address().to_string()].as_array();
    serve(host, &with_output(&manifest, of_host)?)?;
    assert_eq!(kept(host)?, ["by-kubeadm"]);
    keep(host, "by-output")?;

    let certificate = code(GUIDE, "## On other hosts", "terraform")?.concat();
    let more = newcomer.read(&certificate);
    fs::write(newcomer.home().join("main.tf"), main + &more)?;
    let trust = "ssh-keyscan 10.0.1.21 >> .ssh/known_hosts; tofu apply";
    newcomer.follow(trust)?.expect_ok();
    let shown = output_of(&newcomer, "other_apiserver_flags")?;
    let manifest = prepare(other, &programs, &configuration)?;
    serve(other, &with_output(&manifest, shown.as_array())?)?;
    keep(other, "by-certificate")?;
    assert_eq!(kept(host)?, ["by-certificate", "by-kubeadm", "by-output"]);
    newcomer.follow("tofu plan -detailed-exitcode")?.expect_ok();
    site.down()
}

#[test]
fn api_servers_with_different_prefixes_cannot_read_each_other() -> Outcome {
    let site = Site::new("tenants", vec![HostSpec::new(Release::Bookworm); 3])?;
    let hosts = site.hosts();
    let tenants = [("blue", &hosts[1], "green"), ("green", &hosts[2], "blue")];
    site.example("quickstart")?;
    let mut variables = site.quickstart();
    variables["hosts"] = Json::from(vec![hosts[0].address().to_string()]);
    site.set(&variables)?;
    site.write("main.tf", &site.with("admin_user = \"root\"")?)?;
    let shared = code(GUIDE, "## Share a cluster", "terraform")?.concat();
    let shared = shared
        .replace("etcd_cluster.k8s", "etcd_cluster.demo")
        .replace("10.0.1.21", &hosts[1].address().to_string())
        .replace("10.0.1.22", &hosts[2].address().to_string());
    site.write("shared.tf", &shared)?;
    site.init()?;
    site.apply()?.expect_ok();

    let output = site.command(&["output", "-json", "tenant_flags"])?.output()?;
    let flags: Json = serde_json::from_slice(&output.stdout)?;
    let programs = Program::newest("kubernetes")?.ensure_any(&Home::open()?)?;
    let configuration = code(GUIDE, "## With kubeadm", "yaml")?.concat();
    for (name, host, _) in tenants {
        let manifest = prepare(host, &programs, &configuration)?;
        serve(host, &with_output(&manifest, flags[name].as_array())?)?;
        keep(host, &format!("by-{name}"))?;
    }
    let etcdctl = hosts[0].root_text(&["readlink", "-f", "/opt/bin/etcdctl"])?;
    let etcdctl = hosts[0].root_directory().join(etcdctl.trim().trim_start_matches('/'));
    for (name, host, other) in tenants {
        assert_eq!(kept(host)?, [format!("by-{name}")]);
        fs::copy(&etcdctl, host.root_directory().join("usr/local/bin/etcdctl"))?;
        let run = |words: String| {
            let script = format!(
                "cd /etc/etcd-client/ssl; etcdctl --endpoints https://{}:2379 --cacert \
                 etcd-demo-ca.crt --cert etcd-demo-client.crt --key etcd-demo-client.key {words} \
                 2>&1 || true",
                hosts[0].address()
            );
            host.root_text(&["sh", "-c", &script])
        };
        let own = run(format!("get /{name}/ --prefix --keys-only"))?;
        assert!(own.contains(&format!("/{name}/namespaces/by-{name}")), "{own}");
        for words in [
            format!("get /{other}/namespaces/by-{other}"),
            "get / --prefix".to_owned(),
            format!("del /{other}/ --prefix"),
        ] {
            let answer = run(words)?;
            assert!(answer.contains("permission denied"), "{answer}");
        }
        let log = host.root_text(&["journalctl", "--no-pager", "--unit=kube-apiserver"])?;
        let denied: Vec<&str> =
            log.lines().filter(|line| line.contains("permission denied")).collect();
        assert!(denied.is_empty(), "the role lacks a permission: {denied:#?}");
    }
    site.expect_no_change()?;
    site.down()
}
