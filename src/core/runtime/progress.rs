//! The progress of long work: lines in the log at level info, or bars on the terminal for a CLI
//! command.

use std::{sync::OnceLock, time::Duration};

use host::{Node, proto::ObserveRequest};
use indicatif::{BinaryBytes, MultiProgress, ProgressBar, ProgressFinish, ProgressStyle};
use parking_lot::Mutex;
use tokio::{
    io::AsyncRead,
    time::{Instant, sleep},
};
use tokio_util::io::InspectReader;
use tracing::{Level, Span, debug, enabled, info};

/// The time between two lines about the same transfer. A shorter transfer logs none.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// How often a helper is asked for its progress.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

static BARS: OnceLock<MultiProgress> = OnceLock::new();

/// Draws every later [`Progress`] on standard error, if that is a terminal.
pub fn show_bars() {
    BARS.get_or_init(MultiProgress::new);
}

#[derive(Clone, Copy, Debug)]
enum Unit {
    Bytes,
    Revisions,
    Count,
}

/// The progress of one transfer or replay. Its bar is cleared when it is dropped.
#[derive(Debug)]
pub struct Progress {
    what: String,
    unit: Unit,
    /// Names the resource in the log, also if another thread reports the progress.
    span: Span,
    bar: Option<ProgressBar>,
    logged: Mutex<Logged>,
}

#[derive(Debug)]
struct Logged {
    at: Instant,
    tenths: u64,
}

impl Progress {
    /// Progress in bytes. `what` is a phrase such as `downloading the backup on node 1`.
    pub fn bytes(what: impl Into<String>) -> Self {
        Self::new(what.into(), Unit::Bytes)
    }

    /// Progress in etcd revisions.
    pub fn revisions(what: impl Into<String>) -> Self {
        Self::new(what.into(), Unit::Revisions)
    }

    /// Progress in whatever `what` names, such as keys.
    pub fn count(what: impl Into<String>) -> Self {
        Self::new(what.into(), Unit::Count)
    }

    fn new(what: String, unit: Unit) -> Self {
        let bars = BARS.get().filter(|bars| !bars.is_hidden());
        let bar = bars.map(|bars| {
            let bar = bars.add(ProgressBar::no_length());
            let bar = bar.with_style(style("{msg} {elapsed}"));
            let bar = bar.with_message(host::sanitize(&what));
            bar.enable_steady_tick(Duration::from_millis(200));
            bar.with_finish(ProgressFinish::AndClear)
        });
        Self {
            what,
            unit,
            span: Span::current(),
            bar,
            logged: Mutex::new(Logged { at: Instant::now(), tenths: 0 }),
        }
    }

    /// Reports that `done` of `total` are done. A total that turns out too small is treated as
    /// reached.
    pub fn at(&self, done: u64, total: Option<u64>) {
        let total = total.filter(|total| *total > 0).map(|total| total.max(done));
        if let Some(bar) = &self.bar {
            if let Some(total) = total {
                if bar.length().is_none() {
                    bar.set_style(style(match self.unit {
                        Unit::Bytes => {
                            "{msg} [{bar:24}] {binary_bytes} of {binary_total_bytes}, {eta} left"
                        }
                        Unit::Revisions => "{msg} [{bar:24}] revision {pos} of {len}",
                        Unit::Count => "{msg} [{bar:24}] {pos} of {len}, {eta} left",
                    }));
                }
                bar.set_length(total);
            } else if bar.position() == 0 {
                bar.set_style(style("{msg} {binary_bytes}"));
            }
            bar.set_position(done);
        }
        let mut logged = self.logged.lock();
        let tenths = total.map_or(0, |total| done.saturating_mul(10) / total);
        if tenths > logged.tenths {
            logged.tenths = tenths;
            debug!(
                parent: &self.span, what = self.what, percent = tenths * 10, "transfer progress"
            );
        }
        if logged.at.elapsed() >= LOG_INTERVAL {
            logged.at = Instant::now();
            info!(parent: &self.span, "{}: {}", self.what, amount(self.unit, done, total));
        }
    }

    /// Reports the bytes that are read from `reader`.
    pub fn reader<R: AsyncRead + Send + Unpin>(
        self,
        reader: R,
        total: Option<u64>,
    ) -> impl AsyncRead + Send + Unpin {
        let mut done = 0;
        InspectReader::new(reader, move |bytes: &[u8]| {
            done += bytes.len() as u64;
            self.at(done, total);
        })
    }

