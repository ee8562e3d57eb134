//! What a member needs to reject revoked client certificates.

use std::collections::BTreeSet;

use formats::pki::revocation::{OPTION, copy_path, crl_path};

use crate::{
    etcd_cluster::change::Desired,
    host::{
        item::Item,
        rendered_file::{RenderedFile, unit_path},
    },
    options::quote,
};

/// The revocation list with at least these serial numbers. It must precede the configuration file.
pub fn revocation_list(desired: &Desired, serials: BTreeSet<u64>) -> Option<Item> {
    desired.checks_revocation.then(|| Item::Revocations { cluster: desired.name.clone(), serials })
}

/// The block of the configuration file that names the CRL.
pub(super) fn block(desired: &Desired) -> Option<(&'static str, Vec<(&'static str, String)>)> {
    let option = (OPTION.1, quote(&crl_path(&desired.name)));
    desired.checks_revocation.then(|| (OPTION.0, vec![option]))
}

/// The timer that restores a deleted CRL, without which etcd rejects every client.
pub fn revocation_timer(desired: &Desired) -> Option<String> {
    let timer = format!("{}.timer", stem(desired));
    desired.checks_revocation.then_some(timer)
}

/// The timer, its service and its link, which must not exist without `certificate_revocation`.
pub(super) fn unwanted(desired: &Desired) -> Vec<String> {
    if desired.checks_revocation {
        return Vec::new();
    }
    let stem = stem(desired);
    vec![
        unit_path(&format!("{stem}.timer")),
        unit_path(&format!("{stem}.service")),
        unit_path(&format!("timers.target.wants/{stem}.timer")),
    ]
}

fn stem(desired: &Desired) -> String {
    format!("restore-crl-etcd-{}", desired.name)
}

/// The timer and its service.
pub(super) fn files(desired: &Desired) -> Vec<RenderedFile> {
    let Some(name) = revocation_timer(desired) else {
        return Vec::new();
    };
    let cluster = &desired.name;
    let crl = crl_path(cluster);
    let copy = copy_path(cluster);
    let timer = format!(
        "# Written by terraform-provider-etcd.\n[Unit]\n\
         Description=Check that the CRL of etcd cluster {cluster} exists\n\n[Timer]\n\
         OnCalendar=minutely\nAccuracySec=1s\n\n[Install]\nWantedBy=timers.target\n"
    );
    // LogLevelMax keeps each skipped run out of the journal.
    let service = format!(
        "# Written by terraform-provider-etcd.\n[Unit]\nDescription=Restore the CRL of etcd \
         cluster {cluster}\nConditionFileNotEmpty=!{crl}\n\n[Service]\nType=oneshot\n\
         LogLevelMax=notice\nExecStart=install -m 0644 {copy} {crl}\n"
    );
    vec![
        RenderedFile::unit(&format!("{}.service", stem(desired)), service),
        RenderedFile::unit(&name, timer),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::{
        fixture::{desired, key},
        render::{files::InitialState, install::written},
    };

    #[test]
    fn the_timer_is_removed_only_without_revocation() {
        let timer = Item::Absent(unit_path("restore-crl-etcd-k8s.timer"));
        let items = |desired: &Desired| written(desired, &key("1"), InitialState::Existing);
        let off = desired(3);
        let on = off.with(|next| next.checks_revocation = true);
        assert!(items(&off).contains(&timer));
        assert!(!items(&on).contains(&timer));
    }
}
