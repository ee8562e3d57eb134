//! A migration by joining, with a fault and kills in every stage. It has a lab of its own.

use std::{collections::BTreeSet, error::Error};

use lab::HostSpec;
use tests::{
    Outcome, Site,
    cluster::{Member, until, while_writing},
    random::Random,
    shell,
};

use super::{
    apply::{Disturbance, Workspace},
    faults::{Fault, Targets},
    log::Log,
};
use crate::migration::scene::{MOVED, NEW_PORT, Scene};

/// Each host has an old member and gets a new one.
const HOSTS: [usize; 3] = [0, 1, 2];
const PLAINTEXT_PORT: u16 = 2579;

const LIMITS: &str = r#"
  timeouts {
    create = "5m"
    update = "5m"
    delete = "5m"
  }
  lifecycle {
    postcondition {
      condition     = self.status == "ready"
      error_message = "etcd cluster: ${self.status}"
    }
  }"#;

/// The old member's unit is transient, and would not survive a power failure.
const ENABLE_OLD: &str = "cd /etc/systemd/system; cp /run/systemd/transient/old.service .
    mkdir -p multi-user.target.wants; ln -s ../old.service multi-user.target.wants/";
const DISABLE_OLD: &str =
    "rm /etc/systemd/system/multi-user.target.wants/old.service; systemctl stop old";

/// The stages of the guide.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Stage {
    Join,
    RollBack,
    RemoveOld,
    Finish,
}

struct Migration<'a> {
    scene: &'a Scene,
    has_tls: bool,
    log: Log,
    operations: usize,
    faults: usize,
}

/// Migrates an unmanaged cluster, and returns the numbers of operations and faults. The first
/// migration of a run is not rolled back.
pub(super) fn migrate(
    host: &HostSpec,
    number: usize,
    random: &mut Random,
    log: Log,
) -> Result<(usize, usize), Box<dyn Error>> {
    let (has_tls, rolls_back) = (random.once_in(2), number > 0 && random.once_in(2));
    let scheme = if has_tls { "https" } else { "http" };
    log.report(&format!("migration of a cluster with {scheme}"));
    let hosts = vec![host.clone(); HOSTS.len()];
    let scene = Scene::new(&format!("random-join{number}"), hosts, scheme, HOSTS.len())?;
    let mut migration = Migration { scene: &scene, has_tls, log, operations: 0, faults: 0 };
    let result = migration.run(rolls_back, random);
    if let Err(error) = &result {
        log.failure(&scene.site, error.as_ref());
    }
    let counts = (migration.operations, migration.faults);
    scene.site.down()?;
    result.map(|()| counts)
}

impl Workspace for Migration<'_> {
    type Config = Stage;

    fn site(&self) -> &Site {
        &self.scene.site
    }

    fn log(&self) -> Log {
        self.log
    }

    fn write(&self, stage: &Stage) -> Outcome {
        let mut lines = vec![LIMITS.to_owned()];
        lines.extend((!self.has_tls).then(|| format!("plaintext_client_port = {PLAINTEXT_PORT}")));
        match stage {
            Stage::RollBack => return self.scene.configure(None),
            Stage::Join => lines.push(self.scene.join()),
            Stage::RemoveOld => lines.extend([self.scene.join(), MOVED.to_owned()]),
            Stage::Finish => {}
        }
        self.scene.configure(Some(&lines.join("\n")))
    }

    fn check(&self, stage: &Stage) -> Outcome {
        if *stage == Stage::RollBack {
            return self.scene.await_old();
        }
        for member in members(self.scene) {
            let get = || member.etcdctl(&["get", "key"]);
            until(&format!("node {} serves", member.key), || get().is_ok())
                .map_err(|error| format!("{error}: {:?}", get()))?;
        }
        Ok(())
    }

    /// These refusals ask for the new members to be repaired first.
    fn needs_detour(output: &str, _is_last_try: bool) -> bool {
        output.contains("Apply without clients_moved")
            || output.contains("cannot leave the old cluster")
    }
}

