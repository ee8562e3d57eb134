//! The expected checksums of release archives, whichever server they come from.

use std::{collections::BTreeMap, sync::Arc};

use crate::release::archive::{Project, Release};

/// The published checksums that are built into this provider.
const PUBLISHED: &str = include_str!("archives.sha256");

/// The expected checksum of an archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedChecksum {
    /// Lower-case hex.
    pub sha256: String,
    /// Its source, for messages.
    pub origin: &'static str,
}

/// The checksums that are known without querying the download source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Archives {
    /// The user's checksum file. It is unknown until the provider is configured, and no archive can
    /// be verified until then.
    own: Option<Arc<str>>,
    /// The checksums of etcd archives that one cluster pins or was installed from, by architecture.
    cluster: BTreeMap<String, String>,
}

impl Archives {
    /// Uses the user's checksum file, which overrides the built-in table. The text is empty if
    /// there is no such file.
    ///
    /// # Errors
    /// The first line that is not a checksum. Ignoring it would silently disable a pin.
    pub fn trusting(checksums: &str) -> Result<Self, String> {
        let mut lines = checksums.lines().map(str::trim);
        let is_bad =
            |line: &&str| !line.is_empty() && !line.starts_with('#') && entry(line).is_none();
        match lines.find(is_bad) {
            Some(line) => Err(line.to_owned()),
            None => Ok(Self { own: Some(checksums.into()), cluster: BTreeMap::new() }),
        }
    }

    /// A copy with a cluster's etcd checksums, by architecture.
    #[must_use]
    pub fn of_cluster(mut self, archives: BTreeMap<String, String>) -> Self {
        self.cluster = archives;
        self
    }

    /// The expected checksum of a release's archive, if it is known.
    pub fn expected(&self, release: &Release) -> Option<ExpectedChecksum> {
        self.known(release).or_else(|| {
            if release.project != Project::Etcd {
                return None;
            }
            let sha256 = self.cluster.get(&release.architecture.to_string())?;
            Some(ExpectedChecksum { sha256: sha256.to_ascii_lowercase(), origin: "release_sha256" })
        })
    }

    /// The expected checksum, ignoring the cluster's own checksums.
    pub fn known(&self, release: &Release) -> Option<ExpectedChecksum> {
        let file = release.file_name();
        let from = |checksums: &str, origin| {
            listed(checksums, &file).map(|sha256| ExpectedChecksum { sha256, origin })
        };
        from(self.own.as_ref()?, "download.sha256sums")
            .or_else(|| from(PUBLISHED, "the provider's checksum table"))
    }
}

/// The SHA-256 that a checksum file lists for a file, in lower-case hex.
pub fn listed(checksums: &str, file: &str) -> Option<String> {
    let mut entries = checksums.lines().filter_map(entry);
    let (sha256, _) = entries.find(|(_, name)| *name == file)?;
    Some(sha256.to_ascii_lowercase())
}

/// Whether a text is a SHA-256 in hexadecimal.
pub fn is_sha256(text: &str) -> bool {
    formats::digest::fingerprint(text).is_some_and(|digits| digits.eq_ignore_ascii_case(text))
}

/// Parses a line of `sha256sum` output, with or without `--tag`, into the hash and the base name.
fn entry(line: &str) -> Option<(&str, &str)> {
    // A leading backslash marks a line whose path has escapes.
    let line = line.trim().trim_start_matches('\\');
    let (sha256, path) = tagged(line).or_else(|| line.split_once(char::is_whitespace))?;
    let name = path.trim_start().trim_start_matches('*');
    let name = name.rsplit(['/', '\\']).next().filter(|name| !name.is_empty())?;
    is_sha256(sha256).then_some((sha256, name))
}

/// Hash and path of `SHA256 (path) = hash`, as the BSDs and `openssl dgst` also write it.
fn tagged(line: &str) -> Option<(&str, &str)> {
    let rest = line.strip_prefix("SHA256").or_else(|| line.strip_prefix("SHA2-256"))?;
    let (path, rest) = rest.trim_start().strip_prefix('(')?.rsplit_once(')')?;
    Some((rest.trim_start().strip_prefix('=')?.trim_start(), path))
}

