//! Talos and Kubernetes versions, and their compatibility.

use std::fmt;

use planning::config::suggestion::nearest;
use semver::{BuildMetadata, Version};
use serde::{Deserialize, Serialize};

/// A Talos version, displayed with a `v` prefix.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct TalosVersion(Version);

/// A Kubernetes version, displayed without a `v` prefix.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KubernetesVersion(Version);

/// The rejected input, and an example of a valid version.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("\"{0}\" is not a version such as {1}")]
pub struct InvalidVersion(pub String, pub &'static str);

fn read(text: &str, example: &'static str) -> Result<Version, InvalidVersion> {
    let plain = formats::text::trim_value(text);
    let plain = plain.trim_prefix('v');
    Version::parse(plain)
        .ok()
        // Build metadata needs a plus sign, which registry tags cannot contain.
        .filter(|version| version.build == BuildMetadata::EMPTY)
        .ok_or_else(|| InvalidVersion(text.to_owned(), example))
}

impl TalosVersion {
    /// Parses a version with an optional `v` prefix and an optional pre-release.
    pub fn parse(text: &str) -> Result<Self, InvalidVersion> {
        read(text, "v1.11.5").map(Self)
    }

    /// Compares only major and minor, so a pre-release counts as its minor version.
    pub fn at_least(&self, major: u64, minor: u64) -> bool {
        (self.0.major, self.0.minor) >= (major, minor)
    }
}

impl KubernetesVersion {
    /// Parses a version with an optional `v` prefix.
    pub fn parse(text: &str) -> Result<Self, InvalidVersion> {
        read(text, "1.34.1").map(Self)
    }
}

impl TryFrom<String> for TalosVersion {
    type Error = InvalidVersion;
    fn try_from(text: String) -> Result<Self, InvalidVersion> {
        Self::parse(&text)
    }
}

impl From<TalosVersion> for String {
    fn from(version: TalosVersion) -> Self {
        version.to_string()
    }
}

impl fmt::Display for TalosVersion {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "v{}", self.0)
    }
}

impl fmt::Display for KubernetesVersion {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// For each minor version of Talos 1, the first and last supported minor version of Kubernetes 1
/// (Talos `pkg/machinery/compatibility` at v1.13.0).
const SUPPORTED_KUBERNETES_MINORS: [(u64, u64, u64); 12] = [
    (2, 23, 25),
    (3, 24, 26),
    (4, 25, 27),
    (5, 26, 28),
    (6, 24, 29),
    (7, 25, 30),
    (8, 26, 31),
    (9, 27, 32),
    (10, 28, 33),
    (11, 29, 34),
    (12, 30, 35),
    (13, 31, 36),
];

/// Explains why two versions are incompatible. `None` if they are compatible or the Talos version
/// is not in the table.
pub fn mismatch(talos: &TalosVersion, kubernetes: &KubernetesVersion) -> Option<String> {
    let (_, first, last) = SUPPORTED_KUBERNETES_MINORS
        .iter()
        .find(|(minor, ..)| talos.0.major == 1 && talos.0.minor == *minor)?;
    let fits = kubernetes.0.major == 1 && (*first..=*last).contains(&kubernetes.0.minor);
    (!fits).then(|| {
        format!(
            "Talos {talos} supports Kubernetes 1.{first} to 1.{last}, not {kubernetes}. The image \
             is not affected, because the machine configuration selects the Kubernetes version."
        )
    })
}

/// Suggests an alternative to a version that the factory does not offer: the latest patch release
/// of the same minor version, or else the closest match. `None` if the version is offered.
pub fn suggest_available_version(expected: &TalosVersion, offered: &[String]) -> Option<String> {
    let expected_text = expected.to_string();
    if offered.contains(&expected_text) {
        return None;
    }
    let newest = offered
        .iter()
        .filter_map(|text| TalosVersion::parse(text).ok())
        .filter(|version| {
            version.0.major == expected.0.major && version.0.minor == expected.0.minor
        })
        .max()
        .map(|version| format!("the latest available patch release is {version}"));
    let near = nearest(&expected_text, offered.iter().map(String::as_str))
        .map(|near| format!("the closest available version is {near}"));
    Some(
        newest
            .or(near)
            .or_else(|| {
                offered.last().map(|last| format!("the latest available version is {last}"))
            })
            .unwrap_or_else(|| "no versions are available".to_owned()),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_versions_with_and_without_v() {
        for (text, version) in [
            ("v1.11.5", "v1.11.5"),
            ("1.11.5", "v1.11.5"),
            ("v1.13.0-alpha.1", "v1.13.0-alpha.1"),
            ("v1.13.0-alpha.1-12-gabcdef0", "v1.13.0-alpha.1-12-gabcdef0"),
        ] {
            let parsed = TalosVersion::parse(text).map(|version| version.to_string());
            assert_eq!(parsed.as_deref(), Ok(version));
        }
        for text in ["", "v", "1.11", "vv1.11.5", "1.11.5.1", "latest", "v1.11.5+frr", "v01.1.1"] {
            assert!(TalosVersion::parse(text).is_err(), "{text}");
        }
        let kubernetes = KubernetesVersion::parse("v1.31.4").map(|version| version.to_string());
        assert_eq!(kubernetes.as_deref(), Ok("1.31.4"));
    }

    #[test]
    fn a_pre_release_counts_as_its_minor_version() {
        let at = |text| TalosVersion::parse(text).is_ok_and(|version| version.at_least(1, 10));
        assert!(at("v1.10.0-alpha.0") && at("v2.0.0") && at("v1.11.0") && !at("v1.9.9"));
    }

    #[test]
    fn checks_kubernetes_compatibility() {
        let check = |talos: &str, kubernetes: &str| {
            let talos = TalosVersion::parse(talos).expect("a version");
            let kubernetes = KubernetesVersion::parse(kubernetes).expect("a version");
            mismatch(&talos, &kubernetes).is_none()
        };
        for (talos, kubernetes, fits) in [
            ("v1.11.5", "1.31.4", true),
            ("v1.12.0", "1.32.0", true),
            ("v1.11.5", "1.28.9", false),
            ("v1.11.5", "1.35.0", false),
            ("v1.9.2", "1.32.1", true),
            ("v1.9.2", "1.33.0", false),
            // Talos versions that are not in the table are accepted.
            ("v1.40.0", "1.2.3", true),
        ] {
            assert_eq!(check(talos, kubernetes), fits, "{talos} {kubernetes}");
        }
    }

    #[test]
    fn suggests_an_available_version() {
        let offered = ["v1.10.7", "v1.11.4", "v1.11.5", "v1.12.0"].map(str::to_owned);
        let query = |text: &str| {
            suggest_available_version(&TalosVersion::parse(text).expect("one"), &offered)
        };
        assert_eq!(query("v1.11.5"), None);
        assert_eq!(
            query("v1.11.9").as_deref(),
            Some("the latest available patch release is v1.11.5")
        );
        assert_eq!(query("v1.21.5").as_deref(), Some("the closest available version is v1.11.5"));
        let expected = TalosVersion::parse("v1.11.5").expect("one");
        assert_eq!(
            suggest_available_version(&expected, &[]).as_deref(),
            Some("no versions are available")
        );
    }
}
