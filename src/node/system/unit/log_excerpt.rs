//! Extracts the journal lines that explain why a service exited or failed to start.

use serde_json::Value;

/// The number of lines shown from an unstructured log.
const MAX_LINES: usize = 15;

/// The number of errors shown from a structured log.
const MAX_ERRORS: usize = 4;

/// The messages of `journalctl --output=short-unix` from a time on. With `--since`, `--lines` would
/// select the first lines instead of the last in some versions of systemd.
pub(super) fn messages_since(log: &str, since_ms: i64) -> String {
    let messages = log.lines().filter_map(|line| {
        let (time, rest) = line.split_once(' ')?;
        let at_us: i64 = time.replace('.', "").parse().ok()?;
        (at_us / 1000 >= since_ms).then_some(rest.split_once(": ")?.1)
    });
    messages.collect::<Vec<_>>().join("\n")
}

/// The log from the last requested start on, which systemd has repeated `restarts` times.
pub(super) fn current_attempts(log: &str, restarts: u32) -> &str {
    let start = log.rmatch_indices("\nStarting ").nth(restarts as usize);
    start.map_or(log, |(index, _)| &log[index + 1..])
}

/// The relevant lines of a log, without duplicates from repeated starts. For etcd's verbose JSON
/// log, these are the errors, or else the warnings that have a cause. For other logs, they are the
/// last lines.
pub(super) fn relevant_lines(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    // Use the latest start that logged a reason. systemd logs "Starting" for each.
    for start in lines.rsplit(|line| line.starts_with("Starting ")) {
        let of = |levels: &[&str]| start.iter().filter_map(|line| message(line, levels)).collect();
        // bbolt panics bypass the logger. The stack trace is not useful.
        let is_crash =
            |line: &&&str| line.starts_with("panic: ") || line.starts_with("fatal error: ");
        let crashes = start.iter().filter(is_crash).map(|line| (*line).to_owned()).collect();
        for found in [of(&["error", "dpanic", "panic", "fatal"]), crashes, of(&["warn"])] {
            let found = distinct(found, MAX_ERRORS);
            if !found.is_empty() {
                return found;
            }
        }
    }
    let is_plain = |line: &&str| !line.starts_with("Starting ") && !line.starts_with('{');
    let plain = lines.into_iter().filter(is_plain);
    distinct(plain.map(str::to_owned).collect(), MAX_LINES)
}

/// Whether a member exits because its log lacks entries that it has acknowledged (`commitTo` in
/// raft's `log.go`), or because its ID has been removed (`errMemberRemoved`). The latest start may
/// not have got that far, so the one before it counts too.
pub(super) fn shows_stale_data(log: &str) -> bool {
    let causes = [
        "Was the raft log corrupted, truncated, or lost?",
        "the member has been permanently removed",
    ];
    log.rsplit("\nStarting ").take(2).any(|start| causes.iter().any(|cause| start.contains(cause)))
}

/// The last distinct errors of etcd's peer transport.
pub(super) fn peer_errors(log: &str) -> String {
    let of_transport = log.lines().filter(|line| line.contains("\"caller\":\"rafthttp/"));
    let errors = of_transport.filter_map(|line| message(line, &["warn", "error"]));
    distinct(errors.collect(), MAX_ERRORS)
}

/// Whether a connection was established, and then timed out.
pub(super) fn shows_stall(errors: &str) -> bool {
    errors.lines().any(|error| {
        error.contains("TLS handshake timeout")
            || (error.contains("read tcp") && error.contains("i/o timeout"))
    })
}

/// What systemd logged when it could not set up a process: the failed operation, then the step.
pub(super) fn setup_failure(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    let step = lines.iter().rposition(|line| line.contains("Failed at step "));
    step.map_or_default(|step| lines[step.saturating_sub(1)..=step].join("\n"))
}

/// The last distinct lines, at most `limit`.
fn distinct(lines: Vec<String>, limit: usize) -> String {
    let mut last: Vec<String> = Vec::new();
    for line in lines.into_iter().rev() {
        if last.len() < limit && !last.contains(&line) {
            last.push(line);
        }
    }
    last.reverse();
    last.join("\n")
}