    /// Runs `call`, and meanwhile reports the progress that the helper records for `subject`, as
    /// `progress_of` in `observe.proto` describes. It polls the helper only if a bar is shown or
    /// level info is enabled.
    pub async fn follow<T>(
        &self,
        node: &Node,
        (subject, total): (&str, Option<u64>),
        call: impl Future<Output = T>,
    ) -> T {
        let poll = async {
            loop {
                sleep(POLL_INTERVAL).await;
                let request =
                    ObserveRequest { progress_of: subject.to_owned(), ..ObserveRequest::default() };
                // The call itself reports a broken connection.
                let response = node.client().observe(request).await;
                if let Some(found) = response.ok().and_then(|found| found.into_inner().progress) {
                    self.at(found.done, total.or(Some(found.total)));
                }
            }
        };
        if self.bar.is_some() || enabled!(Level::INFO) {
            run_with_reporter(call, Box::pin(poll)).await
        } else {
            call.await
        }
    }
}

/// Runs `report` for as long as `work` takes.
pub(crate) async fn run_with_reporter<T>(
    work: impl Future<Output = T>,
    report: impl Future<Output = !>,
) -> T {
    tokio::select! {
        biased;
        result = work => result,
        never = report => match never {},
    }
}

fn style(template: &str) -> ProgressStyle {
    let style = ProgressStyle::with_template(template).expect("a valid template");
    style.progress_chars("=> ")
}

fn amount(unit: Unit, done: u64, total: Option<u64>) -> String {
    match (unit, total) {
        (Unit::Bytes, None) => BinaryBytes(done).to_string(),
        (Unit::Bytes, Some(total)) => {
            let percent = done.saturating_mul(100) / total;
            format!("{} of {} ({percent}%)", BinaryBytes(done), BinaryBytes(total))
        }
        (Unit::Revisions, None) => format!("revision {done}"),
        (Unit::Revisions, Some(total)) => format!("revision {done} of {total}"),
        (Unit::Count, None) => done.to_string(),
        (Unit::Count, Some(total)) => format!("{done} of {total}"),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::{cell::RefCell, fmt::Debug};

    use tokio::io::AsyncReadExt as _;
    use tracing::{Event, Subscriber, field::Field, level_filters::LevelFilter};
    use tracing_subscriber::{
        Layer,
        layer::{Context, SubscriberExt as _},
    };

    use super::*;

    thread_local! {
        static LINES: RefCell<Vec<String>> = RefCell::default();
    }

    /// The messages that this thread logs at level info.
    pub(crate) struct InfoLog;

    impl InfoLog {
        pub(crate) fn start() -> Self {
            let subscriber =
                tracing_subscriber::registry().with(Self.with_filter(LevelFilter::INFO));
            // Another test may have installed it.
            let _ = tracing::subscriber::set_global_default(subscriber);
            LINES.take();
            Self
        }

        #[expect(clippy::unused_self, reason = "proves that the log was started")]
        pub(crate) fn lines(&self) -> Vec<String> {
            LINES.take()
        }
    }

    impl<S: Subscriber> Layer<S> for InfoLog {
        fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
            event.record(&mut |_: &Field, value: &dyn Debug| {
                LINES.with_borrow_mut(|lines| lines.push(format!("{value:?}")));
            });
        }
    }

    #[tokio::test(start_paused = true)]
    async fn logs_a_transfer_every_five_seconds() {
        let log = InfoLog::start();
        let content = vec![0; 12 << 10];
        let mut reader = Progress::bytes("sending to node 1").reader(&content[..], Some(12 << 10));
        for _ in 0..12 {
            sleep(Duration::from_secs(1)).await;
            reader.read_exact(&mut [0; 1 << 10]).await.expect("a piece");
        }
        assert_eq!(
            log.lines(),
            [
                "sending to node 1: 5.00 KiB of 12.00 KiB (41%)",
                "sending to node 1: 10.00 KiB of 12.00 KiB (83%)"
            ]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn an_unknown_or_low_total_gives_no_false_percentage() {
        let log = InfoLog::start();
        let (bytes, revisions) = (Progress::bytes("a"), Progress::revisions("b"));
        for total in [None, Some(0), Some(90)] {
            sleep(LOG_INTERVAL).await;
            bytes.at(100, total);
        }
        revisions.at(7, Some(9));
        assert_eq!(
            log.lines(),
            ["a: 100 B", "a: 100 B", "a: 100 B of 100 B (100%)", "b: revision 7 of 9"]
        );
    }
}
