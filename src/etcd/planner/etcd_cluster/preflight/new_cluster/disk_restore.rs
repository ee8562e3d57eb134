//! Plans a restore from a data directory that has survived its host's installation.

use model::{Diagnostic, Diagnostics};
use planning::text::sentence;

use crate::{
    backup::RestoreConfig,
    etcd_cluster::{
        copies::find_database,
        preflight::{View, backup::too_large},
        spec::{config::Config, restore::DiskSource},
        state::lineage::next_incarnation,
    },
    lifecycle::check::CheckStage,
    units::size,
};

/// Pins the directory by its revision. Returns its location and a description of its data, unless
/// it cannot be restored.
pub fn plan_disk_restore(
    stage: CheckStage,
    source: &DiskSource,
    view: &mut View,
    diagnostics: &mut Diagnostics,
) -> Option<[String; 2]> {
    let desired = &view.desired;
    let name = &desired.name;
    let place = Config::RESTORE.member(RestoreConfig::FROM);
    let key = &source.key;
    let summary = format!("Cluster {name} cannot be restored from {source}");
    if !matches!(stage, CheckStage::PlanCreation | CheckStage::Creation) {
        diagnostics
            .error(
                place,
                summary,
                "That form applies only if no host has the cluster. Nothing was changed.",
            )
            .hint(format!("Run `terraform-provider-etcd doctor {name}`, which prints the steps."));
        return None;
    }
    if !desired.nodes.contains_key(key) {
        diagnostics.error(
            place,
            summary,
            format!("\"{key}\" is not a key of nodes. Nothing was changed."),
        );
        return None;
    }
    let label = desired.label(key);
    let Some(copies) = view.observed.host(key).and_then(|host| host.copies.as_ref()) else {
        let cause = format!("The data on {label} could not be read.");
        if stage == CheckStage::Creation {
            diagnostics.error(place, summary, cause).hint("Nothing was changed. Apply again.");
        } else {
            let summary = format!("The data of {source} cannot be checked yet");
            diagnostics.warning(place, summary, format!("{cause} The apply needs it."));
        }
        return None;
    };
    let found = find_database(desired, source, copies);
    let database =
        match found.and_then(|found| too_large(desired, found.size_bytes).map_or(Ok(found), Err)) {
            Ok(database) => database,
            Err(Diagnostic { cause, hint, .. }) => {
                diagnostics
                    .error(place, summary, format!("{} Nothing was changed.", sentence(&cause)))
                    .hint(hint);
                return None;
            }
        };
    let location = format!("{} on {label}", database.path);
    let detail = format!(
        "Its database has revision {} and a size of {}. Writes that only its log has will be \
         missing, such as those of the last moments before a crash. No backup was compared with \
         it: `terraform-provider-etcd doctor {name}` does that.",
        database.revision,
        size(database.size_bytes),
    );
    if desired.change.predecessor.is_none() {
        diagnostics.warning(
            Config::RESTORE,
            format!("Cluster {name} will get a new ID"),
            "The state does not have the lost cluster. Its clients need new certificates, and its \
             backups start a new history.",
        );
    }
    let pinned = DiskSource { key: key.clone(), revision: Some(database.revision) }.to_string();
    if !desired.id.is_empty() {
        view.desired.incarnation = next_incarnation(&view.desired, &view.observed, 0);
    }
    if let Some(restore) = &mut view.desired.restore {
        restore.from.clone_from(&pinned);
    }
    view.answers.backup = Some((pinned, None));
    Some([location, detail])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{bare, desired, key, observed_as};

    /// The only diagnostic for a restore from `node`, while no host has reported its data.
    fn diagnostic(stage: CheckStage, node: &str) -> Diagnostic {
        let mut view = View::of(desired(3), observed_as(&desired(3), bare));
        let source = DiskSource { key: key(node), revision: None };
        let mut diagnostics = Diagnostics::default();
        plan_disk_restore(stage, &source, &mut view, &mut diagnostics);
        assert_eq!(diagnostics.0.len(), 1, "{diagnostics:?}");
        diagnostics.0.remove(0)
    }

    #[test]
    fn an_existing_cluster_is_not_restored_from_a_disk() {
        for stage in [CheckStage::PlanChange, CheckStage::Change] {
            let found = diagnostic(stage, "1");
            assert!(found.is_error(), "{found:?}");
            assert!(found.cause.contains("only if no host has the cluster"), "{found:?}");
        }
    }

    #[test]
    fn the_disk_must_belong_to_a_configured_node() {
        let found = diagnostic(CheckStage::PlanCreation, "4");
        assert!(found.is_error(), "{found:?}");
        assert!(found.cause.starts_with("\"4\" is not a key of nodes"), "{found:?}");
    }

    #[test]
    fn an_unreadable_disk_is_a_warning_in_the_plan_and_fails_the_apply() {
        for (stage, is_error) in [(CheckStage::PlanCreation, false), (CheckStage::Creation, true)] {
            let found = diagnostic(stage, "1");
            assert_eq!(found.is_error(), is_error, "{found:?}");
            assert!(found.cause.contains("node 1 (10.0.1.11) could not be read"), "{found:?}");
        }
    }
}
