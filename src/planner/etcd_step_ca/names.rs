//! Names and paths of a CA on a host.

use formats::ca::stem;
pub use formats::ca::{directory, owner, user};

use crate::{name::Name, release::version};

/// The symlink through which units start step-ca.
pub const LINK: &str = "/opt/bin/step-ca";

/// The directories of the CA's binaries, and their parents.
pub fn binary_directories() -> Vec<String> {
    let own = [
        format!("/opt/step-ca/{}", version::STEP_CA),
        format!("/opt/step/{}", version::STEP),
    ];
    let above = ["/opt", "/opt/bin", "/opt/step-ca", "/opt/step"].map(str::to_owned);
    above.into_iter().chain(own).collect()
}

/// Path of step-ca's configuration file.
pub(super) fn configuration(instance: Option<&Name>) -> String {
    format!("{}/config/ca.json", directory(instance))
}

/// Name of the CA's systemd unit.
pub fn unit(instance: Option<&Name>) -> String {
    format!("{}.service", stem(instance))
}
