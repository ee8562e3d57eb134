//! The manual changes to everything that an apply has put on a host.

use std::collections::BTreeMap;

use self::Verb::{Chmod, Chown, Delete, Disable, Edit, Mask, Stop};

/// Prints each path with its type, mode, owner and link target, except for the system's own state.
pub(super) const LIST_PATHS: &str = r"
find / -xdev -ignore_readdir_race \( -path /proc -o -path /sys -o -path /dev -o -path /run \
  -o -path /tmp -o -path /var/tmp -o -path /var/cache -o -path /var/log/journal \
  -o -path /var/lib/systemd -o -path /var/lib/private \) -prune \
  -o ! -name '*-' ! -name '.*' -printf '%p\t%y %m %u:%g %l\n'";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verb {
    Chmod,
    Chown,
    Stop,
    Disable,
    Mask,
    Edit,
    Delete,
}

/// Part of a path, the changes that are not made to it, and why.
#[rustfmt::skip]
const EXCEPTIONS: &[(&str, &[Verb], &str)] = &[
    ("/member", &[Chmod], "only the member's user can enter the data directory"),
    ("/member/", &[Chown, Edit, Delete], "etcd rotates these files, and verifies them at a start"),
    ("/var/log/etcd-backups/", &[Chmod, Chown, Edit, Delete], "operators rotate and ship logs"),
    ("/log.jsonl", &[Edit, Delete], "operators rotate logs"),
    ("/etcd-node/backups", &[Edit, Delete], "the next backup rewrites its record"),
    ("/metrics/backup-", &[Edit, Delete], "the next backup rewrites it"),
    ("/metrics/report.", &[Edit, Delete], "the next renewal timer rewrites it"),
    ("/metrics/certificates.", &[Edit], "the next renewal timer rewrites it"),
    ("/metrics/helper.", &[Edit], "it only names a version, and the next repair rewrites it"),
    ("/etcd-node/journal", &[Delete], "it is empty between creations"),
    ("/etcd-node/rehearsal", &[Delete], "it is empty between restore tests"),
    ("/var/lib/etcd-members$", &[Delete], "it is empty, because the example sets data_dir"),
    ("/secrets/root_", &[Delete], "the root's key may be kept offline"),
    ("/opt/etcd-node/cache", &[Edit, Delete], "a connection uploads a helper that does not start"),
    ("/opt/bin/etcdctl", &[Edit], "another tool may take over a convenience link"),
    ("/opt/bin/etcdutl", &[Edit], "another tool may take over a convenience link"),
    ("/opt/bin/step$", &[Edit], "another tool may take over a convenience link"),
    ("/ssl/root_ca.crt", &[Edit], "another CA may take over a convenience link"),
    ("/ssl/peer-ca.crt", &[Edit], "another CA may take over a convenience link"),
    ("/ssl/client-ca.crt", &[Edit], "another CA may take over a convenience link"),
    (".wants/", &[Edit], "systemd uses only the name of this link"),
];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Change {
    pub(super) verb: Verb,
    pub(super) path: String,
}

impl Change {
    /// Every change that applies to one of the `items` of [`LIST_PATHS`]. `active` are the units
    /// that run between the timers' jobs.
    pub(super) fn all(items: &BTreeMap<String, String>, active: &[String]) -> Vec<Self> {
        let mut all = Vec::new();
        for (path, about) in items {
            let unit = path.strip_prefix("/etc/systemd/system/");
            let verbs: &[Verb] = match (&about[..1], unit) {
                ("d", _) => &[Chmod, Chown, Delete],
                ("l", _) => &[Edit, Delete],
                (_, None) => &[Chmod, Chown, Edit, Delete],
                (_, Some(unit)) if active.iter().any(|name| name == unit) => {
                    &[Chmod, Chown, Edit, Delete, Mask, Stop, Disable]
                }
                (_, Some(_)) => &[Chmod, Chown, Edit, Delete, Mask],
            };
            all.extend(verbs.iter().map(|&verb| Self { verb, path: path.clone() }));
        }
        all.sort();
        all
    }

    pub(super) fn exception(&self) -> Option<&'static str> {
        let path = format!("{}$", self.path);
        let found = EXCEPTIONS
            .iter()
            .find(|(part, verbs, _)| path.contains(part) && verbs.contains(&self.verb));
        found.map(|(_, _, why)| *why)
    }

    fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    pub(super) fn script(&self) -> String {
        let (path, name) = (&self.path, self.name());
        match self.verb {
            Chmod => format!("chmod 777 {path}"),
            Chown => format!("chown nobody {path}"),
            Stop => format!("systemctl stop {name}"),
            Disable => format!("systemctl disable --no-reload {name}"),
            Mask => format!("rm {path}; systemctl mask --no-reload {name}"),
            Delete => format!("rm -r {path}"),
            // sed replaces the file, so it also works on a running binary.
            Edit => format!(
                "if [ -L {path} ]; then ln -sfn /bin/false {path}; else sed -i -e '1i {MARK}' -e Q \
                 {path}; fi"
            ),
        }
    }

    /// Whether a plan names this change in particular.
    pub(super) fn is_named_in(&self, plan: &str) -> bool {
        let is_about_unit = matches!(self.verb, Stop | Disable) || self.path.contains(".wants/");
        let subject = if is_about_unit { self.name() } else { &self.path };
        plan.lines().filter(|line| line.contains("- \"node ")).any(|drift| {
            drift.split([' ', '"', ',', ':']).any(|word| {
                word == subject || (self.verb == Delete && word.starts_with(&format!("{subject}/")))
            })
        })
    }

    /// Whether one of the two could hide the other, or remove what its repair needs.
    pub(super) fn interferes_with(&self, other: &Self) -> bool {
        let contains = |a: &Self, b: &Self| b.path.starts_with(&format!("{}/", a.path));
        let both = |part: &str| self.path.contains(part) && other.path.contains(part);
        let is_related = contains(self, other)
            || contains(other, self)
            || self.name() == other.name()
            || both("/etc/step-ca")
            || both("/etcd-node");
        self.verb != other.verb || (matches!(self.verb, Edit | Delete) && is_related)
    }
}

/// The whole content of an edited file.
pub(super) const MARK: &str = "tampered-with";
