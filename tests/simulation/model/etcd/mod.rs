//! The model of etcd: starts, elections, replication and versions.

pub(crate) mod auth;
mod checks;
pub(crate) mod database;
mod options;
mod quorum;
mod raft;
mod start;
mod versions;

use super::world::{CallResult, World};

impl World {
    /// One tick: members start, elect a leader and replicate.
    pub(crate) fn tick(&mut self) -> CallResult {
        for _ in 0..3 {
            for key in self.keys() {
                self.supervise(&key)?;
            }
            self.elect()?;
        }
        self.check_single_cluster()?;
        self.agree_on_version();
        let now_ms = self.now_ms;
        let mut serving = self.serving();
        for key in self.keys() {
            if let Some(process) = &mut self.unit(&key).process
                && process.delay > 0
            {
                process.delay -= 1;
                serving = self.serving();
            }
            let serves = serving.contains(&key);
            if serves && self.disrupted.as_ref() == Some(&key) {
                self.disrupted = None;
            }
            let id = self.member_id(&key);
            if let Some(process) = &mut self.unit(&key).process
                && serves
            {
                if process.since_ms == 0 {
                    process.since_ms = now_ms;
                }
                let name = process.options["name"].trim_matches('"').to_owned();
                if let Some(member) = self.member_list.iter_mut().find(|member| member.id == id) {
                    member.name = name;
                }
            }
            if serves && !self.random.once_in(4) {
                self.catch_up(&key);
            }
        }
        Ok(())
    }
}
