//! Warns about a recovery from a copy that is not proven to be the newest. The choice stays the
//! operator's, so nothing here is an error.

use formats::{
    backup::{ClusterIdentity, delta::RecoveryTarget},
    etcd::identity::Relation,
};
use model::{Diagnostic, Diagnostics};

use crate::{
    backup::RestoreConfig,
    etcd_cluster::{
        change::nodes::forces_new_cluster,
        copies::{
            Advice, Copies, DataCopy, Place, Revision, find_database, old_directories,
            recovery_warning, uncompared_backups,
        },
        preflight::View,
        spec::config::Config,
        state::cluster::ClusterState,
    },
};

/// Checks a forced new cluster or an in-place restore of a cluster that has no quorum.
pub(crate) fn check_change(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let Some((before, restore)) = view.before.as_ref().zip(view.desired.restore.as_ref()) else {
        return;
    };
    let known = ClusterState::new(before, &view.known);
    // An unfinished restore has already made its choice, and has moved other copies aside.
    let is_resumed = known.unfinished_restore().is_some_and(|mark| mark.trigger == restore.trigger);
    if !known.is_unavailable() || is_resumed {
        return;
    }
    let advice = Advice::of(&known, &[]);
    let copies = &advice.copies;
    let chosen = if forces_new_cluster(before, &view.desired) {
        let is_source = |copy: &&DataCopy| match &copy.place {
            Place::Member(key) => Some(key.as_str()) == restore.source_member(),
            _ => false,
        };
        copies.all.iter().find(is_source).cloned()
    } else if view.desired.restores_backup() {
        selected_backup(view)
    } else {
        None
    };
    let Some(chosen) = chosen else { return };
    if chosen.node().is_some()
        && let Some(admission) = uncompared_backups(&known, copies)
    {
        let summary = format!("Cluster {}: a backup may be newer", view.desired.name);
        diagnostics.warning(
            Config::RESTORE,
            summary,
            format!("The recovery uses {chosen}. {admission}"),
        );
    }
    let mut copies = copies.clone();
    // The `restore` block may select an earlier backup, so other backups are not compared with it.
    copies.all.retain(|copy| chosen.place != Place::Selected || copy.node().is_some());
    let Some(mut warning) = warning(view, &copies, &chosen) else { return };
    let may_be_newer = |other: &DataCopy| {
        let is_unknown =
            other.revision.known().is_none() && matches!(other.place, Place::Bucket(_));
        let is_current = !matches!(other.place, Place::SetAside { .. } | Place::Unreachable(_));
        is_unknown || (is_current && copies.position(other) > copies.position(&chosen))
    };
    if copies.all.iter().any(may_be_newer) {
        warning = warning.with_hint(advice.texts().1);
    }
    diagnostics.push(warning);
}

/// Checks a recovery on hosts that no longer have the cluster.
pub(crate) fn check_creation(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let Some(restore) = &desired.restore else { return };
    let old = old_directories(state);
    if !old.is_empty() {
        let lines = old.iter().map(|(key, path)| format!("\n  {path} on {}", desired.label(key)));
        diagnostics.warning(
            Config::RESTORE,
            format!("Cluster {}: old data will be moved aside", desired.name),
            format!(
                "These directories move to `deleted`, and are kept:{}",
                lines.collect::<String>()
            ),
        );
    }
    let copies = Copies::of(state, &[]);
    let chosen = match restore.source_disk() {
        Some(source) => {
            let fact = state.host(&source.key).and_then(|host| host.copies.as_ref());
            let database = fact.and_then(|fact| find_database(desired, &source, fact).ok());
            let is_source = |copy: &&DataCopy| {
                copy.node() == Some(&source.key)
                    && database.is_some()
                    && copy.database.as_ref() == database
            };
            copies.all.iter().find(is_source).cloned()
        }
        None => selected_backup(view),
    };
    let Some(warning) = chosen.and_then(|chosen| warning(view, &copies, &chosen)) else {
        return;
    };
    diagnostics.push(warning.with_hint(
        "To recover from one of those directories instead, set restore.from = \
         \"disk:<key>@<revision>\".",
    ));
}

fn warning(view: &View, copies: &Copies, chosen: &DataCopy) -> Option<Diagnostic> {
    let (summary, detail) = recovery_warning(copies, chosen)?;
    let warning = Diagnostic::warning(format!("Cluster {}: {summary}", view.desired.name), detail);
    Some(warning.at(Config::RESTORE.member(RestoreConfig::FROM)))
}

fn selected_backup(view: &View) -> Option<DataCopy> {
    let (name, manifest) = view.answers.backup.as_ref()?;
    let revision = match (RecoveryTarget::split(name).1, manifest) {
        (Some(RecoveryTarget::Revision(revision)), _) => Revision::Exact(revision),
        (_, Some(manifest)) => Revision::AtLeast(manifest.revision_at_least),
        (_, None) => Revision::Unknown("it has no manifest".to_owned()),
    };
    let history = manifest.as_ref().map(|manifest| ClusterIdentity::parse(&manifest.cluster_id));
    let own =
        history.filter(|history| history.relative_to(view.desired.identity()) != Relation::Other);
    Some(DataCopy {
        place: Place::Selected,
        label: format!("the backup {name}"),
        incarnation: own.map(|history| history.incarnation),
        revision,
        database: None,
    })
}
