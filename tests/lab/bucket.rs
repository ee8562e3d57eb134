//! A real S3 server with one bucket, for Terraform states and backups.

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::command::command;
use crate::home::{self, Home};
use crate::program::{self, Program};

/// The access key ID.
pub const KEY: &str = "ops";
/// The secret access key of this short-lived server.
pub const SECRET: &str = "correct-horse-battery";
const BUCKET: &str = "states";
/// The parent directory for objects. They may be large, and `/tmp` may be in memory.
const LARGE_FILES: &str = "/var/tmp";
/// Attempts to find a port that stays free until the server binds it.
const TRIES: usize = 10;
const LISTENS_WITHIN: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The server could not be started.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    /// The server binary is unavailable.
    #[error(transparent)]
    Program(#[from] program::Error),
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
}

impl Bucket {
    /// Starts a server with an empty, unversioned bucket. With versioning, this server treats a
    /// deleted object as existing, so a lock could be taken only once.
    pub fn start() -> Result<Self, Error> {
        Self::start_at(Ipv4Addr::LOCALHOST.into())
    }

    /// Starts such a server at an address that the lab's hosts can reach.
    pub fn start_at(address: IpAddr) -> Result<Self, Error> {
        let bucket = Self::bare(address, false, None)?;
        fs::create_dir(bucket.path(""))?;
        Ok(bucket)
    }

    /// Starts a server with versioning and no bucket.
    pub fn absent() -> Result<Self, Error> {
        Self::bare(Ipv4Addr::LOCALHOST.into(), true, None)
    }

    /// Starts such a server at another address, with TLS.
    pub fn absent_with_tls(address: IpAddr, tls: [&Path; 2]) -> Result<Self, Error> {
        Self::bare(address, true, Some(tls))
    }

    fn bare(ip: IpAddr, keeps_versions: bool, tls: Option<[&Path; 2]>) -> Result<Self, Error> {
        let program = Program::newest("versitygw")?;
        let binary = program.ensure(&Home::open()?)?.join("versitygw");
        let directory = tempfile::tempdir_in(LARGE_FILES)?;
        for name in ["objects", "versions"] {
            fs::create_dir(directory.path().join(name))?;
        }
        for _ in 0..TRIES {
            let address = TcpListener::bind((ip, 0))?.local_addr()?;
            let mut child = spawn(&binary, address, directory.path(), keeps_versions, tls)?;
            if listens(&mut child, address)? {
                return Ok(Self {
                    child,
                    address,
                    directory,
                    scheme: if tls.is_some() { "https" } else { "http" },
                });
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

    /// The path of an object of the bucket.
    pub fn path(&self, key: &str) -> PathBuf {
        self.directory.path().join("objects").join(BUCKET).join(key)
    }
}

impl Drop for Bucket {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn spawn(
    binary: &Path,
    address: SocketAddr,
    directory: &Path,
    keeps_versions: bool,
    tls: Option<[&Path; 2]>,
) -> io::Result<Child> {
    let mut server = command(&[binary]);
    if let Some([certificate, key]) = tls {
        server.arg("--cert").arg(certificate).arg("--key").arg(key);
    }
    server.args(["--quiet", "--port", &address.to_string(), "posix"]);
    if keeps_versions {
        server
            .arg("--versioning-dir")
            .arg(directory.join("versions"));
    }
    server
        .arg(directory.join("objects"))
        .env_clear()
        .envs([crate::command::NO_AWS_METADATA])
        .env("ROOT_ACCESS_KEY_ID", KEY)
        .env("ROOT_SECRET_ACCESS_KEY", SECRET)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn()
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
