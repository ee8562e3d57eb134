//! Inspects a cluster with etcdctl from one of its hosts.

use std::{
    error::Error,
    thread,
    time::{Duration, Instant},
};

use lab::Host;

pub use crate::writer::while_writing;

/// A member, as etcdctl connects to it.
pub struct Member<'a> {
    pub host: &'a Host,
    /// Name of the cluster.
    pub cluster: &'a str,
    /// Key of the node.
    pub key: &'a str,
    pub port: u16,
    /// An alternative client port, for use while members change ports.
    pub other_port: Option<u16>,
}

impl Member<'_> {
    /// Runs `etcdctl` on the host, over TLS with the client certificate of `of`.
    pub fn etcdctl_as(&self, of: &str, arguments: &[&str]) -> Result<String, Box<dyn Error>> {
        let stem = format!("/etc/etcd/ssl/etcd-{of}-{}-client", self.key);
        let ports = std::iter::once(self.port).chain(self.other_port);
        let endpoints = ports.map(|port| match self.host.address() {
            std::net::IpAddr::V4(address) => format!("https://{address}:{port}"),
            std::net::IpAddr::V6(address) => format!("https://[{address}]:{port}"),
        });
        let endpoints = endpoints.collect::<Vec<_>>().join(",");
        let (certificate, key) = (format!("{stem}.crt"), format!("{stem}.key"));
        let mut argv = vec![
            "env",
            "ETCDCTL_API=3",
            "/opt/bin/etcdctl",
            "--endpoints",
            &endpoints,
            "--cacert",
            "/etc/etcd/ssl/main-root_ca.crt",
            "--cert",
            &certificate,
            "--key",
            &key,
            "--command-timeout=5s",
        ];
        argv.extend(arguments);
        Ok(self.host.root_text(&argv)?)
    }

    /// Runs `etcdctl` on the host, over TLS.
    pub fn etcdctl(&self, arguments: &[&str]) -> Result<String, Box<dyn Error>> {
        self.etcdctl_as(self.cluster, arguments)
    }

    /// Waits until the member serves a linearizable read, which requires a leader.
    pub fn await_leader(&self) -> Result<(), Box<dyn Error>> {
        until("there is a leader", || self.etcdctl(&["get", "key"]).is_ok())
    }
}

/// Waits until a condition holds.
///
/// # Errors
/// The condition did not hold within two minutes. CI machines are slow, and several tests run at
/// once.
pub fn until(what: &str, mut condition: impl FnMut() -> bool) -> Result<(), Box<dyn Error>> {
    let end = Instant::now() + Duration::from_mins(2);
    while !condition() {
        if Instant::now() > end {
            return Err(format!("not within two minutes: {what}").into());
        }
        // Each probe spawns a process, which takes CPU time from the awaited work.
        thread::sleep(Duration::from_millis(200));
    }
    Ok(())
}
