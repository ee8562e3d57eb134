//! Answers calls from the reports of the read-only login (see [`formats::report`]).
//!
//! One report serves all resources on a host. Each response in it is used once, so a caller that
//! polls, as for an election, gets a new report.

mod lookup;

use std::time::Duration;

use formats::report::{PREFIX, command};
use futures::future::BoxFuture;
use prost::Message as _;
use russh::ChannelMsg;
use tokio::{sync::Mutex, time::Instant};

pub(crate) use self::lookup::Question;
use crate::{
    NodeErrorKind,
    codec::{MAX_RESPONSE_BYTES, Sent as _},
    proto::Report,
    session::Session,
    text::Tail,
};

const MAX_AGE: Duration = Duration::from_secs(10);

/// A session whose only command is `etcd-node report`.
pub(crate) struct Reporter {
    pub(crate) session: Session,
    command: String,
    last: Mutex<Option<(Instant, Report)>>,
}

impl Reporter {
    pub(crate) fn new(session: Session, user: &str) -> Self {
        let sudo = if user == "root" { "" } else { "sudo -n " };
        Self { session, command: format!("{sudo}{}", command()), last: Mutex::default() }
    }

    pub(crate) async fn answer<Q: Question>(
        &self,
        question: &Q,
    ) -> Result<Q::Response, NodeErrorKind> {
        let mut last = self.last.lock().await;
        if let Some((received, report)) = &mut *last
            && received.elapsed() < MAX_AGE
            && let Some(answer) = question.take(report, received.elapsed())
        {
            return answer;
        }
        let report = self.fetch().await?;
        let (_, report) = last.insert((Instant::now(), report));
        question.take(report, Duration::ZERO).unwrap_or_else(|| Err(lookup::unrecorded()))
    }

    fn fetch(&self) -> BoxFuture<'_, Result<Report, NodeErrorKind>> {
        Box::pin(async {
            let failed = |why: String| {
                if self.session.handle.is_closed() {
                    NodeErrorKind::Lost { ending: None }
                } else {
                    NodeErrorKind::NotReported(why)
                }
            };
            let channel = self.session.handle.channel_open_session().await;
            let mut channel = channel.map_err(|error| failed(error.to_string()))?;
            channel.exec(true, &*self.command).await.map_err(|error| failed(error.to_string()))?;
            let mut output = Vec::new();
            let mut errors = Tail::default();
            while let Some(message) = channel.wait().await {
                match message {
                    ChannelMsg::Data { data } => output.extend_from_slice(&data),
                    ChannelMsg::ExtendedData { data, .. } => errors.push(&data),
                    ChannelMsg::Failure | ChannelMsg::Close => break,
                    _ => {}
                }
                if output.len() > 2 * MAX_RESPONSE_BYTES {
                    let _ = channel.close().await;
                    return Err(NodeErrorKind::TooLarge { limit_mib: MAX_RESPONSE_BYTES >> 20 });
                }
            }
            decode(&output).ok_or_else(|| {
                errors.push(&output);
                failed(format!("`etcd-node report` did not run: {}", errors.excerpt()))
            })
        })
    }
}

fn decode(output: &[u8]) -> Option<Report> {
    let text = String::from_utf8_lossy(output);
    let (line, _) = text.split_once(PREFIX)?.1.split_once('\n')?;
    let mut report = Report::decode(&*hex::decode(line).ok()?).ok()?;
    report.make_printable();
    Some(report)
}
