//! The memory use of an upload does not depend on its size.

use lab::alone::{is_alone, peak_memory};
use proxmox::Source;
use sha2::{Digest as _, Sha256};
use tokio::io::AsyncReadExt as _;

use crate::support::{Outcome, client, server, upload};

/// The upload's size, far above the memory limit.
const SIZE: u64 = 384 << 20;

/// The limit for client and server together.
const MOST_RESIDENT: u64 = 64 << 20;

#[tokio::test]
async fn a_large_upload_stays_flat() -> Outcome {
    if !is_alone("memory::a_large_upload_stays_flat") {
        return Ok(());
    }
    let server = server();
    let mut hasher = Sha256::new();
    let zeros = vec![0; 1 << 20];
    for _ in 0..SIZE >> 20 {
        hasher.update(&zeros);
    }
    let sha256 = hex::encode(hasher.finalize());
    let source = Source::new(SIZE, sha256, || async { Ok(tokio::io::repeat(0).take(SIZE)) });
    client(&server).upload(&upload("pve01", "local", "large.iso"), &source, None).await?;
    let peak = peak_memory();
    assert!(peak < MOST_RESIDENT, "{} MiB were resident", peak >> 20);
    Ok(())
}
