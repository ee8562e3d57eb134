//! The chains of deltas that this build and each release saved are found, decrypted and replayed.

use std::{error::Error, fs, path::Path};

use formats::backup::{
    Listed, complete,
    delta::{Chains, RecoveryTarget, select},
};
use tests::{
    Outcome,
    frozen::{
        self,
        backup::{IDENTITY, MARKER, decrypt},
    },
};

use super::{found, point_in_time::Scene};

#[test]
fn the_deltas_of_every_release_are_replayed() -> Outcome {
    let scene = Scene::new("chain", 1, "# one member")?;
    let (site, member) = (&scene.site, scene.site.member(1));
    site.write("schedule.tf", &scene.schedule("15m", "")?)?;
    site.apply()?.expect_ok();
    member.host.root_text(&[
        "systemctl",
        "stop",
        "etcd-*.timer",
        "etcd-delta-demo",
        "etcd-backup-demo",
    ])?;
    let granted = member.etcdctl(&["lease", "grant", "3000"])?;
    let lease = granted.split(' ').nth(1).ok_or("a lease")?;
    for change in [
        &["put", "key", "value"][..],
        &["del", "key"],
        &["put", "marker", MARKER, "--lease", lease],
    ] {
        member.etcdctl(change)?;
        scene.point(1)?;
    }
    let (folder, identity) =
        (scene.bucket.path("etcd"), fs::read_to_string(site.directory().join(IDENTITY))?);
    replay(&folder, &identity)?;
    let files: Vec<String> = list(&folder)?.into_iter().map(|file| file.path).collect();
    frozen::backup::keep("deltas", &folder, &files, &identity)?;
    for entry in fs::read_dir(frozen::fixtures().join("deltas"))? {
        let folder = entry?.path();
        replay(&folder, &fs::read_to_string(folder.join(IDENTITY))?)
            .map_err(|error| format!("{}: {error}", folder.display()))?;
    }
    scene.site.down()
}

fn list(folder: &Path) -> Result<Vec<Listed>, Box<dyn Error>> {
    let listed = found(folder, "").into_iter().map(|path| {
        Ok(Listed {
            path: path.strip_prefix(folder)?.display().to_string(),
            size: path.metadata()?.len(),
            written_s: 0,
        })
    });
    listed.collect()
}

fn replay(folder: &Path, identity: &str) -> Outcome {
    let (snapshots, deltas) = (folder.join("demo"), folder.join("demo.deltas"));
    let names = complete(&list(&snapshots)?).into_iter().map(|(name, _)| name).collect();
    let recovery = select(&Chains::read(&list(&deltas)?).windows(&names), RecoveryTarget::Latest)?;
    assert_eq!((recovery.revision, recovery.deltas.len()), (4, 3), "{recovery:?}");
    let database = tempfile::NamedTempFile::new()?;
    fs::write(
        &database,
        decrypt(fs::read(snapshots.join(recovery.snapshot.snapshot()))?, identity)?,
    )?;
    let mut changes = Vec::new();
    for delta in &recovery.deltas {
        changes.extend(decrypt(
            fs::read(deltas.join(&recovery.series).join(delta.path()))?,
            identity,
        )?);
    }
    store::database::replay(database.path(), &changes[..], recovery.revision)?;
    assert!(String::from_utf8_lossy(&fs::read(&database)?).contains(MARKER));
    Ok(())
}
