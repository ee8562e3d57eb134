//! Why a host did not start the helper, derived from its output and exit status.
//!
//! The only place that matches messages of sudo, shells and coreutils. They run with `LC_ALL=C`,
//! and unrecognized output is shown verbatim.

use std::fmt;

/// What kept the helper from starting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Refusal {
    /// sudo requires a password and none is configured.
    SudoPasswordNeeded,
    /// sudo rejected the configured password.
    SudoPasswordWrong,
    /// The user may not use sudo, or not for this.
    SudoNotAllowed,
    /// sudo requires a terminal.
    SudoRequiresTty,
    /// There is no sudo.
    SudoMissing,
    /// sudo is installed but cannot become root.
    SudoBroken,
    /// Binaries in /opt cannot be executed, or sudo prevents commands from executing others.
    Noexec,
    /// An application allowlist, such as fapolicyd, denies the helper.
    NotAllowlisted,
    /// /opt cannot be written.
    ReadOnly,
    /// The file system of /opt is full.
    DiskFull,
    /// A tool that the launch script needs is missing.
    ToolMissing,
    /// The uploaded helper has the wrong checksum.
    Corrupt,
    /// The helper is for another architecture.
    WrongArchitecture,
    /// The user has no login shell, or the key has a forced command.
    NoShell,
    /// The password of the user has expired, which also blocks logins with a key.
    PasswordExpired,
    /// The image disables this login and names another user, as cloud-init does for root.
    LoginDisabled,
    /// `pam_nologin` blocks logins while the host boots or shuts down.
    Booting,
    /// The login shell does not understand the command line.
    UnsupportedShell,
    /// The server refuses to run commands.
    ExecRefused,
    /// The helper was killed before it was ready.
    Killed,
    /// The helper was not ready in time.
    NotReadyInTime,
    /// The host requested the helper twice in one launch.
    RepeatedUploadRequest,
    /// More than 64 KiB were printed before the helper was ready.
    TooMuchOutput,
    /// The key can only run `etcd-node report`.
    ReadOnlyLogin,
    /// The launch ended with unrecognized output.
    Unknown,
}

/// How the launch ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// With an exit status.
    Exit(u32),
    /// By a signal.
    Signal,
    /// Without an exit status.
    Closed,
}

/// The start of cloud-init's message for a disabled login (`DISABLE_USER_OPTS` in
/// `cloudinit/ssh_util.py`). Its command then sleeps for 10 s and exits with code 142, which would
/// read as a signal.
const USE_OTHER_USER: &str = "Please login as the user \"";

/// Whether `text` has cloud-init's message that `user` may not log in.
pub(crate) fn disables_login(text: &str, user: &str) -> bool {
    text.contains(USE_OTHER_USER) && text.contains(&format!("rather than the user \"{user}\""))
}

/// The user that this message recommends. cloud-init writes `NONE` if the image has no default
/// user.
fn recommended_user(text: &str) -> Option<&str> {
    let (_, rest) = text.split_once(USE_OTHER_USER)?;
    let (name, _) = rest.split_once('"')?;
    (name != "NONE").then_some(name)
}

/// Whether executing or hashing the helper failed with `EPERM`, which is how a denial through
/// fanotify(7) arrives. A `noexec` mount and `SELinux` give `EACCES`. `text` is in lower case.
fn is_denied_by_allowlist(text: &str) -> bool {
    text.lines().any(|line| {
        let is_use = line.starts_with("etcd-node: ") && line.contains("/etcd-node: ");
        (is_use || line.starts_with("sha256sum: ")) && line.contains("operation not permitted")
    })
}

