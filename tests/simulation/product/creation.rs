//! A creation fails after its first quorum. No state has the cluster, and clients may write to it.

use super::{
    blueprint::CLUSTER,
    checks::{Check, Finding},
    converge::Outcome,
    events::{change, members},
    run::Run,
    script::Event,
};
use crate::model::config::Node;

/// What the user does about the failure. After `bad-host`, the new host fails too.
const REACTIONS: [&str; 6] = ["repair", "new-host", "lost-host", "bad-host", "options", "version"];

impl Run {
    pub(super) async fn fail_creation(&mut self) -> Result<(), Finding> {
        let key = {
            let mut world = self.world();
            let keys = members(&world);
            let key = world.choose(&keys);
            world.host(&key).cannot_start = true;
            key
        };
        self.expect_failed_creation().await?;
        let reaction = self.world().choose(&REACTIONS);
        self.world().host(&key).cannot_start = false;
        match reaction {
            "new-host" => {
                let mut world = self.world();
                let mut nodes = world.desired.nodes.clone();
                let node = Node::at(world.next_address());
                nodes.insert(key.clone(), node.clone());
                world.move_nodes(&[(key, node)].into());
                world.desired.nodes = nodes;
            }
            "lost-host" => self.world().assign_new_host(&key),
            "bad-host" => {
                self.world().assign_new_host(&key);
                self.world().host(&key).cannot_start = true;
                self.expect_failed_creation().await?;
                self.world().assign_new_host(&key);
            }
            "options" | "version" => {
                let (mut world, user) = self.parts();
                let is_version = reaction == "version";
                let event = if is_version { Event::ChangeVersion } else { Event::ChangeOptions };
                change(event, &mut world, user);
            }
            _ => {}
        }
        Ok(())
    }

    async fn expect_failed_creation(&mut self) -> Result<(), Finding> {
        let outcome = self.apply(None).await?;
        let has_way_out = matches!(&outcome, Outcome::Failed(text) if text.contains("tofu import"));
        if !has_way_out || self.user.state.contains_key(CLUSTER) {
            return Err(Check::Promise.finding(format!("the failed creation ends as {outcome:?}")));
        }
        self.pass_time().await
    }
}
