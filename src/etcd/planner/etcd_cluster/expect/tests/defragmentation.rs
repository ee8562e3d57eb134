//! Defragmentations that become due once members are back.

use formats::etcd::alarm::Alarm;

use crate::{
    etcd_cluster::{
        fixture::{
            desired, etcd_mut, host_mut, id, key, lose, lose_data, observed, plan, silence, stop,
        },
        step::Step,
    },
    observation::observed::Observed,
};

/// The nodes that the plan defragments once `fault` has hit node 3. The sizes are in MiB.
fn defragmented(sizes: [u64; 3], raiser: Option<&str>, fault: fn(&mut Observed)) -> String {
    let mut facts = observed(&desired(3));
    for (node, size) in ["1", "2", "3"].into_iter().zip(sizes) {
        let etcd = etcd_mut(&mut facts, node);
        etcd.alarms.extend(raiser.map(|node| (id(&key(node)), Alarm::NoSpace)));
        (etcd.database_size_bytes, etcd.database_used_bytes) = (size << 20, 100 << 20);
        let data = desired(3).paths(&key(node)).data;
        let directory = host_mut(&mut facts, node).files.get_mut(&data).expect("a directory");
        directory.database_bytes = Some(size << 20);
    }
    fault(&mut facts);
    let plan = plan(&desired(3), &facts);
    let is_defragmentation = |step: &&Step| matches!(step, Step::Defragment { .. });
    let steps = plan.steps.iter().filter(is_defragmentation);
    let mut nodes: Vec<_> = steps.filter_map(Step::node).map(ToString::to_string).collect();
    nodes.sort();
    nodes.join(" ")
}

const RECOVERABLE: [fn(&mut Observed); 3] = [
    |facts| stop(facts, "3"),
    |facts| silence(facts, "3"),
    |facts| lose_data(&desired(3), facts, "3"),
];

#[test]
fn announces_all_members_with_or_without_an_alarm() {
    for fault in RECOVERABLE {
        assert_eq!(defragmented([2040; 3], Some("2"), fault), "1 2 3");
        assert_eq!(defragmented([2040; 3], None, fault), "1 2 3");
    }
}

#[test]
fn announces_a_stopped_member_whose_own_file_is_nearly_full() {
    for raiser in [Some("3"), None] {
        assert_eq!(defragmented([100, 100, 2040], raiser, |facts| stop(facts, "3")), "3");
    }
    assert_eq!(defragmented([2040, 2040, 100], None, |facts| stop(facts, "3")), "1 2");
}

#[test]
fn a_new_member_is_judged_by_the_file_that_it_receives() {
    let wipe = |facts: &mut _| lose_data(&desired(3), facts, "3");
    assert_eq!(defragmented([100, 100, 2040], Some("3"), wipe), "");
}

#[test]
fn announces_all_members_if_a_stopped_one_moves_its_data() {
    let mut facts = observed(&desired(3));
    for node in ["1", "2"] {
        let etcd = etcd_mut(&mut facts, node);
        (etcd.database_size_bytes, etcd.database_used_bytes) = (2040 << 20, 100 << 20);
    }
    stop(&mut facts, "3");
    let moved = desired(3).with(|next| next.disks.data = "/srv/data".to_owned());
    let steps = plan(&moved, &facts).steps;
    assert_eq!(steps.iter().filter(|step| matches!(step, Step::Defragment { .. })).count(), 3);
}

#[test]
fn announces_nothing_if_the_databases_have_room() {
    for fault in RECOVERABLE {
        assert_eq!(defragmented([100; 3], None, fault), "");
    }
}

#[test]
fn announces_nothing_while_a_host_is_unreachable() {
    assert_eq!(defragmented([2040; 3], None, |facts| lose(facts, "3")), "");
}
