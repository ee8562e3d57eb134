//! Checks the ownership and permissions of paths on a host.

use std::path::{Component, Path, PathBuf};

use model::Diagnostics;

use crate::observation::facts::{FileFact, FileKind, HostFacts};

/// Directories above binaries. Each may be a symlink, for which the helper reports the target's
/// owner and mode if root owns the link.
pub(crate) const ABOVE_BINARIES: [&str; 5] =
    ["/opt", "/opt/bin", "/opt/etcd", "/opt/step", "/opt/step-ca"];

/// Directories that `ProtectHome` and `PrivateTmp` hide from our units (systemd.exec(5)).
const HIDDEN_FROM_UNITS: [&str; 5] = ["/home", "/root", "/run/user", "/tmp", "/var/tmp"];

/// The mode of binaries, and of directories that services traverse.
pub(crate) const PUBLIC: u32 = 0o755;

/// The drift in the owner and mode of a managed path. Stored facts may lack the group.
pub(crate) fn exposed(
    path: &str,
    fact: &FileFact,
    mode: u32,
    user: &str,
    group: &str,
) -> Option<String> {
    if fact.mode != mode || fact.user != user {
        return Some(format!(
            "{path} has mode {:04o} and owner {}, expected {mode:04o} and {user}",
            fact.mode, fact.user
        ));
    }
    (!fact.group.is_empty() && fact.group != group)
        .then(|| format!("{path} has group {}, expected {group}", fact.group))
}

/// The drift of a root-owned directory that services traverse. A pre-existing directory keeps its
/// group and mode, as long as every service can traverse it and only root can replace its contents.
pub(crate) fn directory_drift(path: &str, fact: &FileFact, mode: u32) -> Option<String> {
    if fact.is_created {
        return exposed(path, fact, mode, "root", "root");
    }
    let is_open_to_group = fact.mode & 0o020 != 0 && fact.group != "root";
    if fact.user != "root" || is_open_to_group || fact.mode & 0o002 != 0 {
        return Some(format!(
            "{path} has mode {:04o} and owner {}:{}: users other than root can replace its \
             contents",
            fact.mode, fact.user, fact.group
        ));
    }
    (fact.mode & 0o001 == 0).then(|| {
        let mode = fact.mode;
        format!("{path} has mode {mode:04o}: services cannot traverse it")
    })
}

/// Refuses symlinks above binaries through which a service could not be started.
pub(crate) fn check_symlinks(
    name: &str,
    host: &HostFacts,
    place: &model::Path,
    diagnostics: &mut Diagnostics,
) {
    for path in ABOVE_BINARIES {
        let link = host.files.get(path).filter(|fact| fact.kind == FileKind::Link);
        if let Some(detail) = link.and_then(|link| unusable_symlink(path, link)) {
            diagnostics.error(
                place.clone(),
                format!("Cannot install binaries in {path} on {name}"),
                detail,
            );
        }
    }
}

fn unusable_symlink(path: &str, link: &FileFact) -> Option<String> {
    let mut target = PathBuf::new();
    for part in Path::new(path).with_file_name(&link.link_target).components() {
        if part == Component::ParentDir {
            target.pop();
        } else {
            target.push(part);
        }
    }
    let hidden = HIDDEN_FROM_UNITS.into_iter().find(|hidden| target.starts_with(hidden));
    let target = target.display();
    if let Some(hidden) = hidden {
        return Some(format!(
            "{path} is a symlink to {target}, and systemd hides {hidden} from the services that \
             this provider installs. Replace the link with a bind mount of {target}, or move the \
             directory. Nothing was changed."
        ));
    }
    (link.mode == 0o777 && link.user != "root").then(|| {
        format!(
            "{path} is a symlink to {target} that the user {} controls. If the target is right, \
             run `chown -h root {path} {target}`. Nothing was changed.",
            link.user
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_symlinks_that_units_cannot_follow_or_that_root_does_not_own() {
        let problem = |path, target: &str, mode, user: &str| {
            let link = FileFact {
                kind: FileKind::Link,
                link_target: target.to_owned(),
                mode,
                user: user.to_owned(),
                ..FileFact::default()
            };
            unusable_symlink(path, &link).unwrap_or_default()
        };
        assert_eq!(problem("/opt", "var/opt", 0o755, "root"), "");
        assert_eq!(problem("/opt", "/homes/opt", 0o755, "root"), "");
        assert!(problem("/opt", "home/opt", 0o755, "root").contains("hides /home"));
        assert!(problem("/opt/bin", "../root/bin", 0o755, "root").contains("hides /root"));
        assert!(problem("/opt/bin", "/srv/bin", 0o777, "eve").contains("user eve controls"));
    }

    #[test]
    fn an_unmanaged_directory_must_be_root_owned_and_traversable() {
        let sentence_for = |mode, owner: &str, is_ours| {
            let (user, group) = owner.split_once(':').expect("user and group");
            let fact = FileFact {
                mode,
                user: user.to_owned(),
                group: group.to_owned(),
                is_created: is_ours,
                ..FileFact::default()
            };
            directory_drift("/etc/etcd", &fact, PUBLIC)
        };
        assert_eq!(sentence_for(0o755, "root:root", true), None);
        for (mode, owner) in [(0o700, "root:root"), (0o777, "root:root"), (0o755, "eve:eve")] {
            let sentence =
                sentence_for(mode, owner, true).expect("a managed directory must match exactly");
            assert!(sentence.contains("expected 0755 and root"), "{sentence}");
        }
        for (mode, owner) in [(0o755, "root:staff"), (0o775, "root:root"), (0o711, "root:root")] {
            assert_eq!(sentence_for(mode, owner, false), None);
        }
        for (mode, owner) in
            [(0o755, "etcd:etcd"), (0o700, "997:root"), (0o775, "root:etcd"), (0o777, "root:root")]
        {
            let sentence = sentence_for(mode, owner, false).expect("others can write it");
            assert!(sentence.contains("users other than root"), "{sentence}");
        }
        // step-ca is not a member of the etcd group.
        assert_eq!(
            sentence_for(0o750, "root:etcd", false).as_deref(),
            Some("/etc/etcd has mode 0750: services cannot traverse it")
        );
    }
}
