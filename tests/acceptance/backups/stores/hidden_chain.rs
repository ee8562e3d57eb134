//! Retention of deltas in a versioned bucket.

use std::{
    fs,
    time::{SystemTime, UNIX_EPOCH},
};

use lab::bucket::{Bucket, Server};
use planner::backup::delta::{Entry, EntryKind, Timeline};
use tests::Outcome;

use super::{Scene, TAKE, enable_versioning};

mod soak {
    use super::*;

    #[test]
    fn delete_versions_keeps_a_chain_that_a_delete_marker_has_broken() -> Outcome {
        if !Server::Minio.is_available_or_skip() {
            return Ok(());
        }
        let scene = Scene::new("hidden-chain", &[])?;
        let bucket = Bucket::start_on(Server::Minio, scene.gateway)?;
        let (site, store) = (&scene.site, bucket.client());
        enable_versioning(&store)?;
        let blocks = "point_in_time_recovery {\n interval = \"15m\"\n }\n retention {\n node = \
                      \"1\"\n keep_last = 1\n delete_versions = true\n }";
        scene.schedule(&store, "", blocks)?;
        site.apply()?.expect_ok();

        // A chain from an expired snapshot to a recent delta, and an expired snapshot that nothing
        // needs.
        let mut needed = scene.plant_expired(&store, 0)?.to_vec();
        let [unneeded, _] = scene.plant_expired(&store, 1)?;
        let id = site.state("etcd_cluster.demo")?["id"].clone();
        let folder = format!("demo.deltas/{}-demo/", id.as_str().ok_or("an ID")?);
        let now_s = i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())?;
        let chain = [
            (EntryKind::Base, 1_000_000_000, 1, 1),
            (EntryKind::Delta, 1_000_000_060, 1, 2),
            (EntryKind::Delta, now_s - 3600, 2, 3),
        ];
        let chain = chain.map(|(kind, at_s, from, to)| {
            let timeline = Timeline { membership: "ab".to_owned(), epoch: 0 };
            let entry = Entry { at_s, kind, timeline, from, to };
            format!("{folder}{}", entry.path())
        });
        let file = site.directory().join("delta");
        fs::write(&file, "delta")?;
        for key in &chain {
            store.upload(key, &file)?;
        }
        let hidden = &chain[1];
        store.request("DELETE", &format!("/{hidden}"), &[])?;

        site.hosts()[0].root_text(&TAKE)?;
        let (keys, versions) = (store.keys()?, store.request("GET", "?versions=", &[])?);
        assert!(!versions.contains(&unneeded), "{versions}");
        needed.extend([chain[0].clone(), chain[2].clone()]);
        for key in &needed {
            assert!(keys.contains(key), "{key} was deleted: {keys:#?}");
        }
        // Its version and its delete marker.
        let left = versions.matches(&format!("<Key>{hidden}</Key>")).count();
        assert_eq!(left, 2, "{versions}");
        scene.site.down()
    }
}
