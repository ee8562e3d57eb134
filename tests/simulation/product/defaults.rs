//! Leaving an attribute unset behaves like writing its default: in a refresh, a plan and a destroy.
//! The attributes and their defaults come from the schemas.

use std::collections::BTreeSet;

use model::{Mode, Value};
use serde_json::{Value as Json, json};
use tests::{defaults, random::Random};
use tokio::time::sleep;

use super::{
    blueprint::{Blueprint, CA_HOST, CLIENT_HOST, CLUSTER, RBAC, SCHEDULE, key, s3},
    run::SETTLE,
    script::Feature,
};
use crate::{
    cli::{
        Cli, Configuration, Plan, State,
        values::{dynamic, kind, schema},
    },
    in_parallel,
    model::{
        backup::bucket,
        event::Setup,
        world::{Shared, World, locked},
    },
};

type Situation = (&'static str, fn(&mut World));

const SITUATIONS: [Situation; 3] = [
    ("healthy hosts", |_| {}),
    ("unreachable hosts", |world| {
        for host in ["1", CLIENT_HOST] {
            world.host(&key(host)).is_reachable = false;
        }
    }),
    ("reinstalled hosts", |world| {
        for host in ["1", "2", "3", CLIENT_HOST] {
            world.reinstall(&key(host));
        }
    }),
];

#[derive(Clone)]
struct Workspace {
    configuration: Configuration,
    state: State,
}

impl Workspace {
    /// Sets an argument as if it had been applied.
    fn set(&mut self, address: &str, path: &[&str], value: &Json) {
        let body = self.configuration.get_mut(address).expect("a resource");
        *path.iter().fold(body, |body, name| &mut body[name]) = value.clone();
        let mut attributes = schema(address).attributes.iter();
        if !attributes.any(|one| one.name == path[0] && one.mode == Mode::OptionalComputed) {
            store(&mut self.state.get_mut(address).expect("a state").values, path, dynamic(value));
        }
    }

    /// What a user sees of a plan and of a destroy, and what is left on the hosts.
    async fn behaviour(&self, shared: &Shared, cli: &Cli) -> String {
        let before = locked(shared).clone();
        let plan = cli.plan(&self.configuration, &self.state, &[]).await;
        let destroy = cli.plan(&Configuration::new(), &self.state, &[]).await;
        let mut seen =
            vec![format!("{:#?}", [&plan, &destroy].map(|plan| plan.as_ref().map(describe)))];
        if let Ok(destroy) = destroy {
            locked(shared).destroying =
                self.state.keys().map(|address| kind(address).to_owned()).collect();
            let mut left = State::new();
            let outcome = cli.apply(&destroy, &mut left, None).await;
            seen.push(format!("{outcome:?} {:?}", left.keys()));
        }
        sleep(SETTLE).await;
        let mut world = locked(shared);
        seen.extend(
            world
                .hosts
                .values()
                .map(|host| format!("{:?} {:?}", host.ledger.keys(), host.deleted_data)),
        );
        seen.push(format!("{} objects", world.bucket.whole.len()));
        world.rewind(before);
        seen.join("\n")
    }
}

fn store(values: &mut Value, path: &[&str], value: Value) {
    let Some((name, rest)) = path.split_first() else {
        *values = value;
        return;
    };
    let mut member = values.get(name).clone();
    store(&mut member, rest, value);
    values.set(name, member);
}

fn describe(plan: &Plan) -> Vec<String> {
    let addresses: BTreeSet<_> = plan.refreshed.keys().chain(plan.changes.keys()).collect();
    let line = |address: &String| {
        let reports = plan
            .refreshed
            .get(address)
            .map(|object| ["status", "drift"].map(|name| object.values.get(name)));
        format!(
            "{address}: {reports:?} {} {}",
            plan.changes.contains_key(address),
            plan.text(address)
        )
    };
    addresses.into_iter().map(line).collect()
}

/// Creates all modelled resources, with every block that has a default and that the model can run.
async fn create(shared: &Shared, cli: &Cli) -> Workspace {
    for host in [CA_HOST, CLIENT_HOST] {
        locked(shared).assign_new_host(&key(host));
    }
    let features =
        [Feature::Standby, Feature::Rbac, Feature::Client, Feature::Deltas, Feature::Snapshot];
    let blueprint =
        Blueprint { features: features.into(), is_unprotected: true, ..Blueprint::default() };
    let (mut configuration, mut state) = (blueprint.render(&locked(shared)), State::new());
    configuration.get_mut(RBAC).expect("rules")["timeouts"] = json!({});
    configuration.get_mut(CLUSTER).expect("a cluster")["metrics_port"] = json!(2381);
    let plan = cli.plan(&configuration, &state, &[]).await.expect("a plan");
    cli.apply(&plan, &mut state, None).await.expect("a creation");

    // Without a trigger, this block restores only a lost cluster.
    configuration.get_mut(CLUSTER).expect("a cluster")["restore"] =
        json!({ "from": "latest", "s3": s3(), "identity": bucket::IDENTITY });
    let plan = cli.plan(&configuration, &state, &[]).await.expect("a plan");
    cli.apply(&plan, &mut state, None).await.expect("an update");
    sleep(SETTLE).await;
    Workspace { configuration, state }
}

#[test]
fn an_unset_attribute_behaves_like_its_default() {
    in_parallel(&SITUATIONS, |(situation, cause)| {
        crate::model::run(Setup::of_three("3.7.5", 1), Random::new(0), async |shared| {
            let cli = Cli::new(&shared);
            let created = create(&shared, &cli).await;
            cause(&mut locked(&shared));
            let (mut skipped, mut differences) = (Vec::new(), Vec::new());
            for (address, body) in &created.configuration {
                let mut all = defaults::fixed(schema(address));
                assert!(!all.is_empty(), "{address}");
                let is_absent =
                    |(path, _): &mut (Vec<&str>, Json)| path.len() > 1 && body[path[0]].is_null();
                skipped.extend(
                    all.extract_if(.., is_absent).map(|(path, _)| format!("{address}.{}", path[0])),
                );
                // A refused destroy would hide the effects of the others.
                let protection: Vec<_> =
                    all.extract_if(.., |(path, _)| path == &["deletion_protection"]).collect();
                for group in [all, protection].iter().filter(|group| !group.is_empty()) {
                    let (mut unset, mut written) = (created.clone(), created.clone());
                    for (path, default) in group {
                        unset.set(address, path, &Json::Null);
                        written.set(address, path, default);
                    }
                    let (unset, written) = (
                        unset.behaviour(&shared, &cli).await,
                        written.behaviour(&shared, &cli).await,
                    );
                    if unset != written {
                        let first =
                            unset.lines().zip(written.lines()).find(|(one, other)| one != other);
                        let (unset, written) = first.unwrap_or((&unset, &written));
                        differences.push(format!("{address}\nunset: {unset}\nwritten: {written}"));
                    }
                }
            }
            assert!(differences.is_empty(), "on {situation}:\n{}", differences.join("\n\n"));
            // The model has no restore tests, and no credentials for a final snapshot.
            assert_eq!(
                skipped,
                [format!("{SCHEDULE}.rehearsal"), format!("{CLUSTER}.final_snapshot")]
            );
        });
    });
}
