//! Validation of the etcd release checksums that a cluster pins.

use std::collections::BTreeMap;

use model::Diagnostics;
use semver::Version;

use super::config::Config;
use crate::release::{
    archive::{Architecture, Project, Release},
    checksums::{Archives, is_sha256},
    version::latest_version,
};

impl Config {
    /// Validates `release_sha256`. Its values are compared once the version is known, which a
    /// configuration without one leaves to the plan.
    pub fn check_pins(&self, archives: &Archives) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        let pins = self.release_sha256.to_map();
        if let Some(version) = self.known_version() {
            check_pins(&pins, &version, archives, &mut diagnostics);
        } else if self.version.is_null() {
            check_pins(&pins, &latest_version(), &Archives::default(), &mut diagnostics);
        }
        diagnostics
    }

    /// Replaces checksums that came from a mirror with those that the provider now knows.
    pub(super) fn correct_pins(&mut self, archives: &Archives) {
        let pins = self.release_sha256.to_map();
        if let Some(version) = self.known_version()
            && !pins.is_empty()
        {
            self.release_sha256 = corrected(pins, &version, archives).into_iter().collect();
        }
    }

    fn known_version(&self) -> Option<Version> {
        Version::parse(self.version.known()?).ok()
    }
}

fn release(version: &Version, architecture: &str) -> Option<Release> {
    let mut known = [Architecture::Amd64, Architecture::Arm64].into_iter();
    Some(Release {
        project: Project::Etcd,
        version: version.clone(),
        architecture: known.find(|known| known.to_string() == architecture)?,
    })
}

/// Refuses invalid or ineffective pins. A pin that is never verified gives false assurance.
fn check_pins(
    pins: &BTreeMap<String, String>,
    version: &Version,
    archives: &Archives,
    diagnostics: &mut Diagnostics,
) {
    for (architecture, pin) in pins {
        let place = Config::RELEASE_SHA256.key(architecture);
        let Some(release) = release(version, architecture) else {
            diagnostics.error(
                place,
                "Unknown architecture",
                format!(
                    "\"{architecture}\" is not a supported architecture, so this checksum would \
                     never be verified. Use amd64 or arm64."
                ),
            );
            continue;
        };
        if !is_sha256(pin) {
            let detail = format!("\"{pin}\" is not a SHA-256 checksum. Use 64 hexadecimal digits.");
            let hint = formats::digest::fingerprint(pin).map(|pin| format!("Write \"{pin}\"."));
            diagnostics.error(place, "Invalid SHA-256", detail).hint(hint.unwrap_or_default());
        } else if let Some(known) = archives.known(&release)
            && !known.sha256.eq_ignore_ascii_case(pin)
        {
            let file = release.file_name();
            diagnostics
                .error(
                    place,
                    "Checksum differs from the known SHA-256",
                    format!(
                        "{} lists {} for {file}. All clusters on a host share the binaries of a \
                         version, so a custom build must be configured for the whole provider.",
                        known.origin, known.sha256
                    ),
                )
                .hint(format!(
                    "Add a line with its SHA-256 and {file} to a checksum file, and set download \
                     {{ sha256sums = … }} in the provider block to that file."
                ));
        }
    }
}

/// The recorded checksums by architecture, with values from a mirror replaced by known checksums
/// where available.
fn corrected(
    pins: BTreeMap<String, String>,
    version: &Version,
    archives: &Archives,
) -> BTreeMap<String, String> {
    let correct = |(architecture, pin): (String, String)| {
        let known = release(version, &architecture).and_then(|release| archives.known(&release));
        (architecture, known.map_or(pin, |known| known.sha256))
    };
    pins.into_iter().map(correct).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pin_without_a_version_may_be_that_of_the_stored_one() {
        let pins = [("amd64", "0".repeat(64))].into_iter().collect();
        let config = Config { release_sha256: pins, ..Config::default() };
        assert_eq!(config.check_pins(&Archives::trusting("").expect("valid")).0, []);
    }

    #[test]
    fn refuses_invalid_or_ineffective_pins() {
        let good = "0123456789abcdef".repeat(4);
        let reported = |architecture: &str, pin: &str, version: Version| {
            let pins = BTreeMap::from([(architecture.to_owned(), pin.to_owned())]);
            let archives = Archives::trusting("").expect("no pins");
            let mut diagnostics = Diagnostics::default();
            check_pins(&pins, &version, &archives, &mut diagnostics);
            let summaries = diagnostics.0.into_iter().map(|diagnostic| diagnostic.summary);
            let corrected = corrected(pins.clone(), &version, &archives) != pins;
            (summaries.collect::<Vec<_>>().join("; "), corrected)
        };
        let new = || Version::new(3, 5, 99);
        assert_eq!(reported("amd64", &good, new()), (String::new(), false));
        assert_eq!(reported("x86_64", &good, new()).0, "Unknown architecture");
        for bad in ["00", &"x".repeat(64)] {
            assert_eq!(reported("arm64", bad, new()).0, "Invalid SHA-256");
        }
        let known = "Checksum differs from the known SHA-256".to_owned();
        assert_eq!(reported("amd64", &good, latest_version()), (known, true));
    }
}
