//! Which changes of an existing CA are refused at plan.

use super::desired::Desired;
use crate::{on_hosts::OnHosts as _, problem::Problems};

/// Changes of an existing CA that this release does not do.
pub(super) fn refuse(prior: &Desired, wanted: &Desired, problems: &mut Problems) {
    for (attribute, is, should) in [
        ("name", prior.name.to_string(), wanted.name.to_string()),
        (
            "instance",
            prior
                .instance
                .as_ref()
                .map(ToString::to_string)
                .unwrap_or_default(),
            wanted
                .instance
                .as_ref()
                .map(ToString::to_string)
                .unwrap_or_default(),
        ),
        ("port", prior.port.to_string(), wanted.port.to_string()),
        (
            "provisioner_name",
            prior.provisioner.clone(),
            wanted.provisioner.clone(),
        ),
    ] {
        if is != should {
            problems.error(
                &[attribute],
                format!("{attribute} cannot change"),
                format!(
                    "It is \"{is}\" and would be \"{should}\". Every certificate and every renewal \
                     depends on it. Nothing was changed."
                ),
            );
        }
    }
    if prior.leaving(wanted).len() == prior.nodes.len() {
        problems.error(
            &["nodes"],
            "The CA cannot move in one step",
            "No node would stay on its host, and the keys are there alone. Add the new host to nodes and apply: the \
             keys are copied. Then name it in active_node, and leave the former ones out. Nothing was changed.",
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_step_ca::{
            Config,
            fixture::{config, read},
        },
        node::NodeConfig,
        problem::Problem,
    };

    fn check(change: impl Fn(&mut Config)) -> Vec<String> {
        let mut other = config();
        change(&mut other);
        let mut problems = Problems::default();
        refuse(&read(&config()), &read(&other), &mut problems);
        let line = |problem: Problem| {
            assert!(problem.is_error && problem.detail.ends_with("Nothing was changed."));
            format!("{}: {}", problem.place.join("."), problem.summary)
        };
        problems.0.into_iter().map(line).collect()
    }

    #[test]
    fn refuses_what_certificates_depend_on() {
        let name = check(|config| config.name = "other".to_owned());
        assert_eq!(name, ["name: name cannot change"]);
        let instance = check(|config| config.instance = Some("b".to_owned()));
        assert_eq!(instance, ["instance: instance cannot change"]);
        let port = check(|config| config.port = Some(9001));
        assert_eq!(port, ["port: port cannot change"]);
        let provisioner = check(|config| config.provisioner = Some("p".to_owned()));
        assert_eq!(
            provisioner,
            ["provisioner_name: provisioner_name cannot change"]
        );
        let moved = check(|config| {
            config.nodes.get_mut("1").expect("a node").host = "10.0.1.20".to_owned();
        });
        assert_eq!(moved, ["nodes: The CA cannot move in one step"]);
    }

    #[test]
    fn nodes_come_and_go_while_one_has_the_keys() {
        let two = check(|config| {
            let node = NodeConfig {
                host: "10.0.1.20".to_owned(),
                ..NodeConfig::default()
            };
            config.nodes.insert("2".to_owned(), node);
            config.active_node = "2".to_owned();
        });
        assert_eq!(two, Vec::<String>::new());
    }

    #[test]
    fn lets_lifetimes_and_names_change() {
        let harmless = check(|config| {
            config.default_lifetime = Some("24h".to_owned());
            let node = config.nodes.get_mut("1").expect("a node");
            node.server_sans = vec!["ca.example".to_owned()];
            node.address = Some("10.0.1.10".to_owned());
            node.host = "ca1.example".to_owned();
        });
        assert_eq!(harmless, Vec::<String>::new());
    }
}
