//! A temporary directory that acts as a host in tests. Its only user is the one who runs the tests,
//! so root is not needed.

use std::{fs, os::unix::fs::symlink};

use crate::files::root::Root;

/// The directories that every host starts with, parents first.
pub(crate) const BASE_DIRECTORIES: [&str; 4] = ["/etc", "/run", "/var", "/var/lib"];

/// The script is linked rather than copied: tests spawn processes concurrently, and a file that is
/// open for writing cannot be executed.
const PROGRAM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/test_program.sh");

pub(crate) struct TestHost {
    _directory: tempfile::TempDir,
    root: Root,
}

impl TestHost {
    pub(crate) fn new() -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let host = Self { root: Root::below(directory.path()), _directory: directory };
        for path in BASE_DIRECTORIES {
            fs::create_dir_all(host.root.at(path)).expect("a directory");
        }
        let own = crate::files::record::root_ids();
        host.write("/etc/passwd", &format!("root:x:{}:{}::/root:/bin/sh\n", own.uid, own.gid));
        host.write("/etc/group", &format!("root:x:{}:\n", own.gid));
        host
    }

    pub(crate) fn root(&self) -> &Root {
        &self.root
    }

    /// The name of the host's only user and group.
    #[expect(clippy::unused_self, reason = "a fact about the host")]
    pub(crate) fn user(&self) -> &'static str {
        "root"
    }

    /// Writes an unmanaged file.
    pub(crate) fn write(&self, path: &str, content: &str) {
        let path = self.root.at(path);
        fs::create_dir_all(path.parent().expect("below the root")).expect("a directory");
        fs::write(path, content).expect("a file");
    }

    /// Installs an executable that runs `script`.
    pub(crate) fn program(&self, path: &str, script: &str) {
        self.write(&format!("{path}.does"), script);
        let place = self.root.at(path);
        if !place.exists() {
            symlink(PROGRAM, place).expect("a link");
        }
    }

    pub(crate) fn read(&self, path: &str) -> String {
        fs::read_to_string(self.root.at(path)).expect("a text file")
    }

    pub(crate) fn exists(&self, path: &str) -> bool {
        self.root.at(path).symlink_metadata().is_ok()
    }
}
