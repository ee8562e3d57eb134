//! The `status` of a CA.

use model::Problem;

use super::{copies, desired::Desired, names, observed::Observed, root::other_root};
use crate::{host::drop_in, observation::facts::Fact};

/// `ready`, or what is wrong.
pub(super) fn status(desired: &Desired, observed: &Observed) -> String {
    if let Some(Problem { summary, .. }) = other_root(desired, observed) {
        return summary;
    }
    let label = desired.label(&desired.active);
    match observed.hosts.get(&desired.active) {
        None => format!("{label} was not observed"),
        // The reason changes from run to run, and the refresh reports it in a warning.
        Some(Fact::Unknown(_)) => {
            format!("{label} is unreachable{}", successor(desired, observed))
        }
        Some(Fact::Known(host)) => match &host.ca {
            Some(ca) if host.owner.is_some() && !ca.lost.is_empty() => format!(
                "step-ca on {label} will not start again: {} is missing",
                ca.lost.join(", ")
            ),
            Some(ca) if ca.healthy && !ca.trial_error.is_empty() => {
                format!("step-ca on {label} will not start again: {}", ca.trial_error)
            }
            Some(ca) if ca.healthy => "ready".to_owned(),
            Some(ca) if ca.present => {
                let unit = host.units.get(&names::unit(desired.instance.as_ref()));
                format!("step-ca on {label} is not responding{}", drop_in::because(unit))
            }
            _ => format!("there is no CA on {label}"),
        },
    }
}

/// A hint that names the standby that can replace the active node.
fn successor(desired: &Desired, observed: &Observed) -> String {
    let source = copies::source(desired, observed);
    source.map_or_else(String::new, |key| {
        let label = desired.label(key);
        format!("; {label} has its keys: set active_node = \"{key}\" and apply")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{bare, config, host, lost, observation_of, read, stop};

    #[test]
    fn is_ready_when_the_active_node_answers() {
        let desired = read(&config());
        let mut host = host(&desired);
        assert_eq!(status(&desired, &observation_of(host.clone())), "ready");
        let mut torn = host.clone();
        torn.ca.as_mut().expect("a CA").lost = vec!["/etc/step-ca/x".to_owned()];
        stop(&mut host);
        for (observed, expected) in [
            (observation_of(host), "step-ca on node 1 (10.0.1.10) is not responding"),
            (
                observation_of(torn),
                "step-ca on node 1 (10.0.1.10) will not start again: /etc/step-ca/x is missing",
            ),
            (observation_of(bare()), "there is no CA on node 1 (10.0.1.10)"),
            (lost(), "node 1 (10.0.1.10) is unreachable"),
            (Observed::default(), "node 1 (10.0.1.10) was not observed"),
        ] {
            assert_eq!(status(&desired, &observed), expected);
        }
    }
}
