//! Changes to an existing CA that the plan rejects or warns about.

use model::Diagnostics;

use super::{config::Config, copies, desired::View};
use crate::{config::common::Common, lifecycle::on_hosts::OnHostsExt as _};

/// Rejects changes to immutable attributes, and a change that would leave no node with the keys.
pub(super) fn refuse(view: &View, diagnostics: &mut Diagnostics) {
    let View { before: Some(prior), desired, known, .. } = view else { return };
    for (attribute, current, configured) in [
        (Common::NAME, prior.name.to_string(), desired.name.to_string()),
        (
            Config::INSTANCE,
            prior.instance.as_ref().map_or_default(ToString::to_string),
            desired.instance.as_ref().map_or_default(ToString::to_string),
        ),
        (
            Config::CERTIFICATE_DOMAIN,
            prior.certificate_domain.clone().unwrap_or_default(),
            desired.certificate_domain.clone().unwrap_or_default(),
        ),
        (Config::PORT, prior.port.to_string(), desired.port.to_string()),
        (Config::PROVISIONER_NAME, prior.provisioner.clone(), desired.provisioner.clone()),
    ] {
        if current != configured {
            diagnostics.error(
                attribute,
                format!("{attribute} cannot be changed"),
                format!(
                    "The plan would change it from \"{current}\" to \"{configured}\", but all \
                     certificates and renewals depend on it. Nothing was changed."
                ),
            );
        }
    }
    let is_restored = desired.restore.is_some() && copies::source(prior, known).is_none();
    if prior.leaving(desired).len() == prior.nodes.len() && !is_restored {
        diagnostics.error(
            Common::NODES,
            "The CA cannot move in one apply",
            "This change would remove every host that has the CA's keys. First add the new host \
             to nodes and apply, which copies the keys. Then set active_node to it and remove the \
             old nodes. If those hosts are lost, add a restore block instead. A host that only \
             has a new address is recognized once it can be observed there. Nothing was changed.",
        );
    }
}

