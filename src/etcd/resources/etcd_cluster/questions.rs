//! Additional queries before a cluster is created or changed.

use std::time::Duration;

use futures::future::join_all;
use host::proto::ObserveRequest;
use model::{Diagnostic, Diagnostics};
use planner::{
    etcd_cluster as cluster,
    etcd_cluster::{
        Answers, ClusterState, Config, Desired, Observed, Question, View, names,
        preflight::{Registered, leftovers},
        questions,
    },
    lifecycle::{check::CheckStage, on_hosts::OnHostsExt as _, unchecked},
    name::NodeKey,
    observation::facts::Fact,
    release::tools,
};
use runtime::diagnostics;
use semver::Version;

use super::{EtcdCluster, abandoned, certify, observe, peer_probe};
use crate::{
    download::{
        Project, Release, {self},
    },
    on_hosts::{Target, check_joining, observe::probe},
    pki::authorities,
    remote::{
        archives::{Supply, refuse_mirror_checksum},
        copies::{
            Buckets, {self},
        },
        facts::{Facts, architectures, from_response},
    },
};

/// Timeout for observing a new host of a cluster.
const OBSERVE_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) async fn query(
    target: &Target<Desired>,
    stage: CheckStage,
    view: &mut View,
    diagnostics: &mut Diagnostics,
) {
    if let Some(planned) = authorities::planned(target.hosts.context(), &target.desired.issuer) {
        view.answers.authorities = planned;
    }
    // The steps of the plan depend on the facts of the hosts that the change adds.
    let joining = check_joining::<EtcdCluster>(target, view, diagnostics).await;
    view.joining.extend(joining.keys().cloned());
    view.observed.hosts.extend(joining);
    let Target { hosts, desired, .. } = target;
    for question in questions(stage, view) {
        match question {
            Question::Releases => {
                check_releases_available(target, &view.observed.hosts, diagnostics).await;
            }
            Question::Registration => {
                view.answers.registered = find_registration(target, diagnostics).await;
            }
            Question::Copies => {
                Box::pin(copies::add(hosts, desired, &mut view.observed, Buckets::Skipped)).await;
            }
            Question::Leftovers => query_leftovers(target, view).await,
            Question::Access => {
                let request = |_: &_| observe::access(desired.options.token_files(), &desired.user);
                view.answers.access = Some(probe_reachable_hosts(target, request).await);
            }
            Question::Sizes => {
                let sizes =
                    probe_reachable_hosts(target, |key| observe::request(desired, key)).await;
                view.answers.sizes = Some(sizes);
            }
            Question::PortProbes => {
                let mut places =
                    probe_reachable_hosts(target, |key| observe::ports_and_names(desired, key))
                        .await;
                peer_probe::add(hosts, desired, &mut places.hosts).await;
                view.answers.port_probes = Some(places);
            }
            Question::Disks => {
                let (facts, _) = observe::all(hosts, desired, OBSERVE_TIMEOUT).await;
                view.answers.disks = Some(Observed::of(facts));
            }
        }
    }
}

/// Queries the CA's register for a cluster that is new or seems lost. If the CA does not respond,
/// signing fails too and reports the cause.
pub(super) async fn query_ca(
    target: &Target<Desired>,
    stage: CheckStage,
) -> (Answers, Diagnostics) {
    let mut answers = Answers::default();
    let mut warnings = Diagnostics::new();
    // A CA that does not exist yet has no consumers.
    if stage == CheckStage::Creation || target.desired.issuer.fingerprint.is_some() {
        answers.registered = find_registration(target, &mut warnings).await;
        let issuer = &target.desired.issuer;
        let is_planned = authorities::planned(target.hosts.context(), issuer).is_some();
        // The same apply may restore the CA, whose own plan reports its state.
        if is_planned && target.desired.restore.is_some() {
            warnings = Diagnostics::new();
        }
        if stage == CheckStage::PlanCreation && warnings.iter().next().is_none() && !is_planned {
            answers.authorities =
                authorities::installed(&target.ca, issuer).await.unwrap_or_default();
        }
    }
    (answers, warnings)
}

