//! Fixtures of what a release writes, which all later builds must read. See
//! `tests/fixtures/README.md`.

pub mod backup;
pub mod records;
pub mod state;

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
};

use lab::{Home, Host};

use crate::Outcome;

/// The release whose fixtures this run writes: `FREEZE=0.1.0 cargo lab test`.
pub fn release() -> Option<String> {
    std::env::var("FREEZE").ok()
}

/// The directory of all fixtures.
pub fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures")
}

/// Writes a fixture atomically, because tests that read fixtures run at the same time.
pub fn write(name: &str, content: impl AsRef<[u8]>) -> Outcome {
    let path = fixtures().join(name);
    fs::create_dir_all(path.parent().ok_or("a fixture has no directory")?)?;
    let mut file = tempfile::NamedTempFile::new_in(fixtures())?;
    file.write_all(content.as_ref())?;
    file.persist(path)?;
    Ok(())
}

/// Freezes files of a directory in `<kind>/<release>` if `FREEZE` is set.
pub fn keep_files(kind: &str, directory: &Path, files: &[String]) -> Outcome {
    let Some(release) = release() else {
        return Ok(());
    };
    let frozen = fixtures().join(kind).join(&release);
    // A repeated run has other names and keys.
    if frozen.exists() {
        fs::remove_dir_all(frozen)?;
    }
    files.iter().try_for_each(|file| {
        write(&format!("{kind}/{release}/{file}"), fs::read(directory.join(file))?)
    })
}

/// Freezes each resource in the state of `directory`, and the ledger of the first host, if `FREEZE`
/// is set.
pub fn keep(directory: &Path, hosts: &[Host]) -> Outcome {
    let Some(release) = release() else {
        return Ok(());
    };
    for fixture in state::extract(directory)? {
        write_state(&release, &fixture)?;
    }
    if let Some(host) = hosts.first() {
        let ledger = host.root_text(&["cat", "/var/lib/etcd-node/ledger.json"])?;
        write(&format!("ledger/{release}.json"), ledger + "\n")?;
    }
    Ok(())
}

/// Checks the resource of this type in the state of `directory` as later builds will check its
/// fixture, and freezes it if `FREEZE` is set.
pub fn keep_resource(directory: &Path, type_name: &str) -> Outcome {
    let mut resources = state::extract(directory)?.into_iter();
    let fixture = resources.find(|fixture| fixture["type"] == type_name);
    let fixture = fixture.ok_or_else(|| format!("the state has no {type_name}"))?;
    tokio::runtime::Runtime::new()?.block_on(state::check_fresh(&fixture))?;
    release().map_or(Ok(()), |release| write_state(&release, &fixture))
}

fn write_state(release: &str, fixture: &serde_json::Value) -> Outcome {
    // The lab builds its own etcd and step-ca. A state is read with the checksums of its release,
    // so they come first.
    let sums = lab::peers::archive::sha256sums(&Home::open()?)
        .map_or(Ok(String::new()), fs::read_to_string)?;
    write(&format!("SHA256SUMS-{release}"), sums)?;
    let name = fixture["type"].as_str().ok_or("a resource has no type")?;
    write(&format!("state/{name}-{release}.json"), format!("{fixture:#}\n"))
}
