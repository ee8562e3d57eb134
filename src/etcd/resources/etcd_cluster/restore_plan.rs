//! Finds the backup that a plan restores, and describes what it returns.

use host::{proto::ReadRulesRequest, rpc};
use model::{Diagnostic, Diagnostics};
use planner::{
    backup::{RestoreConfig, access::Rules},
    etcd_cluster::{
        ClusterState, Config, View,
        phases::is_restore_pending,
        preflight::{RestoredAccess, plan_disk_restore, scope_of},
        render::{backup_in_progress, describe_effects},
        spec::DiskSource,
        state::{lineage, next_incarnation},
    },
    lifecycle::check::CheckStage,
    observation::facts::Authentication,
    timestamp::rfc3339,
    units::size,
};
use runtime::diagnostics::ToDiagnostic as _;

use super::restored;
use crate::{
    remote::hosts::Hosts,
    restore::{
        Backup, Subject,
        point_in_time::is_moving,
        {self},
    },
};

pub(super) async fn query(
    hosts: &Hosts,
    stage: CheckStage,
    view: &mut View,
    config: &Config,
    diagnostics: &mut Diagnostics,
) {
    let Some(restore) = &view.desired.restore else {
        return;
    };
    let is_new = is_creation(stage);
    let name = &view.desired.name;
    let in_progress = backup_in_progress(&view.desired, &view.observed);
    if !is_new && (restore.trigger.is_none() || view.desired.change.is_restore_applied) {
        return;
    }
    if !is_new && !is_restore_pending(&ClusterState::new(&view.desired, &view.observed)) {
        let detail = "The hosts have already restored the data with this trigger. If that apply \
                      was interrupted, this one takes its remaining steps.";
        let hint = "To restore again, set a trigger that has not been used.";
        diagnostics.push(
            Diagnostic::warning(format!("Cluster {name} will not be restored again"), detail)
                .with_hint(hint)
                .at(Config::RESTORE.member(RestoreConfig::TRIGGER)),
        );
        view.answers.backup = Some((in_progress.unwrap_or_else(|| restore.from.clone()), None));
        return;
    }
    let chosen = in_progress.unwrap_or_else(|| restore.from.clone());
    let source = if let Some(key) = restore.source_member().map(str::to_owned) {
        from_member(stage, &key, view, diagnostics)
    } else if let Some(Ok(source)) = DiskSource::parse(&chosen) {
        from_disk(stage, &source, view, diagnostics)
    } else {
        Box::pin(from_backup(hosts, stage, &chosen, view, config, diagnostics)).await
    };
    if let Some(source) = source {
        Box::pin(announce(hosts, &source, is_new, view, diagnostics)).await;
    }
}

/// The source of a planned restore.
struct Source {
    /// Completes "Cluster k8s will be".
    action: String,
    /// What its data has and lacks.
    description: String,
    /// `None` for a member or a disk.
    backup: Option<Backup>,
    /// Whether the time of its data is known.
    has_age: bool,
}

fn is_creation(stage: CheckStage) -> bool {
    matches!(stage, CheckStage::PlanCreation | CheckStage::Creation)
}

/// States what every restore does to the data, to access and to clients.
async fn announce(
    hosts: &Hosts,
    source: &Source,
    is_new: bool,
    view: &View,
    diagnostics: &mut Diagnostics,
) {
    let desired = &view.desired;
    let backup = source.backup.as_ref();
    let access = restored_access(view, backup, !is_new);
    let paragraphs = [
        source.description.clone(),
        host::sanitize(&describe_access(view, backup, access)),
        describe_effects(desired, &view.observed, source.has_age),
    ];
    let summary = format!("Cluster {} will be {}", desired.name, source.action);
    diagnostics.warning(
        Config::RESTORE.member(RestoreConfig::FROM),
        summary,
        paragraphs.join("\n\n"),
    );
    let rules = if is_new {
        backup.and_then(|backup| backup.saved.rules.as_ref()).map(|(rules, _)| rules.clone())
    } else if desired.keeps_rules() {
        current_rules(hosts, view, diagnostics).await
    } else {
        None
    };
    let users = rules.map(|rules| rules.users_with_password());
    let users =
        users.map(|users| users.iter().map(|user| host::sanitize(user)).collect::<Vec<_>>());
    diagnostics.0.extend(access.warn_of_logins(desired, users.as_deref()));
}