/// Warns about each removed node whose copy of the keys the apply may be unable to delete.
pub(super) fn warn_of_abandoned_keys(view: &View, diagnostics: &mut Diagnostics) {
    let Some(prior) = &view.before else { return };
    for key in view.leaving_unobserved().keys() {
        let summary = format!("CA {}: its keys may stay on {}", prior.name, prior.label(key));
        let detail = "If that host is still unreachable, the apply cannot remove them. Read access \
                      to its disk is enough to issue certificates that the CA's clusters accept.";
        diagnostics.warning(Common::NODES, summary, detail).hint(
            "Erase that disk. If you cannot, follow \"Rotate the CA\" in the guide \
             \"Certificates\" after this apply.",
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        config::node::NodeConfig,
        etcd_step_ca::{
            Config, Observed,
            fixture::{config, read},
        },
        lifecycle::on_hosts::departures,
        name::NodeKey,
        observation::facts::{Fact, HostFacts},
    };
    use model::Diagnostic;

    fn check(change: impl Fn(&mut Config)) -> Vec<String> {
        let mut other = config();
        change(&mut other);
        let mut diagnostics = Diagnostics::default();
        let view = View::of(read(&other), Observed::default());
        refuse(&View { before: Some(read(&config())), ..view }, &mut diagnostics);
        let line = |diagnostic: Diagnostic| {
            assert!(diagnostic.is_error() && diagnostic.detail().ends_with("Nothing was changed."));
            format!("{}: {}", diagnostic.path.dotted(), diagnostic.summary)
        };
        diagnostics.0.into_iter().map(line).collect()
    }

    #[test]
    fn a_leaving_key_is_erased_only_if_another_node_has_signed_with_it() {
        use crate::observation::facts::{CaFact, CheckResult};
        let root = formats::pki::ca::Part::RootKey.key();
        let host = |part: &str, hash: &str, root_key| {
            let parts = [(part.to_owned(), hash.to_owned())].into();
            let ca = CaFact { parts, root_key, signing: CheckResult::Passed, ..CaFact::default() };
            HostFacts { ca: Some(ca), ..HostFacts::default() }
        };
        let is_erased = |leaving: &HostFacts, remaining| {
            let remaining = [(NodeKey::parse("1").expect("a key"), Fact::Known(remaining))];
            copies::is_redundant(leaving, &Observed::of(remaining.into()))
        };
        let standby = host(root, "a", CheckResult::Passed);
        assert!(is_erased(&standby, standby.clone()));
        assert!(!is_erased(&standby, host(root, "b", CheckResult::Passed)));
        assert!(!is_erased(&standby, host(root, "a", CheckResult::Failed("damaged".to_owned()))));
        let without_root = host("intermediate", "c", CheckResult::NotRun);
        assert!(!is_erased(&standby, without_root.clone()));
        assert!(is_erased(&without_root, without_root.clone()));
        assert!(!is_erased(&without_root, host("intermediate", "d", CheckResult::NotRun)));
    }

    #[test]
    fn refuses_changes_that_certificates_depend_on() {
        let name = check(|config| config.common.name = "other".into());
        assert_eq!(name, ["name: name cannot be changed"]);
        let instance = check(|config| config.instance = "b".into());
        assert_eq!(instance, ["instance: instance cannot be changed"]);
        let port = check(|config| config.port = 9001.into());
        assert_eq!(port, ["port: port cannot be changed"]);
        let provisioner = check(|config| config.provisioner_name = "p".into());
        assert_eq!(provisioner, ["provisioner_name: provisioner_name cannot be changed"]);
        let moved = check(|config| {
            config.common.nodes.get_mut("1").expect("a node").host = "10.0.1.20".to_owned();
        });
        assert_eq!(moved, ["nodes: The CA cannot move in one apply"]);
    }

    #[test]
    fn allows_node_changes_while_one_node_keeps_the_keys() {
        let two = check(|config| {
            let node = NodeConfig { host: "10.0.1.20".to_owned(), ..NodeConfig::default() };
            config.common.nodes.insert("2".to_owned(), node);
            config.active_node = "2".into();
        });
        assert_eq!(two, Vec::<String>::new());
    }

    #[test]
    fn replacing_an_unreachable_standby_names_both_hosts_and_the_keys() {
        let with_standby = |host: &str| {
            let mut config = config();
            let node = NodeConfig { host: host.to_owned(), ..NodeConfig::default() };
            config.common.nodes.insert("2".to_owned(), node);
            config.active_node = "1".into();
            read(&config)
        };
        let replace = |standby: Fact<HostFacts>| {
            let view = View {
                before: Some(with_standby("10.0.1.20")),
                known: Observed::of([(NodeKey::parse("2").expect("a key"), standby)].into()),
                ..View::of(with_standby("10.0.1.21"), Observed::default())
            };
            let mut diagnostics = Diagnostics::default();
            warn_of_abandoned_keys(&view, &mut diagnostics);
            let warnings = diagnostics.0.into_iter().map(|diagnostic| diagnostic.summary);
            departures(&view).into_iter().chain(warnings).collect::<Vec<_>>()
        };
        let step = "remove the CA from node 2 (10.0.1.20), which 10.0.1.21 replaces; erase its \
                    keys there once another node has signed with them";
        assert_eq!(replace(Fact::Known(HostFacts::default())), [step]);
        assert_eq!(
            replace(Fact::Unknown("no route to host".to_owned())),
            [
                &format!("{step}; if it is still unreachable, forget it"),
                "CA main: its keys may stay on node 2 (10.0.1.20)"
            ]
        );
    }

    #[test]
    fn allows_changes_of_lifetimes_and_sans() {
        let harmless = check(|config| {
            config.default_lifetime = "24h".into();
            let node = config.common.nodes.get_mut("1").expect("a node");
            node.server_sans = vec!["ca.example".to_owned()];
            node.address = Some("10.0.1.10".to_owned());
            node.host = "ca1.example".to_owned();
        });
        assert_eq!(harmless, Vec::<String>::new());
    }
}
