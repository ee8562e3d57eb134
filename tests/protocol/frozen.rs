//! States of earlier builds load without loss, and plan only the steps of an upgrade.
//!
//! A fixture is what a state file holds of one resource after a real apply. It is written once and
//! never edited. Each release adds its own with `FREEZE=0.1.0 cargo lab test`; those of `v0`
//! predate all releases.

use std::{fs, path::Path};

use model::Value;
use tests::{
    Outcome,
    client::{Lifecycle, Plugin},
    frozen::state::{check_update, configuration, load},
};

use crate::provider::{running, trusting};

/// Changes that are expected for states older than 0.1.0: security fixes, each listed in the
/// changelog. None restarts a member.
const REPAIRS: [(&str, &str); 4] = [
    // step-ca gets a name and a user of its own.
    ("etcd_step_ca", ": prepare the host of "),
    ("etcd_step_ca", ": create or update the CA's keys and configuration on "),
    ("etcd_step_ca", ": restart step-ca on "),
    ("etcd_step_ca", ": wait until step-ca on "),
];

/// Checks that the handle of a CA or a cluster announces revocation, and reverts that in `planned`.
fn hide_new_flag(planned: &mut Value, lifecycle: &Lifecycle) {
    let (name, flag) = match lifecycle.type_name.as_str() {
        "etcd_step_ca" => ("issuer", "stable_serial_numbers"),
        "etcd_cluster" => ("cluster", "certificate_revocation"),
        _ => return,
    };
    let stored = &lifecycle.stored.state;
    let mut handle = planned.get(name).clone();
    assert_eq!(handle.get(flag), &Value::Bool(true));
    handle.set(flag, stored.get(name).get(flag).clone());
    planned.set(name, handle);
    planned.set("generation", stored.get("generation").clone());
}

/// A cluster keeps the version that was the default when it was created.
async fn keeps_its_version(plugin: &Plugin, fixture: &Path) -> Outcome {
    let text = fs::read_to_string(fixture)?;
    let reported: serde_json::Value = serde_json::from_str(&text)?;
    let newest = reported["attributes"]["version"].as_str().ok_or("a version")?;
    let earlier = "3.5.34";
    assert_ne!(newest, earlier, "the fixture has the default");
    let reported: serde_json::Value = serde_json::from_str(&text.replace(newest, earlier))?;
    let mut lifecycle = Lifecycle::new(plugin, "etcd_cluster").await?;
    lifecycle.stored.state = lifecycle.upgrade_from(0, &reported["attributes"]).await?;
    let mut config = configuration(&lifecycle);
    config.set("version", Value::Null);
    let mut planned = lifecycle.plan(&config).await?.state;
    hide_new_flag(&mut planned, &lifecycle);
    assert_eq!(planned.get("version").as_str(), Some(earlier));
    assert_eq!(planned, lifecycle.stored.state, "nothing is planned");
    Ok(())
}

/// The steps that install the timers and the revocation list. They restart nothing.
const UPGRADE: [&str; 3] =
    ["prepare the host of", "write configuration and units on", "enable the unit and timers on"];
/// The step that replaces the unit of an earlier step-ca.
const CA_UNIT: &str = ": write the systemd unit on ";
/// The step that replaces the job of an earlier backup schedule.
const BACKUP_JOB: &str = ": write the backup job and its timer on ";
/// The rolling restart after which members check for revoked certificates.
const RESTART: &str = " one at a time (the leader last); the cluster keeps serving";

async fn check(plugin: &Plugin, fixture: &Path) -> Outcome {
    let reported: serde_json::Value = serde_json::from_str(&fs::read_to_string(fixture)?)?;
    let name = reported["type"].as_str().ok_or("a type")?;
    let version = reported["schema_version"].as_i64().ok_or("a version")?;
    let mut lifecycle = load(plugin, &reported).await?;
    let config = configuration(&lifecycle);
    let mut planned = lifecycle.plan(&config).await?.state;
    hide_new_flag(&mut planned, &lifecycle);
    let is_old = fixture.to_string_lossy().ends_with("-v0.json");
    let has_older_unit = !fixture.to_string_lossy().ends_with("-0.8.0.json");
    if planned != lifecycle.stored.state {
        let steps = planned.get("change_plan").as_list().unwrap_or_default();
        let is_repair = |step: &Value| {
            let text = step.as_str().unwrap_or_default();
            let mut repairs = REPAIRS.iter().filter(|(of, _)| *of == name);
            let is_upgrade = UPGRADE.iter().chain([&RESTART]).any(|step| text.contains(step));
            (name == "etcd_cluster" && is_upgrade)
                || (name == "etcd_step_ca" && has_older_unit && text.contains(CA_UNIT))
                || (name == "etcd_backup_schedule" && text.contains(BACKUP_JOB))
                || (is_old && repairs.any(|(_, repair)| text.contains(repair)))
        };
        assert!(steps.iter().all(is_repair), "{name} v{version}: {steps:?}");
        let restarts = steps.iter().filter_map(Value::as_str).filter(|s| s.contains(RESTART));
        assert!(restarts.count() <= 1, "{name} v{version}: {steps:?}");
        for reported in ["change_plan", "status", "generation"] {
            if planned.get(reported) != lifecycle.stored.state.get(reported) {
                planned.set(reported, lifecycle.stored.state.get(reported).clone());
            }
        }
    }
    assert_eq!(
        planned, lifecycle.stored.state,
        "{name} v{version}: the same configuration plans nothing"
    );
    check_update(&mut lifecycle).await
}

#[tokio::test]
async fn an_unconfigured_version_is_kept() -> Outcome {
    let plugin = running().await?;
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/state/etcd_cluster-v0.json");
    keeps_its_version(&plugin, &fixture).await?;
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn states_of_earlier_releases_load_and_plan_no_changes() -> Outcome {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/state");
    let mut observed = 0;
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let stem = path.file_stem().and_then(|stem| stem.to_str());
        let (_, release) = stem.and_then(|stem| stem.rsplit_once('-')).ok_or("a release")?;
        // One process each, because they represent independent configurations.
        let plugin = trusting(release).await?;
        check(&plugin, &path).await?;
        plugin.shutdown().await?;
        observed += 1;
    }
    assert!(observed >= 8, "two for each resource");
    Ok(())
}
