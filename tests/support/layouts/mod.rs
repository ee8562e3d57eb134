//! Clusters as other tools leave them on their hosts, with a real etcd and RSA keys. Each script
//! names the source that it follows.

use std::{
    collections::BTreeSet,
    error::Error,
    fs,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    thread,
};

use lab::{Home, Host, HostSpec, Release, peers::program::Program};

use crate::{Outcome, Site, cluster::until};

/// The directory on each host with etcd's binaries, the CA, and on the first host the client
/// certificate `app`.
const DIRECTORY: &str = "/root/fixture";

/// What a tool installs on a host.
#[derive(Clone, Copy)]
pub struct Layout {
    pub name: &'static str,
    /// The version of etcd. It must be one of the lab's programs.
    pub version: &'static str,
    /// `https` or `http`.
    pub scheme: &'static str,
    /// Installs and starts one member. It can call the functions in `prelude.sh`.
    pub script: &'static str,
    /// The Debian packages that its hosts have.
    pub packages: &'static [&'static str],
}

impl Layout {
    pub const AUTOBASE: Self = Self::new("autobase", include_str!("autobase.sh"));
    pub const DEBIAN: Self =
        Self { scheme: "http", ..Self::new("debian", include_str!("debian.sh")) };
    pub const DEBIAN_TLS: Self = Self {
        packages: &["etcd-server"],
        ..Self::new("debian-tls", include_str!("debian_tls.sh"))
    };
    pub const ETCDADM: Self = Self::new("etcdadm", include_str!("etcdadm.sh"));
    pub const KUBEADM: Self = Self::new("kubeadm", include_str!("kubeadm.sh"));
    pub const KUBEASZ: Self =
        Self { version: "3.7.5", ..Self::new("kubeasz", include_str!("kubeasz.sh")) };
    pub const KUBESPRAY: Self = Self::new("kubespray", include_str!("kubespray.sh"));
    pub const PIGSTY: Self =
        Self { version: "3.6.18", ..Self::new("pigsty", include_str!("pigsty.sh")) };
    pub const RPM: Self = Self::new("rpm", include_str!("rpm.sh"));

    const fn new(name: &'static str, script: &'static str) -> Self {
        Self { name, version: "3.5.21", scheme: "https", script, packages: &[] }
    }
}

/// A running cluster that the provider does not manage, with a client that is independent of the
/// provider.
pub struct Unmanaged {
    /// Its working directory starts with the quickstart.
    pub site: Site,
    endpoints: String,
}

impl Unmanaged {
    /// Boots hosts, starts a member on each, and waits until all of them serve.
    pub fn start(layout: Layout, members: usize) -> Result<Self, Box<dyn Error>> {
        let cluster = Self::prepare(layout, members)?;
        cluster.await_healthy()?;
        Ok(cluster)
    }

    /// Boots hosts, and runs the layout's script on each.
    pub fn prepare(layout: Layout, members: usize) -> Result<Self, Box<dyn Error>> {
        static LABS: AtomicUsize = AtomicUsize::new(0);
        let name = format!("{}{}", layout.name, LABS.fetch_add(1, Ordering::Relaxed));
        let host = HostSpec::new(Release::Bookworm).with_packages(layout.packages);
        let site = Site::prepared(&name, vec![host; members])?;
        let mut programs = Program::named("etcd")?.into_iter();
        let program = programs.find(|program| program.version == layout.version);
        let binaries = program.ok_or("an etcd of that version")?.ensure(&Home::open()?)?;
        let url = |host: &Host| format!("{}://{}:2379", layout.scheme, host.address());
        let endpoints = site.hosts().iter().map(url).collect::<Vec<_>>().join(",");
        let cluster = Self { site, endpoints };
        let directory = |host: &Host| host.root_directory().join(&DIRECTORY[1..]);
        let hosts = cluster.site.hosts();
        for (host, number) in hosts.iter().zip(1..) {
            fs::create_dir(directory(host))?;
            for name in ["etcd", "etcdctl"] {
                fs::copy(binaries.join(name), directory(host).join(name))?;
            }
            if number == 1 {
                cluster.run(1, "authority ca; issue app.crt app.key app clientAuth")?;
            } else {
                for name in ["ca.crt", "ca.key"] {
                    fs::copy(directory(&hosts[0]).join(name), directory(host).join(name))?;
                }
            }
            cluster.run(number, layout.script)?;
        }
        Ok(cluster)
    }

