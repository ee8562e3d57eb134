//! The `download` block of the provider.

use std::env;

use model::{Attribute, Block, NestedBlock, Nesting, Path, Problem, Problems, Type, Value};
use planner::release::checksums::Archives;
use runtime::ssh;

use super::{Delivery, Source};

pub(crate) fn block() -> NestedBlock {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    NestedBlock {
        name: "download",
        nesting: Nesting::Single,
        block: Block {
            description:
                "Controls how the release archives of etcd, step-ca and step are downloaded \
                 and delivered to hosts."
                    .to_owned(),
            attributes: vec![
                text(
                    "mirror",
                    "URL or local directory of a mirror with the archives and their checksum \
                     files, at paths such as `etcd/v3.5.35/etcd-v3.5.35-linux-amd64.tar.gz`. \
                     Default: `ETCD_DOWNLOAD_MIRROR`, otherwise the projects' release pages.",
                ),
                text(
                    "sha256sums",
                    "Path of a checksum file in the format of `sha256sum`, for custom builds \
                     and for versions that the provider does not know yet. An archive that is \
                     neither listed nor known is verified against its release's checksum \
                     file. Default: `ETCD_DOWNLOAD_SHA256SUMS`.",
                ),
                text(
                    "delivery",
                    "How archives reach hosts. `upload` sends them to every host over SSH. `relay` sends each archive to \
                     one host, and the others fetch it from that host. `direct` lets hosts download from the mirror or \
                     the release pages. With both, hosts also pass the helper to each other. If a route fails, the provider falls back to the previous one in this list. Hosts always verify the SHA-256. \
                     Default: `ETCD_DOWNLOAD_DELIVERY`, otherwise `upload`.",
                ),
                text(
                    "cache",
                    "Directory in which downloaded archives are cached. Default: \
                     `$XDG_CACHE_HOME/terraform-provider-etcd`.",
                ),
            ],
            blocks: Vec::new(),
        },
    }
}

/// An attribute of `download`, or else its environment variable.
fn of_download(config: &Value, name: &str, variable: &str) -> Option<String> {
    let text = config.get("download").get(name).as_str().map(str::to_owned);
    text.or_else(|| env::var(variable).ok().filter(|text| !text.is_empty()))
}

/// Where archives come from.
pub(crate) fn read_source(config: &Value) -> Source {
    let mirror = of_download(config, "mirror", "ETCD_DOWNLOAD_MIRROR");
    mirror.map_or(Source::Upstream, |mirror| match Source::parse(&mirror) {
        Source::Directory(path) => Source::Directory(ssh::at_home(&path.display().to_string())),
        source => source,
    })
}

/// How archives reach hosts.
pub(crate) fn read_delivery(config: &Value, diagnostics: &mut Problems) -> Delivery {
    let text = of_download(config, "delivery", "ETCD_DOWNLOAD_DELIVERY");
    let delivery = text.as_deref().unwrap_or("upload").parse();
    delivery.unwrap_or_else(|detail: String| {
        let error = Problem::error(
            "Invalid download.delivery or ETCD_DOWNLOAD_DELIVERY",
            detail,
        );
        diagnostics.push(error.at(Path::attribute("download").member("delivery")));
        Delivery::default()
    })
}

/// Reads the checksums that installed archives must match.
pub(crate) fn read_archives(config: &Value, diagnostics: &mut Problems) -> Archives {
    let path = of_download(config, "sha256sums", "ETCD_DOWNLOAD_SHA256SUMS");
    let Some(path) = path.as_deref().map(ssh::at_home) else {
        return Archives::trusting("").unwrap_or_default();
    };
    let text = input::read(&path, input::TEXT_FILE_BYTES)
        .map(planner::text::decode)
        .map_err(|error| format!("{error}."));
    let archives = text.and_then(|text| {
        Archives::trusting(&text).map_err(|line| {
            // An archive that was named by mistake has very long lines.
            let line: String = line.chars().take(200).collect();
            let line = host::shown(&line);
            format!("\"{line}\" is not a valid line of a checksum file. Use the format of sha256sum: the SHA-256, then the file name.")
        })
    });
    archives.unwrap_or_else(|why| {
        let summary = format!("The checksum file cannot be read from {}", path.display());
        let place = Path::attribute("download").member("sha256sums");
        diagnostics.push(Problem::error(summary, why).at(place));
        Archives::default()
    })
}
