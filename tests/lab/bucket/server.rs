//! The S3 servers that the lab can run, and how each is installed and configured.

use std::fs;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{Error, KEY, SECRET};
use crate::command::{self, command};
use crate::home::Home;
use crate::peers::program::{self, Program};
use crate::prerequisite;
use crate::suite::note;

/// Garage accepts only keys of this form.
const GARAGE_KEY: &str = "GK0123456789abcdef01234567";
const GARAGE_SECRET: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// The name of the one key in the built-in KMS of [`Server::Minio`].
pub const MINIO_KMS_KEY: &str = "lab";

/// An S3 server. All but the Versity gateway are installed from conda-forge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Server {
    /// Stores each object as a plain file.
    Versity,
    /// With its built-in KMS, so it supports server-side encryption.
    Minio,
    /// Requires `Content-MD5` in `DeleteObjects`. Without a KMS.
    Minio2024,
    Garage,
    SeaweedFs,
}

impl Server {
    /// Whether a test can use this server. If not, the test is counted as skipped.
    pub fn is_available_or_skip(self) -> bool {
        let is_available = self == Self::Versity || prerequisite::is_there("micromamba");
        if !is_available {
            note::skip(&format!("micromamba, which installs {self:?}, is missing"));
        }
        is_available
    }

    /// The access key ID and the secret access key.
    pub fn access_key(self) -> (&'static str, &'static str) {
        match self {
            Self::Garage => (GARAGE_KEY, GARAGE_SECRET),
            _ => (KEY, SECRET),
        }
    }

    /// The server's binary, which is installed first if necessary.
    pub(super) fn binary(self) -> Result<PathBuf, Error> {
        let home = Home::open()?;
        let (package, name) = match self {
            Self::Versity => {
                let program = Program::newest("versitygw")?;
                return Ok(program.ensure(&home)?.join("versitygw"));
            }
            Self::Minio => ("minio-server=2025.01.20.14.49.07", "minio"),
            Self::Minio2024 => ("minio-server=2024.12.18.13.15.44", "minio"),
            Self::Garage => ("garage=2.2.0", "garage"),
            Self::SeaweedFs => ("seaweedfs=4.18", "weed"),
        };
        let installed = program::from_conda_forge(&home, package, &[name])?;
        Ok(installed.ok_or(Error::Unavailable { package })?.join(name))
    }

    /// The command that serves `directory` at `address`, without update checks or telemetry.
    pub(super) fn command(
        self,
        binary: &Path,
        address: SocketAddr,
        directory: &Path,
    ) -> io::Result<Command> {
        let mut server = in_directory(binary, directory);
        match self {
            Self::Versity => {
                server.args(["--quiet", "--port", &address.to_string()]);
                server.env("ROOT_ACCESS_KEY_ID", KEY);
                server.env("ROOT_SECRET_ACCESS_KEY", SECRET);
            }
            Self::Minio | Self::Minio2024 => {
                server.args(["server", "--quiet", "--address", &address.to_string()]);
                server.arg("objects").envs([
                    ("MINIO_ROOT_USER", KEY),
                    ("MINIO_ROOT_PASSWORD", SECRET),
                    ("MINIO_UPDATE", "off"),
                    ("MINIO_BROWSER", "off"),
                ]);
                if self == Self::Minio {
                    let key = format!("{MINIO_KMS_KEY}:{}=", "A".repeat(43));
                    server.env("MINIO_KMS_SECRET_KEY", key);
                }
            }
            Self::Garage => {
                let [port] = free_ports()?;
                let configuration = format!(
                    "metadata_dir = \"meta\"\ndata_dir = \"objects\"\nreplication_factor = \
                     1\nrpc_bind_addr = \"127.0.0.1:{port}\"\nrpc_public_addr = \
                     \"127.0.0.1:{port}\"\nrpc_secret = \"{GARAGE_SECRET}\"\n[s3_api]\ns3_region \
                     = \"us-east-1\"\napi_bind_addr = \"{address}\"\n"
                );
                fs::write(directory.join("garage.toml"), configuration)?;
                server.args(["--config", "garage.toml", "server"]);
            }
            Self::SeaweedFs => seaweedfs(&mut server, address, directory)?,
        }
        Ok(server)
    }

    /// Completes the setup of a server that listens.
    pub(super) fn set_up(self, binary: &Path, directory: &Path) -> Result<(), command::Error> {
        if self != Self::Garage {
            return Ok(());
        }
        let garage = |line: &str| {
            let mut garage = in_directory(binary, directory);
            garage.args(["--config", "garage.toml"]);
            command::output(garage.args(line.split(' ')))
        };
        let node = garage("node id --quiet")?;
        let node = node.split('@').next().unwrap_or_default();
        garage(&format!("layout assign --zone lab --capacity 100G {node}"))?;
        garage("layout apply --version 1")?;
        garage(&format!("key import --yes {GARAGE_KEY} {GARAGE_SECRET}"))?;
        garage(&format!("key allow --create-bucket {GARAGE_KEY}")).map(drop)
    }
}

pub(super) fn in_directory(binary: &Path, directory: &Path) -> Command {
    let mut process = command(&[binary]);
    process.current_dir(directory).env_clear();
    process.envs([command::NO_AWS_METADATA]);
    process.env("HOME", directory).env("RUST_LOG", "error");
    process
}

fn seaweedfs(server: &mut Command, address: SocketAddr, directory: &Path) -> io::Result<()> {
    let identities = serde_json::json!({ "identities": [{
        "name": KEY,
        "credentials": [{ "accessKey": KEY, "secretKey": SECRET }],
        "actions": ["Admin", "Read", "Write", "List"],
    }]});
    fs::write(directory.join("s3.json"), identities.to_string())?;
    server.args([
        "-logdir=.",
        "server",
        "-dir=objects",
        "-ip=127.0.0.1",
        "-master.telemetry=false",
        "-master.volumeSizeLimitMB=256",
        "-volume.max=100",
        "-filer.localSocket=filer.sock",
        "-s3",
        "-s3.config=s3.json",
        "-s3.localSocket=s3.sock",
        "-s3.port.iceberg=0",
    ]);
    server.arg(format!("-s3.ip.bind={}", address.ip()));
    server.arg(format!("-s3.port={}", address.port()));
    let listeners = [
        "s3.port.grpc",
        "master.port",
        "master.port.grpc",
        "volume.port",
        "volume.port.grpc",
        "filer.port",
        "filer.port.grpc",
    ];
    for (flag, port) in listeners.into_iter().zip(free_ports::<7>()?) {
        server.arg(format!("-{flag}={port}"));
    }
    Ok(())
}

/// Distinct loopback ports that are free at this moment.
fn free_ports<const N: usize>() -> io::Result<[u16; N]> {
    let (mut ports, mut held) = ([0; N], Vec::new());
    for port in &mut ports {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        *port = listener.local_addr()?.port();
        held.push(listener);
    }
    Ok(ports)
}
