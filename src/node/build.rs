//! Embeds the digest of the helper's sources in the binary.

#[path = "sources.rs"]
mod sources;

use std::{env, error::Error, path::Path};

fn main() -> Result<(), Box<dyn Error>> {
    let directory = env::var("CARGO_MANIFEST_DIR")?;
    let src = Path::new(&directory).parent().ok_or("the crate has no parent directory")?;
    let digest = sources::digest(src)?;
    println!("cargo::rustc-env=ETCD_NODE_SOURCES={}{digest}", sources::MARK);
    Ok(())
}
