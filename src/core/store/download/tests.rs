use std::sync::mpsc;

use cloud::{Cloud, Fault};

use super::*;
use crate::{
    bucket::tests::open,
    sealed::{new_identity, seal},
};

/// Downloads the object `a`.
async fn download(cloud: &Cloud, key: &FileKey) -> Result<Vec<u8>, Error> {
    let url = format!("{}/acme/a?X-Amz-Signature=hunter2", cloud.endpoint());
    let (sender, chunks) = mpsc::channel();
    let sink = move |chunk| sender.send(chunk).is_ok();
    let download = Downloader::new(None)?.start(&url).await?;
    download.decrypt(key.clone(), sink).await?;
    Ok(chunks.try_iter().flatten().collect())
}

#[tokio::test]
async fn a_file_key_decrypts_only_its_own_file() {
    let (cloud, (identity, recipient)) = (Cloud::start(), new_identity());
    let (content, recipients) = (vec![7; 300_000], [new_identity().1, recipient]);
    let [file, other] = [(); 2].map(|()| seal(&content, &recipients).expect("recipients"));
    let key = FileKey::of(&file[..4096], &identity).expect("a key");
    let key = FileKey::from_bytes(key.expose()).expect("16 bytes");
    cloud.put("a", file.clone());
    assert_eq!(download(&cloud, &key).await, Ok(content));

    let mut flipped = file.clone();
    flipped[200_000] ^= 1;
    for (object, kind) in [
        (other, ErrorKind::Unreachable),
        (b"<html>Sign in</html>".to_vec(), ErrorKind::Unreachable),
        (flipped, ErrorKind::Damaged),
        (file[..200_000].to_vec(), ErrorKind::Damaged),
    ] {
        cloud.put("a", object);
        let error = download(&cloud, &key).await.expect_err("another object");
        assert_eq!(error.kind, kind, "{error}");
    }
    for fault in [Fault::Cut, Fault::Error(403, "AccessDenied")] {
        cloud.heal();
        cloud.fail("GetObject", fault);
        let error = download(&cloud, &key).await.expect_err("a fault");
        assert_eq!(error.kind, ErrorKind::Unreachable);
        assert!(!error.to_string().contains("hunter2"), "{error}");
    }
}

#[tokio::test]
async fn a_store_on_loopback_has_no_link_for_other_machines() {
    let cloud = Cloud::start();
    assert!(open(&cloud).await.link("a").await.is_none());
}
