//! Finds the process that listens on a port, from the kernel's tables.

use std::{cell::LazyCell, collections::HashMap, net::SocketAddr};

use procfs::{
    net::{TcpState, tcp, tcp6},
    process::{FDTarget, Process, all_processes},
};

use crate::{
    proto::PortFact,
    state::ledger::{Ledger, has_extension},
};

/// Reports each port's claiming owner and, unless one of `requesters` claims it, its listening
/// process. Finding that process scans all sockets and open files, which is too slow to do for each
/// cluster on every refresh.
pub(crate) fn facts(ports: &[u32], ledger: &Ledger, requesters: &[String]) -> Vec<PortFact> {
    let sockets = LazyCell::new(|| {
        let all = all_listeners().into_iter();
        all.map(|(address, socket)| (u32::from(address.port()), socket)).collect::<HashMap<_, _>>()
    });
    let facts = ports.iter().map(|port| {
        let claimed_by = ledger
            .owners
            .iter()
            .find(|(_, owner)| owner.ports.iter().any(|own| u32::from(*own) == *port))
            .map_or_default(|(name, _)| name.clone());
        let socket = if requesters.contains(&claimed_by) { None } else { sockets.get(port) };
        let (process, unit) = socket.map_or_default(|socket| holder(*socket));
        PortFact { port: *port, claimed_by, listening: socket.is_some(), process, unit }
    });
    facts.collect()
}

/// The address and the inode of each listening socket.
pub(crate) fn all_listeners() -> Vec<(SocketAddr, u64)> {
    let sockets = [tcp(), tcp6()].into_iter().flatten().flatten();
    let listeners = sockets.filter(|socket| socket.state == TcpState::Listen).map(|socket| {
        let address = socket.local_address;
        (SocketAddr::new(address.ip().to_canonical(), address.port()), socket.inode)
    });
    listeners.collect()
}

/// Name and unit of the process that has the socket with this inode open.
pub(crate) fn holder(inode: u64) -> (String, String) {
    let has_socket = |process: &Process| socket_inodes(process).any(|own| own == inode);
    let process = all_processes().into_iter().flatten().flatten().find(has_socket);
    process.map_or_default(|process| (name_of(&process), unit_of(&process)))
}

/// The inodes of the sockets that a process has open.
pub(crate) fn socket_inodes(process: &Process) -> impl Iterator<Item = u64> + use<> {
    process.fd().into_iter().flatten().flatten().filter_map(|file| match file.target {
        FDTarget::Socket(inode) => Some(inode),
        _ => None,
    })
}

pub(crate) fn name_of(process: &Process) -> String {
    process.stat().map_or_default(|stat| stat.comm)
}

pub(crate) fn unit_of(process: &Process) -> String {
    let groups = process.cgroups().map_or_default(|groups| groups.0);
    groups.iter().find_map(|group| service_in(&group.pathname)).unwrap_or_default().to_owned()
}

/// The outermost service in the path of a control group, because users can name their own units
/// freely.
fn service_in(path: &str) -> Option<&str> {
    path.split('/').find(|part| has_extension(part, "service"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_listeners_from_connections() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        let server = listener.local_addr().expect("an address");
        let connection = std::net::TcpStream::connect(server).expect("a connection");
        let count = |address| all_listeners().iter().filter(|(own, _)| *own == address).count();
        assert_eq!((count(server), count(connection.local_addr().expect("an address"))), (1, 0));
    }

    #[test]
    fn finds_the_outermost_service() {
        assert_eq!(service_in("/system.slice/etcd-k8s-1.service"), Some("etcd-k8s-1.service"));
        assert_eq!(service_in("/system.slice/ssh.service/x"), Some("ssh.service"));
        assert_eq!(service_in("/user.slice/session-1.scope"), None);
        let of_a_user =
            "/user.slice/user-1000.slice/user@1000.service/app.slice/etcd-k8s-1.service";
        assert_eq!(service_in(of_a_user), Some("user@1000.service"));
    }

    #[test]
    fn finds_this_process_as_the_listener() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        let port = u32::from(listener.local_addr().expect("an address").port());
        let directory = tempfile::tempdir().expect("a directory");
        let root = crate::files::root::Root::below(directory.path());
        let ledger = Ledger::load(&root).expect("new");
        let facts = facts(&[port, 1], &ledger, &[]);
        assert!(facts[0].listening && !facts[0].process.is_empty());
        assert!(!facts[1].listening);
    }
}
