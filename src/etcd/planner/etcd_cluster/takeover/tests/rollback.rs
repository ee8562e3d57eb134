//! A destroy before and after the members have converged.

use super::*;
use crate::etcd_cluster::fixture::lose;

/// For each diagnostic of a destroy, whether it is an error.
fn destroy(cluster: &Desired, facts: &Observed) -> Vec<bool> {
    cluster.check_destroy(facts).iter().map(model::Diagnostic::is_error).collect()
}

#[test]
fn a_rollback_is_refused_once_a_member_has_converged() {
    let converging = requested(3);
    let adopted = converging.with(|next| next.adoption.converges = false);
    let mut facts = previous_tool(&adopted);
    for node in ["1", "2", "3"] {
        prepare(&adopted, &mut facts, node);
    }
    assert_eq!(destroy(&adopted, &facts).len(), 0);
    take(&adopted, &mut facts, "1");
    assert_eq!(destroy(&adopted, &facts), [true]);
    assert_eq!(destroy(&converging, &facts), [false]);
    assert_eq!(destroy(&desired(3), &facts).len(), 0);
    lose(&mut facts, "3");
    assert_eq!(destroy(&adopted, &facts), [false]);
}

#[test]
fn a_destroy_after_the_cutover_says_that_it_is_no_rollback() {
    let mut joined = desired(3);
    let facts = observed(&joined);
    joined.migration.endpoints = vec!["https://10.0.9.1:2379".to_owned()];
    assert_eq!(destroy(&joined, &facts).len(), 0);
    joined.migration.are_clients_moved = true;
    assert_eq!(destroy(&joined, &facts), [false]);
}
