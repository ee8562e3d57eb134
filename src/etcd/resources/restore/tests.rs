use model::Attr;
use planner::backup::S3Download;

use super::*;

async fn refusal(from: &str) -> Error {
    let config = RestoreConfig::default();
    let name = Name::parse("k8s").expect("a name");
    let found =
        Box::pin(find(&config, Subject { name: &name, lineage: Lineage::default() }, from)).await;
    found.err().expect("refused")
}

#[test]
fn an_invalid_ca_certificate_fails_every_plan_that_changes_the_block() {
    let cluster = |trigger| {
        let (mut block, mut s3) = (RestoreConfig::default(), S3Download::default());
        s3.place.bucket = Attr::unknown();
        s3.place.endpoint = "http://127.0.0.1:9000".into();
        s3.place.ca_certificate = "ca.pem".into();
        (block.source.s3, block.trigger) = (s3.into(), trigger);
        block
    };
    for block in [cluster(Attr::Null), cluster("now".into())] {
        let diagnostic = &check(&block).0[0];
        assert!(diagnostic.is_error());
        assert_eq!(diagnostic.summary, "Invalid CA certificate");
    }
}

#[tokio::test]
async fn an_endless_manifest_is_refused() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = |name: &str| directory.path().join(name);
    std::fs::write(path("a.db.age"), "").expect("written");
    std::os::unix::fs::symlink("/dev/zero", path("a.json")).expect("a link");
    let error = refusal(&path("a.db.age").to_string_lossy()).await;
    let message = error.to_string();
    assert!(message.ends_with("a.json failed: its size exceeds the limit of 1 MiB"), "{message}");
}

#[test]
fn a_target_without_deltas_also_fails_the_plan_of_a_new_cluster() {
    assert!(Error::from(delta::Unavailable::Outside(String::new())).is_permanent());
}

#[test]
fn errors_about_the_key_point_at_identity() {
    let store = |kind| Error::Store(store::Error::new(kind, "reading a", "b"));
    assert_eq!(
        store(store::ErrorKind::WrongKey).headline(),
        ("The backup cannot be decrypted", RestoreSource::IDENTITY)
    );
    assert_eq!(
        Error::Identity(store::InvalidIdentity::Empty).headline(),
        ("Invalid age identity", RestoreSource::IDENTITY)
    );
    assert_eq!(
        store(store::ErrorKind::Missing).headline(),
        ("The backup is not available", RestoreConfig::FROM)
    );
}

#[test]
fn a_backup_with_the_name_of_another_cluster_or_time_is_refused() {
    let manifest = Manifest::draft("k8s", "ar2", "1", 5_000_500);
    let is_accepted = |cluster_id: &str, taken_s| {
        let name =
            BackupName { taken_s, cluster_id: cluster_id.to_owned(), schedule: String::new() };
        check_name(&manifest, &name).is_ok()
    };
    assert!(is_accepted("ar2", 5000) && is_accepted("ar2", 5002));
    assert!(!is_accepted("ar3", 5000) && !is_accepted("ar2", 9000) && !is_accepted("ar2", 4999));
}

#[test]
fn only_a_multi_region_key_has_a_replica() {
    let replica = |key| Kms::replica(&format!("arn:aws:kms:eu-west-1:1:{key}"), "eu-central-1");
    assert_eq!(replica("key/mrk-12").as_deref(), Some("arn:aws:kms:eu-central-1:1:key/mrk-12"));
    assert_eq!([replica("key/12"), replica("alias/mrk-12")], [None, None]);
}
