//! Closes the client connections of a running member.
//!
//! etcd checks a certificate only in the TLS handshake, and a watch only when it is created, so a
//! client keeps what it has open after its access is withdrawn. A restart would end that, but also
//! invalidates every login token. Instead, the kernel resets the sockets, as for `ss --kill`
//! (`sock_diag(7)`), and the remaining clients reconnect.
//!
//! The connections of this host's helpers stay. A backup may be running, and the same apply may be
//! changing users.

use std::{
    collections::BTreeSet,
    fs, io,
    net::{IpAddr, SocketAddr},
    os::{fd::OwnedFd, unix::fs::MetadataExt as _},
};

use formats::{
    endpoint::Endpoint,
    etcd::{configuration::Configuration, member::TIMER_HELPER},
};
use procfs::process::{Process, all_processes};
use rustix::{
    io::Errno,
    net::{self, AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink},
};

use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    proto::Outcome,
    system::port::socket_inodes,
};

// From `linux/netlink.h`, `linux/sock_diag.h` and `linux/inet_diag.h`.
const HEADER_BYTES: usize = 16;
const NLMSG_ERROR: u16 = 2;
const NLMSG_DONE: u16 = 3;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const SOCK_DESTROY: u16 = 21;
const REQUEST_WITH_ACK: u16 = 0x5;
const REQUEST_DUMP: u16 = 0x301;
const FAMILIES: [u8; 2] = [2, 10];
const IPPROTO_TCP: u8 = 6;
/// `TCP_ESTABLISHED`, and `TCP_CLOSE_WAIT`, in which the client can still receive.
const OPEN_STATES: u32 = 1 << 1 | 1 << 8;

/// `struct inet_diag_sockid`.
type SocketId = [u8; 48];

/// One end of a connection.
struct Socket {
    family: u8,
    id: SocketId,
    inode: u32,
}

impl Socket {
    fn local(&self) -> SocketAddr {
        self.address(0, 4)
    }

    fn remote(&self) -> SocketAddr {
        self.address(2, 20)
    }

    fn address(&self, port_offset: usize, ip_offset: usize) -> SocketAddr {
        let ip: [u8; 16] = std::array::from_fn(|index| self.id[ip_offset + index]);
        let ip = if self.family == FAMILIES[0] {
            IpAddr::from([ip[0], ip[1], ip[2], ip[3]])
        } else {
            IpAddr::from(ip).to_canonical()
        };
        SocketAddr::new(ip, u16::from_be_bytes([self.id[port_offset], self.id[port_offset + 1]]))
    }

    fn is_accepted_by(&self, listener: SocketAddr) -> bool {
        let local = self.local();
        listener.port() == local.port()
            && (listener.ip().is_unspecified() || listener.ip() == local.ip())
    }
}

/// Returns `NotNeeded` if the member with this configuration file had no client.
pub(super) fn close(root: &Root, configuration_path: &str) -> Result<Outcome, Failed> {
    let path = root.checked_path(configuration_path)?;
    let text = bounded::read(&path).map_err(|error| Failed::io("reading", &path, &error))?;
    let text = String::from_utf8_lossy(&text.bytes);
    let urls = Configuration::parse(&text).get("listen-client-urls").unwrap_or_default();
    let listeners: Vec<SocketAddr> =
        urls.split(',').filter_map(|url| Endpoint::split(url)?.socket()).collect();
    if listeners.is_empty() {
        let message = format!("{configuration_path} has no client address");
        return Err(Failed::invalid(configuration_path, message));
    }
    match close_accepted(&listeners) {
        Ok(0) => Ok(Outcome::NotNeeded),
        Ok(_) => Ok(Outcome::Updated),
        Err(error) => Err(Failed::invalid(
            configuration_path,
            format!("the kernel does not close sockets (CONFIG_INET_DIAG_DESTROY): {error}"),
        )),
    }
}

