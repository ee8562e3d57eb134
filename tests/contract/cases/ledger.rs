//! Locks, the journal, files and units.

use host::proto::{
    File, FileQuery, InstallBinary, InstallHeader, Item, JournalEntry, control_unit_request::Verb,
    item,
};

use super::{CLUSTER, ID, OTHER_ID, PROBE, Reply, Site, Transcript, change};

pub(super) fn file(path: &str, user: &str, content: &str) -> Item {
    let file = File {
        path: path.to_owned(),
        user: user.to_owned(),
        group: "root".to_owned(),
        mode: 0o644,
        content: content.into(),
        ..File::default()
    };
    Item { item: Some(item::Item::File(file)) }
}

pub(super) async fn run(site: &Site<'_>, out: &mut Transcript) {
    const PATH: &str = "/etc/probe.conf";
    for (situation, name, token) in [
        ("free", PROBE, "a"),
        ("held by the caller", PROBE, "a"),
        ("held", PROBE, "b"),
        ("of another resource", CLUSTER, "b"),
    ] {
        let reply = call!(site, 2 => lock(LockRequest { name, holder: "a test", token }));
        out.show(situation, &reply, |found| found.was_held);
    }
    for (situation, token) in [("with another token", "b"), ("by the holder", "a")] {
        out.note(situation, &call!(site, 2 => unlock(UnlockRequest { name: PROBE, token })));
        out.note(
            "after that",
            &call!(site, 2 => lock(LockRequest { name: PROBE, holder: "a test", token: "c" })),
        );
    }
    call!(site, 2 => unlock(UnlockRequest { name: CLUSTER, token: "b" })).ok();

    let entry =
        JournalEntry { owner: PROBE.to_owned(), id: ID.to_owned(), ..JournalEntry::default() };
    out.note("new", &call!(site, 2 => write_journal(WriteJournalRequest { entry })));
    for (situation, id) in [("with another ID", OTHER_ID), ("written", ID), ("again", ID)] {
        let reply = call!(site, 2 => clear_journal(ClearJournalRequest { owner: PROBE, id }));
        out.show(situation, &reply, |found| change(found.outcome));
    }

    for (situation, id, user) in [
        ("a new file", ID, "root"),
        ("again", ID, "root"),
        ("with another ID", OTHER_ID, "root"),
        ("for a missing user", ID, "missing"),
    ] {
        let reply = call!(
            site, 2 => ensure(EnsureRequest { owner: PROBE, id, items: [file(PATH, user, "text")] })
        );
        out.show(situation, &reply, |found| change(found.outcomes[0]));
    }
    let header = InstallHeader {
        owner: PROBE.to_owned(),
        id: ID.to_owned(),
        directory: "/opt/etcd/9.9.9".to_owned(),
        archive_sha256: "0".repeat(64),
        binaries: vec![InstallBinary {
            member: "etcd".to_owned(),
            name: "etcd".to_owned(),
            links: Vec::new(),
        }],
        only_if_present: true,
        ..InstallHeader::default()
    };
    let reply = Reply::of_stream("install", site.helper(2).await.install(header, &[][..]).await);
    out.show("a missing release without its archive", &reply, |found| found.binaries.len());
    out.show("starting a running member", &site.control(2, Verb::Start).await, |found| {
        change(found.outcome)
    });
    let reply =
        call!(site, 2 => retire_job(RetireJobRequest { owner: CLUSTER, job: "etcd-backup.timer" }));
    out.show("a missing job", &reply, |found| change(found.outcome));
    let reply = call!(site, 4 => take_over(TakeOverRequest {
        owner: CLUSTER, id: ID, unit: "etcd.service", from: "/srv/etcd", to: super::data(4),
    }));
    out.note("without data", &reply);

    for (situation, id) in
        [("with another ID", OTHER_ID), ("beside other resources", ID), ("again", ID)]
    {
        let reply = call!(site, 2 => remove(RemoveRequest { owner: PROBE, id }));
        out.show(situation, &reply, |found| change(found.outcome));
        let query = FileQuery { path: PATH.to_owned(), content: true };
        let reply =
            call!(site, 2 => observe(ObserveRequest { files: [query], whole_ledger: true }));
        out.show("its file, and the number of resources", &reply, |found| {
            (found.files[0].content.clone(), found.files[0].owner.clone(), found.owners.len())
        });
    }
}
