//! Three members with the certificates and flags that kubeadm generates, under two API servers.

use std::{
    error::Error,
    fs,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::Duration,
};

use lab::{Home, Host, HostSpec, Release, peers::program::Program};
use tests::{Outcome, cluster::until, shell};

use crate::{
    lifecycle::killed::Kill,
    migration::scene::{MOVED, NEW_PORT, Scene, path},
};

const VERSION: &str = "3.6.18";

/// The ports of the API servers, which share the first host.
const API_PORTS: [u16; 2] = [6443, 6444];

const CONFIG_MAPS: &str = "api/v1/namespaces/default/configmaps";

const ADMIN: &str = "for kind in certificate key; do
  sed -n \"s/ *client-$kind-data: //p\" /etc/kubernetes/super-admin.conf | base64 -d
done > /root/admin.pem";

/// Runs phases of `kubeadm init`.
fn kubeadm(host: &Host, phases: &[&str]) -> Outcome {
    let configuration = format!(
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: \
         v1.34.2\n---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: \
         InitConfiguration\nlocalAPIEndpoint:\n  advertiseAddress: {}\n",
        host.address()
    );
    fs::write(path(host, "/root/kubeadm.yaml"), configuration)?;
    for phase in phases {
        shell(host, &format!("kubeadm init phase {phase} --config /root/kubeadm.yaml"))?;
    }
    Ok(())
}

/// The flags in the manifest of a static pod.
fn flags(host: &Host, pod: &str) -> Result<Vec<String>, Box<dyn Error>> {
    let manifest =
        fs::read_to_string(path(host, &format!("/etc/kubernetes/manifests/{pod}.yaml")))?;
    let items = manifest.lines().filter_map(|line| line.trim().strip_prefix("- "));
    Ok(items.filter(|item| item.starts_with("--")).map(str::to_owned).collect())
}

fn request(host: &Host, port: u16, path: &str, options: &str) -> Result<String, Box<dyn Error>> {
    let curl = "curl --silent --fail --max-time 30 --cacert /etc/kubernetes/pki/ca.crt --cert \
                /root/admin.pem";
    shell(host, &format!("{curl} {options} https://{}:{port}/{path}", host.address()))
}

/// Restarts the API servers with these endpoints, one at a time. Their etcd credentials stay those
/// from kubeadm.
fn serve(host: &Host, endpoints: &[String]) -> Outcome {
    for port in API_PORTS {
        let mut flags = flags(host, "kube-apiserver")?;
        flags.retain(|flag| !flag.starts_with("--etcd-servers="));
        let script = format!(
            "systemctl stop api-{port} || true
             systemd-run --collect --property=TimeoutStopSec=5 --unit=api-{port} \
             /usr/local/bin/kube-apiserver {} --secure-port={port} --etcd-servers={}",
            flags.join(" "),
            endpoints.join(",")
        );
        shell(host, &script)?;
        until("the API server is ready", || {
            request(host, port, "readyz", "").is_ok_and(|text| text == "ok")
        })?;
    }
    Ok(())
}

/// Creates an object every second during `work`. One of the API servers must accept each, and none
/// may be lost.
fn while_serving(host: &Host, work: impl FnOnce() -> Outcome) -> Outcome {
    let (running, over) = mpsc::channel::<()>();
    let create = move || {
        let mut results = Vec::new();
        while over.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
            let number = results.len();
            results.push(API_PORTS.into_iter().find_map(|port| {
                let name = format!("written-{number}-{port}");
                let body = format!(r#"--json '{{"metadata": {{"name": "{name}"}}}}'"#);
                request(host, port, CONFIG_MAPS, &body).ok().map(|_| name)
            }));
        }
        results
    };
    let (result, results) = thread::scope(|scope| {
        let client = scope.spawn(create);
        // It is also dropped if the work panics.
        let running = running;
        let result = work();
        drop(running);
        (result, client.join().expect("the client does not panic"))
    });
    result?;
    let list = request(host, API_PORTS[0], CONFIG_MAPS, "")?;
    assert!(results.len() > 10, "{results:?}");
    for name in &results {
        let name = name.as_ref().ok_or_else(|| format!("no API server served: {results:?}"))?;
        assert!(list.contains(&format!("\"{name}\"")), "{name} is lost");
    }
    Ok(())
}

#[test]
fn api_servers_keep_serving_while_the_members_of_kubeadm_are_replaced() -> Outcome {
    let scene =
        Scene::new("migrate-kubeadm", vec![HostSpec::new(Release::Bookworm); 3], "https", 3)?;
    let first = &scene.hosts()[0];
    let programs = Program::newest("kubernetes")?.ensure_any(&Home::open()?)?;
    fs::copy(programs.join("kube-apiserver"), path(first, "/usr/local/bin/kube-apiserver"))?;
    for host in scene.hosts() {
        fs::copy(programs.join("kubeadm"), path(host, "/usr/local/bin/kubeadm"))?;
    }
    kubeadm(first, &["certs all", "kubeconfig super-admin", "control-plane apiserver"])?;
    shell(first, ADMIN)?;
    scene.share_ca()?;
    for host in scene.hosts() {
        kubeadm(host, &["certs etcd-server", "certs etcd-peer", "etcd local"])?;
        // `kubeadm join` needs a kubelet, so the members start together. The last value of a flag
        // counts.
        let options = scene.options(host).into_iter().take(2);
        let mut flags = flags(host, "etcd")?;
        flags.extend(options.map(|(name, value)| format!("--{name}={value}")));
        Scene::run_old(host, VERSION, &flags)?;
    }
    scene.await_old()?;
    serve(first, &scene.urls(scene.hosts(), 2379))?;
    until("the default namespace exists", || {
        request(first, API_PORTS[0], "api/v1/namespaces/default", "").is_ok()
    })?;

    let join = format!("{}\nversion = \"{VERSION}\"", scene.join());
    scene.while_writing(NEW_PORT, || {
        while_serving(first, || {
            scene.reach(Some(&join), Some(Kill::Steps))?;
            scene.expect_voters(NEW_PORT, 3, 3)?;
            serve(first, &scene.urls(scene.hosts(), NEW_PORT))?;
            scene.reach(Some(&format!("{join}\n{MOVED}")), Some(Kill::Steps))?;
            scene.expect_voters(NEW_PORT, 0, 3)
        })
    })?;
    for host in scene.hosts() {
        // What `kubeadm reset` does to a member.
        shell(host, "systemctl stop old; rm -rf /var/lib/etcd/*")?;
    }
    scene.expect_no_change()?;
    scene.site.down()
}
