//! Settings that are refused for a new cluster. An existing cluster that already has them only gets
//! a warning, so that upgrading the provider does not break an unchanged configuration.

use model::{Diagnostic, Diagnostics, Severity};
use semver::Version;

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        preflight::View,
        spec::{config::Config, trust::Trust},
        state::cluster::ClusterState,
    },
    observation::facts::{FileFact, FileKind},
    options::{OptionsConfig, found::GATEWAY},
    release::version,
};

/// The first patch of 3.5 that reads `allowed-hostname` as a list from its file.
const FIRST_WITH_HOSTNAME_LIST: Version = Version::new(3, 5, 15);

/// Reports unsupported settings as errors, or as warnings if `before` already has them.
pub(crate) fn check_settings(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let before = view.before.as_ref();
    let desired = &view.desired;
    let existing = before.map_or_default(faults).0;
    let leaves_takeover = before.is_some_and(|before| before.trust == Trust::PreviousTool)
        && desired.trust == Trust::Issuer;
    if leaves_takeover && desired.version < FIRST_WITH_HOSTNAME_LIST {
        diagnostics
            .error(
                Config::TAKE_OVER,
                format!("Removing take_over requires etcd {FIRST_WITH_HOSTNAME_LIST} or later"),
                "Without take_over, members are configured with a list in allowed-hostname. etcd \
                 3.5.14 does not start with that list, and earlier releases ignore it and accept \
                 clients of other clusters. Nothing was changed.",
            )
            .hint(format!(
                "Keep take_over, set version = \"{}\" and apply. Then remove take_over.",
                version::LINES[0].newest_version()
            ));
    }
    let faults = faults(desired).0;
    let suites = OptionsConfig::EXTRA_OPTIONS.key("cipher-suites");
    if faults.iter().all(|fault| fault.path != suites) {
        diagnostics.0.extend(check_suites(before, desired));
    }
    for mut fault in faults {
        // A cluster that is being taken over already runs this version.
        let is_adopted_version = before.is_none()
            && desired.trust == Trust::PreviousTool
            && fault.path == Config::VERSION.into();
        fault.severity = if is_adopted_version || existing.contains(&fault) {
            Severity::Warning
        } else {
            Severity::Error
        };
        diagnostics.0.push(fault);
    }
}

/// Refuses the change that would shut out clients: new cipher suites, or new keys.
fn check_suites(before: Option<&Desired>, desired: &Desired) -> Option<Diagnostic> {
    let mut fault = desired.options.check_ecdsa_suites()?;
    let keeps_previous_keys = desired.trust == Trust::PreviousTool;
    let is_harmless = if let Some(before) = before {
        (before.trust == Trust::PreviousTool) == keeps_previous_keys
            && before.options.check_ecdsa_suites().as_ref() == Some(&fault)
    } else {
        // A recovery brings back a cluster that had these suites.
        let is_recovery = desired.restore.is_some() || !desired.id.is_empty();
        keeps_previous_keys || (is_recovery && !desired.options.excludes_tls_1_3())
    };
    if keeps_previous_keys {
        fault.cause = format!("{} Add a suite before you remove take_over.", fault.cause);
    }
    if is_harmless {
        fault.severity = Severity::Warning;
    }
    Some(fault)
}

fn faults(desired: &Desired) -> Diagnostics {
    let mut faults = Diagnostics::default();
    desired.options.check_usable_values(&mut faults);
    desired.options.check_patch_release(&desired.version, &mut faults);
    if desired.trust == Trust::PreviousTool {
        // The gateway fails only the check of names in certificates, which is off during a
        // takeover.
        faults.0.retain(|fault| fault.path != OptionsConfig::EXTRA_OPTIONS.key(GATEWAY));
    }
    if desired.version < FIRST_WITH_HOSTNAME_LIST {
        let newest = version::LINES[0].newest_version();
        faults
            .error(
                Config::VERSION,
                format!("etcd {} accepts clients of other clusters", desired.version),
                format!(
                    "This release ignores allowed-hostname in its configuration file, so a client \
                     of any cluster under the CA {} can read and write this cluster's data. etcd \
                     {FIRST_WITH_HOSTNAME_LIST} is the first release that enforces the option.",
                    desired.issuer.name
                ),
            )
            .hint(format!(
                "Set version = \"{newest}\". Until an existing cluster is upgraded, do not share \
                 its CA with untrusted clusters."
            ));
    }
    faults
}

/// Refuses an `auth-token` whose key files are missing or unreadable, because no member would
/// start. `observed` must come from a probe that included these files.
pub(crate) fn check_token_files(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    for path in desired.options.token_files() {
        let can_read = |file: &FileFact| is_readable(file, &desired.user);
        let lacks = |key: &&_| {
            let host = state.host(key);
            host.is_some_and(|host| !host.files.get(&path).is_some_and(can_read))
        };
        let without: Vec<String> =
            state.nodes().filter(lacks).map(|key| desired.label(key)).collect();
        if !without.is_empty() {
            diagnostics
                .error(
                    OptionsConfig::EXTRA_OPTIONS.key("auth-token"),
                    format!("etcd cannot read {path} on {}", without.join(", ")),
                    "Members cannot start without the key files in auth-token. Nothing was \
                     changed.",
                )
                .hint(format!(
                    "Copy the file to every host and make it readable by the user {} or the group \
                     {}.",
                    desired.user,
                    names::GROUP
                ));
        }
    }
}

/// Whether the members' user might be able to read a file. Its group memberships are unknown here.
fn is_readable(file: &FileFact, user: &str) -> bool {
    let may = |bit: u32| file.mode & bit != 0;
    file.kind == FileKind::Link
        || (file.user == user && may(0o400))
        || (file.group != "root" && may(0o040))
        || may(0o004)
}

#[cfg(test)]
mod tests;
