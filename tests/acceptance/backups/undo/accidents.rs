//! `undo --deleted` reverts what `history` lists, and nothing else.

use std::error::Error;

use lab::{HostSpec, Release};
use serde_json::Value as Json;
use tests::{Outcome, Site};

use super::{client::Keys, command, run, scene};

/// The range of the deletions that `history` lists for these keys.
fn listed(site: &Site, prefix: &str, flags: &str) -> Result<String, Box<dyn Error>> {
    let output =
        command(site, &format!("history {prefix}k --deletions --json {flags}"))?.output()?;
    let history: Json = serde_json::from_slice(&output.stdout)
        .map_err(|_| String::from_utf8_lossy_owned(output.stderr))?;
    let changes = history["changes"].as_array().ok_or("changes")?;
    // The first one is deliberate.
    let [_, first, .., last] = &changes[..] else { return Err(history.to_string().into()) };
    Ok(format!("{}-{}", first["revision"], last["revision"]))
}

/// Runs two accidents and reverts them. `settle` runs between an accident and its `history`.
fn revert_accidents(
    site: &Site,
    flags: &str,
    origin: &str,
    settle: impl Fn(i64) -> Outcome,
) -> Outcome {
    let member = site.member(1);
    let keys = Keys::connect(&member)?;
    for prefix in ["/heartbeat/", "/lease/"] {
        keys.put_all((10..70).map(|number| format!("{prefix}k{number}")))?;
        keys.delete(&format!("{prefix}k10"))?;
        keys.put(format!("{prefix}k11"), "second")?;
        let mut expected = keys.values(&format!("{prefix}k"))?;
        if prefix == "/heartbeat/" {
            for number in 11..70 {
                keys.delete(&format!("{prefix}k{number}"))?;
                keys.put(format!("{prefix}alive"), "yes")?;
                if number == 20 {
                    keys.put(format!("{prefix}k60"), "during")?;
                    expected.insert(format!("{prefix}k60").into(), b"during".into());
                }
            }
        } else {
            keys.delete(prefix)?;
        }
        keys.put_with_lease(&format!("{prefix}leader"))?;
        settle(keys.delete(&format!("{prefix}leader"))? + 1)?;

        let range = listed(site, prefix, flags)?;
        let line = format!("undo {prefix} --deleted {range} --yes {flags}");
        let undo = run(site, &line)?;
        undo.expect_ok();
        undo.expect_output(origin);
        assert_eq!(keys.values(&format!("{prefix}k"))?, expected);
        assert_eq!(member.etcdctl(&["get", &format!("{prefix}leader")])?, "");

        // Repeated later, it leaves a deliberate deletion alone.
        keys.delete(&format!("{prefix}k12"))?;
        run(site, &line)?.expect_output("1 deleted again later, and skipped");
        assert_eq!(member.etcdctl(&["get", &format!("{prefix}k12")])?, "");
    }
    Ok(())
}

#[test]
fn without_a_schedule_deletions_are_reverted_from_the_history_of_etcd() -> Outcome {
    let site = Site::prepared("undo-live", vec![HostSpec::new(Release::Bookworm)])?;
    site.apply()?.expect_ok();
    revert_accidents(&site, "", "from etcd's history", |_| Ok(()))?;

    let keys = Keys::connect(&site.member(1))?;
    let deletion = keys.delete("/lease/")? + 1;
    site.member(1).etcdctl(&["compact", &deletion.to_string(), "--physical"])?;
    let refused = run(&site, &format!("undo /lease/ --deleted {deletion} --yes"))?;
    assert_eq!(refused.code, 1, "{refused}");
    refused.expect_output("has compacted the values from before");
    assert_eq!(keys.get("/lease/")?.len(), 0);
    site.down()
}

#[test]
fn compacted_deletions_are_reverted_from_the_deltas_but_not_across_a_gap() -> Outcome {
    const FLAGS: &str = "--key-file identity.txt";
    let scene = scene("undo-deltas", 1, "# one member")?;
    let site = &scene.site;
    let compact = |revision: i64| -> Outcome {
        site.member(1).etcdctl(&["compact", &revision.to_string(), "--physical"])?;
        Ok(())
    };
    let settle = |revision| scene.point(1).and_then(|_| compact(revision));
    revert_accidents(site, FLAGS, "from the deltas", settle)?;

    // New settings start a timeline, and the next write is the accident.
    let keys = Keys::connect(&site.member(1))?;
    let expected = keys.values("/lease/")?;
    scene.point(1)?;
    let schedule = scene.schedule("15m", "")?;
    site.write("schedule.tf", &schedule.replace("secrets_version     = 1", "secrets_version = 2"))?;
    site.apply()?.expect_ok();
    let deletion = keys.delete("/lease/")? + 1;
    settle(deletion)?;
    run(site, &format!("undo /lease/ --deleted {deletion} --yes {FLAGS}"))?.expect_ok();
    assert_eq!(keys.values("/lease/")?, expected);

    // The next accident is in no delta.
    let saved = scene.point(1)?.revision;
    let deletion = keys.delete("/lease/")? + 1;
    keys.put("/other", "1")?;
    compact(deletion + 1)?;
    scene.point(1)?;
    run(site, &format!("history /lease/ {FLAGS}"))?.expect_output("gap unknown");
    for first in [saved, deletion] {
        let refused =
            run(site, &format!("undo /lease/ --deleted {first}-{deletion} --yes {FLAGS}"))?;
        assert_eq!(refused.code, 1, "{refused}");
        refused.expect_output("the range has a gap");
    }
    assert_eq!(keys.get("/lease/")?.len(), 0);
    scene.site.down()
}
