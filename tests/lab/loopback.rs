//! Addresses for servers that cannot take a listening socket or report the port that they chose.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU16, Ordering};

/// Below the ephemeral ports, which the kernel gives to outgoing connections and to binds of port
/// 0.
static NEXT_PORT: AtomicU16 = AtomicU16::new(20_000);

/// An address that no other test uses. Linux routes all of 127.0.0.0/8 to loopback, so each process
/// has its own IP address.
///
/// A port that was found by binding port 0 and then released could be taken before the server binds
/// it.
pub fn unused_address() -> SocketAddr {
    let [_, high, middle, low] = std::process::id().to_be_bytes();
    // Process IDs are below 2^22.
    let ip = Ipv4Addr::new(127, 64 | high, middle, low);
    (ip, NEXT_PORT.fetch_add(1, Ordering::Relaxed)).into()
}
