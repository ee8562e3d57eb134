use cloud::{Cloud, Fault, KEY};
use formats::backup::{Credentials, Kms as Settings};

use super::*;

fn key() -> BackupKey {
    BackupKey {
        alias: "etcd-backup".to_owned(),
        decrypters: vec!["arn:aws:iam::111122223333:role/ci".to_owned()],
        rotation_days: 365,
        deletion_days: 30,
        ..BackupKey::default()
    }
}

async fn open(cloud: &Cloud) -> Kms {
    let credentials =
        Credentials { access_key_id: "ops".to_owned(), secret_access_key: "secret".to_owned() };
    let settings = Settings::of(KEY, Some(cloud.endpoint()), None);
    let kms = Kms::open(&settings, Some(&credentials)).await;
    kms.expect("no request is sent yet")
}

#[tokio::test]
async fn creation_waits_until_kms_shows_the_key_and_its_principals() {
    let cloud = Cloud::start();
    for (operation, code) in [
        ("CreateAlias", "NotFoundException"),
        ("PutKeyPolicy", "MalformedPolicyDocumentException"),
        ("EnableKeyRotation", "DisabledException"),
        ("GetKeyPolicy", "NotFoundException"),
    ] {
        cloud.fail_times(operation, Fault::Error(400, code), 2);
    }
    let kms = open(&cloud).await;
    assert_eq!(kms.create_key(&key()).await.as_deref(), Ok(KEY));
    assert_eq!(kms.key_drift(&key(), KEY).await, Ok(Some(Vec::new())));
}

#[tokio::test]
async fn a_failed_creation_deletes_a_key_that_is_not_visible_yet() {
    let cloud = Cloud::start();
    cloud.fail("PutKeyPolicy", Fault::Error(400, "AccessDeniedException"));
    cloud.fail_times("ScheduleKeyDeletion", Fault::Error(400, "NotFoundException"), 2);
    let kms = open(&cloud).await;
    let error = kms.create_key(&key()).await.expect_err("denied");
    assert_eq!(error.kind, ErrorKind::Denied);
    let observed = kms.observe_key(KEY).await.expect("a response");
    assert_eq!(observed.expect("a key").state, "PendingDeletion");
    assert_eq!(kms.alias_target(&key()).await, Ok(None));

    let denied = Fault::Error(400, "AccessDeniedException");
    cloud.fail("ScheduleKeyDeletion", denied);
    let error = kms.create_key(&key()).await.expect_err("denied");
    let expected = format!("The unused key {KEY} remains");
    assert!(error.to_string().contains(&expected), "{error}");
}

#[tokio::test]
async fn an_unreadable_rotation_status_is_an_error_and_not_drift() {
    let cloud = Cloud::start();
    let kms = open(&cloud).await;
    kms.create_key(&key()).await.expect("a key");
    let denied = Fault::Error(400, "AccessDeniedException");
    cloud.fail("GetKeyRotationStatus", denied);
    let error = kms.key_drift(&key(), KEY).await.expect_err("denied");
    assert_eq!(error.kind, ErrorKind::Denied);
}
