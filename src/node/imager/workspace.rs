//! The directory of a build, which is mounted as the builder's /out. It is removed when the build
//! ends, or by the next build if the helper was killed.

use std::{
    fs::{self, DirBuilder, File, Permissions},
    io,
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::{Path, PathBuf},
    time::Duration,
};

use super::request::BuildSpec;
use crate::{
    disk_space,
    failure::Failed,
    files::root::Root,
    proto::failure::Kind,
    state::{
        ledger,
        lock::{self, Lock},
        uninstall::BUILDS,
    },
};

/// Space for an ISO and the temporary files of xz and mkisofs.
const SPACE_BYTES: u64 = 2 << 30;

pub(super) fn check_space(root: &Root) -> Result<(), Failed> {
    let directory = root.at(BUILDS);
    let free = disk_space::free_bytes(&directory);
    if free >= SPACE_BYTES {
        return Ok(());
    }
    let free = free >> 20;
    let needed = SPACE_BYTES >> 20;
    let shown = directory.display();
    Err(Failed::new(
        Kind::DiskFull,
        shown.to_string(),
        format!("the build needs {needed} MiB in {shown}, but only {free} MiB are free"),
    )
    .hint("Free up space on the build host. The build did not start."))
}

#[derive(Debug)]
pub(super) struct Workspace {
    pub(super) directory: PathBuf,
    /// The name of the build's container.
    pub(super) container: String,
    /// Shows other helpers that the build is running.
    _lock: Lock,
}

impl Workspace {
    pub(super) fn new(root: &Root, operator: &str) -> Result<Self, Failed> {
        let mut random = [0; 8];
        aws_lc_rs::rand::fill(&mut random).expect("the kernel provides random bytes");
        let name = hex::encode(random);
        let lock = lock::take(root, &lock_of(&name), operator, Duration::ZERO)?;
        // Removing the last owner deletes the state directory, after checking for builds under this
        // lock.
        let _host = lock::host(root, operator)?;
        let home = root.at(ledger::HOME);
        let builds = root.at(BUILDS);
        let directory = builds.join(&name);
        fs::create_dir_all(home)
            .and_then(|()| {
                let mut private = DirBuilder::new();
                private.recursive(true).mode(0o700).create(&directory)
            })
            // With user namespaces, root in the container may be another user on the host. The
            // private parent keeps other users out.
            .and_then(|()| fs::set_permissions(&directory, Permissions::from_mode(0o777)))
            .map_err(|error| Failed::io("creating", &directory, &error))?;
        Ok(Self { directory, container: container(&name), _lock: lock })
    }

    /// Opens the output file, and returns it with its size.
    pub(super) fn open(&self, spec: &BuildSpec) -> Result<(File, u64), Failed> {
        let path = self.directory.join(&spec.output);
        // Do not follow a symbolic link, which could point to a file of the host.
        match fs::symlink_metadata(&path) {
            Ok(found) if found.is_file() => File::open(&path)
                .map(|file| (file, found.len()))
                .map_err(|error| Failed::io("reading", &path, &error)),
            _ => Err(self.missing(spec)),
        }
    }

    /// The error for a missing output file, which lists the files that do exist.
    fn missing(&self, spec: &BuildSpec) -> Failed {
        let mut names = names(&self.directory);
        names.sort();
        let produced = if names.is_empty() {
            "it produced no files".to_owned()
        } else {
            format!("it produced {}", names.join(", "))
        };
        let output = &spec.output;
        Failed::new(
            Kind::OutputMissing,
            output,
            format!("{} succeeded but did not produce {output}: {produced}", spec.image),
        )
        .hint("Check the platform, architecture and output kind in the builder's arguments.")
        .output(&names.join("\n"))
    }

    /// The directory, without the prefix of the [`Root`].
    pub(super) fn path(&self) -> String {
        format!("{BUILDS}/{}", self.directory.file_name().unwrap_or_default().display())
    }

    pub(super) fn remove(&self) -> Result<(), Failed> {
        remove(&self.directory)
    }
}

/// Removes the containers and directories of builds whose helper was killed.
pub(super) fn sweep(
    root: &Root,
    operator: &str,
    remove_container: impl Fn(&str) -> Result<(), Failed>,
) -> Result<(), Failed> {
    for name in names(&root.at(BUILDS)) {
        if let Ok(_lock) = lock::take(root, &lock_of(&name), operator, Duration::ZERO) {
            remove_container(&container(&name))?;
            remove(&root.at(BUILDS).join(name))?;
        }
    }
    Ok(())
}

fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
}

fn container(name: &str) -> String {
    format!("etcd-node-build-{name}")
}

fn lock_of(name: &str) -> String {
    format!("build/{name}")
}

fn remove(path: &Path) -> Result<(), Failed> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Failed::io("removing", path, &error))
        }
        _ => Ok(()),
    }
}
