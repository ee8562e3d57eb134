use std::assert_matches;

use expect_test::{Expect, expect};
use formats::{
    backup::{Decryption, NewestPoint, S3},
    pki::serial::Serial,
};
use model::Diagnostics;

use super::*;
use crate::{
    etcd_cluster::{
        Desired,
        fixture::{
            desired, etcd_mut, host_mut, key, lose, lose_data, observed, stop, without_quorum,
        },
        preflight::{View, check},
        spec::{DiskSource, Restore, Restored, trust::Trust},
        state::{lineage::recovering, network::reachability::blocked_ports},
    },
    fixture::bare,
    lifecycle::{check::CheckStage, on_hosts::OnHosts as _},
    observation::{
        facts::{CopiesFact, Dial, FileFact, FileKind},
        observed::Observed,
    },
};

fn database(node: &str, revision: i64) -> DatabaseFact {
    let cluster = desired(3);
    DatabaseFact {
        path: cluster.paths(&key(node)).data,
        revision,
        peer_urls: cluster.nodes.values().map(|node| cluster.peer_url(node)).collect(),
        ..DatabaseFact::default()
    }
}

fn bucket(incarnation: u32, revision: Option<i64>) -> BucketCopy {
    let history = ClusterIdentity { id: &desired(3).id, incarnation }.to_string();
    BucketCopy {
        s3: S3 { bucket: "acme".to_owned(), region: "eu-central-1".to_owned(), ..S3::default() },
        decryption: Decryption::Identity,
        point: Ok(Some(NewestPoint { history, at_s: 1_797_845_400, revision, is_exact: false })),
    }
}

/// Node 1 is left at revision 50, and sees this backup.
fn survivor(is_running: bool, backup: BucketCopy) -> Observed {
    let mut facts = observed(&desired(3));
    without_quorum(&mut facts);
    lose(&mut facts, "2");
    lose(&mut facts, "3");
    etcd_mut(&mut facts, "1").revision = 50.into();
    if !is_running {
        stop(&mut facts, "1");
    }
    let host = host_mut(&mut facts, "1");
    host.changed_ms = 7;
    host.copies = Some(CopiesFact {
        databases: vec![database("1", 50)],
        buckets: vec![backup],
        member_revision: Some(50),
        ..CopiesFact::default()
    });
    facts
}

fn reinstall(facts: &mut Observed, node: &str, database: DatabaseFact) {
    let directory = FileFact { kind: FileKind::Directory, populated: true, ..FileFact::default() };
    let host = host_mut(facts, node);
    *host = bare();
    host.files.insert(database.path.clone(), directory);
    host.copies = Some(CopiesFact { databases: vec![database], ..CopiesFact::default() });
}

/// All hosts are reinstalled, and their disks have these revisions.
fn rebuilt(revisions: [i64; 3]) -> Observed {
    let mut facts = observed(&desired(3));
    for (node, revision) in ["1", "2", "3"].into_iter().zip(revisions) {
        reinstall(&mut facts, node, database(node, revision));
    }
    facts
}

fn advice_for(cluster: &Desired, facts: &Observed, buckets: &[BucketCopy]) -> String {
    Advice::of(&ClusterState::new(cluster, facts), buckets)
        .render("tofu", &|host| format!("ssh {host}"))
}

fn check_advice(facts: &Observed, expected: &Expect) {
    expected.assert_eq(&advice_for(&desired(3), facts, &[]));
}

/// The values of `from` in the printed blocks.
fn sources(advice: &str) -> Vec<&str> {
    let lines = advice.lines().filter(|line| line.trim_start().starts_with("from "));
    lines.filter_map(|line| line.split('"').nth(1)).collect()
}

