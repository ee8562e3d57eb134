//! Resuming an unfinished creation, possibly with a different configuration.

use formats::pki::role::is_scope;
use model::Diagnostics;

use crate::etcd_cluster::{change::Desired, spec::config::Config, state::cluster::ClusterState};

/// Refuses to resume creation `id` with a different version or issuer, or with a new restore, once
/// a member has started. Only an update may change a member that has data, because only updates
/// validate the transition.
pub(crate) fn check_unfinished_create(
    state: &ClusterState<'_>,
    id: Option<&str>,
    diagnostics: &mut Diagnostics,
) {
    let desired = state.desired;
    let started = state.nodes().find_map(|key| {
        let manifest = state.manifest(key)?;
        let has_data = state.has_data(key);
        let is_same_creation = Some(manifest.id.as_str()) == id;
        (is_same_creation && (has_data || manifest.bootstrapped)).then_some((key, manifest))
    });
    let Some((key, manifest)) = started else {
        return;
    };
    let label = desired.label(key);
    let summary = format!("An unfinished creation of cluster {} used other settings", desired.name);
    let lacks_backup = manifest.origin.is_none() && state.restore_marks().is_empty();
    if desired.restore.is_some() && lacks_backup {
        diagnostics
            .error(
                Config::RESTORE,
                &summary,
                format!(
                    "The member on {label} was started without a backup, but the configuration \
                     has restore. Nothing was changed."
                ),
            )
            .hint(
                "To finish creating the cluster, remove restore and apply. Then add restore with \
                 a trigger, which replaces the data of all members.",
            );
    }
    let version = desired.version.to_string();
    for (attribute, actual, configured, hint) in [
        (
            Config::VERSION,
            &manifest.version,
            &version,
            format!("set version = \"{}\"", manifest.version),
        ),
        (
            Config::ISSUER,
            &manifest.issuer,
            &desired.issuer.name.to_string(),
            format!("set issuer to the CA {}", manifest.issuer),
        ),
    ] {
        if actual != configured {
            diagnostics
                .error(
                    attribute,
                    &summary,
                    format!(
                        "The member on {label} was started with {attribute} {actual}, but the \
                         configuration has {configured}. Nothing was changed."
                    ),
                )
                .hint(format!(
                    "To finish creating the cluster, {hint} and apply. Make the change afterwards."
                ));
        }
    }
}

/// Assigns the cluster its ID and a unique certificate scope. A resumed creation keeps its original
/// scope, because its members would otherwise reject each other.
pub(crate) fn identified(state: &ClusterState<'_>, id: String) -> Desired {
    let mut manifests = state.nodes().filter_map(|key| state.manifest(key));
    let resumed = manifests.find(|manifest| manifest.id == id);
    let certificate_scope = if let Some(manifest) = resumed {
        manifest.certificate_scope
    } else {
        // Reuse the scope of the backed-up cluster, so that its clients are still accepted.
        let restored = state.desired.restore.as_ref().and_then(|restore| restore.scope.clone());
        restored.or_else(|| Some(id.clone()))
    };
    state.desired.with(|next| {
        next.id = id;
        next.change.predecessor.get_or_insert_default();
        next.certificate_scope = certificate_scope.filter(|scope| is_scope(scope));
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{bare, desired, host_mut, key, observed},
            spec::restore::{Restore, Restored},
        },
        observation::observed::Observed,
    };

    fn places(change: impl Fn(&mut Desired, &mut Observed)) -> Vec<String> {
        let mut configured = desired(3);
        let mut facts = observed(&configured);
        let id = configured.id.clone();
        change(&mut configured, &mut facts);
        let mut diagnostics = Diagnostics::default();
        check_unfinished_create(
            &ClusterState::new(&configured, &facts),
            Some(&id),
            &mut diagnostics,
        );
        diagnostics.0.iter().map(|diagnostic| diagnostic.path.dotted()).collect()
    }

    #[test]
    fn resumed_creation_keeps_its_certificate_scope() {
        let configured = desired(3);
        let id = configured.id.clone();
        let scope = |facts: &Observed, id: &str| {
            let identified_cluster =
                identified(&ClusterState::new(&configured, facts), id.to_owned());
            assert_eq!(identified_cluster.id, id);
            identified_cluster.spec.certificate_scope
        };
        assert_eq!(scope(&Observed::default(), &id), Some(id.clone()));
        // The record of a creation may lack the scope.
        assert_eq!(scope(&observed(&configured), &id), None);
        let scoped = identified(&ClusterState::new(&configured, &Observed::default()), id.clone());
        let mut facts = observed(&scoped);
        *host_mut(&mut facts, "1") = bare(&scoped, &key("1"));
        assert_eq!(scope(&facts, &id), Some(id));
        // Leftovers of another creation are ignored.
        let other = "fedcba9876543210";
        assert_eq!(scope(&facts, other).as_deref(), Some(other));
    }

    #[test]
    fn refuses_a_new_restore_once_a_member_has_started() {
        let add_restore = |desired: &mut Desired| desired.restore = Some(Restore::default());
        assert_eq!(places(|desired, _| add_restore(desired)), ["restore"]);
        let resumed = |desired: &mut Desired, observed: &mut Observed| {
            add_restore(desired);
            let mut manifest = observed.manifest(&key("2")).expect("a manifest");
            manifest.restored = Some(Restored::begin(None, "backup".to_owned(), 0));
            let owner = host_mut(observed, "2").owner.as_mut().expect("an owner");
            owner.manifest = manifest.to_json();
        };
        assert_eq!(places(resumed), [""; 0]);
    }

    #[test]
    fn refuses_another_version_or_issuer_once_a_member_has_started() {
        let newer = |desired: &mut Desired| desired.version.patch += 1;
        assert_eq!(places(|_, _| {}), [""; 0]);
        assert_eq!(places(|desired, _| newer(desired)), ["version"]);
        let other = |desired: &mut Desired| {
            desired.issuer.name = crate::name::Name::parse("other").expect("a name");
        };
        assert_eq!(places(|desired, _| other(desired)), ["issuer"]);
        // One started host is enough. Before any member has started, everything may change.
        let only_third = |desired: &mut Desired, observed: &mut Observed| {
            newer(desired);
            for node in ["1", "2"] {
                *host_mut(observed, node) = bare(desired, &key(node));
            }
        };
        assert_eq!(places(only_third), ["version"]);
        let unstarted = |desired: &mut Desired, observed: &mut Observed| {
            only_third(desired, observed);
            *host_mut(observed, "3") = bare(desired, &key("3"));
        };
        assert_eq!(places(unstarted), [""; 0]);
        // Another cluster with the same name is reported by a different check.
        let external_ca = |desired: &mut Desired, observed: &mut Observed| {
            newer(desired);
            for node in ["1", "2", "3"] {
                let owner = host_mut(observed, node).owner.as_mut().expect("an owner");
                owner.manifest = owner.manifest.replace(&desired.id, "another");
            }
        };
        assert_eq!(places(external_ca), [""; 0]);
    }
}
