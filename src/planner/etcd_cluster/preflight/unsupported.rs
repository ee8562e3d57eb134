//! Settings that a cluster must not begin with. One that has them already is warned of and left alone: a
//! newer provider knows more, and an unchanged configuration still plans nothing.

use semver::Version;

use crate::{
    etcd_cluster::{change::Desired, names, spec::trust::Trust},
    observation::{
        facts::{FileFact, FileKind},
        observed::Observed,
    },
    options::found::GATEWAY,
    problem::Problems,
    release::version,
};

/// The first patch of 3.5 that reads `allowed-hostname` as a list from its file.
const CHECKS_NAMES: Version = Version::new(3, 5, 15);

/// Collects what is wrong with `wanted`: errors, and warnings where `before` has the same fault.
pub(crate) fn check_settings(before: Option<&Desired>, wanted: &Desired, problems: &mut Problems) {
    let stands = before.map(faults).unwrap_or_default().0;
    let leaves_takeover =
        before.is_some_and(|before| before.trust == Trust::Kept) && wanted.trust == Trust::Issuer;
    if leaves_takeover && wanted.version < CHECKS_NAMES {
        problems.error(
            &["take_over"],
            format!("Removing take_over requires etcd {CHECKS_NAMES} or later"),
            format!(
                "Without take_over, members are configured with a list in allowed-hostname. etcd 3.5.14 does not start \
                 with that list, and earlier releases ignore it and accept clients of other clusters. Nothing was \
                 changed.\nHint: Keep take_over, set version = \"{}\" and apply. Then remove take_over.",
                version::default_version()
            ),
        );
    }
    for mut fault in faults(wanted).0 {
        // A cluster of another tool runs its version already.
        let is_found =
            before.is_none() && wanted.trust == Trust::Kept && fault.place == ["version"];
        fault.is_error = !is_found && !stands.contains(&fault);
        problems.0.push(fault);
    }
}

fn faults(desired: &Desired) -> Problems {
    let mut faults = Problems::default();
    desired.options.check_use(&mut faults);
    desired.options.check_patch(&desired.version, &mut faults);
    if desired.trust == Trust::Kept {
        // The gateway fails only the check of names in certificates, which is off during a takeover.
        faults
            .0
            .retain(|fault| fault.place != ["extra_options", GATEWAY]);
    }
    if desired.version < CHECKS_NAMES {
        let newest = version::default_version();
        faults.error(
            &["version"],
            format!("etcd {} accepts clients of other clusters", desired.version),
            format!(
                "This release ignores allowed-hostname in its configuration file, so a client of \
                 any cluster under the CA {} can read and write this cluster's data. etcd \
                 {CHECKS_NAMES} is the first release that enforces the option.\nHint: Set version \
                 = \"{newest}\". Until an existing cluster is upgraded, do not share its CA with \
                 untrusted clusters.",
                desired.issuer.name
            ),
        );
    }
    faults
}

/// Refuses an `auth-token` whose key files are not there or cannot be read: no member would start.
/// `observed` is an answer to a question for these files.
pub(crate) fn check_token_files(wanted: &Desired, observed: &Observed, problems: &mut Problems) {
    for path in wanted.options.token_files() {
        let can_read = |file: &FileFact| is_readable(file, &wanted.user);
        let lacks = |key: &&_| {
            let host = observed.host(key);
            host.is_some_and(|host| !host.files.get(&path).is_some_and(can_read))
        };
        let without: Vec<String> = wanted
            .nodes
            .keys()
            .filter(lacks)
            .map(|key| wanted.called(key))
            .collect();
        if !without.is_empty() {
            problems.error(
                &["extra_options", "auth-token"],
                format!("etcd cannot read {path} on {}", without.join(", ")),
                format!(
                    "Members cannot start without the key files in auth-token. Nothing was \
                     changed.\nHint: Copy the file to every host and make it readable by the user \
                     {} or the group {}.",
                    wanted.user,
                    names::GROUP
                ),
            );
        }
    }
}

/// Whether the user of the members may be able to read a file: which groups it is in is not known here.
fn is_readable(file: &FileFact, user: &str) -> bool {
    let may = |bit: u32| file.mode & bit != 0;
    file.kind == FileKind::Link
        || (file.user == user && may(0o400))
        || (file.group != "root" && may(0o040))
        || may(0o004)
}

#[cfg(test)]
mod tests;