fn from_member(
    stage: CheckStage,
    key: &str,
    view: &mut View,
    diagnostics: &mut Diagnostics,
) -> Option<Source> {
    view.answers.backup = Some((view.desired.restore.as_ref()?.from.clone(), None));
    if is_creation(stage) {
        diagnostics.error(
            Config::RESTORE.member(RestoreConfig::FROM),
            format!("There is no member {key}"),
            "A new cluster has no members to recover from. Set restore.from to a backup; \
             member:<key> applies only to an existing cluster.",
        );
        return None;
    }
    Some(Source {
        action: format!("recovered from the data of member {key}"),
        description:
            "Writes that this member has not received will be lost, and all other members \
                      will rejoin with its data. Use this only after a permanent loss of quorum. \
                      Its previous data moves to `deleted`. Its backups continue as a new \
                      incarnation, and retention no longer deletes the earlier ones."
                .to_owned(),
        backup: None,
        has_age: false,
    })
}

fn from_disk(
    stage: CheckStage,
    source: &DiskSource,
    view: &mut View,
    diagnostics: &mut Diagnostics,
) -> Option<Source> {
    let restore = view.desired.restore.as_ref()?;
    let is_configured = restore.source_disk().is_some_and(|configured| {
        configured.key == source.key
            && configured.revision.is_none_or(|revision| Some(revision) == source.revision)
    });
    if view.desired.change.predecessor.is_some() && !is_configured {
        view.answers.configured_backup = Some(restore.from.clone());
    }
    let [location, description] = plan_disk_restore(stage, source, view, diagnostics)?;
    let action = format!("restored from {location}");
    Some(Source { action, description, backup: None, has_age: true })
}

async fn from_backup(
    hosts: &Hosts,
    stage: CheckStage,
    chosen: &str,
    view: &mut View,
    config: &Config,
    diagnostics: &mut Diagnostics,
) -> Option<Source> {
    let is_new = is_creation(stage);
    let name = &view.desired.name;
    let restore = view.desired.restore.as_ref()?;
    let block = config.restore.or_default();
    let subject = || Subject { name, lineage: lineage(&view.desired, &view.observed) };
    if view.desired.change.predecessor.is_some() && chosen != restore.from {
        // A failure is ignored, because the recovery can continue without the configured backup.
        view.answers.configured_backup = match restore.source_disk() {
            Some(source) => Some(source.to_string()),
            None => {
                restore::find(&block, subject(), &restore.from).await.ok().map(|backup| backup.name)
            }
        };
    }
    let found = match restore::find(&block, subject(), chosen).await {
        Ok(found) => found,
        // The apply that creates a cluster may also create its backup. An existing cluster must not
        // be stopped for a missing one.
        Err(error) => {
            diagnostics.push(
                error.diagnostic(stage == CheckStage::PlanCreation && view.desired.id.is_empty()),
            );
            return None;
        }
    };
    // A creation resolves `latest` before its first step, and an update in the step that restores.
    view.answers.is_backup_unpinned = is_moving(&block, chosen) && stage != CheckStage::Creation;
    if is_new {
        let of_snapshot = found.manifest.iter().flat_map(|manifest| &manifest.revoked);
        let revoked = of_snapshot.chain(&found.saved.revoked).flatten().copied().collect();
        view.observed = view.observed.clone().with_revoked(&revoked);
    }
    let paragraphs = [describe_loss(view, &found, is_new), describe(view, &found, is_new)];
    let description = paragraphs.map(|text| host::sanitize(&text)).join("\n\n");
    if stage != CheckStage::Creation && found.saved.lacks_rules() && view.desired.keeps_rules() {
        restored::note_lost_rules(hosts.context(), name);
        // Core plans again before the apply, and compares only attributes.
        view.answers.lacks_saved_rules = true;
    }
    if is_new && !view.desired.id.is_empty() {
        view.desired.incarnation =
            next_incarnation(&view.desired, &view.observed, found.listed_incarnation);
    }
    let scope = found.manifest.as_ref().and_then(|manifest| scope_of(&view.desired, manifest));
    if let Some(restore) = &mut view.desired.restore
        && (is_new || !view.answers.is_backup_unpinned)
    {
        restore.scope = scope;
        restore.from.clone_from(&found.name);
    }
    view.answers.backup = Some((found.name.clone(), found.manifest.clone()));
    Some(Source {
        action: format!("restored from {}", found.name),
        description,
        has_age: found.point_ms().is_some(),
        backup: Some(found),
    })
}

