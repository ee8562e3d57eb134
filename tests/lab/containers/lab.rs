//! A lab: hosts on a dedicated bridge. One process can create it, and another can use or remove it.
//!
//! Everything outside the lab's directory (processes, mounts, the bridge, control groups) can be
//! found from that directory, which is created first and removed last. A later run can therefore
//! remove whatever a killed run left behind.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use crate::containers::base;
use crate::containers::bridge::{self, Network};
use crate::containers::cgroup;
use crate::containers::credentials;
use crate::containers::host::{self, Host};
use crate::containers::overlay;
use crate::containers::package;
use crate::containers::record::{self, FORMAT, Record};
use crate::containers::spec::{Access, HostSpec, Spec};
use crate::home::{self, Home};
use crate::process::Process;
use crate::progress;
use crate::rootless;

/// The maximum number of hosts. Their addresses differ only in the last byte.
const MOST_HOSTS: usize = 99;

/// A lab could not be created, found or removed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    #[error(transparent)]
    Bridge(#[from] bridge::Error),
    #[error(transparent)]
    Base(#[from] base::Error),
    #[error(transparent)]
    ControlGroup(#[from] cgroup::Error),
    #[error("failed to enter the network of the hosts")]
    Network(#[source] io::Error),
    /// Names become directory and host names.
    #[error("invalid lab name {name:?}: use 1 to 32 characters of a-z, 0-9 and inner hyphens")]
    InvalidName { name: String },
    /// No hosts, or too many.
    #[error("{hosts} hosts: a lab has 1 to {MOST_HOSTS}")]
    InvalidSize { hosts: usize },
    #[error("lab {name} is already up (`cargo lab down --lab {name}` removes it)")]
    IsUp { name: String },
    #[error("no lab {name}: `cargo lab up --lab {name}` creates one")]
    NotUp { name: String },
    #[error("lab {lab} has no host {host}")]
    NoHost { lab: String, host: String },
    #[error("failed to access {}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Record(#[from] record::Error),
    /// The directory was created by another version of the lab.
    #[error(
        "lab {name} has format {format}, but this version supports {FORMAT}: remove it with the \
         version that created it"
    )]
    Format { name: String, format: u32 },
    #[error(transparent)]
    Credentials(#[from] credentials::Error),
    #[error("host {host} of lab {lab}")]
    Host { lab: String, host: String, source: Box<host::Error> },
    #[error("failed to unmount the file systems of lab {name}")]
    Unmount { name: String, source: overlay::Error },
}

/// A running lab. Dropping it does not stop the hosts.
#[derive(Debug)]
pub struct Lab {
    home: Home,
    name: String,
    directory: PathBuf,
    record: Record,
    hosts: Vec<Host>,
    times: Vec<Duration>,
}

impl Lab {
    /// Creates a lab. Boots the hosts in parallel, and waits until systemd has started and sshd
    /// responds on each.
    ///
    /// # Errors
    /// A host failed to start. The lab is then removed.
    pub fn up(home: &Home, spec: &Spec) -> Result<Self, Error> {
        check_name(&spec.name)?;
        check_size(spec.hosts.len())?;
        crate::suite::note::boots_hosts();
        // Downloads come first, because the network of the hosts may have no uplink.
        for host in &spec.hosts {
            package::ensure(home, host.release, &host.with_packages)?;
        }
        rootless::enter_network().map_err(Error::Network)?;
        sweep(home)?;
        let _lock = home.lock(&format!("lab-{}", spec.name))?;
        let directory = home.labs().join(&spec.name);
        let myself = Process::current();
        let owner = spec.is_ephemeral.then(|| myself.clone());
        let record = Record::new(owner, Some(myself));
        let mut lab = Self {
            home: home.clone(),
            name: spec.name.clone(),
            record,
            hosts: Vec::new(),
            times: Vec::new(),
            directory,
        };
        {
            let _all = home.lock("labs")?;
            if lab.directory.exists() {
                return Err(Error::IsUp { name: lab.name });
            }
            home::make_directory(&lab.directory)?;
            lab.save()?;
        }
        match lab.create(&spec.hosts) {
            Ok(()) => Ok(lab),
            Err(error) => {
                lab.remove()?;
                Err(error)
            }
        }
    }

    /// Finds a running lab. Without root, this thread enters the network of its hosts.
    pub fn open(home: &Home, name: &str) -> Result<Self, Error> {
        check_name(name)?;
        let directory = home.labs().join(name);
        let Some(record) = Record::load(&directory)? else {
            return Err(Error::NotUp { name: name.to_owned() });
        };
        if record.format != FORMAT {
            return Err(Error::Format { name: name.to_owned(), format: record.format });
        }
        let mut lab = Self {
            home: home.clone(),
            name: name.to_owned(),
            record,
            hosts: Vec::new(),
            times: Vec::new(),
            directory,
        };
        lab.hosts = lab.recorded_hosts();
        rootless::enter_network().map_err(Error::Network)?;
        Ok(lab)
    }

    /// All labs of this home, sorted by name, except those that another process is creating or
    /// removing.
    pub fn all(home: &Home) -> Result<Vec<Self>, Error> {
        let labs = Self::names(home)?.into_iter().map(|name| Self::open(home, &name));
        labs.filter(|lab| !matches!(lab, Err(Error::NotUp { .. }))).collect()
    }

    /// Names of all labs of this home, sorted.
    pub fn names(home: &Home) -> Result<Vec<String>, Error> {
        let labs = home.labs();
        let failed = |source| Error::File { path: labs.clone(), source };
        let mut names = Vec::new();
        for entry in fs::read_dir(&labs).map_err(failed)? {
            names.push(entry.map_err(failed)?.file_name().to_string_lossy().into_owned());
        }
        names.sort();
        Ok(names)
    }

    /// The lab's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The lab's directory.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The lab's network; its gateway is where hosts reach this machine.
    pub fn network(&self) -> Option<Network> {
        self.record.network
    }

    /// Its hosts, in the order of their specifications.
    pub fn hosts(&self) -> &[Host] {
        &self.hosts
    }

    /// The boot time of each host. Empty if another process created the lab.
    pub fn times(&self) -> &[Duration] {
        &self.times
    }

    /// The host with this number or hostname.
    pub fn host(&self, name: &str) -> Result<&Host, Error> {
        self.hosts
            .iter()
            .find(|host| host.name() == name || host.host_name() == name)
            .ok_or_else(|| Error::NoHost { lab: self.name.clone(), host: name.to_owned() })
    }

    /// Adds hosts to a running lab. If one fails to start, the existing hosts are kept.
    pub fn add(&mut self, specs: &[HostSpec]) -> Result<(), Error> {
        check_size(self.hosts.len() + specs.len())?;
        let _lock = self.home.lock(&format!("lab-{}", self.name))?;
        self.create_hosts(specs)
    }

    /// Stops the lab's hosts and removes everything created for it.
    pub fn down(mut self) -> Result<(), Error> {
        let _lock = self.home.lock(&format!("lab-{}", self.name))?;
        self.remove()
    }

    fn create(&mut self, specs: &[HostSpec]) -> Result<(), Error> {
        self.record.network = Some(Network::claim(
            &self.owner(),
            specs.iter().any(|spec| spec.sorts_after_loopback),
        )?);
        self.save()?;
        credentials::generate_key(&self.directory, &self.name)?;
        self.create_hosts(specs)?;
        self.record.maker = None;
        self.save()
    }

    fn create_hosts(&mut self, specs: &[HostSpec]) -> Result<(), Error> {
        for spec in specs {
            let number = self.record.hosts.len() + 1;
            let number = u8::try_from(number).expect("a lab has at most 99 hosts");
            self.record.hosts.push(host::Record { number, spec: spec.clone() });
        }
        if specs.iter().any(|spec| matches!(spec.access, Access::SudoWithPassword(_))) {
            credentials::ensure_password(&self.directory)?;
        }
        // Record the hosts before creating them, so that they can be found if this run is killed.
        self.save()?;
        let before = self.hosts.len();
        self.hosts = self.recorded_hosts();
        let key = self.directory.join("id_ed25519.pub");
        let public_key =
            fs::read_to_string(&key).map_err(|source| Error::File { path: key, source })?;
        let started = Instant::now();
        let results: Vec<Result<Duration, Error>> = thread::scope(|scope| {
            let makers: Vec<_> = self.hosts[before..]
                .iter()
                .map(|host| {
                    let public_key = &public_key;
                    let name = &self.name;
                    scope.spawn(move || {
                        host.create(public_key).map_err(|source| Error::Host {
                            lab: name.clone(),
                            host: host.name(),
                            source: Box::new(source),
                        })?;
                        let time = started.elapsed();
                        progress::log(&format!(
                            "host {} is up at {} (Debian {}, {:.1} s)",
                            host.host_name(),
                            host.address(),
                            host.spec().release,
                            time.as_secs_f64()
                        ));
                        Ok(time)
                    })
                })
                .collect();
            makers
                .into_iter()
                .map(|maker| maker.join().expect("a host's maker does not panic"))
                .collect()
        });
        for result in results {
            self.times.push(result?);
        }
        self.write_known_hosts()
    }

    fn write_known_hosts(&self) -> Result<(), Error> {
        let mut text = String::new();
        for host in &self.hosts {
            let line = host.known_host().map_err(|source| self.host_failed(host, source))?;
            text.push_str(&line);
        }
        Ok(record::write_whole(&self.directory.join("known_hosts"), text.as_bytes())?)
    }

    fn remove(&mut self) -> Result<(), Error> {
        rootless::enter_network().map_err(Error::Network)?;
        for host in self.recorded_hosts() {
            host.end().map_err(|source| self.host_failed(&host, source))?;
        }
        // An unrecorded host should have no mounts, but deleting files through one would damage
        // the base.
        overlay::unmount(&self.directory)
            .map_err(|source| Error::Unmount { name: self.name.clone(), source })?;
        for network in Network::all_claimed_by(&self.owner()) {
            network.remove(&self.owner())?;
        }
        Ok(Record::remove(&self.directory)?)
    }

    fn recorded_hosts(&self) -> Vec<Host> {
        let Some(network) = self.record.network else {
            return Vec::new();
        };
        self.record
            .hosts
            .iter()
            .map(|record| {
                Host::new(&self.home, &self.name, &self.directory, network, record.clone())
            })
            .collect()
    }

    fn host_failed(&self, host: &Host, source: host::Error) -> Error {
        Error::Host { lab: self.name.clone(), host: host.name(), source: Box::new(source) }
    }

    /// The owner that the bridge is marked with.
    fn owner(&self) -> String {
        self.directory.display().to_string()
    }

    fn save(&self) -> Result<(), Error> {
        Ok(self.record.save(&self.directory)?)
    }
}

/// Whether there is a lab other than those of tests.
pub fn any_persists(home: &Home) -> Result<bool, Error> {
    let record = |name: String| Record::load(&home.labs().join(name)).ok().flatten();
    Ok(Lab::names(home)?.into_iter().filter_map(record).any(|record| record.owner.is_none()))
}

/// Removes labs whose creation was killed or whose owner has exited.
///
/// A lab that cannot be removed is reported and skipped, so that it does not block others.
pub fn sweep(home: &Home) -> Result<(), Error> {
    for name in Lab::names(home)? {
        if let Err(error) = sweep_one(home, &name) {
            progress::log(&format!(
                "lab {name} may be a leftover, but could not be removed: {error}"
            ));
        }
    }
    Ok(())
}

fn sweep_one(home: &Home, name: &str) -> Result<(), Error> {
    let directory = home.labs().join(name);
    let leftover = || -> Result<Option<Record>, Error> {
        match Record::load(&directory)? {
            Some(record) => {
                Ok(Some(record).filter(|record| record.format == FORMAT && record.is_leftover()))
            }
            None if directory.exists() => Ok(Some(Record::new(None, None))),
            None => Ok(None),
        }
    };
    {
        // While this lock is held, no other process is creating a directory that has no record
        // yet.
        let _all = home.lock("labs")?;
        if leftover()?.is_none() {
            return Ok(());
        }
    }
    let _lock = home.lock(&format!("lab-{name}"))?;
    if let Some(record) = leftover()? {
        progress::log(&format!("removing lab {name}, which an earlier run left"));
        let mut lab = Lab {
            home: home.clone(),
            name: name.to_owned(),
            record,
            hosts: Vec::new(),
            times: Vec::new(),
            directory: directory.clone(),
        };
        lab.remove()?;
    }
    Ok(())
}

fn check_name(name: &str) -> Result<(), Error> {
    let is_valid = (1..=32).contains(&name.len())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
        && !name.starts_with('-')
        && !name.ends_with('-');
    if is_valid { Ok(()) } else { Err(Error::InvalidName { name: name.to_owned() }) }
}

fn check_size(hosts: usize) -> Result<(), Error> {
    if (1..=MOST_HOSTS).contains(&hosts) { Ok(()) } else { Err(Error::InvalidSize { hosts }) }
}
