//! The timer that defragments each member's database once a day.

use crate::{
    etcd_cluster::{change::Desired, names},
    host::rendered_file::RenderedFile,
    name::{Name, NodeKey},
    pki::renewal::{TIMER_HELPER, sandbox},
};

/// Minutes between members. If the previous member has not recovered by then, the next one skips
/// that day.
const STAGGER_MINUTES: usize = 6;

/// The names of the timer and the service.
pub fn units(cluster: &Name) -> [String; 2] {
    let stem = format!("defragment-etcd-{cluster}");
    [format!("{stem}.timer"), format!("{stem}.service")]
}

/// The unit files. Empty if scheduled defragmentation is disabled.
pub(crate) fn files(desired: &Desired, key: &NodeKey) -> Vec<RenderedFile> {
    let Some(hour) = desired.defragmentation_hour else {
        return Vec::new();
    };
    let place = desired.nodes.keys().position(|other| other == key);
    let minute = place.unwrap_or_default() * STAGGER_MINUTES;
    let [timer, service] = units(&desired.name);
    let member = names::member(&desired.name, key);
    let timer = RenderedFile::unit(
        &timer,
        format!(
            "# Written by terraform-provider-etcd.\n[Unit]\nDescription=Defragment {member} once \
             a day\n\n[Timer]\nOnCalendar=*-*-* {hour:02}:{minute:02}:00 \
             UTC\nAccuracySec=1s\n\n[Install]\nWantedBy=timers.target\n"
        ),
    );
    let service = RenderedFile::unit(
        &service,
        format!(
            "# Written by terraform-provider-etcd.\n[Unit]\nDescription=Defragment {member} if it \
             is worth it and all members are \
             healthy\n\n[Service]\nType=oneshot\nExecStart={TIMER_HELPER} defragment \
             {}\nTimeoutStartSec=15min\n{}",
            desired.configuration_path(key),
            sandbox("CAP_DAC_READ_SEARCH", "-/var/lib/etcd-node"),
        ),
    );
    vec![timer, service]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{config, desired, key, read, validate};

    #[test]
    fn defragmentation_is_staggered_and_opt_in() {
        assert_eq!(files(&desired(3), &key("1")), []);
        let mut config = config(3);
        config.defragmentation_hour = 3.into();
        let desired = read(&config);
        let calendar = |node: &str| {
            let files = files(&desired, &key(node));
            let mut lines = files[0].content.lines();
            lines.find_map(|line| line.strip_prefix("OnCalendar=")).map(str::to_owned)
        };
        assert_eq!(calendar("1").as_deref(), Some("*-*-* 03:00:00 UTC"));
        assert_eq!(calendar("3").as_deref(), Some("*-*-* 03:12:00 UTC"));
        config.defragmentation_hour = 24.into();
        assert_eq!(validate(&config)[0].summary, "Invalid hour");
    }
}
