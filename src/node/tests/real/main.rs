//! Tests the helper with real binaries on real hosts, over pipes as the provider does.
//!
//! The tests need root, the lab, its release archives, and a built helper in `ETCD_NODE_PATH`, and
//! fail without them. `cargo lab test real` provides all of these. Each test has its own host.

mod builder;
mod ca;
mod deltas;
mod etcd;
mod harness;
mod imaging;
mod install;
mod member;
mod member_tls;
#[expect(unreachable_pub, dead_code, reason = "it is shared with the crate `tests`")]
#[path = "../../../../tests/support/random.rs"]
mod random;
mod release;
mod renewal;
mod signing;

/// The provider's codec sanitizes strings. These tests compare them unchanged.
mod codec {
    pub(crate) use tonic_prost::ProstCodec as AnswerCodec;
}

/// The messages and client of the helper's interface, as the provider uses them.
#[expect(
    unused_qualifications,
    unreachable_pub,
    clippy::allow_attributes_without_reason,
    clippy::pedantic,
    reason = "generated; the comments are in proto/"
)]
mod proto {
    pub use messages::*;
    include!("../../../core/host/gen/node.rs");
}
