//! New members join a cluster that another tool runs, and replace its members while clients write.

pub(crate) mod scene;
mod soak;

use lab::{HostSpec, Release};
use tests::Outcome;

use property::assert_error;
use scene::{MOVED, NEW_PORT, Scene};

#[test]
fn a_tls_cluster_is_joined_rolled_back_and_migrated() -> Outcome {
    let scene = Scene::new("migrate", vec![HostSpec::new(Release::Bookworm)], "https", 1)?;
    scene.certify()?;
    scene.run_all_old("3.5.21")?;
    let join = scene.join();
    scene.while_writing(NEW_PORT, || {
        // Nothing listens on that port of the lab's host.
        scene.configure(Some(&join.replace(":2379", ":2378")))?;
        let refused = scene.apply()?;
        assert!(!refused.is_ok(), "{refused}");
        refused.expect_output("stop: the old members stay until all clients use");
        refused.expect_output("The old cluster cannot be joined");
        scene.expect_voters(2379, 1, 0)?;

        scene.reach(Some(&join), None)?;
        scene.expect_voters(NEW_PORT, 1, 1)?;
        scene.reach(None, None)?;
        scene.expect_voters(2379, 1, 0)?;

        scene.reach(Some(&join), None)?;
        scene.reach(Some(&format!("{join}\n{MOVED}")), None)?;
        scene.expect_voters(NEW_PORT, 0, 1)
    })?;
    scene.reach(Some(""), None)?;
    let health = format!("{}/health", scene.urls(scene.hosts(), NEW_PORT)[0]);
    assert_error(scene.get(&health, ""), "curl: (");
    scene.site.down()
}
