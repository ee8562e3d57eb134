//! Detects hosts that resolve their advertised name to a loopback address. Debian's installer maps
//! the hostname to 127.0.1.1, where no member listens.

use crate::{
    config::{address, node::NodeConfig},
    etcd_cluster::state::cluster::ClusterState,
    problem::{Problem, ProblemKind},
};

/// The members that clients on the same host cannot reach by their advertised name.
pub(crate) fn problems(state: &ClusterState<'_>) -> Vec<Problem> {
    let mut found = Vec::new();
    for (key, node) in &state.desired.nodes {
        let name = node.name_for_clients();
        let mapped = state
            .host(key)
            .and_then(|host| host.loopback_names.observed()?.get(&name.to_ascii_lowercase()));
        let Some(mapped) = mapped.filter(|to| **to != address::loopback(node.address).to_string())
        else {
            continue;
        };
        let has_own = node.client_advertise.is_some();
        let attribute = if has_own { NodeConfig::CLIENT_ADVERTISE } else { NodeConfig::ADVERTISE };
        let text = format!("{name} resolves to {mapped} on {}", node.host);
        let problem = Problem::new(ProblemKind::NameResolution, &text)
            .summary(text)
            .at(NodeConfig::path(key.as_str(), attribute))
            .detail(format!(
                "The host's /etc/hosts maps the name to an address that the member does not \
                     listen on, so local clients cannot connect to {}.",
                state.desired.client_url(node)
            ))
            .hint(format!(
                "In /etc/hosts on {}, map {name} to {}.",
                node.host,
                node.address_for_clients()
            ));
        found.push(problem);
    }
    found
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use expect_test::expect;
    use model::Diagnostics;

    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{bare, config, host_mut, key, observed, read, warned},
            preflight::new_cluster::admission::admit,
        },
        observation::observed::Observed,
    };

    #[test]
    fn warns_about_a_name_mapped_to_loopback_before_and_after_creation() {
        let mut config = config(1);
        let node = config.common.nodes.get_mut("1").expect("a node");
        node.advertise = Some("DB1.example".to_owned());
        let desired = read(&config);
        let mut facts = observed(&desired);
        let map = |facts: &mut Observed, to: &str| {
            let names = [("db1.example".to_owned(), to.to_owned())];
            host_mut(facts, "1").loopback_names.to_mut().extend(names);
        };
        map(&mut facts, "127.0.1.1");
        expect![[r#"
            DB1.example resolves to 127.0.1.1 on 10.0.1.11
            The host's /etc/hosts maps the name to an address that the member does not listen on, so local clients cannot connect to https://DB1.example:2379.
            Hint: In /etc/hosts on 10.0.1.11, map DB1.example to 10.0.1.11."#]].assert_eq(&warned(&desired, &facts));
        let mut before = observed(&desired);
        *host_mut(&mut before, "1") = bare(&desired, &key("1"));
        map(&mut before, "127.0.1.1");
        let mut diagnostics = Diagnostics::default();
        admit(&ClusterState::new(&desired, &before), None, &mut diagnostics);
        assert_eq!(diagnostics.0.len(), 1, "{diagnostics:?}");
        // The member does listen on this address.
        map(&mut facts, "127.0.0.1");
        assert_eq!(warned(&desired, &facts), "");
    }
}
