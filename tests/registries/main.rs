//! Runs the real Image Factory and its registry until standard input closes, for manual use and
//! benchmarks.
//!
//! `factory-server [BYTES]` takes the size of the images. It prints its address, and for each input
//! line the builds so far.

use std::{
    error::Error,
    io::{BufRead as _, Write as _},
};

use registries::{Catalog, Factory};
use serde_json::json;

fn main() -> Result<(), Box<dyn Error>> {
    let size = std::env::args().nth(1).map(|text| text.parse());
    let runtime = tokio::runtime::Runtime::new()?;
    let factory = runtime.block_on(Factory::start(&Catalog::default()));
    if let Some(size) = size.transpose()? {
        factory.front().set_image_size(size);
    }
    let mut output = std::io::stdout().lock();
    writeln!(output, "{}", json!({ "url": factory.url() }))?;
    for line in std::io::stdin().lock().lines() {
        line?;
        let builds = factory.front().builds();
        writeln!(output, "{}", json!({ "builds": builds }))?;
    }
    // The factory's processes stop with it, and they belong to the runtime.
    let _inside = runtime.enter();
    drop(factory);
    Ok(())
}
