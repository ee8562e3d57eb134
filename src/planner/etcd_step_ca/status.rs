//! The CA's state in one line.

use super::{copies, desired::Desired, names, observed::Observed, root::other_root};
use crate::{drop_in, facts::Fact};

/// `ready`, or what is missing.
pub(super) fn status(desired: &Desired, observed: &Observed) -> String {
    if let Some((summary, _)) = other_root(desired, observed) {
        return summary;
    }
    let called = desired.called(&desired.active);
    match observed.hosts.get(&desired.active) {
        None => format!("{called} was not looked at"),
        // The reason differs each time, and a refresh warns of it.
        Some(Fact::Unknown(_)) => {
            format!("{called} is unreachable{}", successor(desired, observed))
        }
        Some(Fact::Known(host)) => match &host.ca {
            Some(ca) if host.owner.is_some() && !ca.lost.is_empty() => format!(
                "step-ca on {called} will not start again: {} is missing",
                ca.lost.join(", ")
            ),
            Some(ca) if ca.healthy && !ca.trial_error.is_empty() => format!(
                "step-ca on {called} will not start again: {}",
                ca.trial_error
            ),
            Some(ca) if ca.healthy => "ready".to_owned(),
            Some(ca) if ca.present => {
                let unit = host.units.get(&names::unit(desired.instance.as_ref()));
                format!(
                    "step-ca on {called} does not answer{}",
                    drop_in::because(unit)
                )
            }
            _ => format!("there is no CA on {called}"),
        },
    }
}

/// Which node can take the place of the active one.
fn successor(desired: &Desired, observed: &Observed) -> String {
    let source = copies::source(desired, observed);
    source.map_or_else(String::new, |key| {
        let called = desired.called(key);
        format!("; {called} has its keys: set active_node = \"{key}\" and apply")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{bare, config, host, lost, read, seen, stop};

    #[test]
    fn is_ready_when_the_active_node_answers() {
        let desired = read(&config());
        let mut host = host(&desired);
        assert_eq!(status(&desired, &seen(host.clone())), "ready");
        let mut torn = host.clone();
        torn.ca.as_mut().expect("a CA").lost = vec!["/etc/step-ca/x".to_owned()];
        stop(&mut host);
        for (observed, expected) in [
            (seen(host), "step-ca on 1 (10.0.1.10) does not answer"),
            (
                seen(torn),
                "step-ca on 1 (10.0.1.10) will not start again: /etc/step-ca/x is missing",
            ),
            (seen(bare()), "there is no CA on 1 (10.0.1.10)"),
            (lost(), "1 (10.0.1.10) is unreachable"),
            (Observed::default(), "1 (10.0.1.10) was not looked at"),
        ] {
            assert_eq!(status(&desired, &observed), expected);
        }
    }
}