impl Migration<'_> {
    fn run(&mut self, rolls_back: bool, random: &mut Random) -> Outcome {
        let scene = self.scene;
        if self.has_tls {
            scene.certify()?;
        }
        scene.run_all_old("3.5.21")?;
        on_every_host(scene, ENABLE_OLD)?;
        // Without a cluster, this configuration creates only the CA.
        self.converge(&Stage::RollBack, None)?;

        let port = if self.has_tls { NEW_PORT } else { PLAINTEXT_PORT };
        scene.while_writing(port, || {
            if rolls_back {
                self.reach(Stage::Join, random)?;
                self.reach(Stage::RollBack, random)?;
            }
            self.reach(Stage::Join, random)?;
            self.reach(Stage::RemoveOld, random)?;
            on_every_host(scene, DISABLE_OLD)
        })?;

        // The last stage rejects old certificates, so another client takes over.
        let members = members(scene);
        let before = keys(&members[0])?;
        while_writing(&members, || self.reach(Stage::Finish, random))?;
        for member in &members {
            let after = keys(member)?;
            let lost: Vec<&String> = before.difference(&after).collect();
            if !lost.is_empty() {
                return Err(format!("node {} has lost {lost:?}", member.key).into());
            }
        }
        Ok(())
    }

    /// One apply with a fault, one that is only killed, and applies until convergence.
    fn reach(&mut self, stage: Stage, random: &mut Random) -> Outcome {
        let scene = self.scene;
        let mut faults = vec![Fault::Off, Fault::Frozen, Fault::CutOff, Fault::FullDisk];
        if stage != Stage::Join {
            faults.push(Fault::Wiped);
            // The test can sign only with a CA that the provider has generated.
            if !self.has_tls {
                faults.extend([Fault::Expired, Fault::ClockAhead]);
            }
        }
        let steps = match stage {
            Stage::Join => 20,
            Stage::RollBack | Stage::RemoveOld => 2,
            Stage::Finish => 6,
        };
        let targets = Targets {
            bucket: None,
            ca: &scene.hosts()[0],
            clusters: vec![(members(scene).into(), "/var/lib/etcd-members")],
            unmanaged_unit: Some("old"),
        };
        self.write(&stage)?;
        self.operations += 1;
        for fault in [Some(random.pick(&faults)), None] {
            let mut disturbance = Disturbance::draw(random, &faults, &HOSTS, steps);
            disturbance.fault = fault;
            self.log.report(&format!("migration: {stage:?}; {disturbance}"));
            self.faults += disturbance.apply(&scene.site, &targets, self.log)?;
            if matches!(stage, Stage::Join | Stage::RollBack) {
                scene.await_old()?;
            }
        }
        let detour = matches!(stage, Stage::RollBack | Stage::RemoveOld).then_some(&Stage::Join);
        let applies = self.converge(&stage, detour)?;
        self.log.report(&format!("  applies until the plan was empty: {applies}"));
        self.check_members(stage)
    }

    fn check_members(&self, stage: Stage) -> Outcome {
        let old = match stage {
            Stage::RollBack => return self.scene.expect_voters(2379, HOSTS.len(), 0),
            Stage::Join => HOSTS.len(),
            Stage::RemoveOld | Stage::Finish => 0,
        };
        let list = members(self.scene)[0].etcdctl(&["member", "list"])?;
        let is_expected = list.lines().count() == old + HOSTS.len()
            && list.matches("etcd-demo-").count() == HOSTS.len()
            && !list.contains("true");
        if !is_expected {
            return Err(format!("the stage {stage:?} has left other members:\n{list}").into());
        }
        Ok(())
    }
}

/// The new members.
fn members(scene: &Scene) -> [Member<'_>; 3] {
    HOSTS.map(|host| Member { port: NEW_PORT, ..scene.member(host + 1) })
}

fn keys(member: &Member<'_>) -> Result<BTreeSet<String>, Box<dyn Error>> {
    let keys = member.etcdctl(&["get", "", "--prefix", "--keys-only"])?;
    Ok(keys.split_whitespace().map(str::to_owned).collect())
}

fn on_every_host(scene: &Scene, script: &str) -> Outcome {
    let mut hosts = scene.hosts().iter();
    hosts.try_for_each(|host| shell(host, script).map(drop))
}
