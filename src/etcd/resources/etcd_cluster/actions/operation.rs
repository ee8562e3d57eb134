//! The actions that run a planner [`Operation`], in the loop and under the lock of an update.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{Attr, Block, Diagnostic, Diagnostics, Model, Path, Schema, Value, field::Field as _};
use planner::{
    config::timeouts::{
        Operation as Timeout, {self},
    },
    etcd_cluster::{Config, Desired, Observed, View, change::Operation},
    lifecycle::{
        check::CheckStage,
        on_hosts::{Forecast, OnHosts as _, OnHostsExt as _},
    },
};
use runtime::{
    diagnostics::{
        ToDiagnostic, {self},
    },
    setup::ready,
};
use tf_plugin::provider::{Action, Progress};

use super::argument;
use crate::{
    config::ssh,
    context::{Context, Shared},
    etcd_cluster::{EtcdCluster, certify, config, work},
    on_hosts::{Job, ResourceType as _, Target, generation, observe::unobserved},
    remote::{hosts::Hosts, session},
};

const START_OVER: &str =
    "Completed steps are kept. Invoking the action again repeats all of its steps.";

#[derive(Clone, Debug, Default, PartialEq, Model)]
struct Arguments {
    /// Declared by [`argument::attribute`].
    cluster: Attr<Config>,
    /// Provisioner password of a step-ca that this provider does not manage. Use an ephemeral
    /// value, because Terraform stores any other in a saved plan.
    #[tf(optional, sensitive, write_only)]
    issuer_password: Attr<String>,
}

/// The wording of one action.
struct Text {
    type_name: &'static str,
    /// Starts the summaries of diagnostics, followed by the cluster.
    noun: &'static str,
    summary: &'static str,
    /// What clients notice.
    effect: &'static str,
}

fn text(operation: Operation) -> Text {
    match operation {
        Operation::Compact => Text {
            type_name: "etcd_compact",
            noun: "Compaction",
            summary: "Compacts the key history of a cluster to its current revision. To shrink \
                      the database files afterwards, use [`etcd_defragment`](defragment.md).",
            effect: "All earlier revisions are discarded. Clients that watch or read them must \
                     resynchronize, and point-in-time recovery cannot restore those that it has \
                     not saved yet.",
        },
        Operation::Defragment => Text {
            type_name: "etcd_defragment",
            noun: "Defragmentation",
            summary: "Defragments the database of every member of a cluster, one at a time and \
                      the leader last. It does not disarm a `NOSPACE` alarm; an apply does.",
            effect: "A member serves no requests while it is defragmented. A single-member \
                     cluster is unavailable meanwhile.",
        },
        Operation::ReissueCertificates => Text {
            type_name: "etcd_reissue_certificates",
            noun: "Certificate reissue",
            summary: "Reissues the peer, server and client certificates of every member of a \
                      cluster, as a change of `renew_trigger` does.",
            effect: "No member restarts, and new connections use the new certificates. The \
                     private keys do not change, and the previous certificates are not revoked.",
        },
        Operation::Restart => Text {
            type_name: "etcd_restart",
            noun: "Rolling restart",
            summary: "Restarts every member of a cluster, one at a time and the leader last, as a \
                      change of `restart_trigger` does.",
            effect: "Clients of a member must reconnect when it restarts. A single-member cluster \
                     is unavailable meanwhile.",
        },
    }
}

pub(super) struct OperationAction {
    operation: Operation,
    shared: Arc<Shared>,
}

/// An operation that the cluster allows, according to a fresh observation.
struct Admitted {
    target: Target<Desired>,
    view: View,
    forecast: Forecast,
}

impl OperationAction {
    pub(super) fn new(operation: Operation, shared: &Arc<Shared>) -> Self {
        Self { operation, shared: Arc::clone(shared) }
    }

    /// The start of a summary, such as `Compaction of cluster k8s`.
    fn title(&self, cluster: &Config) -> String {
        let noun = text(self.operation).noun;
        match cluster.common.name.known() {
            Some(name) => format!("{noun} of cluster {name}"),
            None => format!("{noun} of a cluster"),
        }
    }

    /// Observes the cluster, and runs the checks and the forecast of an update.
    async fn admit(
        &self,
        context: &Arc<Context>,
        cluster: &Config,
    ) -> Result<Admitted, Diagnostics> {
        let mut found = Diagnostics::new();
        let read = config::read(cluster, &context.archives, &mut found);
        let before = read.desired.ok_or_else(|| found.errors())?;
        let ca_nodes = read.issuer.map_or_default(|handle| handle.nodes);
        ssh::enforce_pinned_host_keys(
            &context.logins,
            &cluster.common.nodes,
            &cluster.common.host_keys,
        );
        let target = Target {
            // An action could not store a key that it trusted on first use.
            hosts: Hosts::known(context, &read.nodes.entries)?,
            ca: Hosts::known(context, &ca_nodes)?,
            desired: before.performing(self.operation),
        };
        let limit = cluster.common.timeouts.limit(Timeout::Read);
        let (facts, failures) = EtcdCluster::observe(&target, CheckStage::Change, limit).await;
        if facts.values().all(|fact| fact.known().is_none()) {
            return Err(unobserved(&target.hosts, &facts, &failures));
        }
        let view =
            View { before: Some(before), ..View::of(target.desired.clone(), Observed::of(facts)) };
        // An argument that is written out may have no generation.
        if generation::own(&cluster.common).is_some() {
            let age = generation::age(&cluster.common, &view.observed);
            let refusal = generation::check::<EtcdCluster>(cluster, None, &age);
            if refusal.has_errors() {
                return Err(refusal);
            }
        }
        let diagnostics = Desired::check(CheckStage::Change, &view);
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let forecast = Desired::forecast(&view);
        if !forecast.blocked.is_empty() {
            let what = self.title(cluster);
            return Err(blocked(&what, &forecast.blocked));
        }
        Ok(Admitted { target, view, forecast })
    }

