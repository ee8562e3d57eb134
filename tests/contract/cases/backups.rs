//! Taking backups, and staging them for a restore.

use std::collections::HashMap;

use formats::backup::{Job, Manifest, SecretName, Secrets, access::Rules};
use host::proto::{
    BackupSecrets, Download, Item, ReadSnapshotRequest, ReplayDeltasRequest, ReplayHeader,
    StageHeader, control_unit_request::Verb, item, read_snapshot_response::Part,
    replay_deltas_request,
};
use serde_json::Value as Json;

use super::{
    CLUSTER, Reply, Site, Transcript, USER, change, data, local,
    members::{self, data_directory},
    unit, until,
};

/// A snapshot from before the later cases, and where host 1 can stage it.
pub(super) struct Taken {
    header: StageHeader,
    snapshot: Vec<u8>,
    revision: i64,
}

pub(super) async fn run(site: &Site<'_>, out: &mut Transcript) -> Taken {
    Box::pin(schedules(site, out)).await;
    Box::pin(secrets(site, out)).await;
    Box::pin(staging(site, out)).await
}

async fn secrets(site: &Site<'_>, out: &mut Transcript) {
    const OWNER: &str = "etcd_backup_schedule/k8s";
    const PATH: &str = "/etc/etcd-node/secrets/backup-k8s.json";
    let id = call!(site, 3 => observe(ObserveRequest { owners: [OWNER.to_owned()] }))
        .ok()
        .owners
        .remove(0)
        .id;
    let with_url = |url: &str| Secrets { failure_url: Some(url.to_owned()), ..Secrets::default() };
    let write = async |given: Secrets, kept: SecretName| {
        let given = serde_json::to_vec(&given).expect("JSON");
        let secrets = BackupSecrets { path: PATH.to_owned(), given, kept: vec![kept.to_string()] };
        let items = [Item { item: Some(item::Item::BackupSecrets(secrets)) }];
        call!(site, 3 => ensure(EnsureRequest { owner: OWNER, id: &id, items }))
    };
    out.note(
        "keeping a secret that is not stored",
        &write(Secrets::default(), SecretName::Identity).await,
    );
    out.note(
        "a URL beside the kept key",
        &write(with_url("http://a.invalid"), SecretName::BucketKey).await,
    );
    for (situation, host, url) in [
        ("the same URL", 3, "http://a.invalid"),
        ("another URL", 3, "http://b.invalid"),
        ("a host without URLs", 2, "http://b.invalid"),
    ] {
        let digests = with_url(url).digests().into_iter();
        let digests: HashMap<_, _> =
            digests.map(|(name, digest)| (name.to_string(), digest)).collect();
        let reply = call!(site, host => compare_secrets(CompareSecretsRequest {
            schedule: "k8s", digests,
        }));
        out.show(situation, &reply, |found| found.different.clone());
    }
    write(Secrets::default(), SecretName::BucketKey).await.ok();
}

async fn schedules(site: &Site<'_>, out: &mut Transcript) {
    for (situation, schedule) in [("installed", "k8s"), ("missing", "other")] {
        let reply = call!(site, 2 => run_backup_schedule(RunBackupScheduleRequest {
            owner: "etcd_backup_schedule/k8s", schedule,
        }));
        out.show(situation, &reply, |found| found.location.starts_with("s3://"));
    }
    for (situation, in_bucket) in
        [("the bucket", true), ("a directory that the schedule lacks", false)]
    {
        let reply = call!(
            site, 3 => list_backups(ListBackupsRequest { schedule: "k8s", in_bucket, limit: 1_u32 })
        );
        out.show(situation, &reply, |found| (found.count, found.latest.len()));
    }
    let job: Job =
        serde_json::from_str(&site.read(1, "/etc/etcd-node/backup-k8s.json").await).expect("a job");
    for (situation, cluster_id) in
        [("its cluster", job.cluster_id.as_str()), ("another cluster", "other")]
    {
        let reply = call!(site, 1 => save_access(SaveAccessRequest { cluster_id }));
        out.show(situation, &reply, |found| found.schedules);
    }
    for (situation, skipped) in [("its schedule", vec![]), ("one that is done", vec!["k8s".into()])]
    {
        let reply = call!(site, 1 => back_up_cluster(BackUpClusterRequest {
            cluster_id: &job.cluster_id, skipped,
        }));
        out.show(situation, &reply, |found| {
            found.results.iter().map(|one| one.location.starts_with("s3://")).collect::<Vec<_>>()
        });
    }
    for (situation, data_path) in [("with data: enabled", data(1)), ("without data", data(2))] {
        let saved_path = "/var/lib/etcd-members/none";
        let reply = call!(site, 1 => read_rules(ReadRulesRequest { data_path, saved_path }));
        out.show(situation, &reply, |found| {
            found.rules.iter().map(|text| Some(Rules::parse(text)?.is_enabled)).collect::<Vec<_>>()
        });
    }
    let mut job: Json =
        serde_json::from_str(&site.read(1, "/etc/etcd-node/backup-k8s.json").await).expect("a job");
    (job["s3"], job["secrets_file"], job["directory"]) =
        (Json::Null, Json::Null, "/var/backups/etcd".into());
    let reply = call!(site, 1 => back_up(BackUpRequest { job: job.to_string() }));
    out.show("the directory and the version", &reply, |found| {
        let manifest: Manifest = serde_json::from_str(&found.manifest).expect("a manifest");
        (found.path.starts_with("/var/backups/etcd/k8s/"), manifest.etcd_version == site.version)
    });
}

