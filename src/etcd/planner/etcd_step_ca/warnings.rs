//! Warnings about problems of a CA that no apply can repair.

use model::{Problem, Problems};

use super::{
    desired::{Desired, View},
    names, render,
};
use crate::host::drop_in;

/// One year, which is enough time to move every cluster to another CA.
const SOON_MS: i64 = 365 * 24 * 3_600_000;

/// A parent CA may sign for as little as a year, and signing again needs no rotation.
const SIGN_AGAIN_MS: i64 = 90 * 24 * 3_600_000;

/// The warning that the CA's root or intermediate is expiring.
fn expiry_warning(desired: &Desired, host: &str, what: &str, left_ms: i64) -> Problem {
    let when = if left_ms <= 0 {
        "has expired".to_owned()
    } else {
        format!("expires in {} days", left_ms / (24 * 3_600_000))
    };
    Problem::warning(
        format!("CA {}: its {what} on {host} {when}", desired.name),
        "When it expires, every certificate that it signed becomes invalid and the members reject \
         each other.",
    )
    .with_hint(
        "Before then, create a CA with a different name and set it as the issuer of the clusters. \
         They switch to it without downtime.",
    )
}

/// Collects the warnings for all observed hosts.
pub(super) fn warnings(view: &View, problems: &mut Problems) {
    let View { desired, observed, .. } = view;
    let name = names::unit(desired.instance.as_ref());
    for (key, node) in &desired.nodes {
        let Some(host) = observed.host(key) else {
            continue;
        };
        for (what, not_after_ms) in host.ca.iter().flat_map(|ca| {
            [("intermediate", ca.intermediate_not_after_ms), ("root", ca.root_not_after_ms)]
        }) {
            let left_ms = not_after_ms - host.now_ms;
            let is_signed_by_parent = what == "intermediate"
                && host.ca.as_ref().is_some_and(|ca| {
                    !ca.request_pem.is_empty() && ca.intermediate_fingerprint != ca.root_fingerprint
                });
            let soon_ms = if is_signed_by_parent { SIGN_AGAIN_MS } else { SOON_MS };
            if not_after_ms != 0 && host.now_ms != 0 && left_ms < soon_ms {
                let warning = problems.push(expiry_warning(desired, &node.host, what, left_ms));
                if is_signed_by_parent {
                    "Have intermediate_csr signed again by the parent CA, and set signed_chain to \
                     the result. The key and the root stay the same, and no member restarts."
                        .clone_into(&mut warning.cause);
                    warning.hint.clear();
                }
            }
        }
        let file = host.files.get(&render::file(desired).path);
        if let Some(unit) = host.units.get(&name)
            && let Some(drop_ins) = drop_in::overriding(unit, file)
        {
            let what = format!("CA {}", desired.name);
            problems.push(drop_in::warning(&what, &name, &node.host, unit, &drop_ins));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_step_ca::fixture::{config, host, observation_of, read},
        lifecycle::on_hosts::OnHosts as _,
    };

    #[test]
    fn warns_a_year_before_the_ca_expires() {
        const DAY_MS: i64 = 24 * 3_600_000;
        let desired = read(&config());
        let warn = |days: i64| {
            let mut host = host(&desired);
            host.now_ms = 1_700_000_000_000;
            let ca = host.ca.as_mut().expect("a CA");
            ca.root_not_after_ms = host.now_ms + 4000 * DAY_MS;
            ca.intermediate_not_after_ms = host.now_ms + days * DAY_MS;
            let mut problems = Problems::default();
            warnings(&View::of(desired.clone(), observation_of(host)), &mut problems);
            let summaries = problems.0.into_iter().map(|problem| problem.summary);
            summaries.collect::<Vec<_>>()
        };
        assert_eq!(warn(400), Vec::<String>::new());
        assert_eq!(warn(300), ["CA main: its intermediate on 10.0.1.10 expires in 300 days"]);
        assert_eq!(warn(-1), ["CA main: its intermediate on 10.0.1.10 has expired"]);
    }

    #[test]
    fn an_overriding_drop_in_causes_a_warning_but_no_restart() {
        let desired = read(&config());
        let warn = |host| {
            let mut problems = Problems::default();
            warnings(&View::of(desired.clone(), observation_of(host)), &mut problems);
            problems.0.len()
        };
        let mut host = host(&desired);
        assert_eq!(warn(host.clone()), 0);
        let unit = host.units.get_mut("step-ca.service").expect("a unit");
        unit.drop_ins = vec!["/etc/systemd/system/step-ca.service.d/a.conf".to_owned()];
        unit.exec_start = vec!["/bin/sleep 1000".to_owned()];
        unit.executable_sha256 = "other".to_owned();
        assert_eq!(warn(host.clone()), 1);
        assert_eq!(desired.drift(&observation_of(host)), Vec::<String>::new());
    }
}
