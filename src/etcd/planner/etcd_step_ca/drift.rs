//! The drift of a CA.

use model::Problem;

use super::{
    desired::Desired,
    findings::{Finding, findings},
    observed::Observed,
    root::other_root,
};

/// The sorted differences on the observed hosts, one sentence each.
pub(super) fn drift(desired: &Desired, observed: &Observed) -> Vec<String> {
    // With a different root, the rest of the CA is not ours either.
    if let Some(Problem { summary, .. }) = other_root(desired, observed) {
        return vec![summary];
    }
    let mut sentences = Vec::new();
    for key in desired.nodes.keys() {
        let found = findings(desired, observed, key).into_iter().filter_map(Finding::into_drift);
        sentences.extend(found.map(|sentence| format!("{}: {sentence}", desired.label(key))));
    }
    sentences.sort();
    sentences.dedup();
    sentences
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{config, host, lost, observation_of, read, stop};

    #[test]
    fn reports_nothing_after_an_apply_or_for_an_unreachable_host() {
        let desired = read(&config());
        assert_eq!(drift(&desired, &observation_of(host(&desired))), Vec::<String>::new());
        assert_eq!(drift(&desired, &lost()), Vec::<String>::new());
    }

    #[test]
    fn is_sorted_and_does_not_depend_on_the_time() {
        let desired = read(&config());
        let mut host = host(&desired);
        stop(&mut host);
        host.files.clear();
        let mut later = host.clone();
        later.now_ms += 3_600_000;
        let drift = |host| drift(&desired, &observation_of(host));
        assert!(drift(host.clone()).is_sorted());
        assert!(drift(host.clone()).len() > 3);
        assert_eq!(drift(host), drift(later));
    }
}
