//! The directory of a build, which is the builder's /out. It goes when the build ends; what a helper that
//! was killed left behind goes with the next build.

use std::{
    fs::{self, DirBuilder, File, Permissions},
    io,
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::{Path, PathBuf},
    time::Duration,
};

use super::request::Order;
use crate::{
    failure::Failed,
    files::root::Root,
    proto::failure::Kind,
    state::{
        ledger,
        lock::{self, Lock},
        uninstall::BUILDS,
    },
};

/// The directory of one build.
#[derive(Debug)]
pub(super) struct Place {
    pub(super) directory: PathBuf,
    /// Name of the container that builds into it.
    pub(super) container: String,
    /// By this others know that the build runs.
    _lock: Lock,
}

impl Place {
    pub(super) fn new(root: &Root, operator: &str) -> Result<Self, Failed> {
        let mut word = [0; 8];
        aws_lc_rs::rand::fill(&mut word).expect("the kernel gives random bytes");
        let name = hex::encode(word);
        let lock = lock::take(root, &lock_of(&name), operator, Duration::ZERO)?;
        // The last owner to leave removes our home, and looks for builds before.
        let _host = lock::host(root, operator)?;
        let (home, builds) = (root.at(ledger::HOME), root.at(BUILDS));
        let directory = builds.join(&name);
        fs::create_dir_all(home)
            .and_then(|()| {
                let mut private = DirBuilder::new();
                private.recursive(true).mode(0o700).create(&directory)
            })
            // Root in a container may be another user here (user namespaces); no other user can reach
            // this directory.
            .and_then(|()| fs::set_permissions(&directory, Permissions::from_mode(0o777)))
            .map_err(|error| Failed::io("making", &directory, &error))?;
        Ok(Self {
            directory,
            container: container(&name),
            _lock: lock,
        })
    }

    /// What the builder made, and its size.
    pub(super) fn open(&self, order: &Order) -> Result<(File, u64), Failed> {
        let path = self.directory.join(&order.output);
        // Not what a link in it points to: the builder's root is not the host's.
        match fs::symlink_metadata(&path) {
            Ok(found) if found.is_file() => File::open(&path)
                .map(|file| (file, found.len()))
                .map_err(|error| Failed::io("reading", &path, &error)),
            _ => Err(self.missing(order)),
        }
    }

    /// The builder was content, and its file is not there: which are?
    fn missing(&self, order: &Order) -> Failed {
        let mut names = names(&self.directory);
        names.sort();
        let there = if names.is_empty() {
            "it made nothing".to_owned()
        } else {
            format!("it made {}", names.join(", "))
        };
        let output = &order.output;
        Failed::new(
            Kind::OutputMissing,
            output,
            format!("{} ended well but made no {output}: {there}", order.image),
        )
        .hint("Check platform, architecture and output kind in the builder's arguments.")
        .output(&names.join("\n"))
    }

    pub(super) fn remove(self) -> Result<(), Failed> {
        remove(&self.directory)
    }
}

/// Ends and removes what helpers that were killed left behind.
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
    entries
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect()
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
