//! `SELinux` labels. A new file inherits the label of its directory, but the policy may assign it
//! another by its path, as it does for `/opt/bin`.

use crate::{
    files::root::{Root, parents},
    system::command,
};

/// Exists if `SELinux` is enabled.
const SELINUX: &str = "/sys/fs/selinux/enforce";

/// The paths that a call creates or replaces. Other paths keep their labels, which an operator may
/// have set.
pub(crate) struct PathsToRelabel(Vec<String>);

impl PathsToRelabel {
    /// Starts with those of `paths` and their parents that do not exist yet.
    pub(crate) fn missing<'a>(root: &Root, paths: impl Iterator<Item = &'a str>) -> Self {
        let paths = paths.filter(|path| path.starts_with('/'));
        let all = paths.flat_map(|path| parents(path).chain([path]));
        let missing = all.filter(|path| root.at(path).symlink_metadata().is_err());
        Self(missing.map(str::to_owned).collect())
    }

    /// Adds a file or link that was replaced.
    pub(crate) fn add(&mut self, path: &str) {
        self.0.push(path.to_owned());
    }

    /// Gives the paths the labels of the host's policy. If that fails, they keep the inherited
    /// labels, with which the services usually run.
    pub(crate) fn relabel(&mut self, root: &Root) {
        if self.0.is_empty() || !root.at(SELINUX).exists() {
            return;
        }
        self.0.sort();
        self.0.dedup();
        let paths = self.0.iter().map(String::as_str);
        let arguments: Vec<&str> = ["-i", "--"].into_iter().chain(paths).collect();
        let _ = command::run("restorecon", &arguments);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_host::TestHost;

    #[test]
    fn leaves_existing_parents_and_account_names_alone() {
        let host = TestHost::new();
        host.write("/srv/existing", "");
        let paths = ["/srv/existing", "/srv/bin/etcd", "etcd"];
        let written = PathsToRelabel::missing(host.root(), paths.into_iter());
        assert_eq!(written.0, ["/srv/bin", "/srv/bin/etcd"]);
    }
}
