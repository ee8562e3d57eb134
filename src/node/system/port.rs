//! Finds the process that listens on a port, from the kernel's tables.

use std::{
    cell::LazyCell,
    collections::HashMap,
    fs,
    net::{IpAddr, SocketAddr},
};

use crate::{
    proto::PortFact,
    state::ledger::{Ledger, has_extension},
};

/// State of a listening socket in /proc/net/tcp (`TCP_LISTEN`, `include/net/tcp_states.h`).
const LISTEN: &str = "0A";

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
        let (process, unit) = socket.map_or_default(|socket| holder(socket));
        PortFact { port: *port, claimed_by, listening: socket.is_some(), process, unit }
    });
    facts.collect()
}

/// All listening sockets, with their addresses.
pub(crate) fn all_listeners() -> Vec<(SocketAddr, String)> {
    let mut sockets = Vec::new();
    for table in ["/proc/net/tcp", "/proc/net/tcp6"] {
        sockets.extend(listeners(&fs::read_to_string(table).unwrap_or_default()));
    }
    sockets
}

/// The kernel prints an address as 32-bit words in host byte order.
fn address(text: &str) -> Option<SocketAddr> {
    let (words, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..words.len()).step_by(8) {
        let word = u32::from_str_radix(words.get(start..start + 8)?, 16).ok()?;
        bytes.extend(word.to_ne_bytes());
    }
    let ip = match <[u8; 4]>::try_from(&bytes[..]) {
        Ok(octets) => IpAddr::from(octets),
        Err(_) => IpAddr::from(<[u8; 16]>::try_from(&bytes[..]).ok()?),
    };
    let port = u16::from_str_radix(port, 16).ok()?;
    Some(SocketAddr::new(ip.to_canonical(), port))
}

/// The listening sockets of one table, as /proc/PID/fd names them.
pub(crate) fn listeners(table: &str) -> impl Iterator<Item = (SocketAddr, String)> {
    table.lines().skip(1).filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let local = fields.get(1)?;
        let state = fields.get(3)?;
        let inode = fields.get(9)?;
        let local = address(local)?;
        (*state == LISTEN).then(|| (local, format!("socket:[{inode}]")))
    })
}

/// Name and unit of the process that has a socket open.
pub(crate) fn holder(socket: &str) -> (String, String) {
    let Ok(processes) = fs::read_dir("/proc") else {
        return Default::default();
    };
    for process in processes.flatten() {
        let Ok(files) = fs::read_dir(process.path().join("fd")) else {
            continue;
        };
        let has = files
            .flatten()
            .any(|file| fs::read_link(file.path()).is_ok_and(|link| link.as_os_str() == socket));
        if has {
            let read =
                |name: &str| fs::read_to_string(process.path().join(name)).unwrap_or_default();
            return (read("comm").trim().to_owned(), unit_of(&read("cgroup")));
        }
    }
    Default::default()
}

/// The service in /proc/PID/cgroup, for cgroup v1 or v2. The outermost one is used, because users
/// can name their own units freely.
pub(crate) fn unit_of(cgroup: &str) -> String {
    cgroup
        .lines()
        .find_map(|line| line.split('/').find(|part| has_extension(part, "service")))
        .unwrap_or_default()
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_listeners_from_connections() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   \
                     uid  timeout inode\n   0: 0100007F:094B 00000000:0000 0A 00000000:00000000 \
                     00:00000000 00000000     0        0 4711 1 0\n   1: 0100007F:094C \
                     0100007F:1234 01 00000000:00000000 00:00000000 00000000     0        0 4712 1 \
                     0\n";
        let found: Vec<_> = listeners(table).collect();
        let local = SocketAddr::from(([127, 0, 0, 1], 2379));
        assert_eq!(found, [(local, "socket:[4711]".to_owned())]);
        let ipv6 = address("00000000000000000000000001000000:094B");
        assert_eq!(ipv6, "[::1]:2379".parse().ok());
    }

    #[test]
    fn finds_the_unit_in_both_hierarchies() {
        assert_eq!(unit_of("0::/system.slice/etcd-k8s-1.service\n"), "etcd-k8s-1.service");
        assert_eq!(
            unit_of(
                "12:pids:/system.slice/ssh.service/x\n1:name=systemd:/system.slice/ssh.service\n"
            ),
            "ssh.service"
        );
        assert_eq!(unit_of("0::/user.slice/session-1.scope\n"), "");
        let of_a_user =
            "0::/user.slice/user-1000.slice/user@1000.service/app.slice/etcd-k8s-1.service\n";
        assert_eq!(unit_of(of_a_user), "user@1000.service");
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
