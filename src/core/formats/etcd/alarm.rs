//! etcd's alarms.

crate::keywords::keywords! {
    /// A fault that a member has raised for the whole cluster. It stays until it is disarmed.
    Alarm {
        /// The members' data differs. The cluster rejects all writes.
        Corrupt = "CORRUPT",
        /// A database has reached the quota. The cluster accepts only reads and deletions.
        NoSpace = "NOSPACE",
    }
}