/// The message and cause of a zap log line with one of these levels. etcd logs many harmless
/// warnings, so a warning counts only if it has an `error` field.
fn message(line: &str, levels: &[&str]) -> Option<String> {
    let line: Value = serde_json::from_str(line).ok()?;
    let text = |name: &str| line[name].as_str().unwrap_or_default().trim();
    let has_level = levels.contains(&text("level"));
    if !has_level || (text("level") == "warn" && text("error").is_empty()) {
        return None;
    }
    let parts = [text("msg"), text("error")];
    let parts: Vec<&str> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    Some(parts.join(": "))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PANIC: &str = r#"Starting etcd member etcd-k8s-3...
{"level":"info","ts":"2026-01-01T00:00:00Z","caller":"a","msg":"starting an etcd server"}
{"level":"warn","ts":"2026-01-01T00:00:00Z","caller":"a","msg":"slow","error":"disk"}
{"level":"panic","ts":"2026-01-01T00:00:00Z","caller":"b","msg":"failed to read WAL","error":"walpb: crc mismatch"}
panic: failed to read WAL
goroutine 1 [running]:
etcd-k8s-3.service: Main process exited, code=exited, status=2/INVALIDARGUMENT
"#;

    #[test]
    fn shows_the_errors_of_a_structured_log() {
        assert_eq!(relevant_lines(PANIC), "failed to read WAL: walpb: crc mismatch");
        assert_eq!(relevant_lines(&PANIC.repeat(3)).lines().count(), 1);
    }

    #[test]
    fn uses_the_latest_start_that_logged_a_reason() {
        let flags = r#"Starting etcd member etcd-k8s-3...
{"level":"warn","msg":"memory-mlock is deprecated"}
{"level":"warn","msg":"failed to verify flags","error":"expected IP in URL for binding"}
etcd-k8s-3.service: Main process exited, code=exited, status=1/FAILURE
"#;
        let log = format!("{PANIC}{}Starting etcd member etcd-k8s-3...\n", flags.repeat(9));
        let why = "failed to verify flags: expected IP in URL for binding";
        assert_eq!(relevant_lines(&log), why);
    }

    #[test]
    fn shows_the_distinct_last_lines_of_an_unstructured_log() {
        let log: Vec<String> = (0..20).map(|line| format!("line {line}")).collect();
        let shown = relevant_lines(&log.join("\n"));
        assert_eq!(shown.lines().next(), Some("line 5"));
        assert_eq!(shown.lines().count(), MAX_LINES);
        assert_eq!(relevant_lines("a\nb\na\nb\n"), "a\nb");
        // A service that has just started has no reason yet.
        assert_eq!(
            relevant_lines("Starting etcd...\n{\"level\":\"info\",\"msg\":\"on its way\"}"),
            ""
        );
    }

    #[test]
    fn shows_a_raw_panic_without_its_stack() {
        let log = PANIC.replace(r#""level":"panic""#, r#""level":"info""#);
        assert_eq!(relevant_lines(&log), "panic: failed to read WAL");
    }

    #[test]
    fn only_the_last_two_starts_show_stale_data() {
        let crash = "panic: tocommit(9) is out of range [lastIndex(7)]. Was the raft log \
                     corrupted, truncated, or lost?";
        let after =
            |starts| shows_stale_data(&(crash.to_owned() + &"\nStarting etcd...".repeat(starts)));
        assert_eq!([0, 1, 2].map(after), [true, true, false]);
    }

    #[test]
    fn earlier_operations_are_left_out() {
        let journal = "-- Boot 1 --\n10.000000 etcd[7]: panic: old\n20.500000 systemd[1]: \
                       Starting a\n21.000000 etcd[8]: bind: in use";
        let current = "Starting a\nbind: in use";
        assert_eq!(messages_since(journal, 20_500), current);
        let all = messages_since(journal, 0);
        assert_eq!([current_attempts(&all, 0), current_attempts(&all, 1)], [current, &all]);
    }
}
