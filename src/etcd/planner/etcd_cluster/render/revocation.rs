//! What a member needs to reject revoked certificates.

use formats::pki::revocation::{OPTIONS, crl_path};

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        state::{cluster::ClusterState, revocation::required},
    },
    host::{item::Item, rendered_file::RenderedFile},
    name::{Name, NodeKey},
    options::quote,
    pki::renewal::{TIMER_HELPER, sandbox},
};

/// The revocation list of a node, which must precede the configuration file. That of a running
/// member stays behind until its connections have been closed.
pub(super) fn revocation_list(state: &ClusterState<'_>, key: &NodeKey) -> Option<Item> {
    state.desired.checks_revocation.then(|| Item::Revocations {
        cluster: state.desired.name.clone(),
        serials: required(state),
        is_provisional: state.is_bootstrapped() && state.is_up(key),
    })
}

/// The blocks of the configuration file that name the CRL.
pub(super) fn blocks(desired: &Desired) -> Vec<(&'static str, Vec<(&'static str, String)>)> {
    let options = OPTIONS.iter().filter(|_| desired.checks_revocation);
    let options = options.filter_map(|option| option.split_once('.'));
    options.map(|(block, key)| (block, vec![(key, quote(&crl_path(&desired.name)))])).collect()
}

/// The line of the member's unit that restores the CRL. `-` keeps a failure from failing the start,
/// and `+` runs it as root.
pub(super) fn before_start(desired: &Desired) -> String {
    if !desired.checks_revocation {
        return String::new();
    }
    format!("ExecStartPre=-+{TIMER_HELPER} restore-crl {}\n", desired.name)
}

/// The timer that restores a missing or damaged CRL, with which etcd rejects everyone.
pub fn revocation_timer(desired: &Desired) -> Option<String> {
    let [timer, _] = units(&desired.name);
    desired.checks_revocation.then_some(timer)
}

/// The names of the timer and the service.
pub(super) fn units(cluster: &Name) -> [String; 2] {
    ["timer", "service"].map(|kind| format!("restore-crl-etcd-{cluster}.{kind}"))
}

/// The timer and its service.
pub(crate) fn files(desired: &Desired) -> Vec<RenderedFile> {
    if !desired.checks_revocation {
        return Vec::new();
    }
    let cluster = &desired.name;
    let [timer_name, service_name] = units(cluster);
    let timer = format!(
        "# Written by terraform-provider-etcd.\n[Unit]\n\
         Description=Check the CRL of etcd cluster {cluster}\n\n[Timer]\n\
         OnCalendar=minutely\nAccuracySec=1s\n\n[Install]\nWantedBy=timers.target\n"
    );
    // LogLevelMax keeps the runs that change nothing out of the journal.
    let service = format!(
        "# Written by terraform-provider-etcd.\n[Unit]\nDescription=Restore the CRL of etcd \
         cluster {cluster}\n\n[Service]\nType=oneshot\nLogLevelMax=notice\nSyslogLevel=notice\n\
         ExecStart={TIMER_HELPER} restore-crl {cluster}\n{}",
        sandbox("CAP_CHOWN CAP_DAC_READ_SEARCH CAP_FOWNER", names::TLS)
    );
    vec![RenderedFile::unit(&service_name, service), RenderedFile::unit(&timer_name, timer)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{desired, key},
            render::{files::InitialState, install::written},
        },
        host::rendered_file::unit_path,
    };

    #[test]
    fn the_timer_is_removed_only_without_revocation() {
        let timer = Item::Absent(unit_path("restore-crl-etcd-k8s.timer"));
        let items = |desired: &Desired| written(desired, &key("1"), InitialState::Existing);
        let on = desired(3);
        let off = on.with(|next| next.checks_revocation = false);
        assert!(items(&off).contains(&timer));
        assert!(!items(&on).contains(&timer));
    }
}
