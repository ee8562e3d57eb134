//! Which bytes the archive of a release must have, from any server.

use std::{collections::BTreeMap, sync::Arc};

use crate::release::archive::{Program, Release};

/// What the projects released, as far as this provider knows.
const PUBLISHED: &str = include_str!("archives.sha256");

/// Length of a SHA-256 in hexadecimal.
const DIGITS: usize = 64;

/// What an archive must hash to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted {
    /// Lower-case hex.
    pub sha256: String,
    /// Its source, for sentences.
    pub origin: &'static str,
}

/// What is known of archives without asking where they come from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Archives {
    /// The checksum file that a person trusts. Until the provider is configured it is unknown, and nothing can be
    /// held against an archive.
    own: Option<Arc<str>>,
    /// Those of etcd that one cluster names, or came from, by architecture.
    cluster: BTreeMap<String, String>,
}

impl Archives {
    /// With a checksum file of a person, which counts more than the table; empty if there is none.
    ///
    /// # Errors
    /// The first line that is no checksum: one that pins nothing is worse than none.
    pub fn trusting(checksums: &str) -> Result<Self, String> {
        let mut lines = checksums.lines().map(str::trim);
        let is_bad =
            |line: &&str| !line.is_empty() && !line.starts_with('#') && entry(line).is_none();
        match lines.find(is_bad) {
            Some(line) => Err(line.to_owned()),
            None => Ok(Self {
                own: Some(checksums.into()),
                cluster: BTreeMap::new(),
            }),
        }
    }

    /// The same for a cluster that names archives of etcd by architecture.
    #[must_use]
    pub fn of_cluster(mut self, archives: BTreeMap<String, String>) -> Self {
        self.cluster = archives;
        self
    }

    /// What the archive of a release must hash to, if that is known.
    pub fn wanted(&self, release: &Release) -> Option<Wanted> {
        self.known(release).or_else(|| {
            let architecture = release.architecture.to_string();
            let sha256 = self.cluster.get(&architecture);
            let sha256 = sha256.filter(|_| release.program == Program::Etcd)?;
            Some(Wanted {
                sha256: sha256.to_ascii_lowercase(),
                origin: "release_sha256",
            })
        })
    }

    /// The same, whatever a cluster says.
    pub fn known(&self, release: &Release) -> Option<Wanted> {
        let file = release.file_name();
        let from = |checksums: &str, origin| {
            listed(checksums, &file).map(|sha256| Wanted { sha256, origin })
        };
        from(self.own.as_ref()?, "download.sha256sums")
            .or_else(|| from(PUBLISHED, "the table of this provider"))
    }
}

/// SHA-256 of a file in the words of a checksum file, lower-case hex.
pub fn listed(checksums: &str, file: &str) -> Option<String> {
    let mut entries = checksums.lines().filter_map(entry);
    let (sha256, _) = entries.find(|(_, name)| *name == file)?;
    Some(sha256.to_ascii_lowercase())
}

/// Whether a text is a SHA-256 in hexadecimal.
pub fn is_sha256(text: &str) -> bool {
    text.len() == DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// A line as `sha256sum` writes it, with `--tag` or without: hash, and name without its directories.
fn entry(line: &str) -> Option<(&str, &str)> {
    // A leading backslash marks a line whose path has escapes.
    let line = line.trim().trim_start_matches('\\');
    let (sha256, path) = tagged(line).or_else(|| line.split_once(char::is_whitespace))?;
    let name = path.trim_start().trim_start_matches('*');
    let name = name
        .rsplit(['/', '\\'])
        .next()
        .filter(|name| !name.is_empty())?;
    is_sha256(sha256).then_some((sha256, name))
}

/// Hash and path of `SHA256 (path) = hash`, as the BSDs and `openssl dgst` also write it.
fn tagged(line: &str) -> Option<(&str, &str)> {
    let rest = line
        .strip_prefix("SHA256")
        .or_else(|| line.strip_prefix("SHA2-256"))?;
    let (path, rest) = rest.trim_start().strip_prefix('(')?.rsplit_once(')')?;
    Some((rest.trim_start().strip_prefix('=')?.trim_start(), path))
}

#[cfg(test)]
mod tests {
    use semver::Version;

    use super::*;
    use crate::release::{archive::Architecture, version};

    const NEWEST: &str = "ca9f94cdc80be66923ef571d82b128819d0f5f3aa9f01522bafd991618ee29d1";

    fn release(program: Program, version: &Version, architecture: Architecture) -> Release {
        Release {
            program,
            version: version.clone(),
            architecture,
        }
    }

    #[test]
    fn the_programs_that_are_installed_by_default_are_known() {
        let archives = Archives::trusting("").expect("nothing is wrong");
        let etcd = release(
            Program::Etcd,
            &version::default_version(),
            Architecture::Amd64,
        );
        let desired = archives.wanted(&etcd).expect("a hash");
        assert_eq!(desired.sha256, NEWEST);
        for line in version::LINES {
            let newest = Version::new(3, line.minor, line.newest);
            let newest = release(Program::Etcd, &newest, Architecture::Amd64);
            assert!(archives.wanted(&newest).is_some(), "{}", newest.file_name());
        }
        for architecture in [Architecture::Amd64, Architecture::Arm64] {
            for (program, version) in [
                (Program::StepCa, version::STEP_CA),
                (Program::Step, version::STEP),
            ] {
                let release = release(program, &version, architecture);
                assert!(
                    archives.wanted(&release).is_some(),
                    "{}",
                    release.file_name()
                );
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
                assert!(names.insert(name), "{name} stands twice");
            }
        }
    }

    #[test]
    fn a_file_of_ones_own_counts_most_and_a_cluster_least() {
        let own = "0123456789ABCDEF".repeat(4);
        let other = "1".repeat(64);
        let etcd = release(
            Program::Etcd,
            &version::default_version(),
            Architecture::Amd64,
        );
        let cluster = BTreeMap::from([("amd64".to_owned(), other.clone())]);
        let file = format!("# mine\n\n{own} *archives/{}\n", etcd.file_name());
        let checksum = |archives: Archives| {
            let desired = archives.of_cluster(cluster.clone()).wanted(&etcd);
            desired.map(|desired| (desired.sha256, desired.origin))
        };
        let trusting = |file: &str| Archives::trusting(file).expect("checksums");
        assert_eq!(
            checksum(trusting(&file)),
            Some((own.to_lowercase(), "download.sha256sums"))
        );
        assert_eq!(
            checksum(trusting("")),
            Some((NEWEST.to_owned(), "the table of this provider"))
        );
        assert_eq!(
            checksum(Archives::default()),
            Some((other, "release_sha256"))
        );
    }

    #[test]
    fn a_line_that_pins_nothing_is_refused() {
        for bad in ["etcd.tar.gz", "0123  etcd.tar.gz", &"0".repeat(64)] {
            assert_eq!(
                Archives::trusting(&format!("\n{bad}\n")),
                Err(bad.to_owned())
            );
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
            assert_eq!(
                listed(&line, "etcd.tar.gz").as_deref(),
                Some(NEWEST),
                "{line}"
            );
        }
        assert_eq!(
            listed(&format!("SM3 (etcd.tar.gz) = {NEWEST}"), "etcd.tar.gz"),
            None
        );
    }
}
