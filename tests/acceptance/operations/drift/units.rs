//! Units that systemd cannot schedule or start are reported with the cause.

use lab::{HostSpec, Release};
use tests::{Outcome, Site};

const TIMER_DROP_IN: &str = "/etc/systemd/system/step-renew-demo-peer.timer.d";
const MEMBER_DROP_IN: &str = "/etc/systemd/system/etcd-demo-1.service.d";

fn run(site: &Site, script: &str) -> Outcome {
    site.hosts()[0].root_text(&["sh", "-ec", script])?;
    Ok(())
}

fn add_drop_in(site: &Site, directory: &str, text: &str) -> Outcome {
    run(
        site,
        &format!(
            "mkdir -p {directory}; printf '{text}' > {directory}/local.conf; systemctl \
             daemon-reload"
        ),
    )
}

fn expect_timer_without_next_run_is_drift(site: &Site) -> Outcome {
    // Without Persistent=false the timer would catch up on the date once.
    let past = "[Timer]\\nPersistent=false\\nOnCalendar=\\nOnCalendar=2001-01-01\\n";
    add_drop_in(site, TIMER_DROP_IN, past)?;
    let apply = site.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    apply.expect_output("timer step-renew-demo-peer.timer has no next run");
    apply.expect_output(&format!("{TIMER_DROP_IN}/local.conf"));
    run(site, &format!("rm -r {TIMER_DROP_IN}"))
}

fn expect_setup_failure_names_the_drop_in(site: &Site) -> Outcome {
    add_drop_in(site, MEMBER_DROP_IN, "[Service]\\nReadWritePaths=/absent\\n")?;
    run(site, "systemctl stop etcd-demo-1")?;
    let apply = site.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    apply.expect_output(&format!(
        "systemd could not set up the process of etcd-demo-1.service (status 226/NAMESPACE); \
         {MEMBER_DROP_IN}/local.conf changes the unit"
    ));
    run(site, &format!("rm -r {MEMBER_DROP_IN}"))
}

mod soak {
    use super::*;

    #[test]
    fn drop_ins_that_break_a_timer_or_a_member_are_named() -> Outcome {
        let site = Site::prepared("drop-ins", vec![HostSpec::new(Release::Bookworm)])?;
        site.apply()?.expect_ok();
        // The last drop-in is removed without a daemon-reload, which the apply must make up for.
        expect_timer_without_next_run_is_drift(&site)?;
        expect_setup_failure_names_the_drop_in(&site)?;
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        site.down()
    }
}