async fn staging(site: &Site<'_>, out: &mut Transcript) -> Taken {
    let source = ReadSnapshotRequest {
        cluster: "k8s".to_owned(),
        node: "1".to_owned(),
        members: [("1".to_owned(), local(1))].into(),
        configuration_file: "/etc/etcd/etcd-k8s-1-conf.yaml".to_owned(),
        data_path: String::new(),
    };
    let helper = site.helper(1).await;
    let reply = Reply::of("read_snapshot", helper.client().read_snapshot(source.clone()).await);
    out.note("from a healthy member", &reply);
    let (mut parts, mut snapshot, mut revision) = (reply.ok(), Vec::new(), 0);
    while let Some(part) = parts.message().await.expect("a part").and_then(|message| message.part) {
        match part {
            Part::Source(source) => revision = source.revision,
            Part::Chunk(chunk) => snapshot.extend(chunk),
        }
    }
    let staging = members::staging(site, 1).await;
    let header = StageHeader { staging: Some(staging.clone()), ..StageHeader::default() };
    let other = StageHeader { sha256: "0".repeat(64), ..header.clone() };
    for (situation, header, bytes) in [
        ("truncated", &header, &snapshot[..snapshot.len() - 1]),
        ("with another checksum", &other, &snapshot),
        ("intact", &header, &snapshot),
    ] {
        let reply =
            Reply::of_stream("stage_snapshot", helper.stage_snapshot(header.clone(), bytes).await);
        out.note(situation, &reply);
    }
    let reply = call!(site, 1 => install_data(InstallDataRequest {
        staging: staging.clone(), unit: unit(1), user: USER, group: "etcd",
    }));
    out.note("under a running member", &reply);
    let part = Some(replay_deltas_request::Part::Header(ReplayHeader {
        staging: Some(staging.clone()),
        revision: revision + 5,
        max_bytes: u64::MAX,
        ca_pem: String::new(),
    }));
    let replayed = async {
        let requests = tokio_stream::iter([ReplayDeltasRequest { part }]);
        let mut responses = helper.client().replay_deltas(requests).await?.into_inner();
        responses.message().await.map(tonic::Response::new)
    };
    out.note("with too few deltas", &Reply::of("replay_deltas", replayed.await));
    let download = Download { url: format!("{}/missing", site.bucket), file_key: vec![0; 16] };
    let reply = call!(site, 1 => download_snapshot(DownloadSnapshotRequest {
        header: header.clone(), download,
    }));
    out.note("a missing object", &reply);
    let reply = call!(site, 1 => keep_snapshot(KeepSnapshotRequest {
        source, owner: CLUSTER, id: &staging.id, path: "/var/lib/etcd-members/probe.db",
        former: "/var/lib/etcd-members/probe",
    }));
    out.show("from a healthy member", &reply, |found| change(found.outcome));

    let changes = [super::database::create_role("later")];
    let reply = call!(site, 1 => change_rbac(ChangeRbacRequest { etcd: local(1), changes }));
    out.note("a role that the snapshot lacks", &reply);
    Taken { header, snapshot, revision }
}

/// Restores member 1 as a cluster of its own, after the others are lost.
pub(super) async fn restore(site: &Site<'_>, out: &mut Transcript, taken: Taken) {
    let Taken { header, snapshot, revision } = taken;
    let helper = site.helper(1).await;
    let staging = header.staging.clone().expect("a staging directory");
    let stage = async |bytes: &[u8]| {
        Reply::of_stream("stage_snapshot", helper.stage_snapshot(header.clone(), bytes).await)
    };
    let mut corrupt = snapshot.clone();
    corrupt[snapshot.len() - 33] ^= 1;
    out.note("with a flipped bit", &stage(&corrupt).await);
    stage(&snapshot).await.ok();
    let url = format!("https://{}:2380", site.hosts[0].host);
    let build = async || {
        call!(site, 1 => build_data(BuildDataRequest {
            staging: staging.clone(), binary: site.etcdutl(), user: USER, group: "etcd",
            member: "etcd-k8s-1", initial_cluster: format!("etcd-k8s-1={url}"), token: "restored",
            peer_url: &url, revision_bump: 1000,
        }))
    };
    out.note("before the database is prepared", &build().await);
    for situation in ["a snapshot: authentication", "again"] {
        let reply =
            call!(site, 1 => prepare_database(PrepareDatabaseRequest { staging: staging.clone() }));
        out.show(situation, &reply, |found| found.has_authentication);
    }
    for situation in ["beside a running member", "again"] {
        out.show(situation, &build().await, |found| change(found.outcome));
    }
    site.control(1, Verb::Stop).await.ok();
    call!(
        site,
        1 => set_data_aside(SetDataAsideRequest { owner: CLUSTER, path: data(1), unit: unit(1) })
    )
    .ok();
    call!(
        site,
        1 => ensure(EnsureRequest { owner: CLUSTER, id: &staging.id, items: [data_directory(1)] })
    )
    .ok();
    for (situation, token) in
        [("with another token", "other"), ("without data", "restored"), ("again", "restored")]
    {
        let reply = call!(site, 1 => install_data(InstallDataRequest {
            staging: staging.clone(), unit: unit(1), token, user: USER, group: "etcd",
        }));
        out.show(situation, &reply, |found| change(found.outcome));
    }
    site.control(1, Verb::Start).await.ok();
    let reply = until(async || site.member(1, local(1)).await, |found| found.linearizable).await;
    out.show(
        "restored: members, a raised revision",
        &reply,
        // etcdutl takes a database without keys for revision 0, where etcd reports 1.
        |found| (found.members.len(), (999..=1000).contains(&(found.revision - revision))),
    );
    let reply = call!(site, 1 => read_rbac(ReadRbacRequest { etcd: local(1) }));
    out.show("restored: enabled, the later role", &reply, |found| {
        (found.is_enabled, found.roles.iter().any(|role| role.name == "later"))
    });
}
