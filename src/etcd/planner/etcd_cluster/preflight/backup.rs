//! Checks that a backup can be restored into a cluster.

use formats::role::is_scope;
use model::Problem;
use semver::Version;

use crate::{backup, etcd_cluster::change::Desired, release::version};

/// etcd's default for `max-request-bytes`.
const DEFAULT_MAX_REQUEST_BYTES: u64 = 3 << 19;

/// The first version whose `etcdutl` has [`backup::revision_flags`].
const FIRST_WITH_BUMP: Version = Version::new(3, 5, 10);

/// Refuses a pending in-place restore if the cluster's etcd version cannot perform it with any
/// backup.
pub(crate) fn too_old(desired: &Desired) -> Option<Problem> {
    (desired.gets_backup() && desired.version < FIRST_WITH_BUMP).then(|| Problem::refusal(format!(
            "etcdutl {} does not have --bump-revision, which a restore needs (added in {FIRST_WITH_BUMP})",
            desired.version
        ), format!("Set version = \"{}\".", version::default_version())))
}

/// Refuses a backup that cannot be restored into this cluster.
pub fn check_backup(desired: &Desired, backup: &backup::Manifest) -> Option<Problem> {
    let refuse = |why: String, hint: String| Some(Problem::refusal(why, hint));
    if let Some(refusal) = too_new(desired, &backup.etcd_version) {
        return Some(refusal);
    }
    let request = "max-request-bytes";
    let limit = match desired.options.number(request) {
        0 => DEFAULT_MAX_REQUEST_BYTES,
        chosen => chosen,
    };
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
pub fn too_new(desired: &Desired, written_by: &str) -> Option<Problem> {
    let (written, running) = (version::plain(written_by)?, &desired.version);
    ((written.major, written.minor) > (running.major, running.minor)).then(|| {
        Problem::refusal(
            format!("the backup was written by etcd {written}, which etcd {running} cannot read"),
            format!(
                "Set version to a {}.{} release or later.",
                written.major, written.minor
            ),
        )
    })
}

/// Refuses a backup of `size` bytes that does not fit in the quota.
pub fn too_large(desired: &Desired, size: u64) -> Option<Problem> {
    backup::exceeds_quota(size, desired.quota_bytes())
        .map(|[why, hint]| Problem::refusal(why, hint))
}

/// The certificate scope of the backed-up cluster, if that cluster had the same name as this one.
pub fn scope(desired: &Desired, backup: &backup::Manifest) -> Option<String> {
    let scope = backup.client_name.split('.').next()?;
    (backup.cluster == desired.name.as_str() && is_scope(scope)).then(|| scope.to_owned())
}
