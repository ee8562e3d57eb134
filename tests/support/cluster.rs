//! Looking at a cluster with etcd's own client, from a host of it.

use std::{
    collections::BTreeSet,
    error::Error,
    io::Write as _,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use lab::Host;

/// A member as etcd's own client reaches it.
pub struct Member<'a> {
    /// Where it runs.
    pub host: &'a Host,
    /// Name of the cluster.
    pub cluster: &'a str,
    /// Key of the node.
    pub key: &'a str,
    /// Client port.
    pub port: u16,
    /// Another port at which it may be, as clients know it while members get other ports.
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
}

/// Ends a writer when it goes, also by a test that fails.
struct Over<'a>(&'a AtomicBool);

impl Drop for Over<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Writes to a cluster by these members in turns while something is done to it, and proves that every write which was
/// acknowledged is there afterwards. Prints how long clients waited at most.
///
/// # Errors
/// That of the work, or a write is lost.
pub fn while_writing(
    members: &[Member<'_>],
    work: impl FnOnce() -> Result<(), Box<dyn Error>>,
) -> Result<(), Box<dyn Error>> {
    let is_over = AtomicBool::new(false);
    let write = || {
        let (mut written, mut last, mut longest) = (Vec::new(), Instant::now(), Duration::ZERO);
        for number in 0.. {
            if is_over.load(Ordering::Relaxed) {
                break;
            }
            let key = format!("written/{number:08}");
            let member = &members[number % members.len()];
            if member.etcdctl(&["put", &key, "x"]).is_ok() {
                longest = longest.max(last.elapsed());
                last = Instant::now();
                written.push(key);
            }
        }
        (written, longest)
    };
    let (result, (written, longest)) = thread::scope(|scope| {
        let writer = scope.spawn(write);
        let over = Over(&is_over);
        let result = work();
        drop(over);
        (result, writer.join().expect("the writer does not panic"))
    });
    result?;
    let _ = writeln!(
        std::io::stderr(),
        "{} writes were acknowledged, the longest wait was {} ms",
        written.len(),
        longest.as_millis()
    );
    let there = members[0].etcdctl(&["get", "written/", "--prefix", "--keys-only"])?;
    let there: BTreeSet<&str> = there.lines().collect();
    let lost = written.iter().filter(|key| !there.contains(key.as_str()));
    let lost: Vec<&String> = lost.collect();
    if written.is_empty() || !lost.is_empty() {
        return Err(format!("of {} writes these are lost: {lost:?}", written.len()).into());
    }
    Ok(())
}

/// Waits until a condition holds.
///
/// # Errors
/// What was waited for, after two minutes: machines of CI are slow, and several tests run at once.
pub fn until(what: &str, mut condition: impl FnMut() -> bool) -> Result<(), Box<dyn Error>> {
    let end = Instant::now() + Duration::from_mins(2);
    while !condition() {
        if Instant::now() > end {
            return Err(format!("not within two minutes: {what}").into());
        }
        // Looks are programs that are started, and take time from what is waited for.
        thread::sleep(Duration::from_millis(200));
    }
    Ok(())
}
