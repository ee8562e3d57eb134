//! One member's clock differs from that of the controller, the CA and the other members.

use lab::{platform::Architecture, vm::Image};
use tests::{Outcome, Run};

use super::{
    client::Client,
    scene::{Scene, schedule},
};
use crate::{backups::TAKE, pki::renewal::forced};

fn set_clock(scene: &Scene, offset_minutes: i64) -> Outcome {
    let now = i64::try_from(std::time::UNIX_EPOCH.elapsed()?.as_secs())?;
    let time = now + offset_minutes * 60;
    scene.vm.shell(&format!("date -s @{time}"))?;
    Ok(())
}

#[test]
fn a_skewed_clock_works_or_is_named_in_the_plan() -> Outcome {
    let scene = Scene::new("clocks", Image::Plain(Architecture::Amd64), 2)?;
    let scene = scene.with_container_members()?;
    let clock = format!("The clock of node 1 ({})", scene.vm.address());
    let renew = forced("step-renew-demo-server");
    let ca = ["apply", "-auto-approve", "-target=etcd_step_ca.main"];
    scene.site.run(&ca)?.expect_ok();

    // Behind the CA, a new certificate is not valid yet.
    set_clock(&scene, -15)?;
    let apply = scene.site.apply()?;
    assert!(!apply.is_ok(), "{apply}");
    apply.expect_output("one of the clocks is wrong");
    // Only now, because under emulation the first upload of the helper can take longer than a plan
    // waits.
    let plan = scene.site.plan()?;
    plan.expect_output(&clock);
    plan.expect_output("min behind");

    // Ahead of the CA, everything works, with a warning.
    set_clock(&scene, 210)?;
    scene.configure("", &schedule())?;
    scene.converge()?;
    let mut client = Client::new(&scene.vm)?;
    scene.vm.shell(&format!("{renew}; {}", TAKE.join(" ")))?;
    client.write()?;
    let plan = scene.site.plan()?;
    assert_eq!(plan.code, 0, "{plan}");
    plan.expect_output(&format!("{clock} is 3 h ahead"));

    // A clock that is set back under a running member: nothing is replaced or restarted.
    let state = "sha256sum /etc/etcd/ssl/*; systemctl show -P InvocationID etcd-demo-1";
    let before = scene.vm.shell(state)?;
    set_clock(&scene, -210)?;
    let renewal = Run::from(scene.vm.command(&renew).output()?);
    assert!(!renewal.is_ok(), "{renewal}");
    let apply = scene.site.apply()?;
    assert!(!apply.is_ok(), "{apply}");
    apply.expect_output(&format!("{clock} is 3 h behind"));
    assert_eq!(scene.vm.shell(state)?, before, "{apply}");

    set_clock(&scene, 0)?;
    client.write()?;
    scene.converge()?;
    client.expect_no_loss()?;
    scene.down()
}
