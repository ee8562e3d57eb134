//! Installs the binaries of a release archive on a host, by the route that `download.delivery` prefers.

use std::net::IpAddr;

use host::proto::{InstallBinary, InstallHeader, InstallResponse, Link};
use planner::{
    name::NodeKey,
    release::{
        checksums::{Archives, ExpectedChecksum},
        version,
    },
};
use tokio::io::AsyncRead;

use crate::{
    download::{self, Architecture, Delivery, Downloads, Project, Release},
    lifecycle::{diagnostics::HostError, executor::Ensure},
    remote::{hosts::Hosts, requests::ensured},
};

/// How many offers of other hosts a host tries before the controller uploads the archive to it.
const OFFERS_TRIED: usize = 2;

/// What was installed.
pub(crate) struct Installed {
    pub(crate) ensure: Ensure,
    /// The architecture as release archives name it, and the SHA-256 of the archive.
    pub(crate) archive: (String, String),
}

/// The binaries of a release on the host of a node.
pub(crate) struct Installation<'a> {
    pub(crate) owner: &'a str,
    pub(crate) id: &'a str,
    pub(crate) project: Project,
    pub(crate) version: &'a semver::Version,
    /// The symlink through which units start the server.
    pub(crate) unit_link: &'a str,
    /// The output of `uname -m` on the host.
    pub(crate) machine: &'a str,
    /// The address at which other hosts reach the host, unless its node is being removed.
    pub(crate) address: Option<IpAddr>,
    pub(crate) archives: &'a Archives,
}

impl Installation<'_> {
    /// The links to a binary, for operators and units.
    fn links(&self, name: &str) -> Vec<Link> {
        let link = |path: String, skip_if_unmanaged| Link {
            path,
            target: format!("{}/{name}", self.project.directory(self.version)),
            skip_if_unmanaged,
            shared: true,
        };
        match (self.project, name) {
            (Project::Etcd, "etcd") | (Project::StepCa, _) => {
                vec![link(self.unit_link.to_owned(), false)]
            }
            // Units use the full path, so an unmanaged binary may occupy these names.
            (Project::Etcd | Project::Step, _) => vec![link(format!("/opt/bin/{name}"), true)],
        }
    }
}

/// Installs a release, and the `step` CLI that every host needs.
pub(crate) async fn install(
    hosts: &Hosts,
    key: &NodeKey,
    installation: &Installation<'_>,
) -> Result<Installed, HostError> {
    // The step CLI is installed only if the main archive is available.
    let main = Route::prepare(hosts, key, installation).await?;
    let step = Installation {
        project: Project::Step,
        version: &version::STEP,
        ..*installation
    };
    let (main, step) = tokio::join!(
        Box::pin(main.install()),
        Box::pin(async { Route::prepare(hosts, key, &step).await?.install().await })
    );
    let (main, step) = (main?, step?);
    Ok(Installed {
        ensure: main.ensure.or(step.ensure),
        ..main
    })
}

/// The delivery of one archive to one host.
struct Route<'a> {
    hosts: &'a Hosts,
    key: &'a NodeKey,
    address: Option<IpAddr>,
    release: Release,
    checksum: ExpectedChecksum,
    header: InstallHeader,
}

impl<'a> Route<'a> {
    /// Determines the checksum, and fetches the archive to the controller unless the host will download it.
    async fn prepare(
        hosts: &'a Hosts,
        key: &'a NodeKey,
        installation: &Installation<'_>,
    ) -> Result<Self, HostError> {
        let architecture =
            Architecture::from_machine(installation.machine).ok_or_else(|| HostError::Refused {
                why: format!("no binaries are available for {}", installation.machine),
                hint: "use x86_64 or aarch64 hosts.".to_owned(),
            })?;
        let release = Release {
            project: installation.project,
            version: installation.version.clone(),
            architecture,
        };
        let downloads = &hosts.context().downloads;
        let desired = installation.archives.expected(&release);
        let checksum = downloads.checksum(&release, desired.as_ref()).await?;
        if downloads.direct_url(&release).is_none() {
            downloads.archive(&release, Some(&checksum)).await?;
        }
        let binaries = release
            .binaries()
            .into_iter()
            .map(|(member, name)| InstallBinary {
                member,
                name: name.to_owned(),
                links: installation.links(name),
            });
        let header = InstallHeader {
            owner: installation.owner.to_owned(),
            id: installation.id.to_owned(),
            directory: installation.project.directory(installation.version),
            archive_sha256: checksum.sha256.clone(),
            binaries: binaries.collect(),
            ..InstallHeader::default()
        };
        Ok(Self {
            hosts,
            key,
            address: installation.address,
            release,
            checksum,
            header,
        })
    }

