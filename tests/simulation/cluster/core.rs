//! What Core does with a resource: refresh, plan, apply, each run with a provider of its own.

use std::{
    fs,
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};

use planner::{
    release::{Architecture, Program, Release},
    rendered::sha256,
    version,
};
use provider::EtcdProvider;
use semver::Version;
use tests::client::conforms_to_plan;
use tf_plugin::{
    Diagnostics, Severity, Value,
    provider::{Change, Current, Outcome, Provider, Resource},
};
use tokio::time::timeout;

use super::{
    network::Network,
    world::{Shared, held},
};

/// Why a run did not do what was wanted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ended {
    /// The process was killed.
    Killed,
    /// It says why not.
    Refused(String),
}

/// An object in the state file, and the way to its hosts.
pub(crate) struct Core {
    pub(crate) world: Shared,
    network: Arc<Network>,
    /// Null if there is none.
    pub(crate) state: Value,
    private: Vec<u8>,
}

/// Archives that hold nothing: what is in them, only the model knows.
fn archives() -> &'static PathBuf {
    static ARCHIVES: OnceLock<PathBuf> = OnceLock::new();
    ARCHIVES.get_or_init(|| {
        let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("simulation");
        let versions = ["3.5.35", "3.6.16", "3.7.3"].map(|text| Version::parse(text).expect("one"));
        let etcd = versions.map(|version| (Program::Etcd, version));
        let mut sums = String::new();
        for (program, version) in etcd.into_iter().chain([(Program::Step, version::STEP)]) {
            let release = Release {
                program,
                version,
                architecture: Architecture::Amd64,
            };
            let (name, path) = (release.file_name(), directory.join(release.mirror_path()));
            fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
            // Another run may read it at this moment.
            if fs::read(&path).ok().as_deref() != Some(name.as_bytes()) {
                fs::write(path, &name).expect("an archive");
            }
            sums.extend([&sha256(name.as_bytes()), "  ", &name, "\n"]);
        }
        let path = directory.join("SHA256SUMS");
        if fs::read_to_string(&path).ok().as_ref() != Some(&sums) {
            fs::write(path, sums).expect("checksums");
        }
        directory
    })
}

/// Errors in one line each.
fn errors(diagnostics: &Diagnostics) -> Result<(), Ended> {
    let errors = diagnostics.iter();
    let errors = errors.filter(|found| found.severity == Severity::Error);
    let errors: Vec<String> = errors
        .map(|found| format!("{}: {}", found.summary, found.detail))
        .collect();
    if errors.is_empty() {
        Ok(())
    } else {
        Err(Ended::Refused(errors.join("\n")))
    }
}

/// What Core proposes: the configuration, and prior values of computed attributes that it leaves open.
fn proposed(resource: &dyn Resource, prior: &Value, config: &Value) -> Value {
    let mut proposed = config.clone();
    for attribute in resource.schema().block.attributes {
        if attribute.is_computed() && config.get(attribute.name).is_null() {
            proposed.set(attribute.name, prior.get(attribute.name).clone());
        }
    }
    proposed
}

impl Core {
    pub(crate) fn new(world: &Shared) -> Self {
        Self {
            world: world.clone(),
            network: Network::new(world),
            state: Value::Null,
            private: Vec::new(),
        }
    }

    /// The resource in the hands of a provider that has just been started.
    async fn start(&self) -> (EtcdProvider, Arc<dyn Resource>) {
        let provider = EtcdProvider::over(self.network.clone());
        let directory = archives();
        let path = |path: PathBuf| Value::string(path.display().to_string());
        let download = Value::object([
            ("mirror", path(directory.clone())),
            ("sha256sums", path(directory.join("SHA256SUMS"))),
        ]);
        let told = provider
            .configure(Value::object([("download", download)]))
            .await;
        assert_eq!(errors(&told), Ok(()));
        let mut resources = provider.resources().into_iter();
        let resource = resources.find(|resource| resource.type_name() == "etcd_cluster");
        (provider, resource.expect("the resource"))
    }

    fn current(&self) -> Current {
        Current {
            state: self.state.clone(),
            private: self.private.clone(),
            identity: Value::Null,
        }
    }

    fn keep(&mut self, outcome: Outcome) -> Result<(), Ended> {
        self.state = outcome.state;
        self.private = outcome.private;
        errors(&outcome.diagnostics)
    }

    /// Reads the object, as every plan does first.
    pub(crate) async fn refresh(&mut self) -> Result<(), Ended> {
        let (_provider, resource) = self.start().await;
        let outcome = resource.read(self.current()).await;
        self.keep(outcome)
    }

    /// The plan for what is wanted now, which may be killed after `life`.
    async fn plan(&self, resource: &dyn Resource) -> Result<Change, Ended> {
        let config = {
            let mut world = held(&self.world);
            world.planned = Some(world.desired.clone());
            world.desired.to_value(resource)
        };
        let change = Change {
            prior: self.state.clone(),
            planned: proposed(resource, &self.state, &config),
            config,
            private: self.private.clone(),
            identity: Value::Null,
        };
        let plan = resource.plan(change.clone()).await;
        errors(&plan.diagnostics)?;
        Ok(Change {
            planned: plan.planned,
            private: plan.private,
            ..change
        })
    }

    /// What a plan would change, by attribute.
    pub(crate) async fn changes(&self) -> Result<Vec<String>, Ended> {
        let (_provider, resource) = self.start().await;
        let planned = self.plan(&*resource).await?.planned;
        let attributes = planned.as_map().into_iter().flatten();
        let changed = attributes.filter(|(name, value)| self.state.get(name) != *value);
        Ok(changed
            .map(|(name, value)| format!("{name}: {value:?}"))
            .collect())
    }

    /// Plans and applies; the process is killed after `life`, if it has not ended by then.
    pub(crate) async fn apply(&mut self, life: Option<Duration>) -> Result<(), Ended> {
        if !self.state.is_null() {
            self.refresh().await?;
        }
        let (provider, resource) = self.start().await;
        let change = self.plan(&*resource).await?;
        if change.planned == self.state {
            return Ok(());
        }
        let steps = change.planned.get("change_plan").as_list();
        let steps = steps.into_iter().flatten().filter_map(Value::as_str);
        let steps = steps.collect::<Vec<_>>().join("; ");
        held(&self.world).note(format!("apply: {steps}"));
        let (planned, is_new) = (change.planned.clone(), self.state.is_null());
        let work = async {
            if is_new {
                resource.create(change).await
            } else {
                resource.update(change).await
            }
        };
        let outcome = match life {
            Some(life) => timeout(life, work).await.map_err(|_| Ended::Killed)?,
            None => work.await,
        };
        drop((provider, resource));
        self.keep(outcome)?;
        let problems = conforms_to_plan(&planned, &self.state);
        if !problems.is_empty() {
            held(&self.world).accuse(format!("inconsistent result after apply: {problems:?}"));
        }
        let mut world = held(&self.world);
        world.has_applied_nodes = true;
        world.applied = world.planned.take();
        Ok(())
    }
}
