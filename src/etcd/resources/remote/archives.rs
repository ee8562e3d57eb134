//! Checks whether release archives can be obtained, before anything depends on them.

use std::time::Duration;

use model::{Diagnostic, Diagnostics};
use planner::{
    observation::facts::{Fact, HostFacts},
    release::{checksums::Archives, tools::Tool},
};
use runtime::diagnostics;
use semver::Version;

use crate::{
    download::{Architecture, Downloads, Error, Project, Release},
    remote::{
        facts::{Facts, architectures},
        hosts::Hosts,
    },
};

/// A source that is slower counts as lacking the archive, which only defers an upgrade.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The archives of a download source, with their expected checksums.
#[derive(Clone, Copy)]
pub(crate) struct Supply<'a> {
    downloads: &'a Downloads,
    checksums: &'a Archives,
}

impl<'a> Supply<'a> {
    pub(crate) fn new(hosts: &'a Hosts, checksums: &'a Archives) -> Self {
        Self { downloads: &hosts.context().downloads, checksums }
    }

    /// Adds to the facts of each host without the current `tools` which of their versions are
    /// available.
    pub(crate) async fn add_tools(self, tools: &[Tool], owner: &str, facts: &mut Facts) {
        for host in known(facts) {
            for tool in tools {
                if tool.is_current(host, owner) {
                    continue;
                }
                for version in tool.versions() {
                    if self.add_to(host, tool.project, version).await {
                        break;
                    }
                }
            }
        }
    }

    /// Adds to the facts of each host whether a release of etcd is available.
    pub(crate) async fn add_etcd(self, version: &Version, facts: &mut Facts) {
        for host in known(facts) {
            self.add_to(host, Project::Etcd, version.clone()).await;
        }
    }

    async fn add_to(self, host: &mut HostFacts, project: Project, version: Version) -> bool {
        let Some(architecture) = Architecture::from_machine(&host.architecture) else {
            return false;
        };
        let release = Release { project, version, architecture };
        let is_available = self.is_available(&release).await;
        host.archives.insert(project.directory(&release.version), is_available);
        is_available
    }

    /// The source is asked once for each run.
    async fn is_available(self, release: &Release) -> bool {
        let check = async {
            let checksum = self.checksums.known(release);
            let offer = self.downloads.offers(release, checksum.as_ref());
            (checksum.is_some() || !self.downloads.trusts_mirror_checksums())
                && matches!(tokio::time::timeout(TIMEOUT, offer).await, Ok(Ok(())))
        };
        *self.downloads.transfer(release).await.is_available.get_or_init(|| check).await
    }

    /// Reports the `tools` that are missing for the architectures of these hosts. Other failures
    /// may be transient, and the apply retries them. `accepts_earlier` is for hosts that replace or
    /// join others.
    pub(crate) async fn require_tools(
        self,
        tools: &[Tool],
        hosts: &Facts,
        accepts_earlier: bool,
        diagnostics: &mut Diagnostics,
    ) {
        for architecture in architectures(hosts) {
            for tool in tools {
                let [current, earlier] = tool.versions().map(|version| Release {
                    project: tool.project,
                    version,
                    architecture,
                });
                let Some(refusal) = self.refusal(&current).await else { continue };
                if !(accepts_earlier && self.is_available(&earlier).await) {
                    diagnostics.push(refusal);
                }
            }
        }
    }

    async fn refusal(self, release: &Release) -> Option<Diagnostic> {
        if self.is_available(release).await {
            return None;
        }
        let checksum = self.checksums.known(release);
        match self.downloads.offers(release, checksum.as_ref()).await {
            Ok(()) if checksum.is_none() && self.downloads.trusts_mirror_checksums() => {
                Some(refuse_mirror_checksum(release))
            }
            Err(error @ (Error::NoSuchRelease { .. } | Error::Unverified { .. })) => {
                let summary = format!("The archive {} is not available", release.file_name());
                let cause = diagnostics::sentence(&diagnostics::chain(&error));
                let refusal = Diagnostic::error(summary, format!("{cause} Nothing was changed."));
                Some(refusal.with_hint(diagnostics::sentence(&error.hint())))
            }
            Ok(()) | Err(_) => None,
        }
    }
}

fn known(facts: &mut Facts) -> impl Iterator<Item = &mut HostFacts> + Send {
    facts.values_mut().filter_map(|fact| match fact {
        Fact::Known(host) => Some(&mut *host),
        Fact::Unknown(_) => None,
    })
}

/// The error for an archive on a mirror, whose checksum neither the provider nor the user knows.
pub(crate) fn refuse_mirror_checksum(release: &Release) -> Diagnostic {
    let file = release.file_name();
    Diagnostic::error(
        format!("Only the mirror's checksum verifies {file}"),
        "This provider version does not know the SHA-256 of the archive, and anyone who can \
         replace it on the mirror can replace its checksum too.",
    )
    .with_hint(format!(
        "Write a line with the SHA-256 that the project publishes and {file} to a file, and set \
         download {{ sha256sums = … }} or ETCD_DOWNLOAD_SHA256SUMS to it."
    ))
}
