//! Clients that hold watches over gRPC and HTTP, keep a lease alive, and write to each member
//! without a short deadline.

use std::error::Error;

use serde::Deserialize;

use crate::containers::host::Host;

/// What the clients noticed.
#[derive(Debug, Deserialize)]
pub struct Report {
    /// Acknowledged writes.
    pub writes: u64,
    pub slowest_write_s: f64,
    /// The longest time in which one member accepted connections, and answered 503 at once.
    pub longest_503_s: f64,
    pub missed_events: i64,
    pub has_lease: bool,
    pub leader_changes: u64,
}

const START: &str = "rm -rf /run/clients; mkdir /run/clients; cd /run/clients; printf %s \"$0\" > \
                     clients.sh
    systemd-run --quiet --collect --same-dir --unit clients bash clients.sh \"$@\"
    timeout 60 sh -c 'until [ -s writes ]; do sleep 0.2; done'";
const STOP: &str = "cd /run/clients; touch stop
    timeout 120 sh -c 'while systemctl --quiet is-active clients; do sleep 0.2; done'; cat \
                    report.json";

/// Runs the clients on `host` during `work`. `tls` has the paths of the roots, the certificate and
/// the key there.
pub fn during<T>(
    host: &Host,
    tls: [&str; 3],
    members: &[Host],
    work: impl FnOnce() -> T,
) -> Result<(T, Report), Box<dyn Error + Send + Sync>> {
    let urls: Vec<String> =
        members.iter().map(|member| format!("https://{}:2379", member.address())).collect();
    let mut start = vec!["sh", "-ec", START, include_str!("clients.sh")];
    start.extend(tls.into_iter().chain(urls.iter().map(String::as_str)));
    host.root_text(&start)?;
    let result = work();
    Ok((result, serde_json::from_str(&host.root_text(&["sh", "-ec", STOP])?)?))
}
