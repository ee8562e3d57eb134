//! Values that etcd takes, and with which a member does not start or is of no use.

use semver::Version;

use super::{Given, Options, find, token::Token};
use crate::problem::Problems;

/// A suite that members need for TLS 1.2: HTTP/2 requires one with AES-128-GCM, and their keys are ECDSA.
const NEEDED_SUITE: &str = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";

impl Options {
    /// Collects the options that this patch release of 3.5 would silently ignore.
    pub(crate) fn check_patch(&self, version: &Version, problems: &mut Problems) {
        for option in self.chosen().filter_map(|(name, _)| find(name)) {
            let (name, first) = (option.name, Version::new(3, 5, option.first_patch));
            if *version < first {
                problems.error(
                    &["extra_options", name],
                    "Option of a later version",
                    format!(
                        "etcd {version} ignores {name} in its configuration file. Set version to {first} or later, or \
                         remove the option."
                    ),
                );
            }
        }
    }

    /// Collects them, each at its place.
    pub(crate) fn check_use(&self, problems: &mut Problems) {
        let mut refuse = |name: &str, summary: &str, detail: String| {
            problems.error(&["extra_options", name], summary, detail);
        };
        for (name, literal) in self.chosen() {
            let Some(option) = find(name).filter(|option| option.given == Given::Extra) else {
                continue;
            };
            if let Some(limit) = option.value.exceeded(literal) {
                let detail = format!("{literal} is not allowed: {limit}. {}", option.about);
                refuse(name, "Value out of range", detail);
            }
        }
        if self.get("enable-grpc-gateway") == "true" {
            refuse(
                "enable-grpc-gateway",
                "etcd's HTTP gateway does not work here",
                "The gateway is a client of its own server, and fails the check that keeps clients of other \
                 clusters out: every call over it would end with an error. Programs that speak only HTTP to \
                 etcd, such as Patroni and APISIX, cannot use this cluster; those that speak gRPC can."
                    .to_owned(),
            );
        }
        let suites = self.get("cipher-suites");
        if !suites.is_empty() {
            let starts = suites.contains("_WITH_AES_128_GCM_SHA256");
            let is_old = self.get("tls-max-version").contains("TLS1.2");
            // The helper offers no suite with CBC, and HTTP/2 forbids them.
            let is_spoken = |suite: &str| suite.contains("_ECDSA_") && !suite.contains("_CBC_");
            if !starts {
                let detail = format!(
                    "HTTP/2 needs a suite of TLS 1.2 with AES-128-GCM, and etcd does not start without. Add \
                     {NEEDED_SUITE}."
                );
                refuse(
                    "cipher-suites",
                    "No member would start with these suites",
                    detail,
                );
            } else if is_old && !suites.split(',').any(is_spoken) {
                let detail = format!(
                    "The members' keys are ECDSA, these suites are for RSA or use CBC, and tls-max-version rules TLS 1.3 \
                     out. Add {NEEDED_SUITE}."
                );
                refuse(
                    "cipher-suites",
                    "No client could connect with these suites",
                    detail,
                );
            }
        }
        let token = self.token();
        if let Some(why) = Token::parse(&token).and_then(|token| token.unfit()) {
            let detail = format!("{why}.");
            refuse(
                "auth-token",
                "No member would start with this token",
                detail,
            );
        }
        if self.get("LeaseCheckpointPersist") == "true" && self.get("LeaseCheckpoint") != "true" {
            refuse(
                "LeaseCheckpointPersist",
                "No member would start with this gate alone",
                "It needs LeaseCheckpoint=true too.".to_owned(),
            );
        }
    }

    /// Files on the hosts that `auth-token` names.
    pub fn token_files(&self) -> Vec<String> {
        let token = self.token();
        let files = Token::parse(&token).map(|token| token.files());
        files.into_iter().flatten().map(str::to_owned).collect()
    }

    fn token(&self) -> String {
        serde_json::from_str(self.get("auth-token")).unwrap_or_default()
    }
}
