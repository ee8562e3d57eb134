//! The lines of a log that say why a service ended, or does not come up.

use serde_json::Value;

/// Of a log without levels the last lines are shown.
const LAST: usize = 15;

/// Of one with levels the last errors.
const LAST_ERRORS: usize = 4;

/// What a person needs of a log: of etcd's own, which is JSON and tells much while it starts, the errors
/// with their causes, or warnings that have one; of others the end. Each is told once, however often the
/// service was started.
pub(super) fn telling(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    // Of the last start that says anything: systemd announces each.
    for start in lines.rsplit(|line| line.starts_with("Starting ")) {
        let of = |levels: &[&str]| start.iter().filter_map(|line| said(line, levels)).collect();
        // bbolt panics past the logger, and the stack after it says nothing.
        let is_crash =
            |line: &&&str| line.starts_with("panic: ") || line.starts_with("fatal error: ");
        let crashes = start
            .iter()
            .filter(is_crash)
            .map(|line| (*line).to_owned())
            .collect();
        for said in [
            of(&["error", "dpanic", "panic", "fatal"]),
            crashes,
            of(&["warn"]),
        ] {
            let said = distinct(said, LAST_ERRORS);
            if !said.is_empty() {
                return said;
            }
        }
    }
    let is_plain = |line: &&str| !line.starts_with("Starting ") && !line.starts_with('{');
    let plain = lines.into_iter().filter(is_plain);
    distinct(plain.map(str::to_owned).collect(), LAST)
}

/// What systemd logged when it could not set up a process: the failed operation, then the step.
pub(super) fn setup_failure(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    let step = lines
        .iter()
        .rposition(|line| line.contains("Failed at step "));
    step.map(|step| lines[step.saturating_sub(1)..=step].join("\n"))
        .unwrap_or_default()
}

/// The last lines that differ, at most so many.
fn distinct(lines: Vec<String>, most: usize) -> String {
    let mut last: Vec<String> = Vec::new();
    for line in lines.into_iter().rev() {
        if last.len() < most && !last.contains(&line) {
            last.push(line);
        }
    }
    last.reverse();
    last.join("\n")
}

/// Message and cause of a line of one of these levels (zap's). etcd warns of much that is no reason for
/// anything: a warning counts if it has a cause.
fn said(line: &str, levels: &[&str]) -> Option<String> {
    let line: Value = serde_json::from_str(line).ok()?;
    let text = |name: &str| line[name].as_str().unwrap_or_default().trim();
    let is_wanted = levels.contains(&text("level"));
    if !is_wanted || (text("level") == "warn" && text("error").is_empty()) {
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
    fn of_a_log_with_levels_the_errors_are_shown() {
        assert_eq!(telling(PANIC), "failed to read WAL: walpb: crc mismatch");
        assert_eq!(telling(&PANIC.repeat(3)).lines().count(), 1);
    }

    #[test]
    fn the_last_start_that_says_why_counts() {
        let flags = r#"Starting etcd member etcd-k8s-3...
{"level":"warn","msg":"memory-mlock is deprecated"}
{"level":"warn","msg":"failed to verify flags","error":"expected IP in URL for binding"}
etcd-k8s-3.service: Main process exited, code=exited, status=1/FAILURE
"#;
        let log = format!(
            "{PANIC}{}Starting etcd member etcd-k8s-3...\n",
            flags.repeat(9)
        );
        let why = "failed to verify flags: expected IP in URL for binding";
        assert_eq!(telling(&log), why);
    }

    #[test]
    fn of_another_one_the_end_is_shown_and_no_line_twice() {
        let log: Vec<String> = (0..20).map(|line| format!("line {line}")).collect();
        let shown = telling(&log.join("\n"));
        assert_eq!(shown.lines().next(), Some("line 5"));
        assert_eq!(shown.lines().count(), LAST);
        assert_eq!(telling("a\nb\na\nb\n"), "a\nb");
        // One that has just begun has no reason yet.
        assert_eq!(
            telling("Starting etcd...\n{\"level\":\"info\",\"msg\":\"on its way\"}"),
            ""
        );
    }

    #[test]
    fn a_panic_past_the_logger_is_shown_without_its_stack() {
        let log = PANIC.replace(r#""level":"panic""#, r#""level":"info""#);
        assert_eq!(telling(&log), "panic: failed to read WAL");
    }
}