/// Closes the connections to these addresses, and returns their number.
fn close_accepted(listeners: &[SocketAddr]) -> io::Result<usize> {
    let kernel = connect()?;
    let mut closed = 0;
    for socket in of_clients(&kernel, listeners)? {
        match call(&kernel, SOCK_DESTROY, REQUEST_WITH_ACK, socket.family, &socket.id) {
            Ok(_) => closed += 1,
            // It was closed in the meantime.
            Err(Errno::NOENT | Errno::STALE) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(closed)
}

fn connect() -> Result<OwnedFd, Errno> {
    let (family, protocol) = (AddressFamily::NETLINK, Some(netlink::SOCK_DIAG));
    net::socket_with(family, SocketType::DGRAM, SocketFlags::CLOEXEC, protocol)
}

/// The sockets that these addresses have accepted, except from helpers.
fn of_clients(kernel: &OwnedFd, listeners: &[SocketAddr]) -> Result<Vec<Socket>, Errno> {
    let mut sockets = Vec::new();
    for family in FAMILIES {
        sockets.extend(call(kernel, SOCK_DIAG_BY_FAMILY, REQUEST_DUMP, family, &[0; 48])?);
    }
    // This comes second, so that it includes a socket that was opened during the listing.
    let inodes = inodes_of_helpers();
    let spared: BTreeSet<_> = sockets
        .iter()
        .filter(|socket| inodes.contains(&socket.inode.into()))
        .map(|socket| (socket.local(), socket.remote()))
        .collect();
    sockets.retain(|socket| {
        listeners.iter().any(|listener| socket.is_accepted_by(*listener))
            && !spared.contains(&(socket.remote(), socket.local()))
    });
    Ok(sockets)
}

/// The sockets of this user's processes that run this binary or that of the timers. A process can
/// choose its name, so the file identifies it.
fn inodes_of_helpers() -> BTreeSet<u64> {
    let identify = |path: &str| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    let helpers = ["/proc/self/exe", TIMER_HELPER].map(identify);
    let user = rustix::process::geteuid().as_raw();
    let is_helper = |process: &Process| {
        let binary = identify(&format!("/proc/{}/exe", process.pid));
        binary.is_some() && helpers.contains(&binary) && process.uid().ok() == Some(user)
    };
    let processes = all_processes().into_iter().flatten().flatten().filter(is_helper);
    processes.flat_map(|process| socket_inodes(&process)).collect()
}

/// Sends a `struct inet_diag_req_v2`, and returns the sockets in the replies.
fn call(
    kernel: &OwnedFd,
    kind: u16,
    flags: u16,
    family: u8,
    id: &SocketId,
) -> Result<Vec<Socket>, Errno> {
    let header = [&72_u32.to_ne_bytes()[..], &kind.to_ne_bytes(), &flags.to_ne_bytes(), &[0; 8]];
    let body = [&[family, IPPROTO_TCP, 0, 0][..], &OPEN_STATES.to_ne_bytes(), id];
    net::send(kernel, &[header.concat(), body.concat()].concat(), SendFlags::empty())?;
    let mut sockets = Vec::new();
    let mut buffer = vec![0; 64 * 1024];
    loop {
        let (length, _) = net::recv(kernel, &mut buffer[..], RecvFlags::empty())?;
        let mut rest = &buffer[..length];
        while !rest.is_empty() {
            let length = u32::from_ne_bytes(field(rest, 0)?) as usize;
            let kind = u16::from_ne_bytes(field(rest, 4)?);
            if matches!(kind, NLMSG_ERROR | NLMSG_DONE) {
                return match i32::from_ne_bytes(field(rest, HEADER_BYTES)?) {
                    0 => Ok(sockets),
                    code => Err(Errno::from_raw_os_error(-code)),
                };
            }
            // The offsets are those of `struct inet_diag_msg`.
            let id = field(rest, HEADER_BYTES + 4)?;
            let inode = u32::from_ne_bytes(field(rest, HEADER_BYTES + 68)?);
            sockets.push(Socket { family, id, inode });
            rest = rest.get(length.max(HEADER_BYTES).next_multiple_of(4)..).unwrap_or_default();
        }
    }
}

fn field<const BYTES: usize>(message: &[u8], offset: usize) -> Result<[u8; BYTES], Errno> {
    message.get(offset..).and_then(<[u8]>::first_chunk).copied().ok_or(Errno::BADMSG)
}

#[cfg(test)]
mod tests {
    use std::{
        net::{TcpListener, TcpStream},
        process::Command,
    };

    use super::*;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the test has no runtime")]
    fn selects_the_connections_of_other_programs_and_spares_those_of_helpers() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let server = listener.local_addr().expect("an address");
        let _own = TcpStream::connect(server).expect("a connection");
        let _accepted = listener.accept().expect("the own connection");
        let script = format!("read -r </dev/tcp/127.0.0.1/{}", server.port());
        let mut other = Command::new("bash").args(["-c", &script]).spawn().expect("bash");
        let (connection, client) = listener.accept().expect("the other connection");

        let selected = of_clients(&connect().expect("netlink"), &[server]).expect("the sockets");
        drop(connection);
        other.wait().expect("it ends with its connection");
        assert_eq!(selected.iter().map(Socket::remote).collect::<Vec<_>>(), [client]);
    }
}
