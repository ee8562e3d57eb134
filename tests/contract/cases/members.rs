//! Changes of the member list. The last case leaves the cluster without quorum.

use host::proto::{
    Absent, Directory, Item, ReadCopiesResponse, Staging, control_unit_request::Verb, item,
};

use super::{
    CLUSTER, Site, Transcript, USER, certificates::as_probe, change, data, eventually,
    ledger::file, local, unit, until,
};

pub(super) async fn run(site: &Site<'_>, out: &mut Transcript) {
    let mut ids = [0; 4];
    for host in [1, 2, 3] {
        ids[host] = site.member(host, local(host)).await.ok().member_id;
    }
    let url = |host: usize| format!("https://{}:2380", site.hosts[host - 1].host);
    let leader = async || {
        let fact =
            until(async || site.member(1, local(1)).await, |found| found.leader_id != 0).await.ok();
        ids.iter().position(|id| *id == fact.leader_id).expect("a leader")
    };
    let transfer = async |via, to: usize| {
        call!(
            site, via => move_leader(MemberRequest { etcd: local(via), member_id: ids[to] })
        )
    };
    transfer(leader().await, 2).await.ok();
    for (situation, via, to) in
        [("through a follower", 3, 1), ("through the leader", 2, 1), ("again", 1, 1)]
    {
        let current = ids[if via == to { to } else { 2 }];
        until(async || site.member(via, local(via)).await, |found| found.leader_id == current)
            .await
            .ok();
        out.show(situation, &transfer(via, to).await, |found| change(found.outcome));
    }
    for (situation, id, host) in [
        ("to its own URL", ids[2], 2),
        ("to the URL of another", ids[2], 3),
        ("a missing member", 7, 4),
    ] {
        let reply = call!(
            site,
            1 => update_member(
                MemberRequest { etcd: local(1), member_id: id, peer_urls: [url(host)] }
            )
        );
        out.show(situation, &reply, |found| change(found.outcome));
    }
    out.note(
        "as another user than root",
        &call!(site, 1 => remove_member(MemberRequest { etcd: as_probe(), member_id: ids[3] })),
    );

    let set_aside = async || {
        call!(
            site,
            3 => set_data_aside(
                SetDataAsideRequest { owner: CLUSTER, path: data(3), unit: unit(3) }
            )
        )
    };
    out.note("under a running member", &set_aside().await);
    Box::pin(copy_while_stopping(site, out)).await;
    let add = async |host| {
        call!(
            site, 1 => add_learner(AddLearnerRequest { etcd: local(1), peer_urls: [url(host)] })
        )
    };
    let remove = async |id: u64| {
        call!(
            site, 1 => remove_member(MemberRequest { etcd: local(1), member_id: id })
        )
    };
    for situation in ["a stopped member", "again"] {
        out.show(situation, &eventually(async || remove(ids[3]).await).await, |found| {
            change(found.outcome)
        });
    }
    out.note("of a removed member", &set_aside().await);
    let learner = eventually(async || add(3).await).await.ok().member_id;
    out.show("again: the same ID", &add(3).await, |found| found.member_id == learner);
    out.note("a second learner", &add(4).await);

    // Members 1 and 2 are the voters. A follower forwards a promotion without the identity of the
    // caller's certificate.
    let follower = 3 - leader().await;
    let promote = async || {
        call!(
            site,
            follower => promote_learner(MemberRequest { etcd: local(follower), member_id: learner })
        )
    };
    out.note("that has not started", &promote().await);
    Box::pin(start_learner(site)).await;
    let reply = site.member(3, local(3)).await;
    out.show("a learner: reachable, learner, healthy, members", &reply, |found| {
        (found.reachable, found.is_learner, found.linearizable, found.members.len())
    });
    for situation in ["through a follower, with certificate authentication", "again"] {
        out.show(situation, &eventually(&promote).await, |found| change(found.outcome));
    }

    (site.crash)(&[2, 3]);
    let reply = until(async || site.member(1, local(1)).await, |found| found.leader_id == 0).await;
    out.show("without quorum: healthy, leader", &reply, |found| {
        (found.linearizable, found.leader_id)
    });
    out.note("without quorum", &remove(ids[2]).await);
}

/// Stops member 3, and reads and stages its data before and after that.
async fn copy_while_stopping(site: &Site<'_>, out: &mut Transcript) {
    let staging = staging(site, 3).await;
    let binary = site.etcdutl().replace("etcdutl", "etcd");
    let copy = async |only_checks: bool| {
        call!(site, 3 => stage_member(StageMemberRequest {
            staging: staging.clone(), unit: unit(3), binary: &binary, user: USER, group: "etcd",
            only_checks,
        }))
    };
    let cluster_id = site.cluster_id().await;
    let read = async |host| {
        call!(site, host => read_copies(ReadCopiesRequest {
            data_path: data(3), cluster_id: &cluster_id,
        }))
    };
    let shown = |found: &ReadCopiesResponse| {
        let members: Vec<usize> = found.databases.iter().map(|fact| fact.peer_urls.len()).collect();
        (members, found.buckets.len(), found.has_built_data)
    };
    out.show("a running member: members, buckets, built data", &read(3).await, shown);
    out.note("only the check, under a running member", &copy(true).await);
    out.note("under a running member", &copy(false).await);
    out.show("stopping a member", &site.control(3, Verb::Stop).await, |found| {
        change(found.outcome)
    });
    for situation in ["a stopped member", "again"] {
        out.note(situation, &copy(false).await);
    }
    let reply =
        call!(site, 3 => prepare_database(PrepareDatabaseRequest { staging: staging.clone() }));
    out.show("of a member: authentication", &reply, |found| found.has_authentication);
    out.show("with a staged copy: members, buckets, built data", &read(3).await, shown);
    out.show("an empty host: members, buckets, built data", &read(4).await, shown);
    for situation in ["a staged member", "again"] {
        let Staging { owner, id, data_path } = staging.clone();
        let reply = call!(site, 3 => discard_staged(Staging { owner, id, data_path }));
        out.show(situation, &reply, |found| change(found.outcome));
    }
}

pub(super) async fn staging(site: &Site<'_>, member: usize) -> Staging {
    Staging { owner: CLUSTER.to_owned(), id: site.cluster_id().await, data_path: data(member) }
}

/// Starts member 3 without data.
async fn start_learner(site: &Site<'_>) {
    const CONFIGURATION: &str = "/etc/etcd/etcd-k8s-3-conf.yaml";
    const MARKER: &str = "/etc/etcd/etcd-k8s-3-joins";
    let id = site.cluster_id().await;
    let options = site.read(3, CONFIGURATION).await.replace("state: new", "state: existing");
    let items =
        [file(CONFIGURATION, "root", &options), file(MARKER, "root", ""), data_directory(3)];
    call!(site, 3 => ensure(EnsureRequest { owner: CLUSTER, id: &id, items })).ok();
    site.control(3, Verb::Start).await.ok();
    let absent = Item { item: Some(item::Item::Absent(Absent { path: MARKER.to_owned() })) };
    call!(site, 3 => ensure(EnsureRequest { owner: CLUSTER, id, items: [absent] })).ok();
}

pub(super) fn data_directory(member: usize) -> Item {
    let directory = Directory {
        path: data(member),
        user: USER.to_owned(),
        group: "etcd".to_owned(),
        mode: 0o700,
        data: true,
        shared: false,
    };
    Item { item: Some(item::Item::Directory(directory)) }
}
