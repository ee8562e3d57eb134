//! The systemd-tmpfiles rule that lets members reach their data after a reboot.

use crate::{
    etcd_cluster::{
        change::Desired,
        findings::{Finding, Remedy, drifted},
        names,
        render::layout::Part,
    },
    host::layout::Layout,
    observation::facts::HostFacts,
};

pub(super) fn rule(desired: &Desired, layout: &Layout<Part>, host: &HostFacts) -> Option<Finding> {
    let path = names::tmpfiles_rule(&desired.name);
    let fault = match host.files.get(&path) {
        // Releases that wrote no rule observed neither path, so their facts do not show it to be
        // missing.
        None if host.files.contains_key(names::VENDOR_TMPFILES) => "is missing",
        Some(file) if file.is_edited() => "was edited",
        None | Some(_) => {
            let sentence = layout.differences(Part::TmpfilesRule, host).pop()?.into_drift()?;
            return Some(drifted(sentence, Remedy::InstallTmpfilesRule));
        }
    };
    let home = desired.disks.home();
    let sentence = format!("{path}, which keeps {home} accessible after a reboot, {fault}");
    Some(drifted(sentence, Remedy::InstallTmpfilesRule))
}
