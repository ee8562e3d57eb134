use expect_test::{Expect, expect};

use super::*;
use crate::{
    etcd_cluster::fixture::{NOW_MS, etcd_mut, lose, silence, stop, without_quorum},
    etcd_status::{
        Fleet, Health, Instant, Problem,
        fixture::{authority, cluster, fleet},
    },
    etcd_step_ca::fixture::lost,
    observed::Observed,
};

fn named(name: &str, change: impl Fn(&mut Observed)) -> Cluster {
    Cluster {
        name: name.to_owned(),
        ..cluster(change)
    }
}

fn check(clusters: Vec<Cluster>, expected: &Expect) {
    expected.assert_eq(&table(&fleet(clusters)));
}

#[test]
fn one_look_tells_that_all_is_well() {
    check(
        vec![cluster(|_| {}), named("events", |_| {})],
        &expect![[r#"
            HEALTH  CLUSTER  MEMBERS  LEADER  VERSION  DATABASE     ALARMS  CERTIFICATES  LAST BACKUP  DRIFT
            ready   events   3 of 3   1       3.5.35   21 MiB, 1 %  none    729 days      25 min ago   none
            ready   k8s      3 of 3   1       3.5.35   21 MiB, 1 %  none    729 days      25 min ago   none

            HEALTH  CA    HOST       SERVES  EXPIRES
            ready   main  10.0.1.10  1       3650 days
        "#]],
    );
}

#[test]
fn what_is_wrong_stands_below_with_the_worst_first() {
    let unreachable = named("a", |seen| lose(seen, "2"));
    let stopped = named("b", |seen| stop(seen, "2"));
    let lost = named("c", |seen| {
        stop(seen, "2");
        stop(seen, "3");
        without_quorum(seen);
    });
    let full = named("d", |seen| {
        let id = etcd_mut(seen, "1").member_id;
        for node in ["1", "2", "3"] {
            let etcd = etcd_mut(seen, node);
            etcd.database_size_bytes = 2 << 30;
            etcd.alarms = vec![(id, "NOSPACE".to_owned())];
        }
    });
    let unseen = named("e", |seen| {
        for node in ["1", "2", "3"] {
            lose(seen, node);
        }
    });
    check(
        vec![unreachable, stopped, lost, full, unseen],
        &expect![[r#"
            HEALTH    CLUSTER  MEMBERS  LEADER  VERSION  DATABASE      ALARMS   CERTIFICATES  LAST BACKUP  DRIFT
            warning   a        2 of 3   1       3.5.35   21 MiB, 1 %   none     729 days      25 min ago   none
            warning   b        2 of 3   1       3.5.35   21 MiB, 1 %   none     729 days      25 min ago   1
            critical  c        0 of 3   none    3.5.35   21 MiB, 1 %   none     729 days      25 min ago   3
            critical  d        3 of 3   1       3.5.35   2 GiB, 100 %  NOSPACE  729 days      25 min ago   none
            unknown   e        0 of 3   none    unknown  unknown       none     unknown       25 min ago   none

            HEALTH  CA    HOST       SERVES  EXPIRES
            ready   main  10.0.1.10  1       3650 days

            critical  c: it takes no writes: of 3 members none sees a quorum
            critical  d: 1 (10.0.1.11) raises the alarm NOSPACE: the database is full, and the cluster takes no writes
            unknown   e: 3 of 3 hosts could not be asked
            warning   a: 2 (10.0.1.12) is unreachable: connection timed out
            warning   b: 2 (10.0.1.12): unit etcd-k8s-2.service is stopped
            warning   c: 1 (10.0.1.11): etcd-k8s-1 sees no quorum
            warning   c: 2 (10.0.1.12): unit etcd-k8s-2.service is stopped
            warning   c: 3 (10.0.1.13): unit etcd-k8s-3.service is stopped
            warning   d: the database has 100 % of the 2 GiB that it may have, and takes no writes when it has all
            warning   e: 1 (10.0.1.11) is unreachable: connection timed out
            warning   e: 2 (10.0.1.12) is unreachable: connection timed out
            warning   e: 3 (10.0.1.13) is unreachable: connection timed out
        "#]],
    );
}

#[test]
fn a_cluster_has_its_members_in_detail() {
    let seen = cluster(|seen| silence(seen, "2"));
    expect![[r#"
        Cluster       k8s
        Health        warning
        Members       2 of 3 healthy; 0 further failures tolerated
        Database      21 MiB of 2 GiB
        Certificates  729 days (client of 1)
        Backup        25 min ago, by schedule k8s, in s3://acme-backups/k8s/

        NODE  HOST       ROLE      VERSION  DATABASE  UP FOR  CLIENTS
        1     10.0.1.11  leader    3.5.35   21 MiB    59 min  https://10.0.1.11:2379
        2     10.0.1.12  down                         59 min  https://10.0.1.12:2379
        3     10.0.1.13  follower  3.5.35   21 MiB    59 min  https://10.0.1.13:2379

        warning  2 (10.0.1.12): etcd-k8s-2 does not answer
    "#]]
    .assert_eq(&details(&seen, NOW_MS));
}

#[test]
fn a_ca_that_cannot_be_asked_is_unknown_and_one_that_does_not_answer_critical() {
    let health = |authority: Authority| (authority.health, authority.problems.len());
    assert_eq!(health(authority(|_| lost())), (Health::Unknown, 1));
    let down = authority(|mut host| {
        crate::etcd_step_ca::fixture::stop(&mut host);
        crate::etcd_step_ca::fixture::seen(host)
    });
    assert_eq!(down.health, Health::Critical);
}

#[test]
fn nothing_is_said_to_be_nothing() {
    let none = Fleet::new(Instant(0), Vec::new(), Vec::new(), Vec::new());
    assert_eq!(table(&none), "There is no cluster and no CA.\n");
    let problem = Problem::new(Health::Unknown, "10.0.1.9 could not be asked: timed out");
    let none = Fleet::new(Instant(0), Vec::new(), Vec::new(), vec![problem]);
    assert_eq!(none.health.exit_code(), 3);
    assert_eq!(
        table(&none),
        "unknown  10.0.1.9 could not be asked: timed out\n"
    );
}
