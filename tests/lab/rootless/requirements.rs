//! What root provides once, so that an ordinary user can boot hosts.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use rustix::fs::{Access, access};

use super::USE_SUDO;
use crate::command::{self, command, run};
use crate::containers::cgroup;
use crate::home::Home;
use crate::prerequisite;

/// Debian uses IDs up to 65534.
const IDS: u64 = 65_536;
/// The default of `SUB_UID_MIN` in login.defs(5).
const FIRST_SUBORDINATE_ID: u64 = 100_000;

const SCOPE: [&str; 6] =
    ["systemd-run", "--user", "--scope", "--quiet", "--collect", "--property=Delegate=yes"];
/// Keeps systemd-run from expanding variables in the command. It is unknown before systemd 254.
const LITERAL: &str = "--expand-environment=no";

/// How a command gets a control group in which it may create others.
pub(super) struct Delegation {
    /// The mount point of cgroup v2.
    pub(super) mount: PathBuf,
    /// The command with which the user's systemd provides it. Empty if this process is in one.
    scope: Vec<&'static str>,
}

impl Delegation {
    fn find() -> Result<Self, String> {
        let (mount, own) = cgroup::own().ok_or("cgroup v2 is not mounted below /sys/fs/cgroup")?;
        let mut scopes = [[&SCOPE[..], &[LITERAL]].concat(), SCOPE.to_vec()].into_iter();
        let scope = scopes.find(|scope| run(&[&scope[..], &["true"]].concat()).is_ok());
        if scope.is_some() || access(own.join("cgroup.procs"), Access::WRITE_OK).is_ok() {
            return Ok(Self { mount, scope: scope.unwrap_or_default() });
        }
        let id = rustix::process::getuid().as_raw();
        let group = mount.join(format!("{}-{id}", cgroup::OURS)).display().to_string();
        let remedy = if cgroup::machine_has_systemd() {
            "run `sudo apt-get install dbus-user-session`, and log in again, without su".to_owned()
        } else {
            format!(
                "in this shell, run `sudo sh -c \"mkdir -p {group} && chown -R {id} {group} && \
                 echo $$ > {group}/cgroup.procs\"`"
            )
        };
        Err(format!("no control group is delegated to you: {remedy}"))
    }

    pub(super) fn command(&self, program: &str) -> Command {
        let mut command = command(&[&self.scope[..], &[program]].concat());
        let mut path = std::env::var_os("PATH").unwrap_or_default();
        path.push(":/usr/sbin:/sbin");
        command.env("PATH", path);
        command
    }
}

/// Names everything that is missing, with the command that provides it.
pub(super) fn check(home: &Home) -> Result<Delegation, String> {
    run(&["unshare", "--map-root-user", "--mount", "true"]).map_err(|error| refused(&error))?;
    let mut missing =
        Vec::from_iter(prerequisite::for_rootless_hosts(home).err().map(|error| error.to_string()));
    let (name, id) = (run(&["id", "-un"]).unwrap_or_default(), rustix::process::getuid().as_raw());
    for file in ["subuid", "subgid"] {
        let ranges = fs::read_to_string(format!("/etc/{file}")).unwrap_or_default();
        missing.extend(missing_range(file, &ranges, name.trim(), id));
    }
    match Delegation::find() {
        Ok(delegation) if missing.is_empty() => return Ok(delegation),
        result => missing.extend(result.err()),
    }
    Err(format!(
        "the lab cannot boot hosts for this user:\n  - {}\nHave an administrator provide that, or \
         {USE_SUDO}",
        missing.join("\n  - ")
    ))
}

pub(super) fn refused(error: &command::Error) -> String {
    format!(
        "this machine refuses user namespaces, or lacks util-linux 2.38 ({}): {USE_SUDO}",
        error.first_line()
    )
}

/// `text` has the format of subuid(5).
fn missing_range(file: &str, text: &str, name: &str, id: u32) -> Option<String> {
    let mut free = FIRST_SUBORDINATE_ID;
    for line in text.lines() {
        let [owner, start, count] = line.split(':').collect::<Vec<_>>()[..] else { continue };
        let (Ok(start), Ok(count)) = (start.parse::<u64>(), count.parse::<u64>()) else { continue };
        if (owner == name || owner == id.to_string()) && count >= IDS {
            return None;
        }
        free = free.max(start.saturating_add(count));
    }
    Some(format!(
        "/etc/{file} has no range of {IDS} IDs for you: run `sudo usermod --add-{file}s {free}-{} \
         {name}`",
        free.saturating_add(IDS - 1)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_range_is_proposed_after_those_of_other_users() {
        let missing = |text| missing_range("subuid", text, "dev", 1001);
        assert_eq!(missing("ops:100000:65536\ndev:165536:65536\n"), None);
        assert_eq!(missing("1001:100000:65536"), None);
        for (text, range) in [("", "100000-165535"), ("# x\nops:100000:65536", "165536-231071")] {
            let hint = missing(text).expect("no range");
            assert!(hint.ends_with(&format!("usermod --add-subuids {range} dev`")), "{hint}");
        }
    }
}
