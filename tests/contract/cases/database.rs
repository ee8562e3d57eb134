//! Users and roles, and the recovery from a full database.

use host::proto::{
    EtcdFact, EtcdPermission, RbacChange, maintain_request::Work, rbac_change::Action,
};

use super::{
    Site, Transcript, USER, certificates::as_probe, change, data, eventually, local, until,
};

pub(super) async fn run(site: &Site<'_>, out: &mut Transcript) {
    Box::pin(rules(site, out)).await;
    Box::pin(maintenance(site, out)).await;
}

async fn rules(site: &Site<'_>, out: &mut Transcript) {
    for (situation, query) in [("as root", local(1)), ("as another user", as_probe())] {
        let reply = site.member(1, query.clone()).await;
        out.show(&format!("{situation}: healthy, denied, authentication"), &reply, |found| {
            (found.linearizable, !found.denied.is_empty(), found.has_authentication())
        });
        out.note(situation, &call!(site, 1 => read_rbac(ReadRbacRequest { etcd: query.clone() })));
        out.note(
            situation,
            &call!(
                site,
                1 => change_rbac(
                    ChangeRbacRequest { etcd: query, changes: [create_role("app")] }
                )
            ),
        );
    }
    for (action, user, role) in [
        (Action::CreateRole, "", "app"),
        (Action::GrantRole, "missing", "app"),
        (Action::CreateUser, "app", ""),
        (Action::SetPassword, "app", ""),
        (Action::GrantRole, "app", "missing"),
        (Action::GrantRole, "app", "app"),
        (Action::GrantPermission, "", "app"),
        (Action::RevokePermission, "", "app"),
        (Action::DeleteRole, "", "app"),
        (Action::RevokeRole, "app", "app"),
        (Action::DeleteUser, "app", ""),
        (Action::DeleteUser, "root", ""),
        (Action::Disable, "", ""),
        (Action::Enable, "", ""),
    ] {
        let permission = EtcdPermission { key: b"/app".to_vec(), ..EtcdPermission::default() };
        let changes = [RbacChange {
            action: action.into(),
            user: user.to_owned(),
            role: role.to_owned(),
            permission: Some(permission),
            ..RbacChange::default()
        }];
        let reply = call!(site, 1 => change_rbac(ChangeRbacRequest { etcd: local(1), changes }));
        out.note(&format!("{action:?} {user:?} {role:?}"), &reply);
        out.show(
            "enabled, roles of the user, permissions of the role",
            &call!(site, 1 => read_rbac(ReadRbacRequest { etcd: local(1) })),
            |found| {
                let user = found.users.iter().find(|user| user.name == "app");
                let role = found.roles.iter().find(|role| role.name == "app");
                (
                    found.is_enabled,
                    user.map(|user| user.roles.len()),
                    role.map(|role| role.permissions.len()),
                )
            },
        );
    }
}

async fn maintenance(site: &Site<'_>, out: &mut Transcript) {
    const LARGE_BYTES: i64 = 8 << 20;
    let space = |found: &EtcdFact| {
        (
            !found.alarms.is_empty(),
            found.has_history,
            found.database_size_bytes > LARGE_BYTES,
            found.linearizable,
        )
    };
    let maintain = async |host, work: Work| {
        eventually(
            async || call!(site, host => maintain(MaintainRequest { etcd: local(host), work })),
        )
        .await
    };
    (site.fill_database)();
    let full =
        until(async || site.member(1, local(1)).await, |found| !found.alarms.is_empty()).await;
    out.show("a full database: alarm, history, large, healthy", &full, space);
    let directory = host::proto::FileQuery { path: data(1), content: false };
    out.show(
        "large, according to its data directory",
        &call!(site, 1 => observe(ObserveRequest { files: [directory] })),
        |found| found.files[0].database_bytes.cast_signed() > LARGE_BYTES,
    );
    for situation in ["with history", "again"] {
        out.show(
            situation,
            &call!(site, 1 => compact(CompactRequest { etcd: local(1) })),
            |found| change(found.outcome),
        );
    }
    out.show("after the compaction", &site.member(1, local(1)).await, space);
    // Only the member that received the compaction has finished it for certain.
    for host in [2, 3] {
        until(
            async || {
                maintain(host, Work::Defragment).await.ok();
                site.member(host, local(host)).await
            },
            |found| found.reachable && found.database_size_bytes < LARGE_BYTES,
        )
        .await
        .ok();
    }
    for (host, work) in [
        (1, Work::Defragment),
        (2, Work::Defragment),
        (3, Work::Defragment),
        (1, Work::Disarm),
        (1, Work::Disarm),
        (1, Work::DisarmCorrupt),
    ] {
        out.show(&format!("{work:?} on member {host}"), &maintain(host, work).await, |found| {
            change(found.outcome)
        });
    }
    out.show("after that", &site.member(1, local(1)).await, space);
    let reply = call!(site, 1 => find_v2_content(FindV2ContentRequest {
        binary: "/opt/etcd/9.9.9/etcdutl", user: USER, group: "etcd", data_path: data(1),
        wal_path: data(1) + "/member/wal",
    }));
    out.note("without etcdutl", &reply);
}

pub(super) fn create_role(name: &str) -> RbacChange {
    RbacChange { action: Action::CreateRole.into(), role: name.to_owned(), ..RbacChange::default() }
}
