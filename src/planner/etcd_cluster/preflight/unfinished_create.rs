//! A creation that was begun, and is resumed, perhaps under another configuration.

use formats::role::is_scope;

use crate::{etcd_cluster::change::Desired, observation::observed::Observed, problem::Problems};

/// Refuses to go on with other members than those that were started: what has data is changed by updates
/// alone, which know what may follow on what. `id` is the uid of the creation that was begun.
pub(crate) fn check_unfinished_create(
    desired: &Desired,
    observed: &Observed,
    id: Option<&str>,
    problems: &mut Problems,
) {
    let started = desired.nodes.keys().find_map(|key| {
        let manifest = observed.manifest(key)?;
        let has_data = observed.has_data(desired, key);
        let is_it = Some(manifest.id.as_str()) == id;
        (is_it && (has_data || manifest.bootstrapped)).then_some((key, manifest))
    });
    let Some((key, manifest)) = started else {
        return;
    };
    let called = desired.called(key);
    let version = desired.version.to_string();
    for (attribute, is, should, way) in [
        (
            "version",
            &manifest.version,
            &version,
            format!("set version = \"{}\"", manifest.version),
        ),
        (
            "issuer",
            &manifest.issuer,
            &desired.issuer.name.to_string(),
            format!("set issuer to the CA {}", manifest.issuer),
        ),
    ] {
        if is != should {
            problems.error(
                &[attribute],
                format!(
                    "An unfinished creation of cluster {} used other settings",
                    desired.name
                ),
                format!(
                    "The member on {called} was started with {attribute} {is}, but the \
                     configuration has {should}. Nothing was changed.\nHint: To finish creating \
                     the cluster, {way} and apply. Make the change afterwards."
                ),
            );
        }
    }
}

/// The cluster under the uid of its creation. Its certificates get names that no other one ever had; a creation
/// that is resumed keeps those that it began with, or its members would refuse each other.
pub(crate) fn identified(desired: &Desired, observed: &Observed, id: String) -> Desired {
    let mut manifests = desired
        .nodes
        .keys()
        .filter_map(|key| observed.manifest(key));
    let begun = manifests.find(|manifest| manifest.id == id);
    let certificate_scope = if let Some(manifest) = begun {
        manifest.certificate_scope
    } else {
        // Clients of the cluster that the data is from get in.
        let restored = desired
            .restore
            .as_ref()
            .and_then(|restore| restore.scope.clone());
        restored.or_else(|| Some(id.clone()))
    };
    desired.with(|next| {
        next.id = id;
        next.certificate_scope = certificate_scope.filter(|scope| is_scope(scope));
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{bare, desired, host_mut, key, observed};

    fn places(change: impl Fn(&mut Desired, &mut Observed)) -> Vec<String> {
        let mut wanted = desired(3);
        let mut seen = observed(&wanted);
        let id = wanted.id.clone();
        change(&mut wanted, &mut seen);
        let mut problems = Problems::default();
        check_unfinished_create(&wanted, &seen, Some(&id), &mut problems);
        problems
            .0
            .iter()
            .map(|problem| problem.place.join("."))
            .collect()
    }

    #[test]
    fn a_creation_keeps_the_names_that_its_certificates_began_with() {
        let wanted = desired(3);
        let id = wanted.id.clone();
        let scope = |seen: &Observed, id: &str| {
            let made = identified(&wanted, seen, id.to_owned());
            assert_eq!(made.id, id);
            made.spec.certificate_scope
        };
        assert_eq!(scope(&Observed::default(), &id), Some(id.clone()));
        // An older build began it.
        assert_eq!(scope(&observed(&wanted), &id), None);
        let scoped = identified(&wanted, &Observed::default(), id.clone());
        let mut seen = observed(&scoped);
        *host_mut(&mut seen, "1") = bare(&scoped, &key("1"));
        assert_eq!(scope(&seen, &id), Some(id));
        // What is left of another one says nothing.
        let other = "fedcba9876543210";
        assert_eq!(scope(&seen, other).as_deref(), Some(other));
    }

    #[test]
    fn members_that_were_started_stay_as_they_are() {
        let newer = |wanted: &mut Desired| wanted.version.patch += 1;
        assert_eq!(places(|_, _| {}), [""; 0]);
        assert_eq!(places(|wanted, _| newer(wanted)), ["version"]);
        let other = |wanted: &mut Desired| {
            wanted.issuer.name = crate::name::Name::parse("other").expect("a name");
        };
        assert_eq!(places(|wanted, _| other(wanted)), ["issuer"]);
        // One host is enough to know it, and what was not started yet may be anything.
        let only_third = |wanted: &mut Desired, seen: &mut Observed| {
            newer(wanted);
            for node in ["1", "2"] {
                *host_mut(seen, node) = bare(wanted, &key(node));
            }
        };
        assert_eq!(places(only_third), ["version"]);
        let unstarted = |wanted: &mut Desired, seen: &mut Observed| {
            only_third(wanted, seen);
            *host_mut(seen, "3") = bare(wanted, &key("3"));
        };
        assert_eq!(places(unstarted), [""; 0]);
        // Another cluster of the name is told elsewhere.
        let foreign = |wanted: &mut Desired, seen: &mut Observed| {
            newer(wanted);
            for node in ["1", "2", "3"] {
                let owner = host_mut(seen, node).owner.as_mut().expect("an owner");
                owner.manifest = owner.manifest.replace(&wanted.id, "another");
            }
        };
        assert_eq!(places(foreign), [""; 0]);
    }
}
