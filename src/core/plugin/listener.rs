//! Listens for clients and tracks their connections.

use std::{
    io,
    net::Ipv4Addr,
    ops::RangeInclusive,
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures::Stream;
use tokio::{
    net::{TcpListener, UnixListener},
    sync::{mpsc, watch},
};
use tokio_rustls::TlsAcceptor;

use crate::{
    connection::{ClientGuard, Clients, Connection, Transport},
    handshake::Address,
};

/// A Unix socket that only this user can access, or loopback TCP as a fallback.
#[derive(Clone)]
pub(crate) enum Listener {
    Unix(Arc<UnixListener>, PathBuf),
    Tcp(Arc<TcpListener>, std::net::SocketAddr),
}

/// The socket's private directory, which is removed on drop.
pub(crate) struct Directory(PathBuf);

impl Directory {
    fn create(parent: &Path) -> io::Result<Self> {
        let path = parent.join(format!("tf-plugin-{:x}{:x}", std::process::id(), stamp()));
        std::fs::DirBuilder::new().mode(0o700).create(&path)?;
        Ok(Self(path))
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        // It does not matter if the directory was already removed.
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Distinguishes the directories of two processes that got the same process ID.
fn stamp() -> u32 {
    std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .map_or(0, |elapsed| elapsed.subsec_nanos())
}

impl Listener {
    /// Listens on a socket in a new directory under `parent`. If that fails, for example because
    /// the path is too long or not writable, listens on loopback within `ports`.
    pub(crate) async fn open(
        parent: Option<&Path>,
        ports: Option<RangeInclusive<u16>>,
    ) -> io::Result<(Self, Option<Directory>)> {
        let parent = parent.map_or_else(std::env::temp_dir, Path::to_owned);
        match Self::unix(&parent) {
            Ok((listener, directory)) => Ok((listener, Some(directory))),
            Err(error) => {
                let error = error.to_string();
                tracing::debug!(
                    directory = %parent.display(),
                    error,
                    "cannot create a Unix socket, falling back to TCP"
                );
                Ok((Self::tcp(ports).await?, None))
            }
        }
    }

    fn unix(parent: &Path) -> io::Result<(Self, Directory)> {
        let directory = Directory::create(parent)?;
        let socket = directory.0.join("p");
        if !Address::fits(&socket) {
            return Err(io::ErrorKind::InvalidFilename.into());
        }
        let listener = UnixListener::bind(&socket)?;
        std::fs::set_permissions(&socket, std::fs::Permissions::from_mode(0o600))?;
        Ok((Self::Unix(Arc::new(listener), socket), directory))
    }

    async fn tcp(ports: Option<RangeInclusive<u16>>) -> io::Result<Self> {
        // Without a range, the system chooses the port.
        let mut last = io::ErrorKind::AddrInUse.into();
        for port in ports.unwrap_or(0..=0) {
            match TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await {
                Ok(listener) => {
                    let address = listener.local_addr()?;
                    return Ok(Self::Tcp(Arc::new(listener), address));
                }
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    /// The address for the handshake line.
    pub(crate) fn address(&self) -> Address {
        match self {
            Self::Unix(_, socket) => Address::Unix(socket.clone()),
            Self::Tcp(_, address) => Address::Tcp(*address),
        }
    }

    async fn accept(&self) -> io::Result<Box<dyn Transport>> {
        match self {
            Self::Unix(listener, _) => Ok(Box::new(listener.accept().await?.0)),
            Self::Tcp(listener, _) => {
                let stream = listener.accept().await?.0;
                stream.set_nodelay(true)?;
                Ok(Box::new(stream))
            }
        }
    }

    /// Accepts connections and runs their TLS handshakes concurrently. Accepted clients are counted
    /// in `clients`.
    pub(crate) fn connections(
        self,
        tls: Option<TlsAcceptor>,
        clients: watch::Sender<Clients>,
    ) -> impl Stream<Item = io::Result<Connection>> {
        let (sender, receiver) = mpsc::channel(16);
        tokio::spawn(async move {
            while !sender.is_closed() {
                let stream = match self.accept().await {
                    Ok(stream) => stream,
                    // A failed connection or a lack of file descriptors must not end a process that
                    // is in the middle of an apply. The sleep prevents a busy loop.
                    Err(error) => {
                        tracing::warn!(error = %error, "accepting a connection failed");
                        tokio::time::sleep(Duration::from_millis(100)).await;
                        continue;
                    }
                };
                let tls = tls.clone();
                let sender = sender.clone();
                let clients = clients.clone();
                tokio::spawn(async move {
                    let stream: Box<dyn Transport> = match tls {
                        Some(tls) => match tls.accept(stream).await {
                            Ok(stream) => Box::new(stream),
                            // An unauthenticated client does not affect Core's connection.
                            Err(error) => {
                                tracing::warn!(error = %error, "refused a connection");
                                return;
                            }
                        },
                        None => stream,
                    };
                    let connection = Connection::new(stream, ClientGuard::enter(clients));
                    // Sending fails only if the server has already stopped.
                    let _ = sender.send(Ok(connection)).await;
                });
            }
        });
        tokio_stream::wrappers::ReceiverStream::new(receiver)
    }
}
