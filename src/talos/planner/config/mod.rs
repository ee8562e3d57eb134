//! The models of `talos_artifact` and `talos_artifact_copy`.

mod artifact;
mod common;
mod copy;
mod handle;

pub use artifact::{BuilderConfig, Config, InstallerConfig, OverlayConfig};
pub use common::{Common, ProxmoxConfig};
pub use copy::CopyConfig;
pub use handle::Handle;
