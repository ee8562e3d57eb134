//! Follows tasks. For most changes Proxmox returns a task ID, and only the task reports the result.

use serde::Deserialize;
use tokio::time::{Instant, timeout_at};
use tracing::debug;

use crate::{
    Client, Error, ErrorKind, Upid,
    api::{call::Call, refusal},
};

/// Lines of a task's log that an error shows.
const LOG_LINES: u64 = 15;

/// How many consecutive polls of a task may fail, each after all its retries. A restart of a node's
/// API daemon takes a few seconds.
const MAX_FAILED_POLLS: u32 = 5;

/// A task that succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finished {
    pub upid: Upid,
    /// The end of its log if it ended with warnings.
    pub warnings: Vec<String>,
}

#[derive(Deserialize)]
struct Status {
    status: String,
    exitstatus: Option<String>,
}

#[derive(Deserialize)]
struct Line {
    t: String,
}

/// An entry of a task list.
#[derive(Deserialize)]
struct Listed {
    upid: Upid,
    #[serde(rename = "type")]
    kind: String,
    endtime: Option<serde_json::Value>,
}

impl Client {
    /// Waits for a task to finish. Dropping the future does not stop the task.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Task`] with the end of the log, [`ErrorKind::Deadline`], or
    /// [`ErrorKind::NotFound`] if Proxmox lost the task.
    pub async fn follow(&self, upid: &Upid, deadline: Instant) -> Result<Finished, Error> {
        self.follow_with(upid, deadline, |_| {}).await
    }

    /// Like [`Self::follow`], and reports a download's progress to `percent`.
    pub(crate) async fn follow_with(
        &self,
        upid: &Upid,
        deadline: Instant,
        percent: impl Fn(u8) + Send,
    ) -> Result<Finished, Error> {
        let waiting = self.poll(upid, percent);
        timeout_at(deadline, waiting).await.unwrap_or_else(|_| {
            let kind = ErrorKind::Deadline { waiting_for: format!("task {upid}") };
            Err(self.error(operation(upid), Some(upid.node()), kind))
        })
    }

    async fn poll(&self, upid: &Upid, percent: impl Fn(u8) + Send) -> Result<Finished, Error> {
        let pace = self.settings().pace;
        let failed = |kind| self.error(operation(upid), Some(upid.node()), kind);
        let mut delays = pace.delays();
        let mut unknown = 0;
        let mut failed_polls = 0;
        loop {
            match self.task_status(upid).await {
                Ok(status) if status.status != "running" => {
                    return self.result_of_ended_task(upid, status.exitstatus).await;
                }
                Ok(_) => {
                    failed_polls = 0;
                    if upid.kind() == "download"
                        && let Some(value) = self.task_percent(upid).await
                    {
                        percent(value);
                    }
                }
                Err(error) => match error.kind() {
                    // A task's log file appears shortly after its ID is returned.
                    ErrorKind::Parameter { fields, .. }
                        if refusal::is_unknown_task(fields)
                            && unknown < pace.unknown_task_polls =>
                    {
                        unknown += 1;
                    }
                    ErrorKind::Parameter { fields, .. } if refusal::is_unknown_task(fields) => {
                        let message = format!("the node has no task {upid}");
                        return Err(failed(ErrorKind::NotFound { message }));
                    }
                    _ if error.is_transient() && failed_polls < MAX_FAILED_POLLS => {
                        failed_polls += 1;
                        debug!(upid = %upid, error = %error.kind(), "cannot poll the task");
                    }
                    _ => return Err(error),
                },
            }
            delays.wait().await;
        }
    }

    async fn task_status(&self, upid: &Upid) -> Result<Status, Error> {
        let call =
            Call::get(operation(upid), &["nodes", upid.node(), "tasks", upid.as_str(), "status"])
                .of_node(upid.node());
        self.get(&call).await
    }

