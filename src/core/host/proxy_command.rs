//! A local command whose standard input and output carry an SSH connection, like OpenSSH's
//! `ProxyCommand`.

use std::{io, process::Stdio, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    io::{AsyncReadExt, Join},
    process::{Child, ChildStdin, ChildStdout, Command},
    task::JoinHandle,
    time::timeout,
};

use crate::{Error, text::Tail};

/// How long a command may take to exit after it has closed its output.
const EXIT_GRACE: Duration = Duration::from_millis(500);

/// Variables from which the provider reads login secrets. The command does not inherit them.
const SECRET_VARIABLES: [&str; 2] = ["ETCD_SSH_PRIVATE_KEY", "ETCD_SSH_PASSPHRASE"];

/// A running proxy command. Dropping it kills the process.
pub(crate) struct ProxyProcess {
    host: String,
    child: Child,
    errors: Arc<Mutex<Tail>>,
    reader: JoinHandle<()>,
}

impl ProxyProcess {
    /// Runs `template` with `sh`, after replacing `%h`, `%p`, `%r` and `%%`.
    pub(crate) fn spawn(
        template: &str,
        host: &str,
        port: u16,
        user: &str,
    ) -> Result<(Self, Join<ChildStdout, ChildStdin>), Error> {
        let failed = |reason: String| Error::Proxy {
            host: host.to_owned(),
            reason,
            output: String::new(),
            is_misconfigured: true,
            has_timed_out: false,
        };
        let line = command_line(template, host, port, user).map_err(failed)?;
        let mut command = Command::new("/bin/sh");
        command
            .args(["-c", &format!("exec {line}")])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            // Ctrl-C must not cut the connection: the apply still has to reach a safe point.
            .process_group(0)
            .kill_on_drop(true);
        for name in SECRET_VARIABLES {
            command.env_remove(name);
        }
        let mut child = command
            .spawn()
            .map_err(|error: io::Error| failed(format!("it could not be started: {error}")))?;
        let stdin = child.stdin.take().expect("stdin is piped");
        let stdout = child.stdout.take().expect("stdout is piped");
        let mut stderr = child.stderr.take().expect("stderr is piped");
        let errors = Arc::new(Mutex::new(Tail::default()));
        let tail = Arc::clone(&errors);
        let reader = tokio::spawn(async move {
            let mut buffer = [0; 1024];
            while let Ok(count @ 1..) = stderr.read(&mut buffer).await {
                let mut tail = tail.lock();
                tail.push(&buffer[..count]);
            }
        });
        let process = Self { host: host.to_owned(), child, errors, reader };
        Ok((process, tokio::io::join(stdout, stdin)))
    }

    /// Replaces the error of a broken or silent handshake with what the command reported.
    pub(crate) async fn explain(mut self, error: Error) -> Error {
        if !error.is_transient() {
            return error;
        }
        let status = timeout(EXIT_GRACE, self.child.wait()).await;
        let code = status.ok().and_then(Result::ok).and_then(|end| end.code());
        if code.is_some() {
            // A grandchild may keep the pipe open.
            let _ = timeout(EXIT_GRACE, &mut self.reader).await;
        }
        let errors = self.errors.lock();
        Error::Proxy {
            host: self.host.clone(),
            reason: match (&error, code) {
                (Error::Timeout { seconds, .. }, _) => {
                    format!("no SSH server answered through it within {seconds} s")
                }
                (_, Some(code)) => format!("it exited with code {code}"),
                (_, None) => "it closed the connection".to_owned(),
            },
            output: errors.excerpt(),
            // The shell's codes for "not executable" and "not found".
            is_misconfigured: matches!(code, Some(126 | 127)),
            has_timed_out: matches!(error, Error::Timeout { .. }),
        }
    }
}

/// Host and user names can come from a remote ledger, so only plain ones reach the shell.
fn command_line(template: &str, host: &str, port: u16, user: &str) -> Result<String, String> {
    let is_plain = |text: &str| {
        let is_safe = |c: char| c.is_ascii_alphanumeric() || "._-:@".contains(c);
        !text.is_empty() && !text.starts_with('-') && text.chars().all(is_safe)
    };
    expand_tokens(template, |token| {
        let value = match token {
            'h' => host.to_owned(),
            'p' => port.to_string(),
            'r' => user.to_owned(),
            other => return Err(format!("it contains the unsupported token %{other}")),
        };
        if is_plain(&value) {
            Ok(value)
        } else {
            Err(format!("{value:?} cannot be passed to a shell as %{token}"))
        }
    })
}

/// Replaces `%%` with `%`, and every other token of `ssh_config(5)` with what `value` returns for
/// its letter.
pub fn expand_tokens(
    template: &str,
    value: impl Fn(char) -> Result<String, String>,
) -> Result<String, String> {
    let mut expanded = String::new();
    let mut characters = template.chars();
    while let Some(character) = characters.next() {
        if character != '%' {
            expanded.push(character);
            continue;
        }
        match characters.next() {
            Some('%') => expanded.push('%'),
            Some(token) => expanded.push_str(&value(token)?),
            None => return Err("it ends with a lone %; write %% for a percent sign".to_owned()),
        }
    }
    Ok(expanded)
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    #[test]
    fn expands_tokens_and_rejects_names_that_a_shell_would_interpret() {
        let line = |template, host| command_line(template, host, 22, "ops");
        let expanded = line("tunnel %r@%h:%p 100%%", "fd00::1");
        assert_eq!(expanded.as_deref(), Ok("tunnel ops@fd00::1:22 100%"));
        for host in ["a b", "a;b", "$(a)", "-a", ""] {
            assert_error(line("tunnel %h", host), "cannot be passed to a shell");
        }
        assert_error(line("tunnel %x", "a"), "unsupported token %x");
        assert_error(line("tunnel %", "a"), "a lone %");
    }
}
