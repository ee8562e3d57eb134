use aws_lc_rs::digest::{SHA256, digest};
use cloud::{Cloud, Fault};
use formats::backup::complete;
use futures::future::join_all;
use property::assert_error;

use super::*;
use crate::bucket::tests::open as bucket;

/// More than one part of an upload.
const LARGE: usize = 6 << 20;

fn draft() -> Manifest {
    Manifest::draft("k8s", "0123456789abcdef", "1", 1_797_845_400_000)
}

/// Backs up a stream of these chunks.
async fn back_up(places: Destinations<'_>, chunks: &[&[u8]]) -> Result<Written, Error> {
    let (sender, snapshot) = mpsc::channel(10);
    for chunk in chunks {
        sender.send(chunk.to_vec()).await.expect("room for all");
    }
    drop(sender);
    let (_, recipient) = new_identity();
    let encryption = Encryption::Recipients(vec![recipient]);
    super::back_up(places, "k8s", &encryption, None, draft(), snapshot).await
}

/// Backs up a valid snapshot of this size.
async fn whole(places: Destinations<'_>, size: usize) -> Result<Written, Error> {
    let content = vec![7; size];
    back_up(places, &[&content, digest(&SHA256, &content).as_ref()]).await
}

#[tokio::test]
async fn only_a_whole_snapshot_becomes_a_backup() {
    let place = tempfile::tempdir().expect("a directory");
    let directory = Directory::new(place.path());
    let places = Destinations { bucket: None, folder: "", directory: Some(&directory) };
    let cut = back_up(places, &[&[7; 1000]]).await;
    assert_eq!(cut.expect_err("it was cut off").kind, ErrorKind::Damaged);
    assert_eq!(directory.list(), Ok(Vec::new()));
    let manifest = whole(places, 1000).await.expect("a backup").manifest;
    assert_eq!(manifest.size, 1000);
    assert_eq!(manifest.sha256, hex::encode(digest(&SHA256, &[7; 1000])));
    // A second backup in the same second does not overwrite the first.
    let next = whole(places, 1000).await.expect("a backup");
    assert_eq!(next.name.taken_s, 1_797_845_401);
    let object = std::fs::read(directory.path(&next.name.snapshot())).expect("the backup");
    let snapshot = [&[7; 1000], digest(&SHA256, &[7; 1000]).as_ref()].concat();
    let sha256 = |bytes: &[u8]| hex::encode(digest(&SHA256, bytes));
    assert_eq!(next.manifest.object_sha256, sha256(&object));
    assert_eq!(next.manifest.snapshot_sha256, sha256(&snapshot));
    let listed = directory.list().expect("a list");
    assert_eq!(complete(&listed).len(), 2);
}

#[tokio::test]
async fn reports_a_full_disk_and_leaves_no_file() {
    let place = tempfile::tempdir().expect("a directory");
    let directory = Directory::new(place.path());
    let name = BackupName {
        taken_s: 1_797_845_400,
        cluster_id: "0123456789abcdef".to_owned(),
        schedule: "k8s".to_owned(),
    };
    let unfinished = directory.path(&format!("{}.part", name.snapshot()));
    std::fs::create_dir_all(unfinished.parent().expect("a folder")).expect("a folder");
    std::os::unix::fs::symlink("/dev/full", unfinished).expect("a link");
    let places = Destinations { bucket: None, folder: "", directory: Some(&directory) };
    let full = whole(places, 1000).await.expect_err("no room");
    assert_eq!((full.kind, full.hint()), (ErrorKind::Full, "Free some space, or raise the quota."));
    assert_eq!(directory.list(), Ok(Vec::new()));
}

/// Bucket faults, each with the expected text of the error and of the hint.
const FAULTS: [(&str, Fault, usize, &str, &str); 12] = [
    ("PutObject", Fault::Error(503, "SlowDown"), 1000, "(SlowDown)", ""),
    ("UploadPart", Fault::Error(500, "InternalError"), LARGE, "(InternalError)", ""),
    ("UploadPart", Fault::Cut, LARGE, "writing s3://acme/", "firewall"),
    ("CompleteMultipartUpload", Fault::Error(500, "InternalError"), LARGE, "(InternalError)", ""),
    (
        "PutObject",
        Fault::Error(403, "RequestTimeTooSkewed"),
        1000,
        "(RequestTimeTooSkewed)",
        "Synchronize the clock",
    ),
    ("PutObject", Fault::Error(400, "ExpiredToken"), 1000, "(ExpiredToken)", "new credentials"),
    (
        "CreateMultipartUpload",
        Fault::Error(403, "InvalidAccessKeyId"),
        LARGE,
        "(InvalidAccessKeyId)",
        "Check the credentials",
    ),
    ("ListObjectsV2", Fault::Error(404, "NoSuchBucket"), 1000, "(NoSuchBucket)", "Check the name"),
    (
        "PutObject",
        Fault::Error(301, "PermanentRedirect"),
        1000,
        "(PermanentRedirect)",
        "Set the region",
    ),
    (
        "PutObject",
        Fault::Error(507, "XMinioStorageFull"),
        1000,
        "(XMinioStorageFull)",
        "Free some space",
    ),
    ("PutObject", Fault::Error(400, "BadDigest"), 1000, "(BadDigest)", ""),
    ("PutObject", Fault::Damage, 1000, "does not match the uploaded data", ""),
];

