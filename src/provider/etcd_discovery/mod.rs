//! `etcd_discovery`: what runs on hosts, and the configuration that takes it over.

mod adoption;
mod configuration;
mod survey;

use std::{collections::BTreeSet, sync::Arc};

use async_trait::async_trait;
use planner::{
    etcd_discovery::{clusters, unseen_hosts},
    node::NodeConfig,
};
use tf_plugin::{Attribute, Block, Diagnostics, Schema, Type, Value, provider::DataSource};

use self::{
    configuration::{Body, literal},
    survey::Survey,
};
use crate::{
    common::{text, texts},
    context::ready,
    etcd_status::Reach,
    provider::Shared,
    recorded::Recorded,
};

/// Looks at hosts, and at those that what is found there also runs on. Resources come after those that they refer to.
pub(crate) async fn discover(reach: &Reach, hosts: &[NodeConfig]) -> Survey {
    let mut asked: BTreeSet<String> = hosts.iter().map(|node| node.host.clone()).collect();
    let mut found = Survey::default();
    found.add(reach, hosts).await;
    loop {
        let others = found.recorded.iter().flat_map(Recorded::neighbours);
        let others = others.chain(unseen_hosts(&found.strangers));
        let others: BTreeSet<String> = others.filter(|host| !asked.contains(host)).collect();
        if others.is_empty() {
            break;
        }
        asked.extend(others.iter().cloned());
        let node = |host| NodeConfig {
            ssh_profile: hosts.first().and_then(|first| first.ssh_profile.clone()),
            ..named(host)
        };
        let others: Vec<NodeConfig> = others.into_iter().map(node).collect();
        found.add(reach, &others).await;
    }
    let order = |one: &Recorded| match one.kind.as_str() {
        "etcd_step_ca" => 0,
        "etcd_cluster" => 1,
        _ => 2,
    };
    let place = |one: &Recorded| {
        (
            order(one),
            one.kind.clone(),
            one.name.clone(),
            one.id.clone(),
        )
    };
    found.recorded.sort_by_key(place);
    found.recorded.dedup_by_key(|one| place(one));
    found
}

/// A host without a login of its own.
pub(crate) fn named(host: String) -> NodeConfig {
    NodeConfig {
        host,
        ..NodeConfig::default()
    }
}

impl Survey {
    /// Resources and import blocks. What could not be asked, and what others made, stands in comments in front.
    pub(crate) fn configuration(&self) -> String {
        let mut lines: Vec<String> = self
            .problems
            .iter()
            .map(|one| one.sentence.clone())
            .collect();
        for (host, stranger) in &self.strangers {
            lines.push(stranger.sentence(host));
            match &stranger.answer {
                Some(answer) if answer.reachable => {}
                Some(answer) => lines.push(format!(
                    "It does not answer to its own server certificate: {}",
                    answer.error
                )),
                None => lines.extend(stranger.way()),
            }
        }
        lines.extend(self.authorities.iter().cloned());
        let mut resources = self.recorded.clone();
        for cluster in clusters(&self.strangers) {
            match cluster.config() {
                Ok(config) => adoption::add(&config, &mut resources),
                Err(why) => lines.push(why),
            }
        }
        lines.extend(
            self.jobs
                .iter()
                .map(|job| format!("another tool runs a job on {job}")),
        );
        // Any user of a host chooses what its processes are called: a line must not end early.
        let comments = lines
            .iter()
            .map(|line| format!("# {}\n", in_one_line(line)));
        let comments: String = comments.collect();
        let resources = configuration::configuration(&resources);
        let gap = if comments.is_empty() || resources.is_empty() {
            ""
        } else {
            "\n"
        };
        format!("{comments}{gap}{resources}")
    }
}

fn in_one_line(text: &str) -> String {
    let shown = |letter: char| if letter.is_control() { ' ' } else { letter };
    text.chars().map(shown).collect()
}

