//! The rules that restores and restore tests share.

/// The minimum bump: one week at 1,500 writes per second (etcd's disaster recovery guide).
pub const REVISION_BUMP: i64 = 1_000_000_000;

/// The flags of `etcdutl snapshot restore` that add `bump` to the revision. They exist since etcd
/// 3.5.10.
pub fn revision_flags(bump: i64) -> [String; 2] {
    [format!("--bump-revision={bump}"), "--mark-compacted".to_owned()]
}

/// Why a database of `size` bytes cannot be restored under a quota, and the hint.
pub fn exceeds_quota(size: u64, quota: u64) -> Option<[String; 2]> {
    (quota != 0 && size >= quota).then(|| {
        [
            format!(
                "the backup is {size} bytes and quota_backend_bytes is {quota}, so etcd would \
                 reject every write"
            ),
            format!("Set quota_backend_bytes to more than {size}."),
        ]
    })
}
