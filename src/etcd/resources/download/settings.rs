//! The provider's `download` block and `state_name`.

use std::env;

use model::{Attr, Diagnostic, Diagnostics, Model};
use planner::release::checksums::Archives;
use runtime::ssh;

use super::{Delivery, Source};

/// The parts of the provider's configuration that concern etcd.
#[derive(Clone, Default, PartialEq, Model)]
pub struct EtcdConfig {
    /// A name that no other state has, such as its bucket and key. The hosts record it, so that an
    /// apply can [resume the creations](guides/many-clusters.md#when-a-job-is-cancelled)
    /// that a cancelled job has finished but not saved. Default: `ETCD_STATE_NAME`.
    #[tf(optional)]
    state_name: Attr<String>,
    /// Controls how the release archives of etcd, step-ca and step are downloaded and delivered to
    /// hosts.
    #[tf(block)]
    pub(crate) download: Attr<Download>,
}

#[derive(Clone, Default, PartialEq, Model)]
pub(crate) struct Download {
    /// URL or local directory of a mirror with the archives and their checksum files, at paths such
    /// as `etcd/v3.5.37/etcd-v3.5.37-linux-amd64.tar.gz`. Default: `ETCD_DOWNLOAD_MIRROR`,
    /// otherwise the projects' release pages.
    #[tf(optional)]
    mirror: Attr<String>,
    /// Path of a checksum file in the format of `sha256sum`, for custom builds and for versions
    /// that the provider does not know yet. An archive that is neither listed nor known is verified
    /// against its release's checksum file. Default: `ETCD_DOWNLOAD_SHA256SUMS`.
    #[tf(optional)]
    sha256sums: Attr<String>,
    /// How archives reach hosts. `upload` sends them to every host over SSH. `auto` does the same,
    /// but [if that is slow](platforms.md#hosts-behind-a-slow-link), hosts try the mirror or the
    /// release pages. `relay` sends each archive to one host, and the others fetch it from that
    /// host. `direct` lets hosts download from the start, and falls back to `relay`. With these
    /// two, hosts also pass the helper to each other. Every route falls back to `upload`, and hosts
    /// always verify the SHA-256. Default: `ETCD_DOWNLOAD_DELIVERY`, otherwise `auto`.
    #[tf(optional)]
    delivery: Attr<String>,
    /// Directory in which downloaded archives are cached. Default:
    /// `$XDG_CACHE_HOME/terraform-provider-etcd`, or a private directory in `$TMPDIR` if that is
    /// not writable.
    #[tf(optional)]
    pub(crate) cache: Attr<String>,
}

/// An attribute, or else its environment variable.
fn or_variable(attribute: &Attr<String>, variable: &str) -> Option<String> {
    let text = attribute.cloned();
    let text = text.or_else(|| env::var(variable).ok().filter(|text| !text.is_empty()));
    text.map(|text| planner::text::line(&text).to_owned())
}

/// Empty if the state has no name.
pub(crate) fn read_state_name(config: &EtcdConfig) -> String {
    host::sanitize(&or_variable(&config.state_name, "ETCD_STATE_NAME").unwrap_or_default())
}

/// Where archives come from.
pub(crate) fn read_source(download: &Download) -> Source {
    let mirror = or_variable(&download.mirror, "ETCD_DOWNLOAD_MIRROR");
    mirror.map_or(Source::Upstream, |mirror| match Source::parse(&mirror) {
        Source::Directory(path) => Source::Directory(ssh::expand_home(&path.display().to_string())),
        source => source,
    })
}

/// How archives reach hosts.
pub(crate) fn read_delivery(download: &Download, diagnostics: &mut Diagnostics) -> Delivery {
    let Some(text) = or_variable(&download.delivery, "ETCD_DOWNLOAD_DELIVERY") else {
        return Delivery::default();
    };
    text.parse().unwrap_or_else(|detail: String| {
        let error =
            Diagnostic::error("Invalid download.delivery or ETCD_DOWNLOAD_DELIVERY", detail);
        diagnostics.push(error.at(EtcdConfig::DOWNLOAD.member(Download::DELIVERY)));
        Delivery::default()
    })
}

/// Reads the checksums that installed archives must match.
pub(crate) fn read_archives(download: &Download, diagnostics: &mut Diagnostics) -> Archives {
    let path = or_variable(&download.sha256sums, "ETCD_DOWNLOAD_SHA256SUMS");
    let Some(path) = path.as_deref().map(ssh::expand_home) else {
        return Archives::trusting("").unwrap_or_default();
    };
    let text = input::read(&path, input::TEXT_FILE_BYTES)
        .map(planner::text::decode)
        .map_err(|error| format!("{error}."));
    let archives = text.and_then(|text| {
        Archives::trusting(&text).map_err(|line| {
            // An archive that was named by mistake has very long lines.
            let line: String = line.chars().take(200).collect();
            let line = host::sanitize(&line);
            format!(
                "\"{line}\" is not a valid line of a checksum file. Use the format of sha256sum: \
                 the SHA-256, then the file name."
            )
        })
    });
    archives.unwrap_or_else(|why| {
        let summary = format!("The checksum file cannot be read from {}", path.display());
        let place = EtcdConfig::DOWNLOAD.member(Download::SHA256SUMS);
        diagnostics.push(Diagnostic::error(summary, why).at(place));
        Archives::default()
    })
}
