//! The only member of a cluster loses power, so no other member can make up for what it did not
//! sync.

use std::{
    collections::BTreeSet,
    error::Error,
    fs,
    io::{BufRead, BufReader, Write},
    process::Stdio,
    thread,
    time::Duration,
};

use lab::{
    platform::Architecture,
    vm::{Image, Vm},
};
use tests::{Outcome, Run, cluster::until};

use super::{
    client::Client,
    scene::{BACKUPS, Scene, restore, schedule},
};
use crate::{backups::TAKE, pki::renewal::forced};

/// Both files are in their directory on disk, but only one has its content there.
const PLANT_CONTROL: &str = "
cd /root; rm -f synced unsynced
echo written >synced; echo written >unsynced; sync synced .
";

/// Boots the machine after a power cut, and checks that the cut lost the unsynced content.
fn boot_and_check_control(vm: &mut Vm) -> Outcome {
    vm.boot()?;
    let sizes = vm.shell("stat -c '%n %s' /root/synced /root/unsynced")?;
    assert_eq!(sizes, "/root/synced 8\n/root/unsynced 0");
    Ok(())
}

/// Cuts the power as soon as an apply logs a line with all of `words`, and boots again. That apply
/// may fail or recover.
fn cut_during_apply(scene: &mut Scene, words: &[&str]) -> Outcome {
    scene.vm.shell(PLANT_CONTROL)?;
    let log = scene.site.directory().join("provider.log");
    fs::write(&log, "")?;
    let arguments = ["apply", "-auto-approve", "-no-color"];
    let mut apply = scene.site.start(&arguments, &log)?;
    let mut lines = BufReader::new(fs::File::open(&log)?);
    let mut line = String::new();
    while !words.iter().all(|word| line.contains(word)) {
        if line.ends_with('\n') {
            line.clear();
        }
        if lines.read_line(&mut line)? == 0 {
            if apply.try_wait()?.is_some() {
                let run = Run::from(apply.wait_with_output()?);
                return Err(format!("no {words:?} in {run}\n{}", scene.journal()).into());
            }
            thread::sleep(Duration::from_millis(20));
        }
    }
    let booted = boot_and_check_control(&mut scene.vm);
    let run = Run::from(apply.wait_with_output()?);
    writeln!(std::io::stderr(), "cut at {words:?}: {run}")?;
    booted
}

/// Runs a script until it has printed `count` lines, and cuts the power while it goes on. Returns
/// the lines.
fn cut_during_script(
    vm: &mut Vm,
    script: &str,
    count: usize,
) -> Result<Vec<String>, Box<dyn Error>> {
    let mut command = vm.command(&format!("{PLANT_CONTROL}{script}"));
    let mut ssh = command.stdout(Stdio::piped()).spawn()?;
    let mut output = BufReader::new(ssh.stdout.take().ok_or("no output")?).lines();
    let lines: Vec<String> = output.by_ref().take(count).collect::<Result<_, _>>()?;
    vm.cut_power()?;
    ssh.kill()?;
    ssh.wait()?;
    assert_eq!(lines.len(), count, "the script ended early: {lines:?}");
    Ok(lines)
}

fn renewal(scene: &mut Scene, client: &mut Client) -> Outcome {
    const HASH: &str = "sha256sum /etc/etcd/ssl/etcd-demo-1-server.crt";
    let renew = forced("step-renew-demo-server");
    let script = format!("while :; do {HASH}; {renew} >&2; done");
    let hashes = client.while_writing(|| cut_during_script(&mut scene.vm, &script, 4))??;
    boot_and_check_control(&mut scene.vm)?;
    assert_eq!(hashes.iter().collect::<BTreeSet<_>>().len(), 4);
    let replaced = &hashes[..3];
    assert!(!replaced.contains(&scene.vm.shell(HASH)?), "{hashes:?}");
    client.expect_no_loss()
}

/// Copies a backup that was acknowledged just before the cut to `backup.db.age` in the working
/// directory.
fn backup(scene: &mut Scene, client: &mut Client) -> Outcome {
    let take = TAKE.join(" ");
    let script = format!(
        "taken=$({take}); echo ${{taken##* }}; cd $(dirname ${{taken##* }})
        for round in $(seq 20); do {take} >&2; done &
        until set -- *.part; [ -e $1 ]; do kill -0 $!; sleep 0.05; done; echo $1; wait"
    );
    let lines = client.while_writing(|| cut_during_script(&mut scene.vm, &script, 2))??;
    boot_and_check_control(&mut scene.vm)?;
    client.expect_no_loss()?;
    let stem = lines[0].strip_suffix(".db.age").ok_or("not a backup")?;
    for end in ["db.age", "json"] {
        let file = scene.vm.command(&format!("cat {stem}.{end}")).output()?;
        assert!(file.status.success(), "{stem}.{end} is lost");
        let copy = scene.site.directory().join(format!("backup.{end}"));
        fs::write(copy, file.stdout)?;
    }
    // The interrupted backup is either complete or has no manifest, and does not block the next
    // one.
    scene.vm.shell(&format!(
        "for manifest in $(find {BACKUPS} -name '*.json'); do
            grep -q $(sha256sum <${{manifest%.json}}.db.age | cut -c -64) $manifest
        done; {take}"
    ))?;
    Ok(())
}

#[test]
fn power_cuts_during_create_renewal_backup_and_restore_lose_nothing() -> Outcome {
    let mut scene = Scene::new("power", Image::Plain(Architecture::Amd64), 1)?;
    scene.configure("", &schedule())?;
    cut_during_apply(&mut scene, &["step done", "enable the unit and timers"])?;
    scene.converge()?;

    let mut client = Client::new(&scene.vm)?;
    renewal(&mut scene, &mut client)?;
    let before_backup = client.acknowledged.clone();
    backup(&mut scene, &mut client)?;
    until("the plan is empty without an apply", || {
        scene.site.plan().is_ok_and(|plan| plan.code == 0)
    })?;

    // At the first cut, the new data is being built while the member serves. At the second, the
    // member is stopped, and its old data is being moved aside. At the third, the new data is being
    // installed. An apply may outlast a cut, so each gets its own restore.
    for call in ["BuildData", "SetDataAside", "InstallData"] {
        let after_backup = client.write()?;
        scene.configure(&restore("backup.db.age", call), &schedule())?;
        cut_during_apply(&mut scene, &["calling", call])?;
        scene.converge()?;
        let restored = client.keys()?;
        assert!(restored.is_superset(&before_backup), "{restored:?}");
        assert!(!restored.contains(&after_backup), "{restored:?}");
        client.acknowledged = restored;
    }

    // Nothing of the finished restore is undone, and the member starts by itself.
    scene.vm.shell(PLANT_CONTROL)?;
    client.write()?;
    boot_and_check_control(&mut scene.vm)?;
    client.expect_no_loss()?;
    scene.site.expect_no_change()?;
    scene.down()
}
