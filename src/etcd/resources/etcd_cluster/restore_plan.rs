//! Finds the backup that a plan restores, and describes what it returns.

use host::{proto::ReadRulesRequest, rpc};
use model::{Diagnostic, Diagnostics};
use planner::{
    backup::{RestoreConfig, access::Rules},
    etcd_cluster::{
        ClusterState, Config, DiskSource, LOCKS, RestoredAccess, View, backup_in_progress,
        is_restore_pending, lineage, names, next_incarnation, plan_disk_restore, scope_of,
    },
    lifecycle::check::Stage,
    observation::facts::Authentication,
    timestamp::rfc3339,
    units::size,
};
use runtime::diagnostics::ToDiagnostic as _;

use super::restored;
use crate::{
    remote::hosts::Hosts,
    restore::{self, Backup, Subject, point_in_time::is_moving},
};

pub(super) async fn query(
    hosts: &Hosts,
    stage: Stage,
    view: &mut View,
    config: &Config,
    diagnostics: &mut Diagnostics,
) {
    let Some(restore) = &view.desired.restore else {
        return;
    };
    let is_new = matches!(stage, Stage::PlanCreation | Stage::Creation);
    let name = &view.desired.name;
    let place = Config::RESTORE.member(RestoreConfig::FROM);
    let in_progress = backup_in_progress(&view.desired, &view.observed);
    if !is_new && (restore.trigger.is_none() || view.desired.change.is_restore_applied) {
        return;
    }
    if !is_new && !is_restore_pending(&ClusterState::new(&view.desired, &view.observed)) {
        let detail = "The hosts have completed a restore with this trigger.";
        let hint = "To restore again, set a trigger that has not been used.";
        diagnostics.push(
            Diagnostic::warning(format!("Cluster {name} will not be restored again"), detail)
                .with_hint(hint)
                .at(Config::RESTORE.member(RestoreConfig::TRIGGER)),
        );
        view.answers.backup = Some((in_progress.unwrap_or_else(|| restore.from.clone()), None));
        return;
    }
    if let Some(source_member) = restore.source_member() {
        let diagnostic = if is_new {
            let detail = "A new cluster has no members to recover from. Set restore.from to a \
                          backup; member:<key> applies only to an existing cluster.";
            Diagnostic::error(format!("There is no member {source_member}"), detail)
        } else {
            Diagnostic::warning(
                format!("Cluster {name} will be recovered from the data of member {source_member}"),
                "Writes that this member has not received will be lost, and all other members will \
                 rejoin with its data. Use this only after a permanent loss of quorum. Its data is \
                 copied to `deleted` first, if there is room. Its backups continue as a new \
                 incarnation, and retention no longer deletes the earlier ones.",
            )
        };
        diagnostics.push(diagnostic.at(place));
        view.answers.backup = Some((restore.from.clone(), None));
        return;
    }

    let block = config.restore.or_default();
    let chosen = in_progress.unwrap_or_else(|| restore.from.clone());
    if let Some(Ok(source)) = DiskSource::parse(&chosen) {
        let is_configured = restore.source_disk().is_some_and(|configured| {
            configured.key == source.key
                && configured.revision.is_none_or(|revision| Some(revision) == source.revision)
        });
        if view.desired.change.predecessor.is_some() && !is_configured {
            view.answers.configured_backup = Some(restore.from.clone());
        }
        return plan_disk_restore(stage, &source, view, diagnostics);
    }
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
    let found = match restore::find(&block, subject(), &chosen).await {
        Ok(found) => found,
        // The apply that creates a cluster may also create its backup. An existing cluster must not
        // be stopped for a missing one.
        Err(error) => {
            diagnostics
                .push(error.diagnostic(stage == Stage::PlanCreation && view.desired.id.is_empty()));
            return;
        }
    };
    // A creation resolves `latest` before its first step, and an update in the step that restores.
    view.answers.is_backup_unpinned = is_moving(&block, &chosen) && stage != Stage::Creation;
    if is_new {
        let of_snapshot = found.manifest.iter().flat_map(|manifest| &manifest.revoked);
        let revoked = of_snapshot.chain(&found.saved.revoked).flatten().copied().collect();
        view.observed = view.observed.clone().with_revoked(&revoked);
    }
    let access = restored_access(view, &found, !is_new);
    let paragraphs = [
        describe_loss(view, &found, is_new),
        describe(view, &found, is_new),
        describe_access(view, &found, access),
        LOCKS.to_owned(),
    ];
    diagnostics.push(
        Diagnostic::warning(
            format!("Cluster {name} will be restored from {}", found.name),
            paragraphs.map(|text| host::sanitize(&text)).join("\n\n"),
        )
        .at(place),
    );
    let rules = if is_new {
        found.saved.rules.as_ref().map(|(rules, _)| rules.clone())
    } else if view.desired.keeps_rules() {
        current_rules(hosts, view, diagnostics).await
    } else {
        None
    };
    let users = rules.map(|rules| rules.users_with_password());
    let users =
        users.map(|users| users.iter().map(|user| host::sanitize(user)).collect::<Vec<_>>());
    diagnostics.0.extend(access.warn_of_logins(&view.desired, users.as_deref()));
    if stage != Stage::Creation && found.saved.lacks_rules() && view.desired.keeps_rules() {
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
    view.answers.backup = Some((found.name, found.manifest));
}

/// An in-place restore reads the current users and roles, which must fit in one response.
async fn current_rules(hosts: &Hosts, view: &View, diagnostics: &mut Diagnostics) -> Option<Rules> {
    let desired = &view.desired;
    let key = desired.nodes.keys().find(|key| view.observed.is_healthy(key))?;
    let request = ReadRulesRequest {
        data_path: view.observed.located(desired, key).paths(key).data,
        saved_path: names::restored_rules(&desired.name, key),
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

fn restored_access(view: &View, found: &Backup, is_in_place: bool) -> RestoredAccess {
    let mut members = view.desired.nodes.keys().filter_map(|key| view.observed.member(key));
    RestoredAccess {
        is_enabled_now: members.any(|etcd| etcd.authentication == Authentication::Enabled),
        is_in_place,
        saved_ms: found
            .saved
            .rules
            .as_ref()
            .filter(|(rules, _)| rules.is_enabled)
            .map(|(_, at_ms)| *at_ms),
        has_record: found.saved.revoked.is_some(),
        revoked: (&view.known.revoked() | &view.observed.revoked()).len(),
    }
}

fn describe_access(view: &View, found: &Backup, access: RestoredAccess) -> String {
    let error = found
        .saved
        .error
        .as_ref()
        .map(|why| format!("The record {why}, so changes of access may be missing. "));
    let newer_id = if access.is_in_place { None } else { found.saved.newer_id.as_ref() };
    let newer = newer_id.map(|id| {
        format!(
            " The cluster with the ID {id} has saved newer users and roles, which are not used."
        )
    });
    error.unwrap_or_default() + &access.describe(&view.desired) + &newer.unwrap_or_default()
}