    /// The steps as a paragraph of the plan.
    async fn forecast(&self, cluster: &Attr<Config>) -> Result<String, Diagnostics> {
        let context = ready(&self.shared.get()).ok();
        let known = if cluster.is_wholly_known() { cluster.known() } else { None };
        let Some((context, cluster)) = context.zip(known) else {
            return Ok("The steps cannot be listed, because this run first changes the cluster \
                       or the provider's configuration."
                .to_owned());
        };
        let Admitted { target, forecast, .. } = Box::pin(self.admit(&context, cluster)).await?;
        if self.operation == Operation::ReissueCertificates
            && let Err(why) = certify::registered(&target.ca, &target.desired).await
        {
            let reason = format!("the CA {} is unavailable: {why}", target.desired.issuer.name);
            let what = self.title(cluster);
            return Err(blocked(&what, &[reason]));
        }
        Ok(format!("Steps:\n  - {}", forecast.steps.join("\n  - ")))
    }

    async fn perform(&self, config: Arguments, progress: &Progress) -> Result<(), Diagnostics> {
        let context = ready(&self.shared.get())?;
        let mut cluster = config.cluster.or_default();
        let what = self.title(&cluster);
        let Admitted { target, view, forecast } = Box::pin(self.admit(&context, &cluster)).await?;
        cluster.issuer_password = config.issuer_password;

        let owner = target.desired.owner();
        let locked = session::lock(&target.hosts, &owner, &view.observed.hosts)
            .await
            .map_err(|error| error.diagnostic(format!("{what} could not start")))?;
        let job = Job {
            warnings: &parking_lot::Mutex::default(),
            leaving: None,
            target: &target,
            desired: &target.desired,
            locked: &locked,
            view,
            config: &cluster,
            announced: Some(forecast.consent),
            is_partial: false,
        };
        let limits = context.limits(cluster.common.timeouts.limit(timeouts::Operation::Update));
        let ran = Box::pin(work::run(job, limits, Some(progress))).await;
        locked.release().await;
        ran.result.map_err(|error| diagnostics::run(&what, &error, START_OVER).into())
    }
}

impl Arguments {
    /// Decodes and checks a configuration. Core has not checked the numbers in a cluster that is
    /// written by hand.
    fn read(config: &Value) -> (Self, Diagnostics) {
        let mut found = Diagnostics::new();
        let read = Self::from_value(config, &mut found);
        found.extend(argument::check(&read.cluster, |cluster| cluster.common.nodes.is_null()));
        (read, argument::attach_to_argument(&found))
    }
}

/// Rejects a reissue from an unmanaged CA without its password.
fn check_password(config: &Arguments) -> Diagnostics {
    let issuer = config.cluster.member(|cluster| &cluster.issuer);
    let is_unmanaged = issuer.member(|issuer| &issuer.nodes).known().is_some_and(Vec::is_empty);
    if !is_unmanaged || !config.issuer_password.is_null() {
        return Diagnostics::new();
    }
    let detail = "The cluster's CA is not managed by this provider, and signs certificates only \
                  with its provisioner password. Set issuer_password in this action.";
    Diagnostic::error("Missing provisioner password", detail).at(Arguments::ISSUER_PASSWORD).into()
}

impl Action for OperationAction {
    fn type_name(&self) -> &'static str {
        text(self.operation).type_name
    }

    fn schema(&self) -> Schema {
        let Text { summary, effect, .. } = text(self.operation);
        let mut attributes = vec![argument::attribute(argument::definition())];
        if self.operation == Operation::ReissueCertificates {
            attributes
                .extend(Arguments::block().attribute(Arguments::ISSUER_PASSWORD.as_str()).cloned());
        }
        Schema {
            version: 0,
            block: Block {
                description: format!(
                    "{summary}\n\n**Note:** {effect}\n\nThe action repairs no drift, and uses \
                     the cluster's `timeouts.update`. It needs Terraform 1.14 or later; see [Run \
                     a one-off operation](../guides/maintenance.md#run-a-one-off-operation)."
                ),
                attributes,
                blocks: Vec::new(),
            },
        }
    }

    fn validate<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move { Arguments::read(config).1 })
    }

    fn plan<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let (config, mut found) = Arguments::read(config);
            if self.operation == Operation::ReissueCertificates {
                found.extend(check_password(&config));
            }
            if found.has_errors() {
                return found;
            }

            // A warning is the only text that an action can add to a plan.
            match self.forecast(&config.cluster).await {
                Ok(steps) => {
                    let effect = text(self.operation).effect;
                    found.warning(
                        Path::NONE,
                        self.title(&config.cluster.or_default()),
                        format!("{effect}\n{steps}"),
                    );
                }
                Err(refusal) => found.extend(refusal),
            }
            argument::attach_to_argument(&found)
        })
    }

    fn invoke<'a>(&'a self, config: Value, progress: &'a Progress) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            // A value that was unknown in the plan has not been checked.
            let (config, found) = Arguments::read(&config);
            if found.has_errors() {
                return found;
            }
            let result = Box::pin(self.perform(config, progress)).await;
            argument::attach_to_argument(&result.err().unwrap_or_default())
        })
    }
}

fn blocked(what: &str, reasons: &[String]) -> Diagnostics {
    diagnostics::blocked(what, reasons, "Nothing was changed.")
        .with_hint(
            "An action repairs \
        nothing. Resolve this, usually with `tofu apply`, and invoke the action again.",
        )
        .into()
}
