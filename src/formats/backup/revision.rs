//! How a restore raises the revision, so that clients notice it. Restores and restore tests share this.

/// The minimum bump: one week at 1,500 writes per second (etcd's disaster recovery guide).
pub const REVISION_BUMP: i64 = 1_000_000_000;

/// The flags of `etcdutl snapshot restore` that add `bump` to the revision. They exist since etcd 3.5.10.
pub fn revision_flags(bump: i64) -> [String; 2] {
    [
        format!("--bump-revision={bump}"),
        "--mark-compacted".to_owned(),
    ]
}
