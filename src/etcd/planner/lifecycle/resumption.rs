//! The messages about a creation that has failed, and may hold data.

use model::Diagnostics;
use planning::text::ADDRESS;

use crate::{
    config::common::Common,
    lifecycle::{
        creation::{announce, import_hint},
        on_hosts::{OnHosts, titled},
    },
    observation::facts::JournalFact,
};

/// What to do after a creation has failed that may hold data. `recorded` has the nodes that its
/// hosts record.
pub fn failure_hint<D: OnHosts>(recorded: &Common) -> String {
    let hosts: Vec<&str> = recorded.nodes.values().map(|node| node.host.as_str()).collect();
    format!(
        "The {} may hold data, and stays on its hosts. It is not in the state yet. Correct the \
         cause, or give the failed node another host, and apply again to complete it.\nTo destroy \
         it instead, which also rolls back a takeover or a migration, first import it:\n  tofu \
         import ADDRESS {}@{}\nLeave out any host that is down. {ADDRESS}",
        D::WHAT,
        recorded.name.or_default(),
        hosts.join(",")
    )
}

/// Announces that the creation in `journal` is resumed, or refuses if another state has started it.
pub fn check_resumption<D: OnHosts>(
    desired: &D,
    journal: &JournalFact,
    state_name: &str,
) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    let name = desired.name();
    if journal.state_name.is_empty() || journal.state_name == state_name {
        announce(D::WHAT, name, journal, &mut diagnostics);
        return diagnostics;
    }
    diagnostics
        .error(
            Common::NAME,
            format!("{} is being created for another state", titled::<D>(name.as_str())),
            format!(
                "An apply by {} with state_name = {:?} has started it, and it may hold data. \
                 Nothing was changed.",
                journal.by, journal.state_name
            ),
        )
        .hint(format!(
            "Apply that configuration again to complete it. If it belongs in this state: {}",
            import_hint(name, desired.nodes().values().map(|node| node.host.as_str()))
        ));
    diagnostics
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::desired;

    #[test]
    fn only_another_named_state_is_refused() {
        for (started_by, own, is_refused) in
            [("a", "a", false), ("", "b", false), ("a", "b", true), ("a", "", true)]
        {
            let journal = JournalFact { state_name: started_by.to_owned(), ..Default::default() };
            assert_eq!(check_resumption(&desired(3), &journal, own).has_errors(), is_refused);
        }
    }
}