impl Refusal {
    /// `text` is all that was printed on both streams, `gave_password` whether sudo got one.
    pub(crate) fn classify(text: &str, end: End, user: &str, gave_password: bool) -> Self {
        if disables_login(text, user) {
            return Self::LoginDisabled;
        }
        let text = text.to_ascii_lowercase();
        let has = |needles: &[&str]| needles.iter().any(|needle| text.contains(needle));
        let is_root = user == "root";
        if has(&["system is booting up", "system is going down"]) {
            return Self::Booting;
        }
        if has(&["password change required", "password has expired", "password is expired"]) {
            return Self::PasswordExpired;
        }
        if has(&["etcd-node-fail-tool"]) {
            return Self::ToolMissing;
        }
        if is_denied_by_allowlist(&text) {
            return Self::NotAllowlisted;
        }
        if has(&["etcd-node-fail-sum", "unexpected end of file", "not in gzip format", "crc error"])
            && !has(&["no space left", "disk quota exceeded"])
        {
            return Self::Corrupt;
        }
        if !is_root {
            if has(&["must have a tty to run sudo", "a terminal is required to read the password"])
            {
                // sudo prints the second message when it may not read from stdin, which means that
                // it needs a password.
                return if has(&["must have a tty"]) {
                    Self::SudoRequiresTty
                } else {
                    Self::SudoPasswordNeeded
                };
            }
            if has(&[
                "sorry, try again",
                "incorrect password attempt",
                "authentication failed, try again",
                "maximum 3 incorrect",
            ]) {
                return Self::SudoPasswordWrong;
            }
            if has(&[
                "is not in the sudoers file",
                "is not allowed to execute",
                "may not run sudo",
                "i'm sorry",
                "not allowed to run sudo",
                "interactive authentication is required",
            ]) {
                return if has(&["interactive authentication is required"]) {
                    Self::SudoPasswordNeeded
                } else {
                    Self::SudoNotAllowed
                };
            }
            if has(&["a password is required", "no password was provided"]) {
                return if gave_password {
                    Self::SudoPasswordWrong
                } else {
                    Self::SudoPasswordNeeded
                };
            }
            if has(&[
                "sudo: not found",
                "sudo: command not found",
                "‘sudo’: no such file",
                "'sudo': no such file",
                "can't execute 'sudo'",
                "unknown command: sudo",
                "sudo: no such file",
            ]) {
                return Self::SudoMissing;
            }
            if has(&[
                "effective uid is not 0",
                "no new privileges",
                "must be setuid root",
                "must be owned by uid 0",
                "sudoers: syntax error",
                "no valid sudoers sources",
            ]) {
                return Self::SudoBroken;
            }
        }
        if has(&["no space left on device", "disk quota exceeded"]) {
            return Self::DiskFull;
        }
        if has(&["read-only file system"]) {
            return Self::ReadOnly;
        }
        if has(&[
            "exec format error",
            "syntax error: word unexpected",
            "cannot execute binary file",
        ]) {
            return Self::WrongArchitecture;
        }
        if has(&["permission denied", "operation not permitted"])
            && (end == End::Exit(126) || has(&["/opt/etcd-node/cache", "cannot execute"]))
        {
            return Self::Noexec;
        }
        if has(&[
            "account is currently not available",
            "this account is not available",
            "/nologin",
            "not allowed to log in",
            "shell access is disabled",
            "administratively prohibited",
            "does not provide shell access",
        ]) {
            return Self::NoShell;
        }
        match end {
            End::Signal | End::Exit(129..=192) => Self::Killed,
            // false(1) as the login shell, or a silent forced command.
            End::Exit(0 | 1) if text.trim().is_empty() => Self::NoShell,
            End::Exit(_)
                if has(&[
                    "syntax error",
                    "unmatched",
                    "parse error",
                    "unexpected token",
                    "missing end",
                ]) =>
            {
                Self::UnsupportedShell
            }
            End::Exit(_) | End::Closed => Self::Unknown,
        }
    }

    /// Whether a retry may succeed without intervention.
    pub(crate) fn is_transient(self) -> bool {
        matches!(self, Self::Killed | Self::Corrupt | Self::Booting)
    }

    /// Whether a corrupt helper in the cache could cause this.
    pub(crate) fn may_be_corrupt_cache(self) -> bool {
        matches!(
            self,
            Self::Noexec
                | Self::WrongArchitecture
                | Self::NoShell
                | Self::UnsupportedShell
                | Self::Killed
                | Self::Unknown
        )
    }

