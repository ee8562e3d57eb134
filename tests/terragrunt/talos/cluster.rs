//! The staging cluster on real Talos nodes. Its VMs are pretended.

use std::{error::Error, fs};

use lab::{Home, talos::Site};
use serde_json::{Map, json};
use tests::{Outcome, Run};

use super::{BOOTSTRAP, CLUSTER, COMPUTE, CONFIG, FILE, PLAN, add};
use crate::tree::Tree;

/// The address suffix of the only worker. Control planes start at 11.
pub(super) const WORKER: u8 = 21;

pub(super) struct Cluster {
    pub(super) tree: Tree,
    pub(super) nodes: Vec<u8>,
}

impl Cluster {
    /// Boots the nodes into maintenance mode, and points the tree at them.
    pub(super) fn boot(mut tree: Tree, controlplanes: u8) -> Result<Self, Box<dyn Error>> {
        let site = Site::up(&Home::open()?, 102)?;
        let nodes: Vec<u8> = (11..11 + controlplanes).chain([WORKER]).collect();
        for node in &nodes {
            site.start(*node)?;
        }
        let count = format!("controlplanes = {controlplanes}");
        tree.edit(FILE, "controlplanes = 3", &count)?;
        tree.edit(FILE, "workers       = 3", "workers       = 1")?;
        let patch = site.patch();
        add(&tree, &format!("config_patches = [jsonencode({patch})]"))?;
        add(&tree, "nameservers = [\"10.0.102.1\"]")?;
        tree.pretend_artifacts()?;
        tree.set("TF_VAR_settle_seconds", "4");
        tree.site = Some(site);
        let cluster = Self { tree, nodes };
        cluster.pretend_vms(None)?;
        Ok(cluster)
    }

    pub(super) fn site(&self) -> &Site {
        self.tree.site.as_ref().expect("`boot` sets it")
    }

    /// Fakes the state of `compute`, in which one VM may have been recreated.
    pub(super) fn pretend_vms(&self, recreated: Option<u8>) -> Outcome {
        self.pretend_machines(|node| (recreated == Some(node)).to_string())
    }

    pub(super) fn pretend_machines(&self, machine_id: impl Fn(u8) -> String) -> Outcome {
        let id = |node: &u8| {
            let role = if *node < WORKER { "cp" } else { "wk" };
            let name = format!("luna{role}0{}", node % 10);
            (name, json!(machine_id(*node)))
        };
        let ids: Map<_, _> = self.nodes.iter().map(id).collect();
        self.tree.pretend(COMPUTE, &json!({"machine_ids": ids}))
    }

    /// Applies `config` and `bootstrap`.
    pub(super) fn apply(&self) -> Result<Run, Box<dyn Error>> {
        let all =
            ["run", "--all", "--filter", "!./compute", "--filter", "!./backup", "--", "apply"];
        self.tree.terragrunt(CLUSTER, &[&all[..], &["-no-color"]].concat())
    }

    /// Applies `config`, which changes no node, and plans `bootstrap`.
    pub(super) fn plan(&self) -> Result<Run, Box<dyn Error>> {
        self.tree.terragrunt(CONFIG, super::APPLY)?.expect_ok();
        self.tree.terragrunt(BOOTSTRAP, PLAN)
    }

    /// Neither unit has a change, and the plan reports no problem.
    #[track_caller]
    pub(super) fn expect_settled(&self) -> Outcome {
        for unit in [CONFIG, BOOTSTRAP] {
            let plan = self.tree.terragrunt(unit, PLAN)?;
            assert_eq!(plan.code, 0, "{plan}");
            assert!(!plan.text.contains("check \"nodes\""), "{plan}");
        }
        Ok(())
    }

    /// Runs `talosctl` for one node.
    pub(super) fn talosctl(&self, node: u8, arguments: &str) -> Result<Run, Box<dyn Error>> {
        let config = self.tree.live("talosconfig");
        if !config.exists() {
            let text = self.tree.json(CONFIG, &["output", "-json", "talosconfig"])?;
            fs::write(config, text.as_str().ok_or("a text")?)?;
        }
        let target = format!("--endpoints fd00:102::{node} --nodes fd00:102::{node}");
        let command = format!("talosctl --talosconfig talosconfig {target} {arguments}");
        self.tree.shell("", &command)
    }

    /// How many members of etcd are voters.
    pub(super) fn voters(&self) -> Result<usize, Box<dyn Error>> {
        let members = self.talosctl(11, "etcd members")?;
        members.expect_ok();
        let lines = members.text.lines();
        Ok(lines.filter(|line| line.ends_with(" false")).count())
    }

    /// The node of each reboot so far, in order. Fails if one began before the previous node had
    /// booted.
    pub(super) fn reboots(&self) -> Result<Vec<u8>, Box<dyn Error>> {
        let mut events = Vec::new();
        for node in &self.nodes {
            let mut is_down = false;
            for line in self.site().log(*node)?.lines() {
                let marker = if is_down {
                    " boot sequence: done"
                } else {
                    " apply config request: mode reboot"
                };
                if let Some((time, _)) = line.split_once(marker) {
                    is_down = !is_down;
                    events.push((time.to_owned(), is_down, *node));
                }
            }
        }
        events.sort();
        let overlaps = events.windows(2).any(|pair| pair[0].1 && pair[1].1);
        assert!(!overlaps, "two nodes were down at once: {events:?}");
        let reboots = events.iter().filter(|(_, is_down, _)| *is_down);
        Ok(reboots.map(|(_, _, node)| *node).collect())
    }
}
