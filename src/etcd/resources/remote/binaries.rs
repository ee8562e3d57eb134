//! Installs the binaries of a release archive on a host, by the route that `download.delivery`
//! prefers.

use std::{
    net::IpAddr,
    sync::atomic::{AtomicU64, Ordering},
};

use host::proto::{InstallBinary, InstallHeader, InstallResponse, Link, Recompressed};
use planner::{
    name::NodeKey,
    release::{
        binaries::STEP_LINK,
        checksums::{Archives, ExpectedChecksum},
    },
};
use runtime::{
    diagnostics::{self, HostError},
    executor::Ensure,
    progress::Progress,
};
use tokio::io::AsyncRead;
use tokio_util::io::InspectReader;
use tracing::{info, warn};

use crate::{
    download::{
        self, Architecture, Archive, Downloads, Offer, Project, Release,
        recompress::{self, Dictionary, Recompression},
    },
    remote::{hosts::Hosts, requests::ensured},
};

/// How many offers of other hosts a host tries before the controller uploads the archive to it.
const OFFERS_TRIED: usize = 2;
/// The binary of the step CLI.
const STEP: &str = "step";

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
    /// The version of the `step` CLI that comes with it.
    pub(crate) step_version: &'a semver::Version,
    /// The symlink through which units start the server.
    pub(crate) unit_link: &'a str,
    /// The output of `uname -m` on the host.
    pub(crate) machine: &'a str,
    /// The address at which other hosts reach the host, unless its node is being removed.
    pub(crate) address: Option<IpAddr>,
    pub(crate) archives: &'a Archives,
    /// Whether a later installation may upload the `step` CLI. Its archive is still verified.
    pub(crate) defers_step_cli: bool,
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
            (Project::Etcd, _) => {
                let (directory, _) = self.unit_link.rsplit_once('/').unwrap_or_default();
                vec![link(format!("{directory}/{name}"), true)]
            }
            (Project::Step, _) => vec![link(STEP_LINK.to_owned(), true)],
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
        version: installation.step_version,
        ..*installation
    };
    let step = Box::pin(Route::prepare(hosts, key, &step));
    let (of_main, of_step) = if main.downloads().delivery().relays() {
        let step = step.await?;
        let (of_main, of_step) = tokio::join!(Box::pin(main.download()), Box::pin(step.download()));
        let of_main = of_main?;
        let of_step = of_step?;
        // step comes first, because it is the dictionary for the main archive.
        let of_step = match of_step {
            Some(response) => response,
            None => Box::pin(step.relay(None)).await?,
        };
        let of_main = match of_main {
            Some(response) => response,
            None => Box::pin(main.relay(Some(&step))).await?,
        };
        (of_main, Some(of_step))
    } else {
        let of_step = async {
            let step = step.await?;
            if installation.defers_step_cli { Ok(None) } else { step.deliver().await.map(Some) }
        };
        let (of_main, of_step) = tokio::join!(Box::pin(main.deliver()), Box::pin(of_step));
        (of_main?, of_step?)
    };
    let of_step = of_step.map_or(Ensure::NotNeeded, |response| ensured(response.outcome()));
    Ok(Installed {
        ensure: ensured(of_main.outcome()).or(of_step),
        archive: (main.release.architecture.to_string(), main.checksum.sha256),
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
    /// Determines the checksum, and fetches the archive to the controller unless the host will
    /// download it.
    async fn prepare(
        hosts: &'a Hosts,
        key: &'a NodeKey,
        installation: &Installation<'_>,
    ) -> Result<Self, HostError> {
        let architecture = Architecture::from_machine(installation.machine).ok_or_else(|| {
            HostError::refused(
                format!("no binaries are available for {}", installation.machine),
                "use x86_64 or aarch64 hosts.",
            )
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
        let binaries = release.binaries().into_iter().map(|(member, name)| InstallBinary {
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
        Ok(Self { hosts, key, address: installation.address, release, checksum, header })
    }

    /// Installs the archive without the help of another host, unless it is already installed.
    async fn deliver(&self) -> Result<InstallResponse, HostError> {
        if let Some(response) = self.find_installed().await? {
            return Ok(response);
        }
        let link = &self.downloads().slow_link;
        let file = tokio::fs::metadata(self.archive().await?.path).await;
        let (size_bytes, sent_bytes) = (file.map_or(0, |file| file.len()), AtomicU64::new(0));
        let upload = || Box::pin(self.upload(size_bytes, &sent_bytes));
        let Some(download_url) = self.downloads().fallback_url(&self.release) else {
            return upload().await;
        };
        if link.download_limit_s(size_bytes).is_none() {
            tokio::select! {
                response = upload() => return response,
                () = link.detect(size_bytes, || sent_bytes.load(Ordering::Relaxed)) => {}
            }
        }
        if let Some(download_limit_s) = link.download_limit_s(size_bytes) {
            let direct = InstallHeader { download_url, download_limit_s, ..self.header.clone() };
            let started = tokio::time::Instant::now();
            if let Some(response) = Box::pin(self.try_without_upload(direct)).await? {
                link.record_download(size_bytes, started.elapsed());
                return Ok(response);
            }
            link.record_failed_download();
        }
        upload().await
    }

    /// Uploads the archive as it is, and counts its bytes.
    async fn upload(
        &self,
        size_bytes: u64,
        sent_bytes: &AtomicU64,
    ) -> Result<InstallResponse, HostError> {
        let path = self.archive().await?.path;
        let file = tokio::fs::File::open(&path).await;
        let file = file.map_err(|source| download::Error::File { path, source })?;
        let count = |bytes: &[u8]| {
            sent_bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        };
        let header = InstallHeader { size_bytes, ..self.header.clone() };
        Box::pin(self.call(header, InspectReader::new(file, count))).await
    }

    /// Lets the host download the archive if it needs to and may. Returns `None` if it still needs
    /// the archive.
    async fn download(&self) -> Result<Option<InstallResponse>, HostError> {
        let installed = self.find_installed().await?;
        if installed.is_some() {
            return Ok(installed);
        }
        let Some(download_url) = self.downloads().direct_url(&self.release) else {
            return Ok(None);
        };
        let direct = InstallHeader { download_url, ..self.header.clone() };
        self.try_without_upload(direct).await
    }

    /// Lets the host fetch the archive from another one. If none offers it, this host receives it
    /// and offers it.
    async fn relay(&self, step: Option<&Self>) -> Result<InstallResponse, HostError> {
        let transfer = self.downloads().transfer(&self.release).await;
        let mut tried = Vec::new();
        loop {
            let mut latest = transfer.offer.lock().await;
            let is_usable = |offer: &_| tried.len() < OFFERS_TRIED && !tried.contains(offer);
            let Some(offer) = latest.clone().filter(is_usable) else {
                let has_failed = &transfer.has_failed_recompression;
                if !has_failed.load(Ordering::Relaxed)
                    && let Some((response, offer)) = self.upload_to_share(step).await?
                {
                    *latest = offer;
                    return Ok(response);
                }
                has_failed.store(true, Ordering::Relaxed);
                // A plain upload results in no offer, so other hosts need not wait for it.
                drop(latest);
                return self.deliver().await;
            };
            drop(latest);
            let from_peer = InstallHeader {
                peer: Some(offer.shared.clone()),
                ..self.recompressed_header(step, offer.sha256.clone())
            };
            if let Some(response) = self.try_without_upload(from_peer).await? {
                return Ok(response);
            }
            tried.push(offer);
        }
    }

    /// Uploads the archive recompressed. Returns `None` if it cannot be recompressed.
    async fn upload_to_share(
        &self,
        step: Option<&Self>,
    ) -> Result<Option<(InstallResponse, Option<Offer>)>, HostError> {
        let dictionary = match step {
            Some(step) => Some(Dictionary { archive: step.archive().await?, name: STEP }),
            None => None,
        };
        let Recompression { stream, task } = recompress::start(self.archive().await?, dictionary)?;
        let header = InstallHeader {
            share_on: self.address.map_or_default(|ip| ip.to_string()),
            ..self.recompressed_header(step, String::new())
        };
        let response = self.call(header, stream).await;
        let sha256 = match task.await.expect("the compression does not panic") {
            Ok(sha256) => sha256,
            // For example, because of padding after the gzip stream, which the host ignores.
            Err(error) => {
                let error = diagnostics::chain(&error);
                warn!(
                    archive = self.release.file_name(),
                    error, "recompressing failed; uploading the archive as it is"
                );
                return Ok(None);
            }
        };
        let mut response = response?;
        let offer = response.shared.take().zip(sha256);
        let offer = offer.map(|(shared, sha256)| Offer { shared, sha256 });
        Ok(Some((response, offer)))
    }

    fn recompressed_header(&self, step: Option<&Self>, sha256: String) -> InstallHeader {
        let dictionary_path = step.map(|step| format!("{}/{STEP}", step.header.directory));
        InstallHeader {
            recompressed: Some(Recompressed {
                dictionary_path: dictionary_path.unwrap_or_default(),
                sha256,
            }),
            ..self.header.clone()
        }
    }

    async fn find_installed(&self) -> Result<Option<InstallResponse>, HostError> {
        let if_present = InstallHeader { only_if_present: true, ..self.header.clone() };
        self.try_without_upload(if_present).await
    }

    /// Returns `None` if the host still needs the archive.
    async fn try_without_upload(
        &self,
        header: InstallHeader,
    ) -> Result<Option<InstallResponse>, HostError> {
        let response = self.call(header, tokio::io::empty()).await?;
        Ok((!response.binaries.is_empty()).then_some(response))
    }

    async fn archive(&self) -> Result<Archive, download::Error> {
        let downloads = self.downloads();
        downloads.archive(&self.release, Some(&self.checksum)).await
    }

    async fn call(
        &self,
        header: InstallHeader,
        archive: impl AsyncRead + Send + Unpin,
    ) -> Result<InstallResponse, HostError> {
        let route = route_name(&header);
        let node = self.hosts.node(self.key).await?;
        let what = format!("uploading {} to node {}", self.release.file_name(), self.key);
        let archive = Progress::bytes(what).reader(archive, None);
        let response = Box::pin(node.install(header, archive)).await;
        let response = response.map_err(|source| HostError::Call {
            key: self.key.clone(),
            source: Box::new(source),
        })?;
        if let Some(route) = route {
            self.log(route, &response);
        }
        Ok(response)
    }

    fn log(&self, route: &str, response: &InstallResponse) {
        let node = self.key.as_str();
        let archive = self.release.file_name();
        let error = host::sanitize(&response.transfer_error);
        if response.binaries.is_empty() {
            warn!(node, archive, route, error, "falling back to another route for the archive");
            return;
        }
        info!("delivered {archive} to node {node} by {route}");
        if !error.is_empty() {
            warn!(node, archive, error, "the host cannot offer the archive to other hosts");
        }
    }

    fn downloads(&self) -> &Downloads {
        &self.hosts.context().downloads
    }
}

/// The route of the archive, as `download.delivery` names it; `None` if the call transfers nothing.
fn route_name(header: &InstallHeader) -> Option<&'static str> {
    if header.only_if_present {
        None
    } else if header.peer.is_some() {
        Some("relay")
    } else if header.download_url.is_empty() {
        Some("upload")
    } else {
        Some("direct")
    }
}
