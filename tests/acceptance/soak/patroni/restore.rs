//! etcd is restored from a snapshot whose leader key names the host that is a lagging replica by
//! then. The database must keep its primary, and every committed row.

use std::error::Error;

use lab::Host;
use tests::{Outcome, Site, page::demo_code};

use super::{
    GUIDE, expect_progress, journal, leadership, localize, sql, start_on, wait, with_databases,
    with_rbac,
};

const PATRONICTL: &str = "patronictl -c /etc/patroni/config.yml";

fn run(host: &Host, script: &str) -> Result<String, Box<dyn Error>> {
    Ok(host.root_text(&["sh", "-ec", script])?)
}

struct Scene {
    site: Site,
    /// When the primary's postmaster has started.
    started: String,
}

impl Scene {
    fn without_rbac(name: &str, settings: &str) -> Result<Self, Box<dyn Error>> {
        let site = with_databases(name)?;
        site.write("main.tf", &site.with("http_gateway = true")?)?;
        let certificate = demo_code(GUIDE, "## Issue certificates", "terraform")?.concat();
        site.write("patroni.tf", &localize(&certificate, &site, &site.hosts()[3..]))?;
        site.apply()?.expect_ok();
        start_on(&site, &site.hosts()[3..], "")?;
        Self::new(site, settings)
    }

    /// Takes the snapshot, switches over, and commits rows that the new replica lacks.
    fn new(site: Site, settings: &str) -> Result<Self, Box<dyn Error>> {
        let mut scene = Self { site, started: String::new() };
        let (site, primary, replica) = (&scene.site, scene.primary(), scene.replica());
        run(replica, &format!("{PATRONICTL} edit-config --force --quiet {settings}"))?;
        let await_standby = |host: &Host| {
            wait(host, "there is a synchronous standby", || {
                let key = site.member(1).etcdctl(&["get", "/service/main/sync"]);
                !settings.contains("synchronous_mode")
                    || key.is_ok_and(|key| key.contains("\"sync_standby\":\"db-"))
            })
        };
        expect_progress(site, replica, primary, "created")?;
        await_standby(replica)?;
        site.member(1).etcdctl(&["snapshot", "save", "/root/snapshot.db"])?;
        let switchover =
            format!("{PATRONICTL} switchover --force --candidate db-{}", primary.address());
        wait(primary, "the replica is promoted", || {
            // Patroni refuses a candidate that has not yet reported its position.
            let _ = run(primary, &switchover);
            scene.leads()
        })?;
        expect_progress(site, primary, replica, "switched")?;
        await_standby(primary)?;
        sql(primary, "alter role replicator nologin")?;
        sql(primary, "select pg_terminate_backend(pid) from pg_stat_replication")?;
        // In synchronous mode, this waits until Patroni has given up on the standby.
        sql(
            primary,
            "create table orders as select repeat('x', 500) from generate_series(1, 5000)",
        )?;

        let snapshot = site.hosts()[0].root_directory().join("root/snapshot.db");
        let block = format!("restore {{\nfrom = \"{}\"\ntrigger = \"1\"\n}}", snapshot.display());
        site.write("main.tf", &site.with(&block)?)?;
        scene.started = leadership(site, primary)?.1;
        Ok(scene)
    }

    fn primary(&self) -> &Host {
        &self.site.hosts()[4]
    }

    fn replica(&self) -> &Host {
        &self.site.hosts()[3]
    }

    fn leads(&self) -> bool {
        let key = ["get", "/service/main/leader", "--print-value-only"];
        let holder = self.site.member(3).etcdctl(&key);
        holder.is_ok_and(|holder| holder == format!("db-{}", self.primary().address()))
            && sql(self.primary(), "select pg_is_in_recovery()").is_ok_and(|text| text == "f")
    }