    /// Runs a script as root on a host, counted from 1, with the variables and functions of
    /// `prelude.sh`.
    pub fn run(&self, number: usize, script: &str) -> Result<String, Box<dyn Error>> {
        let hosts = self.site.hosts();
        let (host, prelude) = (&hosts[number - 1], include_str!("prelude.sh"));
        let addresses =
            hosts.iter().map(|host| host.address().to_string()).collect::<Vec<_>>().join(" ");
        let script = format!(
            "umask 022; cd {DIRECTORY}; NUMBER={number} ADDRESS={} \
             ADDRESSES='{addresses}'\n{prelude}\n{script}",
            host.address()
        );
        let output = host.root(&["sh", "-ec", &script])?;
        let text = String::from_utf8_lossy_owned(output.stdout);
        if output.status.success() {
            return Ok(text);
        }
        Err(format!(
            "a script failed on host {number}: {text}{}",
            String::from_utf8_lossy(&output.stderr)
        )
        .into())
    }

    /// Runs etcdctl against all members, with a certificate for the common name `app`.
    pub fn etcdctl(&self, arguments: &str) -> Result<String, Box<dyn Error>> {
        let client = "./etcdctl --cacert ca.crt --cert app.crt --key app.key";
        self.run(1, &format!("{client} --endpoints {} {arguments}", self.endpoints))
    }

    pub fn await_healthy(&self) -> Outcome {
        until("all members serve", || self.etcdctl("endpoint health").is_ok()).map_err(|error| {
            let journal = self.run(1, "journalctl --no-pager --lines 20 --unit 'etcd*'");
            format!("{error}\n{}", journal.unwrap_or_default()).into()
        })
    }

    /// The configuration that discovery generates from the first host. It replaces `main.tf`, so
    /// nothing may be in the state yet.
    pub fn discover(&self) -> Result<String, Box<dyn Error>> {
        let site = &self.site;
        let host = site.hosts()[0].address();
        let source = format!("data \"etcd_discovery\" \"all\" {{\n  hosts = [\"{host}\"]\n}}\n");
        site.set(&serde_json::json!({}))?;
        site.write("main.tf", &(site.head() + &source))?;
        site.apply()?.expect_ok();
        let found = site.state("data.etcd_discovery.all")?;
        Ok(site.head() + found["configuration"].as_str().ok_or("a configuration")?)
    }

    /// Writes during `work`, and checks that no acknowledged write is lost.
    pub fn while_writing(&self, work: impl FnOnce() -> Outcome) -> Outcome {
        /// Stops the writer, also if `work` panics.
        struct Running<'a>(&'a AtomicBool);
        impl Drop for Running<'_> {
            fn drop(&mut self) {
                self.0.store(false, Ordering::Relaxed);
            }
        }
        let is_running = AtomicBool::new(true);
        let write = || {
            let numbers = (0..u32::MAX).take_while(|_| is_running.load(Ordering::Relaxed));
            let keys = numbers.map(|number| format!("written/{number}"));
            keys.filter(|key| self.etcdctl(&format!("put {key} x")).is_ok()).collect::<Vec<_>>()
        };
        let (result, written) = thread::scope(|scope| {
            let (running, writer) = (Running(&is_running), scope.spawn(write));
            let result = work();
            drop(running);
            (result, writer.join().expect("the writer does not panic"))
        });
        result?;
        let stored = self.etcdctl("get written/ --prefix --keys-only")?;
        let stored: BTreeSet<&str> = stored.lines().collect();
        let lost = written.iter().filter(|key| !stored.contains(key.as_str())).collect::<Vec<_>>();
        assert!(!written.is_empty() && lost.is_empty(), "{} writes; lost: {lost:?}", written.len());
        Ok(())
    }
}