/// The `terraform` and `provider` blocks, with this `ssh` block.
pub(crate) fn head(settings: &Value) -> String {
    let attributes = |block: &Value| {
        let mut body = Body::default();
        for (name, value) in block.as_map().into_iter().flatten() {
            if !value.is_null() && value.as_list().is_none() {
                body.attribute(name, literal(value, 0));
            }
        }
        body
    };
    let mut ssh = attributes(settings);
    for hop in settings.get("jump_host").as_list().unwrap_or_default() {
        ssh.block("jump_host", &attributes(hop));
    }
    format!(
        "terraform {{\n  required_providers {{\n    etcd = {{\n      source = \"etcd-fleet/etcd\"\n    }}\n  }}\n}}\n\n\
         provider \"etcd\" {{\n  ssh {{\n{}  }}\n}}\n\n",
        ssh.text(2)
    )
}

/// The data source.
pub(crate) struct EtcdDiscovery(pub(crate) Arc<Shared>);

fn resource() -> Type {
    Type::object([
        ("type", Type::String),
        ("name", Type::String),
        ("id", Type::String),
        ("hosts", Type::list(Type::String)),
        ("import_id", Type::String),
    ])
}

#[async_trait]
impl DataSource for EtcdDiscovery {
    fn type_name(&self) -> &'static str {
        "etcd_discovery"
    }

    fn schema(&self) -> Schema {
        let computed = |name, ty, description: &str| Attribute::computed(name, ty, description);
        Schema {
            version: 0,
            block: Block {
                description: "Clusters and CAs on hosts, made by any tool, and the configuration that imports or \
                              adopts them. `terraform-provider-etcd discover HOST...` prints the same."
                    .to_owned(),
                attributes: vec![
                    Attribute::required(
                        "hosts",
                        Type::list(Type::String),
                        "Names or addresses of hosts. Others that a cluster or its CA also run on are asked too.",
                    ),
                    Attribute::optional(
                        "ssh_profile",
                        Type::String,
                        "Name of an `ssh_profile` block of the provider, for all of them.",
                    ),
                    computed(
                        "resources",
                        Type::list(resource()),
                        "What this provider made: type, name, id, hosts, and what an import takes.",
                    ),
                    computed(
                        "configuration",
                        Type::String,
                        "To be written to a file: resources with import blocks, and with `take_over` for clusters of other tools.",
                    ),
                    computed(
                        "others",
                        Type::list(Type::String),
                        "Each etcd that another tool made, running or stopped, with that tool, and each CA of others.",
                    ),
                    computed(
                        "problems",
                        Type::list(Type::String),
                        "Hosts that could not be asked, and why.",
                    ),
                ],
                blocks: Vec::new(),
            },
        }
    }

    async fn read(&self, config: Value) -> (Value, Diagnostics) {
        let mut state = config.clone();
        let context = match ready(&self.0.get()) {
            Ok(context) => context,
            Err(diagnostics) => return (state, diagnostics),
        };
        let profile = text(&config, "ssh_profile");
        let node = |host| NodeConfig {
            ssh_profile: profile.clone(),
            ..named(host)
        };
        let hosts: Vec<NodeConfig> = texts(&config, "hosts").into_iter().map(node).collect();
        let found = discover(&Reach::of(&context), &hosts).await;
        let resource = |one: &Recorded| {
            Value::object([
                ("type", Value::string(&one.kind)),
                ("name", Value::string(&one.name)),
                ("id", Value::string(&one.id)),
                (
                    "hosts",
                    Value::strings(one.hosts.iter().map(String::as_str)),
                ),
                ("import_id", Value::string(one.import_id())),
            ])
        };
        let resources = found.recorded.iter().map(resource);
        state.set("resources", Value::List(resources.collect()));
        state.set("configuration", Value::string(found.configuration()));
        let others = found.strangers.iter();
        let others = others
            .map(|(host, one)| one.sentence(host))
            .chain(found.authorities.iter().cloned());
        let others = others.map(|sentence| host::shown(&sentence));
        state.set("others", Value::strings(others));
        let problems = found
            .problems
            .iter()
            .map(|problem| problem.sentence.as_str());
        state.set("problems", Value::strings(problems));
        (state, Diagnostics::new())
    }
}
