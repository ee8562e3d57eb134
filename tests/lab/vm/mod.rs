//! Virtual machines on a lab's bridge, for what containers cannot show: power loss, a clock of
//! their own, `SELinux`, another architecture and cloud images. QEMU emulates them in software, so
//! they need no KVM and are slow.

mod image;
mod qemu;
mod seed;

use std::fs::{self, File};
use std::io::{self, Write};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::thread;
use std::time::{Duration, Instant};

use crate::command::{self, command, run};
use crate::containers::base;
use crate::containers::bridge::{Family, Network};
use crate::containers::credentials;
use crate::containers::lab::Lab;
use crate::home::{self, Home};
use crate::prerequisite;
use crate::progress;
pub use image::{CLOUD_IMAGE_VARIABLE, Image};
use seed::Seed;

/// Containers have the numbers below this one.
const FIRST_NUMBER: u8 = 100;
/// A cloud image takes minutes on a busy machine.
const UP_WITHIN: Duration = Duration::from_mins(20);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A virtual machine could not be created, started or reached.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    /// QEMU and the tools that build images.
    #[error(transparent)]
    Prerequisite(#[from] prerequisite::Error),
    /// The root from which an image is built.
    #[error(transparent)]
    Base(#[from] base::Error),
    /// A command, on this machine or over SSH.
    #[error(transparent)]
    Command(#[from] command::Error),
    /// A file of the machine or of its image.
    #[error("failed to access {}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("failed to start or stop QEMU")]
    Qemu(#[source] io::Error),
    /// QEMU exited, or no login succeeded in time.
    #[error("virtual machine {address} is not up ({reason}); console output: {console}")]
    NotUp {
        address: IpAddr,
        reason: String,
        /// The end of its console.
        console: String,
    },
}

fn file_error(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Error {
    let path = path.into();
    |source| Error::File { path, source }
}

/// A virtual machine. It runs until it is dropped, or until the thread that started it ends.
#[derive(Debug)]
pub struct Vm {
    image: Image,
    base: PathBuf,
    lab_directory: PathBuf,
    directory: PathBuf,
    address: IpAddr,
    mac_address: String,
    qemu: Option<Child>,
}

impl Vm {
    /// Adds a machine to `lab` and to its `known_hosts`, and waits until it accepts logins.
    pub fn up(home: &Home, lab: &Lab, image: Image) -> Result<Self, Error> {
        prerequisite::for_vms(home)?;
        let base = image.ensure(home)?;
        let network = lab.network().expect("a lab that is up has a network");
        let place = |number: u8| lab.directory().join(format!("vms/{number}"));
        let number = (FIRST_NUMBER..200).find(|number| !place(*number).exists());
        let number = number.expect("a lab has fewer than 100 virtual machines");
        let mut vm = Self {
            image,
            base,
            lab_directory: lab.directory().to_owned(),
            directory: place(number),
            address: network.host(Family::V4, number),
            mac_address: format!("52:54:00:ab:00:{number:02x}"),
            qemu: None,
        };
        home::make_directory(&vm.directory)?;
        vm.create_disk()?;
        vm.configure(&format!("{}-{number}", lab.name()), network)?;
        vm.boot()?;
        Ok(vm)
    }

    /// Its only address.
    pub fn address(&self) -> IpAddr {
        self.address
    }

    /// The user that the lab's key logs in as: root, or one with sudo.
    pub fn user(&self) -> &'static str {
        match self.image {
            Image::Cloud => seed::CLOUD_USER,
            Image::Plain(_) | Image::Selinux | Image::Fapolicyd => "root",
        }
    }

    /// Runs a script with `sh -e` as root, over SSH. Returns its output without the last line
    /// break.
    pub fn shell(&self, script: &str) -> Result<String, Error> {
        let output = command::output(&mut self.command(script))?;
        Ok(output.trim_end_matches('\n').to_owned())
    }

    /// The command that [`Self::shell`] runs.
    pub fn command(&self, script: &str) -> Command {
        let mut ssh = command(&["ssh", "-F", "none", "-l", self.user(), "-i"]);
        ssh.arg(credentials::key_file(&self.lab_directory));
        let known_hosts = format!("UserKnownHostsFile={}", self.known_hosts().display());
        for option in [
            &*known_hosts,
            "StrictHostKeyChecking=yes",
            "IdentitiesOnly=yes",
            "BatchMode=yes",
            "ConnectTimeout=120",
            "ServerAliveInterval=60",
            // The default key exchange takes seconds under emulation.
            "KexAlgorithms=curve25519-sha256,ecdh-sha2-nistp256",
        ] {
            ssh.args(["-o", option]);
        }
        let sudo = if self.user() == "root" { "" } else { "sudo " };
        let (name, value) = command::NO_AWS_METADATA;
        let script = script.replace('\'', r"'\''");
        ssh.arg(self.address.to_string())
            .arg(format!("{sudo}env {name}={value} sh -ec '{script}'"));
        ssh
    }

    /// Kills QEMU. The guest loses its page cache, and keeps what it has sent to its disk. Does
    /// nothing if it is off.
    pub fn cut_power(&mut self) -> Result<(), Error> {
        if let Some(mut qemu) = self.qemu.take() {
            qemu.kill().and_then(|()| qemu.wait()).map_err(Error::Qemu)?;
        }
        Ok(())
    }

    /// Cuts the power if it is on, starts the machine, and waits until it accepts logins.
    pub fn boot(&mut self) -> Result<(), Error> {
        self.cut_power()?;
        let path = self.directory.join("console");
        let console = || File::options().create(true).append(true).open(&path);
        let mut start = qemu::start(self.image, &self.base, &self.mac_address);
        start
            .current_dir(&self.directory)
            .stdout(console().map_err(file_error(&path))?)
            .stderr(console().map_err(file_error(&path))?);
        self.qemu = Some(start.spawn().map_err(Error::Qemu)?);
        let started = Instant::now();
        while let Err(error) = self.shell("true") {
            let is_running = |qemu: &mut Child| matches!(qemu.try_wait(), Ok(None));
            if !self.qemu.as_mut().is_some_and(is_running) || started.elapsed() > UP_WITHIN {
                let console = fs::read(&path).map_err(file_error(&path))?;
                return Err(Error::NotUp {
                    address: self.address,
                    reason: error.to_string(),
                    console: command::tail(&String::from_utf8_lossy(&console)),
                });
            }
            thread::sleep(POLL_INTERVAL);
        }
        let (address, seconds) = (self.address, started.elapsed().as_secs());
        progress::log(&format!("virtual machine {address} is up ({seconds} s)"));
        Ok(())
    }

    /// A copy-on-write disk over the image, with room for cloud-init to grow the root file system.
    fn create_disk(&self) -> Result<(), Error> {
        let base = self.base.display().to_string();
        let disk = self.directory.join("disk.qcow2").display().to_string();
        let info = run(&["qemu-img", "info", "--output=json", &base])?;
        let info: serde_json::Value = serde_json::from_str(&info).unwrap_or_default();
        let format = info["format"].as_str().unwrap_or("raw");
        let create = ["qemu-img", "create", "-f", "qcow2", "-F", format, "-b"];
        command::output(command(&create).args([&base, &disk]))?;
        run(&["qemu-img", "resize", &disk, "+8G"])?;
        Ok(())
    }

    fn configure(&self, host_name: &str, network: Network) -> Result<(), Error> {
        const EXECUTABLE: &str = r#"printf '#!/bin/sh\n%s\n' "$1" >attach && chmod 755 attach"#;
        let inside = |argv: &[&str]| command::output(command(argv).current_dir(&self.directory));
        let read = |path: &Path| fs::read_to_string(path).map_err(file_error(path));
        let attach = qemu::attach_script(&network.bridge());
        inside(&["sh", "-c", EXECUTABLE, "sh", &attach])?;
        inside(&["ssh-keygen", "-t", "ed25519", "-N", "", "-f", "host_key"])?;
        let login_key = credentials::key_file(&self.lab_directory);
        let seed = Seed {
            host_name,
            address: &format!("{}/{}", self.address, Network::prefix_length(Family::V4)),
            mac_address: &self.mac_address,
            private_host_key: &read(&self.directory.join("host_key"))?,
            public_host_key: &read(&self.directory.join("host_key.pub"))?,
            authorized_key: &read(&login_key.with_extension("pub"))?,
        };
        if self.image == Image::Cloud {
            seed.write_no_cloud(&self.directory)?;
        } else {
            seed.write_initramfs(&self.base.with_file_name("initramfs"), &self.directory)?;
        }
        let known_hosts = File::options().append(true).open(self.known_hosts());
        known_hosts
            .and_then(|mut file| write!(file, "{} {}", self.address, seed.public_host_key))
            .map_err(file_error(self.known_hosts()))
    }

    fn known_hosts(&self) -> PathBuf {
        self.lab_directory.join("known_hosts")
    }
}

impl Drop for Vm {
    fn drop(&mut self) {
        // If this fails, QEMU ends with this thread.
        let _ = self.cut_power();
    }
}
