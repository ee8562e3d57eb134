//! Runs credential helpers, `docker-credential-<name>` (docker-credential-helpers, README,
//! "Development").

use std::{io, process::Stdio, time::Duration};

use serde::Deserialize;
use tokio::{io::AsyncWriteExt, process::Command, time::timeout};

use super::Credentials;
use crate::Secret;

/// Long enough for a user to unlock a keychain when prompted.
const TIMEOUT: Duration = Duration::from_mins(1);
/// The username with which a helper marks the secret as an identity token.
const TOKEN_USER: &str = "<token>";
/// The message of a helper that has no credentials for a key.
const NOT_FOUND: &str = "credentials not found";

/// A credential helper failed.
#[derive(Debug, thiserror::Error)]
pub enum HelperError {
    #[error("failed to start {program}, the credential helper in the Docker configuration")]
    Start { program: String, source: io::Error },
    #[error("{program} did not respond within {} s", TIMEOUT.as_secs())]
    TimedOut { program: String },
    #[error("{program} failed with {status}: {message}")]
    Failed {
        program: String,
        status: std::process::ExitStatus,
        /// The first line of its output.
        message: String,
    },
    #[error("the output of {program} is not valid credentials")]
    Answer { program: String },
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Answer {
    #[serde(default)]
    username: String,
    secret: Secret,
}

/// Gets the credentials for `key` from the helper `name`.
pub(super) async fn query(name: &str, key: &str) -> Result<Option<Credentials>, HelperError> {
    let program = format!("docker-credential-{name}");
    let command = Command::new(&program);
    run(command, program, key).await
}

async fn run(
    mut command: Command,
    program: String,
    key: &str,
) -> Result<Option<Credentials>, HelperError> {
    let start = |source| HelperError::Start { program: program.clone(), source };
    let mut child = command
        .arg("get")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(start)?;
    let mut input = child.stdin.take().expect("its input is piped");
    let work = async {
        // A helper that ignores the key may have exited already.
        let _ = input.write_all(format!("{key}\n").as_bytes()).await;
        drop(input);
        child.wait_with_output().await
    };
    let output = timeout(TIMEOUT, work)
        .await
        .map_err(|_| HelperError::TimedOut { program: program.clone() })?
        .map_err(start)?;
    if !output.status.success() {
        let output_text = [&output.stdout[..], &output.stderr[..]].concat();
        let output_text = String::from_utf8_lossy(&output_text);
        if output_text.contains(NOT_FOUND) {
            return Ok(None);
        }
        return Err(HelperError::Failed {
            program,
            status: output.status,
            message: output_text.trim().lines().next().unwrap_or_default().to_owned(),
        });
    }
    let stdout = zeroize::Zeroizing::new(output.stdout);
    let answer: Answer =
        serde_json::from_slice(&stdout).map_err(|_| HelperError::Answer { program })?;
    Ok(Some(if answer.username == TOKEN_USER {
        Credentials::Identity(answer.secret)
    } else {
        Credentials::Basic { user: answer.username, password: answer.secret }
    }))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    /// Runs a shell script as a helper. `$1` is the subcommand.
    async fn run_script(script: &str) -> Result<Option<Credentials>, HelperError> {
        let mut command = Command::new("sh");
        command.args(["-c", script, "sh"]);
        run(command, "docker-credential-test".to_owned(), "a.example").await
    }

    #[tokio::test]
    async fn writes_the_key_to_stdin_and_parses_the_output() {
        let script = r#"read key; echo "{\"ServerURL\":\"$key\",\"Username\":\"$1 $key\",\"Secret\":\"s\"}""#;
        let known =
            Credentials::Basic { user: "get a.example".to_owned(), password: Secret::new("s") };
        assert_eq!(run_script(script).await.expect("a response"), Some(known));
        let script = r#"echo '{"Username":"<token>","Secret":"t"}'"#;
        let identity = Credentials::Identity(Secret::new("t"));
        assert_eq!(run_script(script).await.expect("a response"), Some(identity));
    }

    #[tokio::test]
    async fn distinguishes_missing_credentials_from_failure() {
        let nothing = run_script("echo credentials not found in native keychain; exit 1").await;
        assert_eq!(nothing.expect("a response"), None);
        let failed = run_script("echo locked >&2; exit 3").await;
        let failed = failed.expect_err("a failure").to_string();
        assert!(failed.ends_with("locked"), "{failed}");
        let odd = run_script("echo hunter2").await.expect_err("no JSON");
        assert!(!format!("{odd:?} {odd}").contains("hunter2"));
        let absent = query("that-nobody-has", "a.example").await;
        assert_matches!(absent, Err(HelperError::Start { .. }));
    }
}
