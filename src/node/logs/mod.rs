//! Reads the journals of the managed units, newest entry first, within a limit.

mod fields;

use std::{collections::BTreeSet, path::Path, time::Duration};

use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    time::{Instant, timeout_at},
};

use crate::{
    failure::Failed,
    files::root::Root,
    proto::{LogEntry, ReadLogsRequest, ReadLogsResponse, failure::Kind},
    state::ledger::Ledger,
    system::command,
};

const JOURNALCTL: &str = "journalctl";
/// A journal on a slow disk, or one that is mostly omitted, yields what was read by then.
const TIME_LIMIT: Duration = Duration::from_secs(15);
/// A response has at most 4 MiB.
const MAX_BYTES: usize = 3 << 20;
/// A longer text is cut off.
const MAX_TEXT_BYTES: usize = 1000;
/// The names of the journal's priorities, as etcd spells them.
const LEVELS: [&str; 8] = ["fatal", "fatal", "fatal", "error", "warn", "info", "info", "debug"];

/// What becomes of a line of the journal.
#[derive(Debug, PartialEq)]
enum Line {
    Entry(LogEntry),
    /// systemd's report that a timer's service has started or finished, which comes every minute.
    Routine,
    Unknown,
}

pub(crate) async fn read(
    root: &Root,
    request: &ReadLogsRequest,
) -> Result<ReadLogsResponse, Failed> {
    let ledger = Ledger::current(root)?;
    let units: BTreeSet<&str> = request.owners.iter().flat_map(|one| ledger.units(one)).collect();
    let mut response = ReadLogsResponse::default();
    // Without a unit, journalctl would print the whole journal.
    if units.is_empty() {
        return Ok(response);
    }
    let mut selection = vec![format!("--since=@{}", request.since_s)];
    selection.extend(request.until_s.map(|until_s| format!("--until=@{until_s}")));
    selection.extend(units.iter().map(|unit| format!("--unit={unit}")));
    let mut arguments = vec![
        "--reverse",
        "--all",
        "--quiet",
        "--output=json",
        "--output-fields=MESSAGE,MESSAGE_ID,PRIORITY,SYSLOG_IDENTIFIER,UNIT,_PID,_SYSTEMD_UNIT",
    ];
    arguments.extend(selection.iter().map(String::as_str));
    let mut child = command::start(JOURNALCTL, &arguments)?;
    let mut lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
    let failed = |error| Failed::io("running", Path::new(JOURNALCTL), &error);
    let deadline = Instant::now() + TIME_LIMIT;
    let mut bytes = 0;
    while let Ok(line) = timeout_at(deadline, lines.next_line()).await {
        let Some(line) = line.map_err(failed)? else {
            let status = child.wait().await.map_err(failed)?;
            if !status.success() {
                let message = format!("{JOURNALCTL} failed with {status}");
                return Err(Failed::new(Kind::CommandFailed, JOURNALCTL, message));
            }
            return Ok(response);
        };
        match parse(&line, &units) {
            Line::Entry(entry) => {
                bytes += prost::Message::encoded_len(&entry);
                if response.entries.len() == request.limit as usize || bytes > MAX_BYTES {
                    break;
                }
                response.entries.push(entry);
            }
            Line::Routine => {}
            Line::Unknown => response.unknown_lines += 1,
        }
    }
    Ok(ReadLogsResponse { is_truncated: true, ..response })
}

fn parse(line: &str, units: &BTreeSet<&str>) -> Line {
    let entry: Value = serde_json::from_str(line).unwrap_or_default();
    let field = |name: &str| entry[name].as_str().unwrap_or_default();
    let priority = field("PRIORITY").parse().ok();
    let level = *priority.and_then(|priority: usize| LEVELS.get(priority)).unwrap_or(&"info");
    let unit = entry["UNIT"].as_str().unwrap_or_else(|| field("_SYSTEMD_UNIT"));
    let is_of_systemd = field("_PID") == "1" || !field("MESSAGE_ID").is_empty();
    let has_timer = unit
        .strip_suffix(".service")
        .is_some_and(|stem| units.contains(format!("{stem}.timer").as_str()));
    let message = field("MESSAGE");
    let known = if is_of_systemd && has_timer && level == "info" {
        return Line::Routine;
    } else if is_of_systemd {
        Some((None, message.to_owned()))
    } else {
        fields::known_parts(field("SYSLOG_IDENTIFIER"), message)
    };
    let Some(((own_level, mut text), at_us)) =
        known.zip(field("__REALTIME_TIMESTAMP").parse().ok())
    else {
        return Line::Unknown;
    };
    text.truncate(text.floor_char_boundary(MAX_TEXT_BYTES));
    let level = own_level.unwrap_or(level).to_owned();
    Line::Entry(LogEntry { at_us, unit: unit.to_owned(), level, text })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keeps_what_systemd_reports_except_the_routine_of_timers() {
        let units = ["etcd.service", "compact.service", "compact.timer"].into();
        let line = |unit: &str, priority: &str| {
            let entry = json!({
                "__REALTIME_TIMESTAMP": "7", "_PID": "1", "_SYSTEMD_UNIT": "init.scope",
                "UNIT": unit, "PRIORITY": priority, "MESSAGE": "text"
            });
            parse(&entry.to_string(), &units)
        };
        let entry = |unit: &str, level: &str| {
            let (unit, level) = (unit.to_owned(), level.to_owned());
            Line::Entry(LogEntry { at_us: 7, unit, level, text: "text".to_owned() })
        };
        assert_eq!(line("compact.service", "6"), Line::Routine);
        assert_eq!(line("compact.service", "3"), entry("compact.service", "error"));
        assert_eq!(line("etcd.service", "6"), entry("etcd.service", "info"));
        assert_eq!(parse("not JSON", &units), Line::Unknown);
    }
}