    fn stop_etcd(&self) -> Outcome {
        for host in &self.site.hosts()[..3] {
            run(host, "systemctl stop --no-block 'etcd-demo-?.service'")?;
        }
        Ok(())
    }

    fn await_failsafe(&self) -> Outcome {
        wait(self.primary(), "it uses failsafe mode", || {
            journal(self.primary()).contains("failsafe")
        })
    }

    fn await_demotion(&self) -> Outcome {
        wait(self.primary(), "the primary is demoted", || {
            sql(self.primary(), "select pg_is_in_recovery()").is_ok_and(|text| text == "t")
        })
    }

    fn restore(&self) -> Outcome {
        let apply = self.site.apply()?;
        apply.expect_ok();
        apply.expect_output("are dropped with their keys, such as locks and leader keys");
        Ok(())
    }

    /// The guide's steps for a primary that is demoted meanwhile.
    fn restore_by_the_guide(&self) -> Outcome {
        let steps = demo_code(GUIDE, "## Restore the cluster", "shell")?;
        let [stop, delete, start, ..] = &steps[..] else { return Err("three commands".into()) };
        run(self.replica(), stop)?;
        self.restore()?;
        self.site.shell(delete)?.expect_ok();
        wait(self.primary(), "the primary has the leader key", || self.leads())?;
        run(self.replica(), start).map(drop)
    }

    fn finish(self, is_uninterrupted: bool) -> Outcome {
        let (primary, replica) = (self.primary(), self.replica());
        wait(primary, "the primary has the leader key", || self.leads())
            .map_err(|error| format!("{error}\nThe replica:\n{}", journal(replica)))?;
        sql(primary, "alter role replicator login")?;
        expect_progress(&self.site, primary, replica, "restored")?;
        assert_eq!(sql(replica, "select count(*) from orders")?, "5000");
        if is_uninterrupted {
            assert_eq!(leadership(&self.site, primary)?.1, self.started, "{}", journal(primary));
        }
        self.site.down()
    }
}

#[test]
fn with_failsafe_mode_the_primary_needs_no_steps() -> Outcome {
    let scene = Scene::without_rbac("failsafe", "-s failsafe_mode=true")?;
    scene.stop_etcd()?;
    scene.await_failsafe()?;
    scene.restore()?;
    scene.finish(true)
}

#[test]
fn with_failsafe_and_synchronous_mode_the_primary_needs_no_steps() -> Outcome {
    let scene = Scene::without_rbac("synchronous", "-s synchronous_mode=true")?;
    scene.stop_etcd()?;
    scene.await_failsafe()?;
    scene.restore()?;
    scene.finish(true)
}

#[test]
fn without_failsafe_mode_the_demoted_primary_returns_by_the_guide() -> Outcome {
    let scene = Scene::without_rbac("demoted", "-s failsafe_mode=false")?;
    scene.stop_etcd()?;
    scene.await_demotion()?;
    scene.restore_by_the_guide()?;
    scene.finish(false)
}

#[test]
fn in_synchronous_mode_the_demoted_primary_returns_by_the_guide() -> Outcome {
    let scene = Scene::without_rbac("both", "-s failsafe_mode=false -s synchronous_mode=true")?;
    scene.stop_etcd()?;
    scene.await_demotion()?;
    scene.restore_by_the_guide()?;
    scene.finish(false)
}

#[test]
fn with_rbac_the_primary_logs_in_again_by_the_guide() -> Outcome {
    let scene = Scene::new(with_rbac("rbac-restore", "3.7.5")?, "-s failsafe_mode=true")?;
    scene.site.plan()?.expect_output("Clients with the password of patroni must log in again");
    scene.stop_etcd()?;
    scene.await_failsafe()?;
    scene.restore()?;
    let restart = demo_code(GUIDE, "## Restore the cluster", "shell")?.pop().ok_or("a command")?;
    for host in [scene.primary(), scene.replica()] {
        run(host, &restart)?;
    }
    scene.finish(true)
}
