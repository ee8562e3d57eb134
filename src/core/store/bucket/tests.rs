//! Stores that implement only a part of the S3 API.

use cloud::{Cloud, Fault};
use formats::backup::{Credentials, Listed, S3};

use super::*;

/// The bucket of the mock.
pub(crate) async fn open(cloud: &Cloud) -> Bucket {
    let settings = S3 {
        bucket: "acme".to_owned(),
        region: "eu-central-1".to_owned(),
        endpoint: Some(cloud.endpoint()),
        path_style: true,
        ..S3::default()
    };
    let credentials =
        Credentials { access_key_id: "ops".to_owned(), secret_access_key: "secret".to_owned() };
    let bucket = Bucket::open(&settings, Some(&credentials)).await;
    bucket.expect("no request is sent yet")
}

async fn upload(bucket: &Bucket, path: &str, parts: u8) -> Result<u64, Error> {
    let mut upload = bucket.upload(path.to_owned());
    for part in 0..parts {
        upload.part(vec![part; 100]).await?;
    }
    upload.complete().await
}

#[tokio::test]
async fn uploads_without_the_headers_that_a_store_rejects() {
    const WRITES: [&str; 4] =
        ["PutObject", "CreateMultipartUpload", "UploadPart", "CompleteMultipartUpload"];
    let checksums = Fault::Header("x-amz-checksum", 400, "InvalidArgument");
    let conditions = Fault::Header("if-none-match", 501, "NotImplemented");
    let in_parts = Fault::Header("x-amz-checksum", 501, "NotImplemented");
    let stores: [(&[&'static str], &[Fault]); 5] = [
        // Reported for Cloudflare R2 (Alos-no/Cloudflare.NET, pull request 43).
        (&["UploadPart"], &[in_parts]),
        (&["CreateMultipartUpload"], &[in_parts]),
        // Reported for Backblaze B2 (iterate-ch/cyberduck, issue 16107).
        (&WRITES, &[checksums]),
        (&WRITES, &[conditions]),
        (&WRITES, &[checksums, conditions]),
    ];
    for (operations, faults) in stores {
        let cloud = Cloud::start();
        for operation in operations {
            for fault in faults {
                cloud.fail(operation, *fault);
            }
        }
        let bucket = open(&cloud).await;
        assert_eq!(upload(&bucket, "small", 1).await, Ok(100), "{faults:?}");
        assert_eq!(upload(&bucket, "large", 5).await, Ok(500), "{faults:?}");
        let expected: Vec<u8> = (0..5).flat_map(|part| [part; 100]).collect();
        assert_eq!(bucket.read("large", 500).await, Ok(expected));
        assert_eq!(cloud.unfinished_uploads(), 0, "{faults:?}");
        // A rejected checksum does not cost the condition.
        let again = bucket.create("small", vec![1]).await;
        let is_conditional = !faults.contains(&conditions);
        assert_eq!(again == Ok(Created::Exists), is_conditional, "{faults:?}");
    }
}

#[tokio::test]
async fn a_verifying_upload_needs_what_a_large_one_needs() {
    let cloud = Cloud::start();
    let bucket = open(&cloud).await;
    let verifying = bucket.clone().always_multipart(true);
    assert_eq!(upload(&verifying, "first", 1).await, Ok(100));
    // As with SSE-KMS and without `kms:Decrypt`.
    cloud.fail("UploadPart", Fault::Error(403, "AccessDenied"));
    assert_eq!(upload(&bucket, "second", 1).await, Ok(100));
    let error = upload(&verifying, "third", 1).await.expect_err("denied");
    assert!(error.hint().contains("kms:Decrypt"), "{}", error.hint());
}

/// Amazon S3 sends the status of a completion first, and the result once it has assembled the
/// parts.
#[tokio::test]
async fn waits_while_the_store_assembles_the_parts() {
    let cloud = Cloud::start();
    // Longer than the SDK's default grace period for a stalled response.
    let assembly = Fault::LateBody(Duration::from_secs(8));
    cloud.fail("CompleteMultipartUpload", assembly);
    assert_eq!(upload(&open(&cloud).await, "large", 5).await, Ok(500));
    let mut completions = cloud.log();
    completions.retain(|request| request.starts_with("CompleteMultipartUpload"));
    assert_eq!(completions.len(), 1, "{completions:?}");
}

#[tokio::test]
async fn a_conflict_does_not_count_as_written() {
    let cloud = Cloud::start();
    let bucket = open(&cloud).await;
    let conflict = Fault::Error(409, "ConditionalRequestConflict");
    cloud.fail_times("PutObject", conflict, 2);
    assert_eq!(bucket.create("manifest", vec![1]).await, Ok(Created::New));
    assert_eq!(cloud.objects(), ["manifest"]);
    cloud.fail_times("PutObject", Fault::Error(429, "TooManyRequests"), 2);
    assert_eq!(bucket.create("claim", vec![1]).await, Ok(Created::New));
    assert_eq!(cloud.objects(), ["claim", "manifest"]);
}

#[tokio::test]
async fn deletes_one_by_one_without_batch_deletion() {
    let cloud = Cloud::start();
    // Reported for Google Cloud Storage (nextcloud/server, issue 53658).
    cloud.fail("DeleteObjects", Fault::Error(400, "NotImplemented"));
    for key in ["k8s/a", "k8s/b", "k8s/c"] {
        cloud.put(key, Vec::new());
    }
    let select = |_: &[Listed]| ["a", "missing", "c"].map(str::to_owned).to_vec();
    let deleted = open(&cloud).await.delete_selected("k8s/", select).await;
    assert_eq!(deleted.map(|deleted| deleted.keeps_versions), Ok(false));
    assert_eq!(cloud.objects(), ["k8s/b"]);
}

#[tokio::test]
async fn a_denied_read_names_the_permission() {
    let cloud = Cloud::start();
    cloud.put("k8s/a", Vec::new());
    cloud.fail("GetObject", Fault::Error(403, "AccessDenied"));
    let denied = open(&cloud).await.read("k8s/a", 1).await.expect_err("denied").to_string();
    assert!(denied.contains("Reading needs s3:GetObject"), "{denied}");
}

#[tokio::test]
async fn refuses_a_listing_or_an_object_beyond_the_limit() {
    let cloud = Cloud::start();
    let bucket = open(&cloud).await;
    for path in ["k8s/a", "k8s/b"] {
        upload(&bucket, path, 1).await.expect("uploaded");
    }
    let listed = bucket.list_at_most("k8s/", 2, |_| None).await;
    assert_eq!(listed.expect("at the limit").files.len(), 2);
    let refused = bucket.list_at_most("k8s/", 1, |_| None).await;
    let refused = refused.expect_err("beyond the limit").to_string();
    assert!(
        refused
            .starts_with("listing s3://acme/k8s/ failed: it has more objects than the limit of 1."),
        "{refused}"
    );
    let listed = bucket.list_with_hidden_at_most("k8s/", 2).await;
    assert_eq!(listed.expect("at the limit").len(), 2);
    let refused = bucket.list_with_hidden_at_most("k8s/", 1).await;
    let refused = refused.expect_err("beyond the limit").to_string();
    assert!(refused.contains("more versions and delete markers than the limit of 1."), "{refused}");
    let read = bucket.read("k8s/a", 100).await;
    assert_eq!(read.expect("at the limit").len(), 100);
    let refused = bucket.read("k8s/a", 99).await;
    assert_eq!(
        refused.expect_err("beyond the limit").to_string(),
        "reading s3://acme/k8s/a failed: its size of 100 bytes exceeds the limit of 99 bytes"
    );
}

#[tokio::test]
async fn repeats_an_upload_with_md5_if_its_completion_gets_412_without_an_object() {
    let cloud = Cloud::start();
    cloud.fail_times("CompleteMultipartUpload", Fault::Error(412, "PreconditionFailed"), 1);
    let bucket = open(&cloud).await;
    let size = Bucket::with_md5_fallback(Some(&bucket), || upload(&bucket, "large", 3)).await;
    assert_eq!(size, Ok(300));
    assert!(bucket.needs_md5.load(Ordering::Relaxed));
}

/// Google Cloud Storage needs `storage.objects.delete` to replace an object ("Objects: insert").
#[tokio::test]
async fn a_denied_write_means_that_the_object_exists_only_if_it_is_listed() {
    let cloud = Cloud::start();
    let bucket = open(&cloud).await;
    assert_eq!(bucket.create("claim.1", Vec::new()).await, Ok(Created::New));
    cloud.fail("PutObject", Fault::Error(403, "AccessDenied"));
    assert_eq!(bucket.create("claim.1", Vec::new()).await, Ok(Created::Exists));
    let unlisted = bucket.create("claim", Vec::new()).await;
    assert_eq!(unlisted.map_err(|error| error.kind), Err(ErrorKind::Denied));
}
