//! A test implementation of Core. It starts a provider as go-plugin does, calls it over gRPC, and
//! checks its responses as Terraform and OpenTofu do.

mod certificate;
mod every_call;
mod lifecycle;
mod list;
mod object;
mod plugin;
mod schema;
mod start;
mod value;

pub use certificate::ClientCertificate;
pub use every_call::every_call;
pub use lifecycle::{Lifecycle, Planned, Stored};
pub use list::List;
pub use object::{conforms_to_plan, proposed, refines_plan, valid_plan};
pub use plugin::{Calls, Ended, Plugin};
pub use schema::{block_type, identity_type, problems};
pub use start::{COOKIE, Line, Start, Trust};
pub use value::{configuration, errors, read, unknown_everywhere, write};

/// An error that aborts a test.
pub type Failure = Box<dyn std::error::Error>;

/// The timeout for a process on a busy machine. A healthy one responds in milliseconds.
pub const DEADLINE: std::time::Duration = std::time::Duration::from_mins(1);
