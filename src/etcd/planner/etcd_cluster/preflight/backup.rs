//! Checks that a backup can be restored into a cluster.

use formats::pki::role::is_scope;
use model::Diagnostic;
use semver::Version;

use crate::{
    backup,
    etcd_cluster::{
        change::Desired,
        phases::transitions::change_version::{at_version, version_path},
        state::cluster::ClusterState,
    },
    release::version,
};

/// Refuses a backup that the configured version cannot restore, or the first version on the way to
/// it.
pub(crate) fn check_on_version_path(
    state: &ClusterState<'_>,
    backup: &backup::Manifest,
) -> Option<Diagnostic> {
    check_backup(state.desired, backup).or_else(|| {
        let first = at_version(state.desired, version_path(state).ok()?.first()?);
        too_new(&first, &backup.etcd_version)
    })
}

/// Refuses a backup that cannot be restored into this cluster.
pub fn check_backup(desired: &Desired, backup: &backup::Manifest) -> Option<Diagnostic> {
    let refuse = |why: String, hint: String| Some(Diagnostic::refusal(why, hint));
    if let Some(refusal) = too_new(desired, &backup.etcd_version) {
        return Some(refusal);
    }
    let request = "max-request-bytes";
    let limit = desired.request_limits().bytes;
    let previous = backup.limits.get(request);
    if let Some(previous) = previous.filter(|previous| **previous > limit) {
        return refuse(
            format!(
                "the backed-up cluster accepted requests of up to {previous} bytes, but this one \
                 accepts only {limit}"
            ),
            format!("Set extra_options = {{ {request} = \"{previous}\" }}."),
        );
    }
    too_large(desired, backup.size)
}

/// Refuses a backup that was written by a newer minor version of etcd.
pub fn too_new(desired: &Desired, written_by: &str) -> Option<Diagnostic> {
    let written = version::plain(written_by)?;
    let running = &desired.version;
    let reads =
        |version: &Version| (written.major, written.minor) <= (version.major, version.minor);
    let hint = if desired.change.final_version.as_ref().is_some_and(reads) {
        "The restore would run before the upgrade. Upgrade in one apply, and restore in the next."
            .to_owned()
    } else {
        format!("Set version to a {}.{} release or later.", written.major, written.minor)
    };
    (!reads(running)).then(|| {
        Diagnostic::refusal(
            format!("the backup was written by etcd {written}, which etcd {running} cannot read"),
            hint,
        )
    })
}

/// Refuses a backup of `size` bytes that does not fit in the quota.
pub fn too_large(desired: &Desired, size: u64) -> Option<Diagnostic> {
    backup::exceeds_quota(size, desired.quota_bytes())
        .map(|[why, hint]| Diagnostic::refusal(why, hint))
}

/// The certificate scope of the backed-up cluster, if that cluster had the same name as this one.
pub fn scope(desired: &Desired, backup: &backup::Manifest) -> Option<String> {
    let scope = backup.client_name.split('.').next()?;
    (backup.cluster == desired.name.as_str() && is_scope(scope)).then(|| scope.to_owned())
}