/// The consumer that holds the cluster's name at its CA. Warns if a CA that should exist is
/// unreachable, because the issuer may be a placeholder.
async fn find_registration(
    target: &Target<Desired>,
    diagnostics: &mut Diagnostics,
) -> Option<Registered> {
    let desired = &target.desired;
    if target.ca.context().logins.is_read_only() {
        diagnostics.push(unchecked::warning(desired, &["the cluster's registration at its CA"]));
        return None;
    }
    let mut entries = certify::registered(&target.ca, desired).await.unwrap_or_else(|why| {
        let warning = Diagnostic::warning(
            format!("The CA {} is unreachable", desired.issuer.name),
            format!(
                "{} Until it responds, no certificate can be issued and the apply will fail.",
                diagnostics::sentence(&why)
            ),
        )
        .with_hint(
            "Check that issuer refers to a CA that has been applied, and is not a placeholder \
             such as mock_outputs.",
        );
        diagnostics.push(warning.at(Config::ISSUER));
        Vec::new()
    });
    entries.dedup_by(|(one, _), (other, _)| one.record == other.record);
    let mut found = Vec::new();
    let declares_loss = desired.restore.iter().any(|restore| !restore.lost_nodes.is_empty());
    for (known, host) in entries {
        let (survivors, unreachable) = if declares_loss || known.id == desired.id {
            Box::pin(abandoned::probe_hosts(target.ca.context(), &known, desired)).await
        } else {
            (Vec::new(), Vec::new())
        };
        let nodes = certify::node_keys(&known.record);
        found.push(Registered { id: known.id, host, nodes, survivors, unreachable });
    }
    found.into_iter().min_by_key(|entry| (entry.survivors.is_empty(), entry.unreachable.is_empty()))
}

/// Queries the members left by an earlier creation, on the ports that it used.
async fn query_leftovers(target: &Target<Desired>, view: &mut View) {
    let left = leftovers(&ClusterState::new(&target.desired, &view.observed));
    let queries = left.iter().filter_map(|left| {
        let reach = left.reach(&target.desired)?;
        let request = observe::leftover(&reach);
        Some(async move {
            let fact = match target.hosts.observe(&left.key, request).await {
                Ok(response) => Fact::Known(from_response(response, "")),
                Err(error) => Fact::Unknown(error.line()),
            };
            (left.key.clone(), fact)
        })
    });
    view.answers.leftover_members = join_all(queries).await.into_iter().collect();
}

/// The responses of the hosts that are reachable.
async fn probe_reachable_hosts(
    target: &Target<Desired>,
    request: impl Fn(&NodeKey) -> ObserveRequest,
) -> Observed {
    let owner = target.desired.owner();
    let mut ignored = Diagnostics::new();
    let mut facts = probe(&target.hosts, &owner, request, &mut ignored).await;
    facts.retain(|_, fact| fact.known().is_some());
    Observed::of(facts)
}

/// Checks that the version is available for the architectures of the observed hosts.
async fn check_releases_available(
    target: &Target<Desired>,
    facts: &Facts,
    diagnostics: &mut Diagnostics,
) {
    let desired = &target.desired;
    let context = target.hosts.context();
    let observed = architectures(facts);
    let supply = Supply::new(&target.hosts, &desired.archives);
    let mut new_hosts = facts.clone();
    new_hosts.retain(|_, fact| fact.known().is_some_and(|host| host.owner.is_none()));
    supply.require_tools(&[tools::STEP], &new_hosts, true, diagnostics).await;
    let path =
        cluster::phases::version_path(&ClusterState::new(desired, &Observed::of(facts.clone())));
    let path = path.unwrap_or_else(|_| vec![desired.version.clone()]);
    // An unhealthy cluster is first repaired on its current version.
    let is_needed = |version: &Version| {
        let binary = format!("{}/etcd", names::binaries(version));
        let mut hosts = facts.values().filter_map(Fact::known);
        *version == desired.version || hosts.any(|host| !host.files.contains_key(&binary))
    };
    let mut releases = Vec::new();
    for version in path.into_iter().filter(is_needed) {
        releases.extend(observed.iter().map(|architecture| Release {
            project: Project::Etcd,
            version: version.clone(),
            architecture: *architecture,
        }));
    }
    for release in releases {
        let version = &release.version;
        let configured = desired.archives.expected(&release);
        let Err(error) = context.downloads.offers(&release, configured.as_ref()).await else {
            if configured.is_none() && context.downloads.trusts_mirror_checksums() {
                diagnostics.push(refuse_mirror_checksum(&release).at(Config::VERSION));
            }
            continue;
        };
        let detail = diagnostics::sentence(&diagnostics::chain(&error));
        let hint = diagnostics::sentence(&error.hint());
        let diagnostic = match error {
            download::Error::NoSuchRelease { .. } => Diagnostic::error(
                format!("No release archive was found for etcd {version}"),
                detail,
            ),
            download::Error::Unverified { .. } => {
                let what = format!("etcd {version} cannot be verified");
                Diagnostic::error(what, detail)
            }
            _ => Diagnostic::warning(
                format!("Could not check whether etcd {version} exists"),
                detail,
            ),
        };
        diagnostics.push(diagnostic.with_hint(hint).at(Config::VERSION));
    }
}
