//! Whether a backup can become the data of a cluster.

use formats::role::is_scope;
use semver::Version;

use crate::{
    backup,
    etcd_cluster::{change::Desired, refusal::Refusal},
    release::version,
};

/// Largest request in bytes that etcd takes unless it is told otherwise (`max-request-bytes`).
const REQUEST: u64 = 3 << 19;

/// The first version whose `etcdutl` has [`backup::revision_flags`].
const FIRST_WITH_BUMP: Version = Version::new(3, 5, 10);

/// Why the version of this cluster cannot do the in-place restore that is pending, whatever the backup is.
pub(crate) fn too_old(desired: &Desired) -> Option<Refusal> {
    (desired.gets_backup() && desired.version < FIRST_WITH_BUMP).then(|| Refusal {
        why: format!(
            "etcdutl {} does not have --bump-revision, which a restore needs (added in {FIRST_WITH_BUMP})",
            desired.version
        ),
        hint: format!("Set version = \"{}\".", version::default_version()),
    })
}

/// Why a backup cannot become the data of this cluster.
pub fn check_backup(desired: &Desired, backup: &backup::Manifest) -> Option<Refusal> {
    let refuse = |why: String, hint: String| Some(Refusal { why, hint });
    if let Some(refusal) = too_new(desired, &backup.etcd_version) {
        return Some(refusal);
    }
    let request = "max-request-bytes";
    let has = match desired.options.number(request) {
        0 => REQUEST,
        chosen => chosen,
    };
    let had = backup.limits.get(request);
    if let Some(had) = had.filter(|had| **had > has) {
        return refuse(
            format!(
                "the backed-up cluster accepted requests of up to {had} bytes, but this one \
                 accepts only {has}"
            ),
            format!("Set extra_options = {{ {request} = \"{had}\" }}."),
        );
    }
    too_large(desired, backup.size)
}

/// The same of the version that wrote it alone.
pub fn too_new(desired: &Desired, written_by: &str) -> Option<Refusal> {
    let (taken, runs) = (version::plain(written_by)?, &desired.version);
    ((taken.major, taken.minor) > (runs.major, runs.minor)).then(|| Refusal {
        why: format!("the backup was written by etcd {taken}, which etcd {runs} cannot read"),
        hint: format!(
            "Set version to a {}.{} release or later.",
            taken.major, taken.minor
        ),
    })
}

/// The same of its size in bytes alone.
pub fn too_large(desired: &Desired, size: u64) -> Option<Refusal> {
    let quota = desired.quota_bytes();
    (quota != 0 && size >= quota).then(|| Refusal {
        why: format!(
            "the backup is {size} bytes and quota_backend_bytes is {quota}, so etcd would reject \
             every write"
        ),
        hint: format!("Set quota_backend_bytes to more than {size}."),
    })
}

/// What a cluster had in the names that let certificates in, if it had the name of this one.
pub fn scope(desired: &Desired, backup: &backup::Manifest) -> Option<String> {
    let scope = backup.client_name.split('.').next()?;
    (backup.cluster == desired.name.as_str() && is_scope(scope)).then(|| scope.to_owned())
}
