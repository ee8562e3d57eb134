//! Missing or edited files of the HTTP gateway.

use crate::{
    etcd_cluster::{
        change::Desired,
        findings::{Finding, Remedy, drifted},
        names,
        render::{
            certificate::{CERTIFICATE_MODE, KEY_MODE},
            gateway::GatewayFiles,
        },
    },
    host::managed::Managed,
    name::NodeKey,
    observation::facts::{HostFacts, UnitFact},
};

/// Checks the files that the member's configuration file already refers to. Others are written
/// together with it.
pub(super) fn files(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    bootstrapped: bool,
) -> Vec<Finding> {
    let configuration = host.configuration(&desired.configuration_path(key));
    let anchors = configuration.and_then(|file| file.client("trusted-ca-file"));
    let is_configured = |files: &GatewayFiles| anchors == Some(&files.anchors);
    let Some(files) = GatewayFiles::in_use(desired, key).filter(is_configured) else {
        return Vec::new();
    };
    let unit = host.units.get(&names::unit(&desired.name, key));
    // etcd reads the anchors only at startup, and a new key changes them.
    let rewrite = if bootstrapped && unit.is_some_and(UnitFact::is_up) {
        Remedy::WriteAndRestart
    } else {
        Remedy::Write
    };
    let check = |path: &str, mode, user: &str, group| {
        let is_intact = host.files.get(path).is_some_and(|file| !file.is_edited());
        let sentence = Managed::new(path, mode, user, group).drift(host)?;
        Some(drifted(sentence, if is_intact { Remedy::Write } else { rewrite }))
    };
    let found = [
        check(&files.anchors, CERTIFICATE_MODE, "root", "root"),
        check(&files.identity, KEY_MODE, &desired.user, names::GROUP),
    ];
    found.into_iter().flatten().collect()
}
