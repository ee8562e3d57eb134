//! A real S3 server with one bucket, for Terraform states and backups.

mod client;
mod server;
mod user;

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::command;
use crate::home;
use crate::peers::program;
pub use client::Client;
pub use server::{MINIO_KMS_KEY, Server};

/// The access key ID.
pub const KEY: &str = "ops";
/// The secret access key of this short-lived server.
pub const SECRET: &str = "correct-horse-battery";
const BUCKET: &str = "states";
/// The parent directory for objects. They may be large, and `/tmp` may be in memory.
pub(crate) const LARGE_FILES: &str = "/var/tmp";
/// Attempts to find a port that stays free until the server binds it.
const TRIES: usize = 10;
const LISTENS_WITHIN: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The server could not be started.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    /// The server binary is unavailable.
    #[error(transparent)]
    Program(#[from] program::Error),
    #[error("micromamba is missing, or could not install {package} from conda-forge")]
    Unavailable { package: &'static str },
    /// A request or a setup command failed.
    #[error(transparent)]
    Command(#[from] command::Error),
    #[error("failed to start an S3 server")]
    Machine(#[from] io::Error),
    /// The server exited at once, or never listened.
    #[error("the S3 server did not listen within {} s", LISTENS_WITHIN.as_secs())]
    Silent,
}

/// A server. Dropping it stops it and deletes its objects.
#[derive(Debug)]
pub struct Bucket {
    child: Child,
    address: SocketAddr,
    directory: TempDir,
    scheme: &'static str,
    server: Server,
}

impl Bucket {
    /// Starts a server with an empty, unversioned bucket. With versioning, this server treats a
    /// deleted object as existing, so a lock could be taken only once.
    pub fn start() -> Result<Self, Error> {
        Self::start_at(Ipv4Addr::LOCALHOST.into())
    }

    /// Starts such a server at an address that the lab's hosts can reach.
    pub fn start_at(address: IpAddr) -> Result<Self, Error> {
        Self::with_bucket(address, Layout::Plain)
    }

    /// Starts such a server for objects of many gigabytes.
    pub fn start_for_large_objects(address: IpAddr) -> Result<Self, Error> {
        Self::with_bucket(address, Layout::Sidecar)
    }

    fn with_bucket(address: IpAddr, layout: Layout) -> Result<Self, Error> {
        let bucket = Self::bare(Server::Versity, address, layout, None)?;
        fs::create_dir(bucket.path(""))?;
        Ok(bucket)
    }

    /// Starts another kind of server with an empty, unversioned bucket. Check
    /// [`Server::is_available_or_skip`] first.
    pub fn start_on(server: Server, address: IpAddr) -> Result<Self, Error> {
        let bucket = Self::bare(server, address, Layout::Plain, None)?;
        // Some servers listen before they are ready.
        let end = Instant::now() + LISTENS_WITHIN;
        loop {
            match bucket.client().request("PUT", "", &[]) {
                Ok(_) => return Ok(bucket),
                Err(error) if Instant::now() > end => return Err(error),
                Err(_) => thread::sleep(10 * POLL_INTERVAL),
            }
        }
    }

    /// Starts a server with versioning and no bucket.
    pub fn absent() -> Result<Self, Error> {
        Self::bare(Server::Versity, Ipv4Addr::LOCALHOST.into(), Layout::Versioned, None)
    }

    /// Starts such a server at another address, with TLS.
    pub fn absent_with_tls(address: IpAddr, tls: [&Path; 2]) -> Result<Self, Error> {
        Self::bare(Server::Versity, address, Layout::Versioned, Some(tls))
    }

    fn bare(
        server: Server,
        ip: IpAddr,
        layout: Layout,
        tls: Option<[&Path; 2]>,
    ) -> Result<Self, Error> {
        let binary = server.binary()?;
        let directory = tempfile::tempdir_in(LARGE_FILES)?;
        for name in ["objects", "versions", "metadata"] {
            fs::create_dir(directory.path().join(name))?;
        }
        for _ in 0..TRIES {
            let address = TcpListener::bind((ip, 0))?.local_addr()?;
            let mut process = server.command(&binary, address, directory.path())?;
            if server == Server::Versity {
                add_versity_options(&mut process, directory.path(), layout, tls);
            }
            if server == Server::SeaweedFs {
                // It logs every step of its start there.
                process.stderr(Stdio::null());
            }
            let mut child = process.stdout(Stdio::null()).spawn()?;
            if listens(&mut child, address)? {
                let bucket = Self {
                    child,
                    address,
                    directory,
                    scheme: if tls.is_some() { "https" } else { "http" },
                    server,
                };
                server.set_up(&binary, bucket.directory.path())?;
                return Ok(bucket);
            }
        }
        Err(Error::Silent)
    }

    /// The bucket's name.
    pub fn name(&self) -> &'static str {
        BUCKET
    }

    /// URL of the server.
    pub fn endpoint(&self) -> String {
        format!("{}://{}", self.scheme, self.address)
    }

    /// A client for the bucket.
    pub fn client(&self) -> Client {
        Client { endpoint: self.endpoint(), access_key: self.server.access_key() }
    }

    /// The path of an object of the bucket. Only [`Server::Versity`] stores objects as files.
    pub fn path(&self, key: &str) -> PathBuf {
        self.directory.path().join("objects").join(BUCKET).join(key)
    }

    /// Deletes all objects below a prefix, without a request. Only for [`Server::Versity`].
    pub fn discard(&self, prefix: &str) -> io::Result<()> {
        fs::remove_dir_all(self.path(prefix))?;
        // A conditional write fails as long as the metadata of its key exists.
        let metadata = self.directory.path().join("metadata");
        match fs::remove_dir_all(metadata.join(BUCKET).join(prefix)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        }
    }
}

impl Drop for Bucket {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// How the Versity gateway stores objects.
#[derive(Clone, Copy)]
enum Layout {
    Plain,
    Versioned,
    /// With metadata in files. An extended attribute on ext4 cannot hold the list of 1,500 parts.
    Sidecar,
}

fn add_versity_options(
    server: &mut Command,
    directory: &Path,
    layout: Layout,
    tls: Option<[&Path; 2]>,
) {
    if let Some([certificate, key]) = tls {
        server.arg("--cert").arg(certificate).arg("--key").arg(key);
    }
    server.arg("posix");
    match layout {
        Layout::Plain => server,
        Layout::Versioned => server.arg("--versioning-dir").arg(directory.join("versions")),
        Layout::Sidecar => server.arg("--sidecar").arg(directory.join("metadata")),
    }
    .arg(directory.join("objects"));
}

/// Waits until the port is open. Returns false if the server exited because its port was taken.
fn listens(child: &mut Child, address: SocketAddr) -> Result<bool, Error> {
    let end = Instant::now() + LISTENS_WITHIN;
    while !has_ended(child) && TcpStream::connect(address).is_err() {
        if Instant::now() > end {
            child.kill()?;
            child.wait()?;
            return Err(Error::Silent);
        }
        thread::sleep(POLL_INTERVAL);
    }
    // The listener may belong to another process.
    Ok(!has_ended(child))
}

fn has_ended(child: &mut Child) -> bool {
    !matches!(child.try_wait(), Ok(None))
}
