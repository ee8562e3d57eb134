//! A slow link between the controller and the hosts: a TCP proxy on loopback in front of each
//! host's sshd.
//!
//! It works in user space, because not every kernel has netem. It models latency and a shared
//! uplink, but neither packet loss nor TCP's slow start.

use std::fs;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use crate::containers::host::Host;
use crate::mutex::lock_ignoring_poison;

const PIECE_BYTES: usize = 16 << 10;
/// Pieces in flight per connection and direction: more than the bandwidth-delay product of
/// [`Link::far`].
const PIECES_IN_FLIGHT: usize = 64;

/// The link. Its proxies run until the process exits.
#[derive(Debug)]
pub struct Link {
    one_way: Duration,
    /// The time that one byte occupies the uplink.
    per_byte: Duration,
    /// When the uplink will have sent everything that is queued.
    free_at: Mutex<Instant>,
    sent_bytes: AtomicU64,
}

impl Link {
    /// A laptop's link: 80 ms round trip, and an uplink of 20 Mbit/s that all connections share.
    pub fn far() -> Arc<Self> {
        Self::new(Duration::from_millis(40), Duration::from_nanos(400))
    }

    /// A link that only counts bytes.
    pub fn unlimited() -> Arc<Self> {
        Self::new(Duration::ZERO, Duration::ZERO)
    }

    fn new(one_way: Duration, per_byte: Duration) -> Arc<Self> {
        Arc::new(Self {
            one_way,
            per_byte,
            free_at: Mutex::new(Instant::now()),
            sent_bytes: AtomicU64::new(0),
        })
    }

    /// The bytes that the controller has sent since the previous call.
    pub fn take_sent_bytes(&self) -> u64 {
        self.sent_bytes.swap(0, Ordering::Relaxed)
    }

    /// How long the uplink needs for that many bytes.
    pub(crate) fn sending_time(&self, bytes: u32) -> Duration {
        self.per_byte * bytes
    }

    /// Starts a proxy for each host, writes their host keys to `known_hosts`, and returns their
    /// addresses.
    pub fn connect(
        self: &Arc<Self>,
        hosts: &[Host],
        known_hosts: &Path,
    ) -> io::Result<Vec<SocketAddr>> {
        let (mut proxies, mut lines) = (Vec::new(), Vec::new());
        for (host, number) in hosts.iter().zip(11..) {
            let sshd = SocketAddr::new(host.address(), 22);
            let proxy = self.forward(Ipv4Addr::new(127, 0, 0, number), sshd)?;
            let line = host.known_host().map_err(io::Error::other)?;
            let name = format!("[{}]:{}", proxy.ip(), proxy.port());
            lines.push(line.replacen(&host.address().to_string(), &name, 1));
            proxies.push(proxy);
        }
        fs::write(known_hosts, lines.concat())?;
        Ok(proxies)
    }

    fn forward(self: &Arc<Self>, local: Ipv4Addr, remote: SocketAddr) -> io::Result<SocketAddr> {
        let listener = TcpListener::bind((local, 0))?;
        let (address, link) = (listener.local_addr()?, Arc::clone(self));
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let link = Arc::clone(&link);
                thread::spawn(move || link.serve(&client, remote));
            }
        });
        Ok(address)
    }

    fn serve(&self, client: &TcpStream, remote: SocketAddr) -> io::Result<()> {
        // The TCP handshake.
        thread::sleep(self.one_way * 2);
        let server = TcpStream::connect(remote)?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        thread::scope(|scope| {
            scope.spawn(|| self.carry(client, &server, |bytes| self.reserve_uplink(bytes)));
            self.carry(&server, client, |_| Instant::now());
        });
        Ok(())
    }

    /// Copies one direction. `departure` returns when a piece of that size has left its sender.
    fn carry(&self, mut from: &TcpStream, mut to: &TcpStream, departure: impl Fn(u32) -> Instant) {
        let (queue, arrivals) = mpsc::sync_channel::<(Instant, Vec<u8>)>(PIECES_IN_FLIGHT);
        thread::scope(|scope| {
            scope.spawn(move || {
                for (due, piece) in arrivals {
                    thread::sleep(due.saturating_duration_since(Instant::now()));
                    if to.write_all(&piece).is_err() {
                        break;
                    }
                }
                // This fails only if the peer has closed the connection already.
                let _ = to.shutdown(Shutdown::Write);
            });
            let mut buffer = vec![0; PIECE_BYTES];
            while let Ok(count @ 1..) = from.read(&mut buffer) {
                let due = departure(count.try_into().expect("a piece is small")) + self.one_way;
                if queue.send((due, buffer[..count].to_vec())).is_err() {
                    break;
                }
            }
            drop(queue);
        });
    }

    fn reserve_uplink(&self, bytes: u32) -> Instant {
        self.sent_bytes.fetch_add(bytes.into(), Ordering::Relaxed);
        let mut free_at = lock_ignoring_poison(&self.free_at);
        *free_at = Instant::now().max(*free_at) + self.sending_time(bytes);
        *free_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_share_the_uplink_and_wait_for_the_round_trip() {
        const BYTES: usize = 250_000;
        let echo = TcpListener::bind("127.0.0.1:0").expect("a port");
        let link = Link::far();
        let proxy = link.forward(Ipv4Addr::LOCALHOST, echo.local_addr().expect("an address"));
        let proxy = proxy.expect("a proxy");
        let started = Instant::now();
        thread::scope(|scope| {
            for _ in 0..2 {
                scope.spawn(|| {
                    let (mut stream, _) = echo.accept().expect("a connection");
                    let mut received = Vec::new();
                    stream.read_to_end(&mut received).expect("a request");
                    stream.write_all(&received).expect("a response");
                });
                scope.spawn(|| {
                    let mut stream = TcpStream::connect(proxy).expect("a connection");
                    stream.write_all(&vec![7; BYTES]).expect("a request");
                    stream.shutdown(Shutdown::Write).expect("its end");
                    let mut received = Vec::new();
                    stream.read_to_end(&mut received).expect("a response");
                    assert_eq!(received, vec![7; BYTES]);
                });
            }
        });
        // Two round trips, and 4 Mbit at 20 Mbit/s.
        assert!(started.elapsed() >= Duration::from_millis(160 + 200));
        assert_eq!(link.take_sent_bytes(), 2 * BYTES as u64);
    }
}
