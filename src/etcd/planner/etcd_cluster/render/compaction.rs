//! The timer that compacts the history before it fills the quota. The helper's `compact` module
//! describes what it does.

use crate::{
    etcd_cluster::change::Desired,
    host::rendered_file::RenderedFile,
    name::Name,
    pki::renewal::{TIMER_HELPER, sandbox},
};

/// The names of the timer and the service.
pub fn units(cluster: &Name) -> [String; 2] {
    ["timer", "service"].map(|kind| format!("compact-etcd-{cluster}.{kind}"))
}

/// The timer, unless the configuration keeps all history.
pub(crate) fn timer(desired: &Desired) -> Option<String> {
    let retention = desired.options.get("auto-compaction-retention");
    let [timer, _] = units(&desired.name);
    retention.contains(|digit| matches!(digit, '1'..='9')).then_some(timer)
}

pub(crate) fn files(desired: &Desired) -> Vec<RenderedFile> {
    let Some(timer) = timer(desired) else { return Vec::new() };
    let name = &desired.name;
    let [_, service] = units(name);
    let header = format!(
        "# Written by terraform-provider-etcd.\n[Unit]\nDescription=Compact cluster {name} if it \
         is close to its quota\n\n"
    );
    let schedule =
        "[Timer]\nOnCalendar=minutely\nAccuracySec=1s\n\n[Install]\nWantedBy=timers.target\n";
    let command = format!(
        "[Service]\nType=oneshot\nExecStart={TIMER_HELPER} compact {name}\nTimeoutStartSec=1h\n{}",
        sandbox("CAP_DAC_READ_SEARCH", "-/var/lib/etcd-node"),
    );
    vec![
        RenderedFile::unit(&timer, format!("{header}{schedule}")),
        RenderedFile::unit(&service, format!("{header}{command}")),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{desired, host_mut, key, observed, planned},
            render::{files::InitialState, install::written},
        },
        host::{item::Item, rendered_file::unit_path},
        lifecycle::on_hosts::OnHostsExt as _,
    };

    #[test]
    fn a_cluster_without_the_timer_gets_it_without_drift_or_a_restart() {
        let cluster = desired(3);
        let mut facts = observed(&cluster);
        let host = host_mut(&mut facts, "2");
        let [timer, service] = units(&cluster.name);
        host.files.retain(|path, _| ![unit_path(&timer), unit_path(&service)].contains(path));
        host.units.remove(&timer);
        assert_eq!(cluster.drift(&facts), [""; 0]);
        assert_eq!(
            planned(&cluster, &facts),
            "write configuration and units on node 2\nenable the unit and timers on node 2\n"
        );
    }

    #[test]
    fn a_cluster_that_keeps_all_history_has_no_timer() {
        for (retention, has_timer) in [("0", false), ("0h", false), ("10m", true)] {
            let cluster = desired(3).with(|next| {
                next.options.set("auto-compaction-retention", format!("{retention:?}"));
            });
            assert_eq!(files(&cluster).is_empty(), !has_timer, "{retention}");
            let items = written(&cluster, &key("1"), InitialState::Existing);
            let removal = Item::Absent(unit_path("compact-etcd-k8s.timer"));
            assert_eq!(items.contains(&removal), !has_timer, "{retention}");
        }
    }
}
