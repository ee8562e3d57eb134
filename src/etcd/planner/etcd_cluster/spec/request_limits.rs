//! etcd's limits on one request.

use super::Spec;

/// `max-request-bytes` and `max-txn-ops`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestLimits {
    pub bytes: u64,
    pub operations: u64,
}

impl RequestLimits {
    /// etcd's defaults.
    pub const DEFAULT: Self = Self { bytes: 3 << 19, operations: 128 };
}

impl Spec {
    pub fn request_limits(&self) -> RequestLimits {
        let option = |name, default| match self.options.number(name) {
            0 => default,
            chosen => chosen,
        };
        RequestLimits {
            bytes: option("max-request-bytes", RequestLimits::DEFAULT.bytes),
            operations: option("max-txn-ops", RequestLimits::DEFAULT.operations),
        }
    }
}
