//! Names and paths of a CA on a host.

use formats::pki::ca::stem;
pub use formats::pki::ca::{directory, owner, user};

use crate::{
    name::Name,
    observation::facts::{FileKind, HostFacts},
    release::tools::STEP_CA,
};

/// The symlink through which units start step-ca.
pub const LINK: &str = "/opt/bin/step-ca";

/// Replaces [`LINK`] on a host where another tool has installed its own step-ca there.
pub const SPARE_LINK: &str = "/opt/step-ca/step-ca";

/// Whether something other than the provider's symlink is at `path`.
pub(super) fn is_occupied(path: &str, host: &HostFacts) -> bool {
    let binaries = STEP_CA.versions().map(|version| STEP_CA.binary(&version));
    host.files.get(path).is_some_and(|file| {
        file.kind != FileKind::Link
            || (file.owner.is_empty() && !binaries.contains(&file.link_target))
    })
}

/// The symlink that the CA's unit starts on a host. A unit keeps the spare link after the other
/// binary is removed.
pub fn link(instance: Option<&Name>, host: &HostFacts) -> &'static str {
    if is_occupied(LINK, host) || starts(instance, host, SPARE_LINK) { SPARE_LINK } else { LINK }
}

/// Whether the CA's unit file on a host starts `binary`.
pub(super) fn starts(instance: Option<&Name>, host: &HostFacts, binary: &str) -> bool {
    let file = host.files.get(&format!("/etc/systemd/system/{}", unit(instance)));
    let text = file.and_then(|file| file.content.as_deref());
    text.is_some_and(|text| text.contains(&format!("\nExecStart={binary} ")))
}

/// Path of step-ca's configuration file.
pub(super) fn configuration(instance: Option<&Name>) -> String {
    format!("{}/config/ca.json", directory(instance))
}

/// Name of the CA's systemd unit.
pub fn unit(instance: Option<&Name>) -> String {
    format!("{}.service", stem(instance))
}