#[cfg(test)]
mod tests {
    use semver::Version;

    use super::*;
    use crate::release::{archive::Architecture, version};

    const NEWEST: &str = "c94423a71b2fd7ce4f291968ae7d7bc76194ee16b99d2d8a83001f25f64712b4";

    fn release(project: Project, version: &Version, architecture: Architecture) -> Release {
        Release { project, version: version.clone(), architecture }
    }

    #[test]
    fn the_newest_releases_of_etcd_have_known_checksums() {
        let archives = Archives::trusting("").expect("nothing is wrong");
        let etcd = release(Project::Etcd, &version::latest_version(), Architecture::Amd64);
        let desired = archives.expected(&etcd).expect("a hash");
        assert_eq!(desired.sha256, NEWEST);
        for line in version::LINES {
            for architecture in [Architecture::Amd64, Architecture::Arm64] {
                let newest = release(Project::Etcd, &line.newest_version(), architecture);
                assert!(archives.expected(&newest).is_some(), "{}", newest.file_name());
            }
        }
    }

    #[test]
    fn the_table_has_each_archive_once_and_two_sources_for_it() {
        let mut names = std::collections::BTreeSet::new();
        for group in PUBLISHED.split("\n\n").skip(1) {
            let (sources, sums): (Vec<&str>, Vec<&str>) =
                group.lines().partition(|line| line.starts_with('#'));
            assert_eq!(sources.len(), 2, "{group}");
            let owner = |source: &str| source.split('/').next().map(str::to_owned);
            assert_ne!(owner(sources[0]), owner(sources[1]), "{group}");
            for line in sums {
                let (_, name) = entry(line).expect(line);
                assert!(names.insert(name), "{name} is listed twice");
            }
        }
    }

    #[test]
    fn the_users_file_has_the_highest_precedence_and_the_cluster_the_lowest() {
        let own = "0123456789ABCDEF".repeat(4);
        let other = "1".repeat(64);
        let etcd = release(Project::Etcd, &version::latest_version(), Architecture::Amd64);
        let cluster = BTreeMap::from([("amd64".to_owned(), other.clone())]);
        let file = format!("# mine\n\n{own} *archives/{}\n", etcd.file_name());
        let checksum = |archives: Archives| {
            let desired = archives.of_cluster(cluster.clone()).expected(&etcd);
            desired.map(|desired| (desired.sha256, desired.origin))
        };
        let trusting = |file: &str| Archives::trusting(file).expect("checksums");
        assert_eq!(checksum(trusting(&file)), Some((own.to_lowercase(), "download.sha256sums")));
        assert_eq!(
            checksum(trusting("")),
            Some((NEWEST.to_owned(), "the provider's checksum table"))
        );
        assert_eq!(checksum(Archives::default()), Some((other, "release_sha256")));
    }

    #[test]
    fn rejects_a_line_without_a_checksum() {
        for bad in ["etcd.tar.gz", "0123  etcd.tar.gz", &"0".repeat(64)] {
            assert_eq!(Archives::trusting(&format!("\n{bad}\n")), Err(bad.to_owned()));
        }
    }

    #[test]
    fn reads_every_line_format_of_sha256sum() {
        for line in [
            format!("SHA256 (dist/etcd.tar.gz) = {NEWEST}"),
            format!("SHA2-256(etcd.tar.gz)= {NEWEST}"),
            format!("\\{NEWEST} *dist\\\\etcd.tar.gz"),
            format!("{NEWEST}  .\\etcd.tar.gz"),
        ] {
            assert_eq!(listed(&line, "etcd.tar.gz").as_deref(), Some(NEWEST), "{line}");
        }
        assert_eq!(listed(&format!("SM3 (etcd.tar.gz) = {NEWEST}"), "etcd.tar.gz"), None);
    }
}