    async fn result_of_ended_task(
        &self,
        upid: &Upid,
        exit: Option<String>,
    ) -> Result<Finished, Error> {
        let status = exit.unwrap_or_else(|| "no exit status".to_owned());
        if status == "OK" {
            return Ok(Finished { upid: upid.clone(), warnings: Vec::new() });
        }
        let log = match self.task_log_end(upid, LOG_LINES).await {
            Ok(log) => log,
            Err(error) => vec![format!("(its log cannot be read: {})", error.kind())],
        };
        if status.starts_with("WARNINGS:") {
            return Ok(Finished { upid: upid.clone(), warnings: log });
        }
        let kind = ErrorKind::Task { upid: upid.clone(), status, log };
        Err(self.error(operation(upid), Some(upid.node()), kind))
    }

    /// The last lines of a task's log.
    pub(crate) async fn task_log_end(&self, upid: &Upid, lines: u64) -> Result<Vec<String>, Error> {
        // Any page of the log includes the total line count, which is needed to find the last page.
        let (_, total) = self.task_log(upid, 0, 1).await?;
        let start = total.unwrap_or(0).saturating_sub(lines);
        let (log, _) = self.task_log(upid, start, lines).await?;
        Ok(log)
    }

    async fn task_log(
        &self,
        upid: &Upid,
        start: u64,
        limit: u64,
    ) -> Result<(Vec<String>, Option<u64>), Error> {
        let call = Call::get(
            format!("read the log of task {upid}"),
            &["nodes", upid.node(), "tasks", upid.as_str(), "log"],
        )
        .of_node(upid.node())
        .query(&[("start", &start.to_string()), ("limit", &limit.to_string())]);
        let answer = self.read(&call).await?;
        let total = answer.total;
        let lines: Vec<Line> =
            answer.read().map_err(|kind| self.error(call.operation, Some(upid.node()), kind))?;
        Ok((lines.into_iter().map(|line| line.t).collect(), total))
    }

    async fn task_percent(&self, upid: &Upid) -> Option<u8> {
        let log = self.task_log_end(upid, 2).await.ok()?;
        log.iter().rev().find_map(|line| percent_of(line))
    }

    /// The running tasks of this type on the node that receives the requests for `node`, and on all
    /// others as far as the caller may see them. In the cluster's list, a token without
    /// `Sys.Audit` sees not even its own (pve-manager, `PVE/API2/Cluster.pm`).
    pub(crate) async fn running_tasks(&self, node: &str, kind: &str) -> Result<Vec<Upid>, Error> {
        let operation = "list the tasks";
        let own = Call::get(operation, &["nodes", "localhost", "tasks"])
            .of_node(node)
            .query(&[("source", "active")]);
        let mut tasks: Vec<Listed> = self.get(&own).await?;
        let others: Vec<Listed> = self.get(&Call::get(operation, &["cluster", "tasks"])).await?;
        for task in others {
            if tasks.iter().all(|known| known.upid != task.upid) {
                tasks.push(task);
            }
        }
        Ok(tasks
            .into_iter()
            .filter(|task| task.kind == kind && task.endtime.is_none())
            .map(|task| task.upid)
            .collect())
    }
}

fn operation(upid: &Upid) -> String {
    format!("wait for task {upid}")
}

/// Parses the percentage from a line of wget's dot progress, such as `32768K ........ 12% 110M 3s`.
fn percent_of(line: &str) -> Option<u8> {
    line.split_whitespace()
        .find_map(|word| word.strip_suffix('%')?.parse().ok())
        .filter(|value| *value <= 100)
}

#[cfg(test)]
mod tests {
    use super::percent_of;

    #[test]
    fn parses_download_progress() {
        let line = " 32768K ........ ........ ........ ........  12%  110M 3s";
        assert_eq!(percent_of(line), Some(12));
        assert_eq!(percent_of("Length: 1048576 (1.0M)"), None);
        assert_eq!(percent_of("999%"), None);
    }
}