    pub(crate) fn current_state(self, host: &str) -> String {
        match self {
            Self::Noexec
            | Self::NotAllowlisted
            | Self::WrongArchitecture
            | Self::Killed
            | Self::NotReadyInTime
            | Self::RepeatedUploadRequest => {
                format!("Nothing outside /opt/etcd-node/cache was changed on {host}.")
            }
            Self::DiskFull | Self::Corrupt => {
                format!("The partial upload was removed; nothing was changed on {host}.")
            }
            _ => format!("Nothing was changed on {host}."),
        }
    }

    /// `output` is what the host printed.
    pub(crate) fn hint(self, host: &str, user: &str, output: &str) -> String {
        match self {
            Self::LoginDisabled => match recommended_user(output) {
                Some(other) => format!(
                    "set user = \"{other}\" in the ssh block of the provider or in the node (for \
                     a command: --user {other}). The provider then uses sudo."
                ),
                None => format!(
                    "set user to an account on {host} that may use sudo, instead of {user}."
                ),
            },
            Self::ReadOnlyLogin => {
                "to observe with this key, set ETCD_READ_ONLY=true. To apply, use the full login."
                    .to_owned()
            }
            Self::PasswordExpired => format!(
                "set a new password for {user} on {host}. If {user} logs in only with a key, stop \
                 it from expiring: run `chage --maxdays -1 --lastday -1 {user}` there as root."
            ),
            Self::Booting => format!("try again when {host} has finished booting."),
            Self::SudoPasswordNeeded => format!(
                "set sudo_password, or let {user} use sudo without one: put \"{user} ALL=(root) \
                 NOPASSWD: ALL\" into /etc/sudoers.d/ on {host}."
            ),
            Self::SudoPasswordWrong => {
                format!("correct the sudo password of {user} in the configuration.")
            }
            Self::SudoNotAllowed => format!(
                "put \"{user} ALL=(root) NOPASSWD: ALL\" into a file in /etc/sudoers.d/ on {host} \
                 (visudo -f), or log in as root."
            ),
            Self::SudoRequiresTty => format!(
                "put \"Defaults:{user} !requiretty\" into a file in /etc/sudoers.d/ on {host} \
                 (visudo -f)."
            ),
            Self::SudoMissing => format!("install sudo on {host}, or log in as root."),
            Self::SudoBroken => format!(
                "repair sudo on {host}: it must be owned by root with the setuid bit, on a file \
                 system without nosuid, and its sudoers files must be valid (visudo -c)."
            ),
            Self::Noexec => format!(
                "mount the file system of /opt on {host} without noexec; if it is not noexec, \
                 remove the NOEXEC tag from the sudoers line of {user}, and check that no \
                 security module forbids it."
            ),
            Self::NotAllowlisted => format!(
                "if {host} runs fapolicyd, put \"allow perm=any all : \
                 dir=/opt/etcd-node/,/opt/etcd/,/opt/step/,/opt/step-ca/\" into \
                 /etc/fapolicyd/rules.d/35-etcd.rules there, and run `systemctl restart \
                 fapolicyd`. Otherwise, allow these directories in the security software of the \
                 host."
            ),
            Self::ReadOnly => {
                format!("make /opt on {host} writable; the helper is kept in /opt/etcd-node.")
            }
            Self::DiskFull => format!("free at least 64 MiB on the file system of /opt on {host}."),
            Self::ToolMissing => {
                format!("install the named tool on {host}; it is part of coreutils or gzip.")
            }
            Self::Corrupt => {
                "try again. If it fails again, the data is being corrupted in transit.".to_owned()
            }
            Self::WrongArchitecture => "use a build of the provider whose helper is for the \
                                        architecture of the host."
                .to_owned(),
            Self::NoShell => format!(
                "give {user} a login shell on {host}, and check that the key has no forced \
                 command (command= in authorized_keys, ForceCommand in sshd_config)."
            ),
            Self::UnsupportedShell => {
                format!("give {user} a POSIX shell, csh or fish as login shell on {host}.")
            }
            Self::ExecRefused => format!(
                "check that sshd on {host} lets {user} run commands (ForceCommand, restrict, \
                 no-session options)."
            ),
            Self::Killed => format!("check the journal of {host}; it may be out of memory."),
            Self::NotReadyInTime => format!(
                "check the load of {host}, and whether a login script of {user} waits for input."
            ),
            Self::RepeatedUploadRequest => format!(
                "check what {host} runs when {user} logs in. The launch script requests the \
                 helper only once, so another program is answering."
            ),
            Self::TooMuchOutput => format!(
                "the login scripts of {user} on {host} print too much in a non-interactive \
                 session; make them silent without a terminal."
            ),
            Self::Unknown => format!(
                "run `ssh {user}@{host} sudo -n true` by hand and check its output. Neither a \
                 login script nor a forced command (command= in authorized_keys, ForceCommand in \
                 sshd_config) may replace that command."
            ),
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::SudoPasswordNeeded => "sudo needs a password",
            Self::SudoPasswordWrong => "sudo rejected the password",
            Self::SudoNotAllowed => "sudo denied the command",
            Self::SudoRequiresTty => "sudo requires a terminal (requiretty)",
            Self::SudoMissing => "sudo is not installed",
            Self::SudoBroken => "sudo cannot become root",
            Self::Noexec => "binaries in /opt cannot be executed",
            Self::NotAllowlisted => "a security policy such as fapolicyd denies it",
            Self::ReadOnly => "/opt is read-only",
            Self::DiskFull => "no space is left on the device",
            Self::ToolMissing => "a required tool is missing",
            Self::Corrupt => "the upload was corrupted",
            Self::WrongArchitecture => "it is for another architecture",
            Self::NoShell => "the login has no shell that runs commands",
            Self::PasswordExpired => "the password of the user has expired",
            Self::LoginDisabled => "the host does not allow logins as this user",
            Self::Booting => "the host is booting or shutting down",
            Self::UnsupportedShell => "the login shell does not understand the command",
            Self::ExecRefused => "the SSH server refuses to run commands",
            Self::ReadOnlyLogin => "this key is for the read-only login",
            Self::Killed => "it was killed",
            Self::NotReadyInTime => "it did not become ready in time",
            Self::RepeatedUploadRequest => "the host requested it again after the upload",
            Self::TooMuchOutput => "the login printed more than 64 KiB before it",
            Self::Unknown => "the cause is unknown",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_an_allowlist_from_a_noexec_mount() {
        let refusal = |text: &str| Refusal::classify(text, End::Exit(126), "root", false);
        let helper = "/opt/etcd-node/cache/ab/etcd-node";
        for denied in [
            format!("etcd-node: 1: exec: {helper}: Operation not permitted"),
            format!("etcd-node: line 1: {helper}: Operation not permitted"),
            "sha256sum: /opt/etcd-node/cache/.new-1: Operation not permitted\nETCD-NODE-FAIL-SUM"
                .to_owned(),
        ] {
            assert_eq!(refusal(&denied), Refusal::NotAllowlisted, "{denied}");
        }
        let noexec = format!("etcd-node: 1: exec: {helper}: Permission denied");
        assert_eq!(refusal(&noexec), Refusal::Noexec);
    }

    #[test]
    fn the_shell_is_not_blamed_for_what_the_host_explains_otherwise() {
        for (text, expected) in [
            (
                "WARNING: Your password has expired.\nPassword change required but no TTY \
                 available.",
                Refusal::PasswordExpired,
            ),
            ("sudo: Account or password is expired, reset your password", Refusal::PasswordExpired),
            ("Logins are closed during the maintenance window.", Refusal::Unknown),
            ("This account is currently not available.", Refusal::NoShell),
            ("", Refusal::NoShell),
        ] {
            assert_eq!(Refusal::classify(text, End::Exit(1), "ops", false), expected, "{text}");
        }
    }
}
