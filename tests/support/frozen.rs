//! Frozen copies of what a release makes, which all later builds must read.

use std::{error::Error, fs, path::Path};

use lab::{Home, Host};
use serde_json::{Value as Json, json};

/// Names the release whose copies are to be written: `FREEZE=0.1.0 cargo lab test`.
const VARIABLE: &str = "FREEZE";

/// Keeps what a test has made, if a release is being frozen: each resource in the state of `directory`, and the ledger of
/// the first host.
pub fn keep(directory: &Path, hosts: &[Host]) -> Result<(), Box<dyn Error>> {
    let Ok(release) = std::env::var(VARIABLE) else {
        return Ok(());
    };
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures");
    let state = fs::read(directory.join("terraform.tfstate"))?;
    let state: Json = serde_json::from_slice(&state)?;
    for resource in state["resources"].as_array().into_iter().flatten() {
        let (name, made) = (&resource["type"], &resource["instances"][0]);
        let copy = json!({
            "type": name,
            "schema_version": made["schema_version"],
            "attributes": made["attributes"],
            "private": made["private"],
        });
        let file = format!("state/{}-{release}.json", name.as_str().unwrap_or_default());
        fs::write(fixtures.join(file), format!("{copy:#}\n"))?;
    }
    // Programs of the lab are its own builds. A test later in the same run reads each state with these.
    let sums =
        lab::archive::sha256sums(&Home::open()?).map_or(Ok(String::new()), fs::read_to_string)?;
    fs::write(fixtures.join(format!("SHA256SUMS-{release}")), sums)?;
    if let Some(host) = hosts.first() {
        let ledger = host.root_text(&["cat", "/var/lib/etcd-node/ledger.json"])?;
        fs::write(
            fixtures.join(format!("ledger/{release}.json")),
            ledger + "\n",
        )?;
    }
    Ok(())
}