    async fn install(self) -> Result<Installed, HostError> {
        let response = self.deliver().await?;
        Ok(Installed {
            ensure: ensured(response.outcome()),
            archive: (self.release.architecture.to_string(), self.checksum.sha256),
        })
    }

    async fn deliver(&self) -> Result<InstallResponse, HostError> {
        let if_present = InstallHeader {
            only_if_present: true,
            ..self.header.clone()
        };
        if let Some(response) = self.try_without_upload(if_present).await? {
            return Ok(response);
        }
        if let Some(download_url) = self.downloads().direct_url(&self.release) {
            let direct = InstallHeader {
                download_url,
                ..self.header.clone()
            };
            if let Some(response) = self.try_without_upload(direct).await? {
                return Ok(response);
            }
        }
        match self.downloads().delivery() {
            Delivery::Upload => self.upload(self.header.clone()).await,
            Delivery::Relay | Delivery::Direct => self.relay().await,
        }
    }

    /// Lets the host fetch the archive from another one. If none offers it, this host receives it and offers it.
    async fn relay(&self) -> Result<InstallResponse, HostError> {
        let transfer = self.downloads().transfer(&self.release).await;
        let mut tried = Vec::new();
        loop {
            let mut latest = transfer.offer.lock().await;
            let is_usable = |offer: &_| tried.len() < OFFERS_TRIED && !tried.contains(offer);
            let Some(offer) = latest.clone().filter(is_usable) else {
                let sharing = InstallHeader {
                    share_on: self.address.map(|ip| ip.to_string()).unwrap_or_default(),
                    ..self.header.clone()
                };
                let mut response = self.upload(sharing).await?;
                *latest = response.shared.take();
                return Ok(response);
            };
            drop(latest);
            let from_peer = InstallHeader {
                peer: Some(offer.clone()),
                ..self.header.clone()
            };
            if let Some(response) = self.try_without_upload(from_peer).await? {
                return Ok(response);
            }
            tried.push(offer);
        }
    }

    /// Returns `None` if the host still needs the archive.
    async fn try_without_upload(
        &self,
        header: InstallHeader,
    ) -> Result<Option<InstallResponse>, HostError> {
        let response = self.call(header, tokio::io::empty()).await?;
        Ok((!response.binaries.is_empty()).then_some(response))
    }

    async fn upload(&self, header: InstallHeader) -> Result<InstallResponse, HostError> {
        let archive = self
            .downloads()
            .archive(&self.release, Some(&self.checksum));
        let path = archive.await?.path;
        let file = tokio::fs::File::open(&path).await;
        let file = file.map_err(|source| download::Error::File { path, source })?;
        self.call(header, file).await
    }

    async fn call(
        &self,
        header: InstallHeader,
        archive: impl AsyncRead + Send + Unpin,
    ) -> Result<InstallResponse, HostError> {
        let node = self.hosts.node(self.key).await?;
        let response = Box::pin(node.install(header, archive)).await;
        let response = response.map_err(|source| HostError::Call {
            key: self.key.clone(),
            source: Box::new(source),
        })?;
        if !response.transfer_error.is_empty() {
            tracing::warn!(
                node = %self.key,
                archive = self.release.file_name(),
                error = host::shown(&response.transfer_error),
                "falling back to another route for the archive"
            );
        }
        Ok(response)
    }

    fn downloads(&self) -> &Downloads {
        &self.hosts.context().downloads
    }
}
