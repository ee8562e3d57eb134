//! Well-formed option values with which a member would fail to start or be unusable.

use model::{Diagnostic, Diagnostics};
use semver::Version;

use super::{Options, Source, config::OptionsConfig, find, token::Token};

/// The suite that members need for TLS 1.2: HTTP/2 requires AES-128-GCM, and the keys are ECDSA.
const NEEDED_SUITE: &str = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";

impl Options {
    /// Collects the options that this patch release of 3.5 would silently ignore.
    pub(crate) fn check_patch_release(&self, version: &Version, diagnostics: &mut Diagnostics) {
        for option in self.chosen().filter_map(|(name, _)| find(name)) {
            let name = option.name;
            let first = Version::new(3, 5, option.first_patch);
            if *version < first {
                diagnostics.error(
                    OptionsConfig::EXTRA_OPTIONS.key(name),
                    "Option requires a later etcd version",
                    format!(
                        "etcd {version} ignores {name} in its configuration file. Set version to \
                         {first} or later, or remove the option."
                    ),
                );
            }
        }
    }

    /// Refuses TLS versions and cipher suites with which members cannot start.
    fn check_tls(&self, refuse: &mut impl FnMut(&str, &str, String)) {
        let suites = self.get("cipher-suites");
        let needs_tls_1_3 = self.get("tls-min-version").contains("TLS1.3");
        if needs_tls_1_3 && self.excludes_tls_1_3() {
            refuse(
                "tls-min-version",
                "Members cannot start with these TLS versions",
                "tls-min-version is higher than tls-max-version. Remove one of them.".to_owned(),
            );
        }
        if needs_tls_1_3 && !suites.is_empty() {
            refuse(
                "cipher-suites",
                "Members cannot start with these cipher suites",
                "The cipher suites of TLS 1.3 are not configurable, and etcd does not start with \
                 cipher-suites if tls-min-version is TLS1.3. Remove cipher-suites."
                    .to_owned(),
            );
        } else if !suites.is_empty() && !suites.contains("_WITH_AES_128_GCM_SHA256") {
            let detail = format!(
                "HTTP/2 requires a TLS 1.2 suite with AES-128-GCM, and etcd does not start without \
                 one. Add {NEEDED_SUITE}."
            );
            refuse("cipher-suites", "Members cannot start with these cipher suites", detail);
        }
    }

    /// Whether members speak only TLS 1.2.
    pub(crate) fn excludes_tls_1_3(&self) -> bool {
        self.get("tls-max-version").contains("TLS1.2")
    }

    /// The error for a list of cipher suites of which none works with the provider's ECDSA keys.
    pub(crate) fn check_ecdsa_suites(&self) -> Option<Diagnostic> {
        let suites = self.get("cipher-suites").replace(['[', ']', ' '], "");
        let is_usable = |suite: &str| suite.contains("_ECDSA_") && !suite.contains("_CBC_");
        if suites.is_empty() || suites.split(',').any(is_usable) {
            return None;
        }
        let (summary, effect) = if self.excludes_tls_1_3() {
            ("Clients cannot connect with these cipher suites", "tls-max-version excludes TLS 1.3")
        } else {
            (
                "TLS 1.2 clients cannot connect with these cipher suites",
                "some clients lack TLS 1.3, such as etcd's Go client from 3.5.0 to 3.5.7",
            )
        };
        let detail = format!(
            "The certificates that this provider issues have ECDSA keys, these suites use RSA or \
             CBC, and {effect}."
        );
        let hint =
            format!("In extra_options, write:\n  \"cipher-suites\" = \"{suites},{NEEDED_SUITE}\"");
        let place = OptionsConfig::EXTRA_OPTIONS.key("cipher-suites");
        Some(Diagnostic::error(summary, detail).with_hint(hint).at(place))
    }

    /// Reports each unusable value at its key in `extra_options`.
    pub(crate) fn check_usable_values(&self, diagnostics: &mut Diagnostics) {
        let mut refuse = |name: &str, summary: &str, detail: String| {
            diagnostics.error(OptionsConfig::EXTRA_OPTIONS.key(name), summary, detail);
        };
        for (name, literal) in self.chosen() {
            let Some(option) = find(name).filter(|option| option.source == Source::Extra) else {
                continue;
            };
            if let Some(limit) = option.value.violated_limit(literal) {
                let detail = format!(
                    "{literal} is not allowed: the value must be {limit}. {}",
                    option.about
                );
                refuse(name, "Value out of range", detail);
            }
        }
        if self.get("enable-grpc-gateway") == "true" {
            refuse(
                "enable-grpc-gateway",
                "The gRPC gateway requires http_gateway",
                "With this option alone, the gateway fails the certificate check that isolates \
                 clusters, and so does every request through it. Remove the option and set \
                 http_gateway = true."
                    .to_owned(),
            );
        }
        self.check_tls(&mut refuse);
        let token = self.token();
        if let Some(why) = Token::parse(&token).and_then(|token| token.startup_error()) {
            let detail = format!("{why}.");
            refuse("auth-token", "Members cannot start with this auth-token", detail);
        }
        if self.get("LeaseCheckpointPersist") == "true" && self.get("LeaseCheckpoint") != "true" {
            refuse(
                "LeaseCheckpointPersist",
                "Members cannot start with this feature gate",
                "LeaseCheckpointPersist requires LeaseCheckpoint=true.".to_owned(),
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
