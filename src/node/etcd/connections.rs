//! Closes the client connections of a running member.
//!
//! etcd checks a certificate only in the TLS handshake, and a watch only when it is created, so a
//! client keeps what it has open after its access is withdrawn. A restart would end that, but also
//! invalidates every login token. Instead, the kernel resets the sockets, as for `ss --kill`
//! (`sock_diag(7)`), and the remaining clients reconnect.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    os::fd::OwnedFd,
};

use formats::{endpoint::Endpoint, etcd::configuration::Configuration};
use rustix::{
    io::Errno,
    net::{self, AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink},
};

use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    proto::Outcome,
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
    let (family, protocol) = (AddressFamily::NETLINK, Some(netlink::SOCK_DIAG));
    let kernel = net::socket_with(family, SocketType::DGRAM, SocketFlags::CLOEXEC, protocol)?;
    let mut closed = 0;
    for family in FAMILIES {
        for id in call(&kernel, SOCK_DIAG_BY_FAMILY, REQUEST_DUMP, family, &[0; 48])? {
            let local = local_address(family, &id);
            let is_accepted = listeners.iter().any(|listener| {
                listener.port() == local.port()
                    && (listener.ip().is_unspecified() || listener.ip() == local.ip())
            });
            if !is_accepted {
                continue;
            }
            match call(&kernel, SOCK_DESTROY, REQUEST_WITH_ACK, family, &id) {
                Ok(_) => closed += 1,
                // It was closed in the meantime.
                Err(Errno::NOENT | Errno::STALE) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
    Ok(closed)
}

fn local_address(family: u8, id: &SocketId) -> SocketAddr {
    let address: [u8; 16] = std::array::from_fn(|index| id[4 + index]);
    let address = if family == FAMILIES[0] {
        IpAddr::from([address[0], address[1], address[2], address[3]])
    } else {
        IpAddr::from(address).to_canonical()
    };
    SocketAddr::new(address, u16::from_be_bytes([id[0], id[1]]))
}

/// Sends a `struct inet_diag_req_v2`, and returns the sockets in the replies.
fn call(
    kernel: &OwnedFd,
    kind: u16,
    flags: u16,
    family: u8,
    id: &SocketId,
) -> Result<Vec<SocketId>, Errno> {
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
            // `struct inet_diag_msg` has four bytes before the ID.
            sockets.push(field(rest, HEADER_BYTES + 4)?);
            rest = rest.get(length.max(HEADER_BYTES).next_multiple_of(4)..).unwrap_or_default();
        }
    }
}

fn field<const BYTES: usize>(message: &[u8], offset: usize) -> Result<[u8; BYTES], Errno> {
    message.get(offset..).and_then(<[u8]>::first_chunk).copied().ok_or(Errno::BADMSG)
}