/// An in-place restore reads the current users and roles, which must fit in one response.
async fn current_rules(hosts: &Hosts, view: &View, diagnostics: &mut Diagnostics) -> Option<Rules> {
    let desired = &view.desired;
    let key = desired.nodes.keys().find(|key| view.observed.is_healthy(key))?;
    let request = ReadRulesRequest {
        data_path: view.observed.located(desired, key).paths(key).data,
        saved_path: String::new(),
    };
    let read = hosts.call(key, "ReadRules", rpc!(read_rules, request));
    match read.await {
        Err(error) if !error.is_unreachable() && !hosts.context().is_preview(hosts.target(key)) => {
            let summary = format!(
                "The users and roles of cluster {} cannot be kept in a restore",
                desired.name
            );
            diagnostics
                .push(error.diagnostic(summary).at(Config::RESTORE.member(RestoreConfig::FROM)));
            None
        }
        read => Rules::parse(read.ok()?.rules.first()?),
    }
}

fn describe_loss(view: &View, found: &Backup, is_new: bool) -> String {
    let taken = found.manifest.as_ref().map(|manifest| rfc3339(manifest.taken_ms));
    let after = taken.unwrap_or_else(|| "that snapshot was taken".to_owned());
    let writes = found.replay.lost_writes.clone();
    let loss = format!(
        "{} {}.",
        writes.unwrap_or_else(|| format!("All writes after {after}")),
        if is_new { "will be missing" } else { "will be lost" },
    );
    if !view.answers.is_backup_unpinned {
        return loss;
    }
    format!(
        "{loss} If a newer point is saved before the apply, that one is restored. To pin this \
         data, set from = \"{}\".",
        found.name
    )
}

fn describe(view: &View, found: &Backup, is_new: bool) -> String {
    let mut detail = found.manifest.as_ref().map_or_else(
        || format!("The snapshot's size is {}.", size(found.size())),
        |manifest| {
            format!(
                "The snapshot was taken at {} from member {} with etcd {}. Its size is {}, and it \
                 contains revision {} or later.",
                rfc3339(manifest.taken_ms),
                manifest.member,
                manifest.etcd_version,
                size(manifest.size),
                manifest.revision_at_least,
            )
        },
    );
    if found.offline_sha256.is_some() {
        detail.push_str(
            " It is an offline backup: a copy of one member's database file from when the cluster \
             was unhealthy, which may lack recent writes.",
        );
    }
    let received =
        found.written_s.map(|at_s| format!("The bucket received it at {}.", rfc3339(at_s * 1000)));
    for sentence in received.iter().chain(&found.replay.remarks) {
        detail = format!("{detail} {sentence}");
    }
    if is_new && !view.desired.id.is_empty() {
        detail.push_str(
            " The cluster's backups continue as a new incarnation, and retention no longer \
             deletes the earlier ones.",
        );
    } else if is_new && view.desired.restore.iter().any(|restore| !restore.lost_nodes.is_empty()) {
        detail.push_str(
            " Without its state, the lost cluster is not fenced: if its hosts return, they \
             continue their own backups. Replace the bucket's access key and the ping URL.",
        );
    }
    detail
}

fn restored_access(view: &View, backup: Option<&Backup>, is_in_place: bool) -> RestoredAccess {
    let keys = || view.desired.nodes.keys();
    let saved = backup.map(|backup| &backup.saved);
    let rules = saved.and_then(|saved| saved.rules.as_ref());
    let mut on_disks = keys().filter_map(|key| view.observed.host(key)?.copies.as_ref());
    RestoredAccess {
        is_enabled_now: keys()
            .filter_map(|key| view.observed.member(key))
            .any(|etcd| etcd.authentication == Authentication::Enabled),
        is_in_place,
        is_from_host: backup.is_none(),
        saved_ms: rules.filter(|(rules, _)| rules.is_enabled).map(|(_, at_ms)| *at_ms),
        has_record: saved.is_some_and(|saved| saved.revoked.is_some())
            || on_disks.any(|copies| copies.revoked.is_some()),
        revoked: (&view.known.revoked() | &view.observed.revoked()).len(),
    }
}

fn describe_access(view: &View, backup: Option<&Backup>, access: RestoredAccess) -> String {
    let saved = backup.map(|backup| &backup.saved);
    let error = saved
        .and_then(|saved| saved.error.as_ref())
        .map(|why| format!("The record {why}, so changes of access may be missing. "));
    let newer_id = saved.filter(|_| !access.is_in_place).and_then(|saved| saved.newer_id.as_ref());
    let newer = newer_id.map(|id| {
        format!(
            " The cluster with the ID {id} has saved newer users and roles, which are not used."
        )
    });
    error.unwrap_or_default() + &access.describe(&view.desired) + &newer.unwrap_or_default()
}