#[test]
fn a_current_survivor_is_forced() {
    check_advice(
        &survivor(true, bucket(1, Some(40))),
        &expect![[r#"
            Copies of the data:
              the member of node 1 (10.0.1.11), running: incarnation 1, revision 50
              node 2 (10.0.1.12): revision unknown, because the host is unreachable
              node 3 (10.0.1.13): revision unknown, because the host is unreachable
              the latest backup in s3://acme/k8s/, of 2026-12-21T09:30:00Z: incarnation 1, revision 40 or later

            First try to bring back node 2 (10.0.1.12), node 3 (10.0.1.13), which may have newer data than any other copy. Those members may still be serving, behind a network partition. If a host was rebuilt, its data disk may have survived: verify and record its new host key, and run `doctor` again. Continue only if they are permanently lost, and keep them powered off.

            Recover from the member of node 1 (10.0.1.11), running. No current copy has a higher known revision. That proves no order, because "or later" is only a lower bound.
            1. Give nodes 2, 3 new hosts in `nodes`, and record the host keys. Set `forget_unreachable = true` on each client certificate whose host is lost.
            2. Add this block to cluster k8s, in place of any other `restore` block:
                 restore {
                   from       = "member:1"
                   trigger    = "incarnation 1 lost quorum at revision 50"
                   gone_nodes = ["2", "3"]
                 }
            3. Run `tofu apply`.
            4. Remove the block, and apply again."#]],
    );
}

#[test]
fn a_stale_survivor_leaves_and_the_backup_is_restored() {
    check_advice(
        &survivor(true, bucket(1, Some(90))),
        &expect![[r#"
            Copies of the data:
              the member of node 1 (10.0.1.11), running: incarnation 1, revision 50
              node 2 (10.0.1.12): revision unknown, because the host is unreachable
              node 3 (10.0.1.13): revision unknown, because the host is unreachable
              the latest backup in s3://acme/k8s/, of 2026-12-21T09:30:00Z: incarnation 1, revision 90 or later

            First try to bring back node 2 (10.0.1.12), node 3 (10.0.1.13), which may have newer data than any other copy. Those members may still be serving, behind a network partition. If a host was rebuilt, its data disk may have survived: verify and record its new host key, and run `doctor` again. Continue only if they are permanently lost, and keep them powered off.

            Recover from the latest backup in s3://acme/k8s/, of 2026-12-21T09:30:00Z. It is newer than every other current copy that can be read.
            1. Remove the cluster from the hosts that still have it, so that they cannot serve beside the restored one. Their data is moved aside, and their nodes then count as gone, although they keep their hosts:
                 ssh 10.0.1.11 sudo /opt/etcd-node/current/etcd-node leave etcd_cluster/k8s 0123456789abcdef as-of 7
            2. Give nodes 2, 3 new hosts in `nodes`, and record the host keys. Set `forget_unreachable = true` on each client certificate whose host is lost.
            3. Add this block to cluster k8s, in place of any other `restore` block. The bucket's credentials come from the AWS credential chain, and identity.txt holds the private key of one of the schedule's recipients:
                 restore {
                   from       = "latest"
                   gone_nodes = ["1", "2", "3"]
                   identity   = file("identity.txt")

                   s3 {
                     bucket = "acme"
                     region = "eu-central-1"
                   }
                 }
            4. Run `tofu apply`.
            5. Remove the block, and apply again."#]],
    );
}

#[test]
fn the_highest_of_the_surviving_disks_is_restored() {
    check_advice(
        &rebuilt([50, 52, 51]),
        &expect![[r#"
            Copies of the data:
              /var/lib/etcd/etcd-k8s-1 on node 1 (10.0.1.11), unverified, with this cluster's members: incarnation unknown, revision 50 or later
              /var/lib/etcd/etcd-k8s-2 on node 2 (10.0.1.12), unverified, with this cluster's members: incarnation unknown, revision 52 or later
              /var/lib/etcd/etcd-k8s-3 on node 3 (10.0.1.13), unverified, with this cluster's members: incarnation unknown, revision 51 or later

            An unverified directory has survived a reinstallation of its host. Only its member list shows which cluster it belongs to.

            Recover from /var/lib/etcd/etcd-k8s-2 on node 2 (10.0.1.12), unverified, with this cluster's members. No current copy has a higher known revision. That proves no order, because "or later" is only a lower bound. No backup was compared with it: `terraform-provider-etcd recover k8s --bucket BUCKET` lists their revisions.
            1. Add this block to cluster k8s, in place of any other `restore` block:
                 restore {
                   from = "disk:2@52"
                 }
            2. Run `tofu apply`.
            3. Remove the block, and apply again."#]],
    );
}

#[test]
fn the_printed_trigger_has_not_been_used() {
    let used = "incarnation 1 lost its data at revision 0";
    let mut facts = observed(&desired(3));
    for node in ["1", "2", "3"] {
        lose_data(&desired(3), &mut facts, node);
        let mut manifest = facts.manifest(&key(node)).expect("a manifest");
        manifest.earlier_triggers.insert(used.to_owned());
        manifest.restored = Some(Restored {
            trigger: Some(format!("{used} again")),
            backup: "a.db".to_owned(),
            is_done: true,
            ..Restored::default()
        });
        host_mut(&mut facts, node).owner.as_mut().expect("an owner").manifest = manifest.to_json();
    }
    let advice = advice_for(&desired(3), &facts, &[bucket(1, None)]);
    assert!(advice.contains(&format!("\"{used} again again\"")), "{advice}");
}

#[test]
fn two_lower_bounds_prove_no_order() {
    let advice = advice_for(&desired(3), &survivor(false, bucket(1, Some(90))), &[]);
    assert_eq!(sources(&advice), ["latest"]);
    assert!(advice.contains("proves no order") && !advice.contains("is newer"), "{advice}");
}

#[test]
fn a_backup_whose_revision_is_unknown_gets_its_command_and_both_routes() {
    let facts = survivor(true, bucket(1, None));
    let advice = advice_for(&desired(3), &facts, &[]);
    assert_eq!(sources(&advice), ["latest", "member:1"]);
    for words in ["of 2026-12-21T09:30:00Z", "recover k8s --bucket acme --region", "higher than 50"]
    {
        assert!(advice.contains(words), "{advice}");
    }
    let with_controller = advice_for(&desired(3), &facts, &[bucket(1, Some(40))]);
    assert_eq!(sources(&with_controller), ["member:1"]);
}

#[test]
fn the_incarnation_decides_before_the_revision() {
    let later = advice_for(&desired(3), &survivor(true, bucket(2, Some(10))), &[]);
    assert_eq!(sources(&later), ["latest"]);
    let unread = advice_for(&desired(3), &survivor(true, bucket(2, None)), &[]);
    assert_eq!(sources(&unread), ["latest"]);
}

#[test]
fn a_directory_is_offered_only_with_the_states_members_and_never_from_deleted() {
    let mut facts = rebuilt([50, 50, 50]);
    let peer_urls = vec!["https://10.9.9.9:2380".to_owned()];
    reinstall(&mut facts, "1", DatabaseFact { peer_urls, ..database("1", 900) });
    let deleted = DatabaseFact { path: "/var/lib/etcd/deleted/x".to_owned(), ..database("3", 800) };
    host_mut(&mut facts, "3").copies.as_mut().expect("copies").databases.push(deleted);
    let advice = advice_for(&desired(3), &facts, &[]);
    assert_eq!(sources(&advice), ["disk:2@50"]);
    assert!(advice.contains("other members (https://10.9.9.9:2380)"), "{advice}");
    assert!(
        advice.contains("/deleted/x on node 3") && !advice.contains("recovered before"),
        "{advice}"
    );
    let recovered = desired(3).with(|next| next.incarnation = 2);
    assert!(advice_for(&recovered, &facts, &[]).contains("recovered before"));
}

#[test]
fn a_majority_with_data_needs_no_recovery() {
    let mut facts = observed(&desired(3));
    without_quorum(&mut facts);
    stop(&mut facts, "2");
    lose(&mut facts, "3");
    let advice = advice_for(&desired(3), &facts, &[bucket(1, Some(900))]);
    assert!(sources(&advice).is_empty() && advice.contains("No recovery is needed"), "{advice}");
}

#[test]
fn text_from_a_host_stays_text() {
    let mut backup = bucket(1, None);
    backup.s3.endpoint = Some("http://a/${file(b)}\n; rm $(c)".to_owned());
    let advice = advice_for(&desired(3), &survivor(true, backup), &[]);
    assert!(advice.contains(r#""http://a/$${file(b)}\n; rm $(c)""#), "{advice}");
    assert!(advice.contains("--endpoint 'http://a/${file(b)} ; rm $(c)'"), "{advice}");
}

fn with_restore(from: &str, lost: &[&str], trigger: Option<&str>) -> Desired {
    let restore = Restore {
        from: from.to_owned(),
        trigger: trigger.map(str::to_owned),
        lost_nodes: lost.iter().map(ToString::to_string).collect(),
        ..Restore::default()
    };
    desired(3).with(|next| next.restore = Some(restore))
}

fn plan(configured: Desired, facts: &Observed) -> Diagnostics {
    let before = desired(3);
    // A plan has only what the refresh has stored.
    let facts = &Observed::stored(&facts.store());
    let view = View::of(configured.with_previous(&before), facts.clone());
    check(CheckStage::PlanChange, &View { before: Some(before), known: facts.clone(), ..view })
}

fn about_copies(diagnostics: &Diagnostics) -> Vec<String> {
    let own = diagnostics.iter().filter(|diagnostic| diagnostic.detail().contains("revision"));
    own.map(|diagnostic| format!("{}: {}", diagnostic.summary, diagnostic.detail())).collect()
}

#[test]
fn forcing_an_older_copy_warns_with_both_revisions_and_the_other_route() {
    let forced = || with_restore("member:1", &["2", "3"], Some("fire"));
    let diagnostics = plan(forced(), &survivor(true, bucket(1, Some(90))));
    assert!(!diagnostics.has_errors(), "{diagnostics:?}");
    let [warning] = &about_copies(&diagnostics)[..] else { panic!("{diagnostics:?}") };
    assert!(warning.starts_with("Cluster k8s: another copy of the data is newer"), "{warning}");
    assert!(warning.contains("revision 50") && warning.contains("revision 90"), "{warning}");
    assert_eq!(sources(warning), ["latest"]);

    let mut with_deltas = bucket(1, Some(50));
    with_deltas.point.as_mut().expect("listed").as_mut().expect("a point").is_exact = true;
    assert_eq!(about_copies(&plan(forced(), &survivor(true, with_deltas))), [""; 0]);
}

#[test]
fn a_backup_beside_a_survivor_is_refused_with_the_command_that_cleans_it() {
    let mut moved = with_restore("latest", &["1", "2", "3"], None);
    for (key, node) in &mut moved.nodes {
        node.host = format!("10.0.2.{key}");
        node.address = node.host.parse().expect("an address");
    }
    let refusals = about_copies(&plan(moved, &survivor(false, bucket(1, Some(90)))).errors());
    let [refusal] = &refusals[..] else { panic!("{refusals:?}") };
    assert!(refusal.contains("ssh 10.0.1.11 sudo ") && refusal.contains(" as-of 7"), "{refusal}");
}

#[test]
fn the_first_error_names_surviving_disks_also_while_a_host_is_down() {
    let mut facts = rebuilt([50, 52, 51]);
    for is_one_down in [false, true] {
        if is_one_down {
            lose(&mut facts, "3");
        }
        assert!(!check(CheckStage::Read, &View::of(desired(3), facts.clone())).has_errors());
        let errors = about_copies(&plan(desired(3), &facts).errors());
        let [error] = &errors[..] else { panic!("{errors:?}") };
        assert!(error.contains("/var/lib/etcd/etcd-k8s-2 on node 2"), "{error}");
        assert_eq!(sources(error), ["disk:2@52"]);
    }
}

#[test]
fn a_recovery_moves_old_directories_aside_but_a_new_cluster_does_not() {
    let facts = rebuilt([50, 52, 51]);
    let is_refused = |desired: Desired| {
        let errors = check(CheckStage::PlanCreation, &View::of(desired, facts.clone())).errors();
        errors.iter().any(|error| error.summary.contains("is not managed"))
    };
    for from in ["latest", "disk:1"] {
        let recovery =
            recovering(&with_restore(from, &[], None), &desired(3), &Observed::default());
        assert_eq!(old_directories(&ClusterState::new(&recovery, &facts)).len(), 3);
        assert!(!is_refused(recovery), "{from}");
    }
    assert!(is_refused(with_restore("latest", &[], None)) && is_refused(desired(3)));
    assert_eq!(old_directories(&ClusterState::new(&with_restore("latest", &[], None), &facts)), []);
}

#[test]
fn restoring_an_older_disk_warns_with_both_revisions() {
    let recovery =
        recovering(&with_restore("disk:1", &[], None), &desired(3), &Observed::default());
    let diagnostics = check(CheckStage::PlanCreation, &View::of(recovery, rebuilt([50, 52, 50])));
    let [warning] = &about_copies(&diagnostics)[..] else { panic!("{diagnostics:?}") };
    assert!(warning.contains("may be newer") && warning.contains("revision 52"), "{warning}");
}

#[test]
fn a_revision_finds_its_directory_after_that_was_moved_aside() {
    let moved = DatabaseFact { path: "/var/lib/etcd/deleted/x".to_owned(), ..database("1", 50) };
    let copies = CopiesFact { databases: vec![moved.clone()], ..CopiesFact::default() };
    let find = |from| {
        let source = DiskSource::parse(from).expect("that form").expect("valid");
        find_database(&desired(3), &source, &copies)
    };
    assert_eq!(find("disk:1@50"), Ok(&moved));
    for from in ["disk:1", "disk:1@49"] {
        assert!(find(from).expect_err("no such copy").hint.contains("\"disk:1@50\""));
    }
    for invalid in ["disk:", "disk:1@", "disk:1@latest"] {
        assert_matches!(DiskSource::parse(invalid), Some(Err(_)), "{invalid}");
    }
}

#[test]
fn a_forced_cluster_admits_that_no_backup_was_compared() {
    let mut facts = survivor(true, bucket(1, Some(90)));
    host_mut(&mut facts, "1").copies = None;
    let warnings = about_copies(&plan(with_restore("member:1", &["2", "3"], Some("fire")), &facts));
    assert!(warnings.concat().contains("No backup was compared"), "{warnings:?}");
}

#[test]
fn a_higher_directory_in_deleted_is_named_beside_the_advised_copy() {
    let mut facts = rebuilt([50, 50, 50]);
    let moved = DatabaseFact { path: "/var/lib/etcd/deleted/x".to_owned(), ..database("3", 800) };
    host_mut(&mut facts, "3").copies.as_mut().expect("copies").databases.push(moved);
    let advice = advice_for(&desired(3), &facts, &[]);
    assert_eq!(sources(&advice), ["disk:1@50"]);
    assert!(advice.contains("use from = \"disk:3@800\" instead"), "{advice}");
}

#[test]
fn a_block_that_has_stayed_moves_nothing_aside_on_a_later_host() {
    let later =
        with_restore("disk:1", &[], None).with(|next| next.change.new_nodes = vec![key("3")]);
    assert_eq!(old_directories(&ClusterState::new(&later, &rebuilt([50, 52, 51]))), []);
}

#[test]
fn the_plan_agrees_that_a_current_survivor_is_best() {
    let forced = with_restore("member:1", &["2", "3"], Some("fire"));
    let warnings = about_copies(&plan(forced, &survivor(true, bucket(1, Some(40))))).concat();
    assert!(warnings.contains("running: incarnation 1, revision 50"), "{warnings}");
    assert!(!warnings.contains("newer") && sources(&warnings).is_empty(), "{warnings}");
}

#[test]
fn disks_with_an_outdated_member_list_are_still_the_clusters() {
    let mut facts = rebuilt([50, 52, 51]);
    for (node, revision) in [("1", 50), ("2", 52), ("3", 51)] {
        let mut grown = database(node, revision);
        grown.peer_urls.push("https://10.0.1.14:2380".to_owned());
        reinstall(&mut facts, node, grown);
    }
    assert_eq!(sources(&advice_for(&desired(3), &facts, &[bucket(1, Some(40))])), ["disk:2@52"]);
}

#[test]
fn a_higher_copy_of_other_members_is_named_beside_the_advised_backup() {
    let mut facts = observed(&desired(3));
    for node in ["1", "2", "3"] {
        let peer_urls = vec!["https://10.9.9.9:2380".to_owned()];
        reinstall(&mut facts, node, DatabaseFact { peer_urls, ..database(node, 900) });
    }
    let advice = advice_for(&desired(3), &facts, &[bucket(1, Some(40))]);
    assert_eq!(sources(&advice), ["latest"]);
    assert!(advice.contains("Check these first, which have a higher known revision"), "{advice}");
}

#[test]
fn no_disk_is_chosen_while_their_histories_disagree() {
    let mut facts = rebuilt([50, 52, 900]);
    for (node, revision, ids) in [("1", 50, [4, 5, 6]), ("2", 52, [4, 5, 6]), ("3", 900, [1, 2, 3])]
    {
        let disk = DatabaseFact { member_ids: ids.into(), ..database(node, revision) };
        reinstall(&mut facts, node, disk);
    }
    let advice = advice_for(&desired(3), &facts, &[]);
    assert_eq!(sources(&advice), [""; 0]);
    for words in ["The disks disagree", "nodes 1, 2: revision 52", "node 3: revision 900"] {
        assert!(advice.contains(words), "{advice}");
    }
    let later = DatabaseFact { member_ids: [4, 5, 6, 7].into(), ..database("3", 900) };
    reinstall(&mut facts, "3", later);
    assert_eq!(sources(&advice_for(&desired(3), &facts, &[])), ["disk:3@900"]);
}

#[test]
fn the_advice_moves_on_from_a_damaged_copy() {
    let mut facts = rebuilt([50, 52, 51]);
    let error = "the database is corrupt".to_owned();
    reinstall(&mut facts, "2", DatabaseFact { error, ..database("2", 52) });
    assert_eq!(sources(&advice_for(&desired(3), &facts, &[bucket(1, Some(40))])), ["disk:3@51"]);
}

#[test]
fn a_member_whose_log_is_damaged_is_recovered_from_its_database() {
    let mut facts = survivor(false, bucket(1, Some(40)));
    let copies = host_mut(&mut facts, "1").copies.as_mut().expect("copies");
    copies.databases[0].log_error = "a record is corrupt".to_owned();
    assert_eq!(sources(&advice_for(&desired(3), &facts, &[])), ["disk:1@50"]);
}

#[test]
fn a_directory_that_was_moved_aside_stays_current_until_a_later_backup() {
    let advised = |modified_ms| {
        let mut facts = observed(&desired(3));
        for node in ["1", "2", "3"] {
            let path = "/var/lib/etcd/deleted/x".to_owned();
            let moved = DatabaseFact { path, modified_ms: Some(modified_ms), ..database(node, 50) };
            reinstall(&mut facts, node, moved);
        }
        sources(&advice_for(&desired(3), &facts, &[bucket(1, Some(40))])).concat()
    };
    assert_eq!([advised(1_797_845_401_000), advised(1_797_845_399_000)], ["disk:1@50", "latest"]);
}

#[test]
fn the_revocations_on_any_surviving_disk_are_kept() {
    let mut facts = rebuilt([50, 52, 51]);
    for (node, serial) in [("1", 7), ("3", 8)] {
        host_mut(&mut facts, node).copies.as_mut().expect("copies").revoked =
            Some([Serial::from(serial)].into());
    }
    assert_eq!(facts.revoked(), [7, 8].map(Serial::from).into());
}

#[test]
fn under_take_over_the_lost_nodes_leave_until_the_takeover_has_ended() {
    let adopted = desired(3).with(|next| next.trust = Trust::PreviousTool);
    let advice = advice_for(&adopted, &survivor(true, bucket(1, Some(40))), &[]);
    assert!(advice.contains("1. Remove nodes 2, 3 from `nodes`"), "{advice}");
    assert!(advice.contains("remove `take_over`") && !advice.contains("new hosts in"), "{advice}");
    let advice = advice_for(&adopted, &survivor(true, bucket(1, Some(90))), &[]);
    assert!(advice.contains("Remove `take_over`") && advice.contains("new hosts in"), "{advice}");
}

#[test]
fn a_lost_client_address_is_corrected_before_the_apply_and_blames_no_firewall() {
    let cluster = desired(3).with(|next| {
        let node = next.nodes.get_mut(&key("2")).expect("a node");
        node.client_address = Some([10, 88, 0, 2].into());
        node.client_advertise = Some("10.88.0.2".to_owned());
    });
    let mut facts = observed(&cluster);
    host_mut(&mut facts, "2").addresses = vec!["10.0.1.12".to_owned()];
    let no_route = Dial::Unreachable("Network is unreachable".to_owned());
    host_mut(&mut facts, "1").dials.to_mut().insert("10.88.0.2:2379".to_owned(), no_route);
    stop(&mut facts, "2");
    without_quorum(&mut facts);
    let advice = advice_for(&cluster, &facts, &[]);
    assert!(advice.contains("1. Give the host of node 2 (10.0.1.12) its address"), "{advice}");
    assert_eq!(blocked_ports(&ClusterState::new(&cluster, &facts)), [""; 0]);
}
