//! The supported versions of etcd and step-ca, the defaults, and known vulnerabilities.
//!
//! Each provider release updates the table. A cluster keeps the version in its state until the
//! configuration sets another, or until that version has a known vulnerability and none is set.

use semver::Version;

/// The date on which the table was last compared with upstream's releases. `cargo lab release
/// prepare` reads it.
pub const TABLE_DATE: &str = "2027-01-10";

/// Version of step-ca that is installed.
pub const STEP_CA: Version = Version::new(0, 31, 0);
/// Version of the step CLI that is installed.
pub const STEP: Version = Version::new(0, 31, 1);
/// The version of both that releases up to 0.8.0 installed.
pub const EARLIER_STEP: Version = Version::new(0, 30, 2);

/// One minor release line of etcd.
#[derive(Clone, Copy, Debug)]
pub struct Line {
    /// The minor version.
    pub minor: u64,
    /// Newest patch known on [`TABLE_DATE`].
    pub newest: u64,
    /// The first patch release without known vulnerabilities.
    pub floor: u64,
    /// The vulnerabilities of earlier patch releases.
    pub advisories: &'static str,
    /// The minimum patch release that all members must run before an upgrade to the next line
    /// (etcd, "Upgrade guides").
    pub min_patch_for_upgrade: u64,
}

impl Line {
    /// The newest version of the line.
    pub const fn newest_version(&self) -> Version {
        Version::new(3, self.minor, self.newest)
    }
}

/// The supported lines, oldest first. The floors come from each line's CHANGELOG.
pub const LINES: [Line; 3] = [
    Line {
        minor: 5,
        newest: 37,
        floor: 37,
        advisories: "CVE-2026-33413 and CVE-2026-33343 (authentication bypass, fixed in 3.5.28), \
                     GHSA-xg4h-6gfc-h4m8 and GHSA-6vch-q96h-7gc3 (fixed in 3.5.33), no \
                     authorization during an alarm (fixed in 3.5.36), an RBAC bypass through an \
                     empty range end (fixed in 3.5.37)",
        min_patch_for_upgrade: 32,
    },
    Line {
        minor: 6,
        newest: 18,
        floor: 18,
        advisories: "CVE-2026-33413 and CVE-2026-33343 (authentication bypass, fixed in 3.6.9), \
                     GHSA-xg4h-6gfc-h4m8 and GHSA-6vch-q96h-7gc3 (fixed in 3.6.14), an RBAC \
                     bypass through an empty range end (fixed in 3.6.18)",
        min_patch_for_upgrade: 11,
    },
    Line {
        minor: 7,
        newest: 5,
        floor: 5,
        advisories: "GHSA-xg4h-6gfc-h4m8 and GHSA-6vch-q96h-7gc3 (fixed in 3.7.1), an RBAC \
                     bypass through an empty range end (fixed in 3.7.5)",
        min_patch_for_upgrade: 0,
    },
];

/// The newest release that the provider knows, which a new cluster gets by default.
pub fn latest_version() -> Version {
    LINES[LINES.len() - 1].newest_version()
}

/// The line of a version, or `None` if it is unsupported.
pub fn line(version: &Version) -> Option<&'static Line> {
    (version.major == 3).then(|| LINES.iter().find(|line| line.minor == version.minor)).flatten()
}

/// The newest release of the same line.
pub fn newest_patch(version: &Version) -> Option<Version> {
    Some(line(version)?.newest_version().max(version.clone()))
}

/// The release to upgrade to, if `version` has a known vulnerability.
pub fn security_update(version: &Version) -> Option<Version> {
    line(version).filter(|line| version.patch < line.floor).map(Line::newest_version)
}

/// The release that the user probably means by `v3.7.5`, `3.7.5-0` or `3.7`. A bare line means
/// its latest patch release.
pub fn plain(text: &str) -> Option<Version> {
    let text = text.trim().trim_start_matches(['v', 'V']);
    let numbers = text.split(['-', '+']).next()?;
    let newest = |line: &Line| format!("3.{}", line.minor) == numbers;
    if let Some(line) = LINES.iter().find(|line| newest(line)) {
        return Some(line.newest_version());
    }
    Version::parse(numbers).ok()
}

/// The supported lines for messages: `3.5, 3.6 and 3.7`.
pub fn supported_lines() -> String {
    "3.5, 3.6 and 3.7".to_owned()
}
