//! Programs on hosts: the archive from the controller, laid down by the helper.

use host::proto::{InstallHeader, InstallProgram, Link};
use planner::{archives::Archives, name::NodeKey, version};

use crate::{
    common::ensured,
    download::{Architecture, Archive, Program, Release},
    executor::Ensure,
    hosts::Hosts,
    report::HostError,
};

/// What was installed.
pub(crate) struct Installed {
    pub(crate) ensure: Ensure,
    /// Architecture in the words of release archives, and SHA-256 of the archive.
    pub(crate) archive: (String, String),
}

/// Programs of a release on the host of a node.
pub(crate) struct Installation<'a> {
    pub(crate) owner: &'a str,
    pub(crate) id: &'a str,
    pub(crate) program: Program,
    pub(crate) version: &'a semver::Version,
    /// As `uname -m` says it on the host.
    pub(crate) machine: &'a str,
    pub(crate) archives: &'a Archives,
}

impl Installation<'_> {
    /// Links to a program below /opt/bin, where people and units look.
    fn links(&self, name: &str) -> Vec<Link> {
        let link = |path: String, unless_foreign| Link {
            path,
            target: format!("{}/{name}", self.program.directory(self.version)),
            unless_foreign,
            shared: true,
        };
        let plain = || format!("/opt/bin/{name}");
        match (self.program, name) {
            (Program::Etcd, "etcd") => vec![link(format!("/opt/bin/etcd-{}", self.version), false)],
            // Units name the path in full, so a foreign program may keep these.
            (Program::Etcd | Program::Step, _) => vec![link(plain(), true)],
            (Program::StepCa, _) => vec![link(plain(), false)],
        }
    }
}

/// Installs a program, and beside it the `step` CLI that every host gets.
pub(crate) async fn install(
    hosts: &Hosts,
    key: &NodeKey,
    installation: &Installation<'_>,
) -> Result<Installed, HostError> {
    // A host gets nothing while the program itself cannot be had.
    let archive = fetch(hosts, installation).await?;
    let step = Installation {
        program: Program::Step,
        version: &version::STEP,
        ..*installation
    };
    let (main, step) = tokio::join!(
        Box::pin(send(hosts, key, installation, archive)),
        Box::pin(async { send(hosts, key, &step, fetch(hosts, &step).await?).await })
    );
    let (main, step) = (main?, step?);
    Ok(Installed {
        ensure: main.ensure.or(step.ensure),
        ..main
    })
}

/// The release for the host, and its archive on this machine.
async fn fetch(
    hosts: &Hosts,
    installation: &Installation<'_>,
) -> Result<(Release, Archive), HostError> {
    let architecture =
        Architecture::from_machine(installation.machine).ok_or_else(|| HostError::Refused {
            why: format!("there are no programs for {}", installation.machine),
            hint: "use hosts of x86_64 or aarch64.".to_owned(),
        })?;
    let release = Release {
        program: installation.program,
        version: installation.version.clone(),
        architecture,
    };
    let archive = hosts
        .context()
        .downloads
        .archive(&release, installation.archives.wanted(&release).as_ref())
        .await?;
    Ok((release, archive))
}

/// Sends the archive, unless the host has what is in it already.
async fn send(
    hosts: &Hosts,
    key: &NodeKey,
    installation: &Installation<'_>,
    (release, archive): (Release, Archive),
) -> Result<Installed, HostError> {
    let programs = release
        .programs()
        .into_iter()
        .map(|(member, name)| InstallProgram {
            member,
            name: name.to_owned(),
            links: installation.links(name),
        });
    let header = InstallHeader {
        owner: installation.owner.to_owned(),
        id: installation.id.to_owned(),
        directory: installation.program.directory(installation.version),
        archive_sha256: archive.sha256.clone(),
        programs: programs.collect(),
        only_if_present: false,
    };
    let file = tokio::fs::File::open(&archive.path)
        .await
        .map_err(|source| crate::download::Error::File {
            path: archive.path.clone(),
            source,
        })?;
    let node = hosts.node(key).await?;
    let failed = |source| HostError::Call {
        key: key.clone(),
        source: Box::new(source),
    };
    let asking = InstallHeader {
        only_if_present: true,
        ..header.clone()
    };
    let mut response = node
        .install(asking, tokio::io::empty())
        .await
        .map_err(failed)?;
    if response.programs.is_empty() {
        response = node.install(header, file).await.map_err(failed)?;
    }
    Ok(Installed {
        ensure: ensured(response.outcome()),
        archive: (release.architecture.to_string(), archive.sha256),
    })
}