#[tokio::test]
async fn a_bucket_that_fails_has_no_backup_and_says_why() {
    // Not `array::map`, which would put all futures on the stack.
    let cases = FAULTS.into_iter().map(|(operation, fault, size, why, hint)| async move {
        let cloud = Cloud::start();
        let bucket = bucket(&cloud).await;
        let places = Destinations { bucket: Some(&bucket), folder: "k8s/", directory: None };
        cloud.fail(operation, fault);
        let failed = whole(places, size).await.expect_err(why);
        assert!(failed.to_string().contains(why), "{operation}: {failed}");
        assert!(failed.hint().contains(hint), "{operation}: {}", failed.hint());
        let objects = cloud.objects().into_iter();
        let names = objects.filter_map(|path| BackupName::parse(&path));
        assert_eq!(names.filter(|(_, is_manifest)| *is_manifest).count(), 0);
        assert_eq!(cloud.unfinished_uploads(), 0, "{operation}");
        cloud.heal();
        whole(places, size).await.expect("it works again");
    });
    join_all(cases).await;
}

#[tokio::test]
async fn a_copy_on_the_disk_survives_a_bucket_that_fails() {
    let (place, cloud) = (tempfile::tempdir().expect("a directory"), Cloud::start());
    let (directory, bucket) = (Directory::new(place.path()), bucket(&cloud).await);
    let places =
        Destinations { bucket: Some(&bucket), folder: "k8s/", directory: Some(&directory) };
    for operation in ["UploadPart", "CompleteMultipartUpload"] {
        cloud.fail(operation, Fault::Error(403, "AccessDenied"));
        let written = whole(places, LARGE).await.expect("a copy");
        let lost = written.lost.expect("the bucket has none");
        assert!(lost.to_string().contains("AccessDenied"), "{lost}");
        cloud.heal();
    }
    let listed = directory.list().expect("a list");
    assert_eq!(complete(&listed).len(), 2);
    assert_eq!(cloud.objects(), Vec::<String>::new());
}

#[tokio::test]
async fn kms_encrypts_the_identity_of_a_backup() {
    let (place, cloud) = (tempfile::tempdir().expect("a directory"), Cloud::start());
    let directory = Directory::new(place.path());
    let places = Destinations { bucket: None, folder: "", directory: Some(&directory) };
    let settings = formats::backup::Kms::of("alias/backups", Some(cloud.endpoint()), None);
    let credentials =
        Credentials { access_key_id: "ops".to_owned(), secret_access_key: "secret".to_owned() };
    let (sender, snapshot) = mpsc::channel(10);
    for chunk in [&[7; 10][..], digest(&SHA256, &[7; 10]).as_ref()] {
        sender.send(chunk.to_vec()).await.expect("room for all");
    }
    drop(sender);
    let encryption = Encryption::Kms(settings.clone());
    let written = super::back_up(places, "k8s", &encryption, Some(&credentials), draft(), snapshot);
    let Sealed::Kms { key_id, identity, mut context } =
        written.await.expect("a backup").manifest.sealed
    else {
        panic!("a key guards it");
    };
    assert_eq!(key_id, cloud::KEY);
    let guarded = crate::KmsCiphertext { key_id, secret: identity };
    let kms = Kms::open(&settings, Some(&credentials)).await.expect("a client");
    let identity = kms.reveal(&guarded, &context).await.expect("the identity");
    assert!(identity.starts_with("AGE-SECRET-KEY-"));
    // The encrypted identity is bound to this backup.
    context.insert("object".to_owned(), "another".to_owned());
    assert_error(kms.reveal(&guarded, &context).await, "InvalidCiphertext");
}

#[tokio::test]
async fn the_local_copy_does_not_wait_for_the_upload() {
    let cloud = Cloud::start();
    let bucket = bucket(&cloud).await;
    let place = tempfile::tempdir().expect("a directory");
    let directory = Directory::new(place.path());
    let places = Destinations { bucket: Some(&bucket), folder: "", directory: Some(&directory) };
    cloud.fail("UploadPart", Fault::Stall);
    let heal = async {
        while complete(&directory.list().expect("a list")).is_empty() {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
        assert_eq!(cloud.objects(), [""; 0]);
        cloud.heal();
    };
    let (written, ()) = tokio::join!(whole(places, 3 * LARGE), heal);
    let written = written.expect("a backup");
    assert_eq!(written.lost, None);
    let uploaded = bucket.read(&written.name.snapshot(), u64::MAX).await.expect("the object");
    assert_eq!(hex::encode(digest(&SHA256, &uploaded)), written.manifest.object_sha256);
}
