//! Reads and writes image files at paths that the user configured.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::unix::fs::{MetadataExt, PermissionsExt},
    path::{Path, PathBuf},
};

use planning::fact::Fact;
use rustix::fs::Access;
use talos_planner::{Desired, Observed, ObservedLocalFile};

use super::cache::{Error, Fetched, Hashing, blocking};

/// Observes the configured and the recorded files.
pub(super) async fn observe(
    desired: &Desired,
    before: &Observed,
) -> BTreeMap<String, Fact<Option<ObservedLocalFile>>> {
    let recorded = before.recorded.local.iter().map(|local| &local.path);
    let configured = desired.local_file.iter().chain(desired.only_source_path());
    let mut found = BTreeMap::new();
    for path in configured.chain(recorded) {
        if found.contains_key(path) {
            continue;
        }
        let previous = before.local.get(path);
        let previous = previous.and_then(|fact| fact.known()?.clone());
        let is_destination = desired.local_file.as_ref() == Some(path);
        let file = PathBuf::from(path);
        let observed = tokio::task::spawn_blocking(move || {
            let observed = inspect(&file, previous)?;
            if observed.is_none() && is_destination {
                check_creatable(&file)?;
            }
            Ok::<_, io::Error>(observed)
        });
        let fact = match observed.await.expect("reading a file does not panic") {
            Ok(observed) => Fact::Known(observed),
            Err(error) => Fact::Unknown(error.to_string()),
        };
        found.insert(path.clone(), fact);
    }
    found
}

/// Hashes the file unless it is unchanged since `previous`: an image can have several GiB.
fn inspect(
    path: &Path,
    previous: Option<ObservedLocalFile>,
) -> io::Result<Option<ObservedLocalFile>> {
    let metadata = match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        metadata => metadata?,
    };
    if metadata.is_dir() {
        return Ok(Some(ObservedLocalFile { is_directory: true, ..ObservedLocalFile::default() }));
    }
    // Reading a device or a pipe may never end, and a write would replace the node, not fill it.
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let changed_at = Some((metadata.ctime(), metadata.ctime_nsec()));
    let unchanged = previous.filter(|observed| {
        observed.changed_at == changed_at && observed.size_bytes == metadata.len()
    });
    if unchanged.is_some() {
        return Ok(unchanged);
    }
    let mut writer = Hashing::new(io::sink());
    io::copy(&mut File::open(path)?, &mut writer)?;
    let Fetched { size_bytes, sha256 } = writer.end();
    Ok(Some(ObservedLocalFile {
        is_directory: false,
        size_bytes,
        sha256: Some(sha256),
        changed_at,
    }))
}

/// Checks that the nearest existing ancestor is writable. Missing directories are created with the
/// file.
fn check_creatable(path: &Path) -> io::Result<()> {
    let path = std::path::absolute(path)?;
    let Some(directory) = path.ancestors().find(|ancestor| ancestor.exists()) else {
        return Ok(());
    };
    rustix::fs::access(directory, Access::WRITE_OK).map_err(|error| {
        io::Error::other(format!("{} is not writable: {error}", directory.display()))
    })
}

/// The file's current SHA-256; `None` if there is no such file.
pub(super) async fn sha256(path: &str) -> Result<Option<String>, Error> {
    let path = PathBuf::from(path);
    blocking(move || {
        let observed = inspect(&path, None).map_err(|source| Error::Local { path, source })?;
        Ok(observed.and_then(|observed| observed.sha256))
    })
    .await
}

/// Copies a local file into the image cache.
pub(super) async fn read(path: &str, to: PathBuf) -> Result<Fetched, Error> {
    let path = PathBuf::from(path);
    blocking(move || {
        let mut file = File::open(&path).map_err(|source| Error::Local { path, source })?;
        let copied = File::create(&to).and_then(|cached| {
            let mut writer = Hashing::new(cached);
            io::copy(&mut file, &mut writer)?;
            Ok(writer.end())
        });
        copied.map_err(|source| Error::File { path: to, source })
    })
    .await
}

/// Replaces the file atomically with the cached image.
pub(super) async fn write(image: PathBuf, path: &str) -> Result<(), Error> {
    let path = PathBuf::from(path);
    blocking(move || replace(&image, &path).map_err(|source| Error::Local { path, source })).await
}

fn replace(image: &Path, path: &Path) -> io::Result<()> {
    let path = std::path::absolute(path)?;
    let directory = path.parent().unwrap_or(&path);
    fs::create_dir_all(directory)?;
    // The umask applies. A temporary file's default, 0600, would hide the image from a web or TFTP
    // server.
    let mut file = tempfile::Builder::new()
        .permissions(fs::Permissions::from_mode(0o644))
        .tempfile_in(directory)?;
    io::copy(&mut File::open(image)?, file.as_file_mut())?;
    file.as_file().sync_all()?;
    file.persist(&path)?;
    Ok(())
}

/// Whether two paths name the same existing file.
pub(super) fn is_same_file(one: &str, other: &str) -> bool {
    matches!((fs::canonicalize(one), fs::canonicalize(other)), (Ok(one), Ok(other)) if one == other)
}
