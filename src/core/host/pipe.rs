//! The standard input and output of a remote process as one stream.
//!
//! Its standard error and exit status are recorded separately, because the stream can only report
//! that it broke.

use std::{
    fmt, io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::{Buf, Bytes};
use russh::{ChannelMsg, ChannelReadHalf, ChannelWriteHalf, client::Msg};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::{mpsc, watch},
};

use crate::text::{self, Tail};

/// The number of messages buffered for the reader. A slow reader applies backpressure to the
/// connection and so to the sender, which is harmless because there is no other traffic.
const QUEUE_LENGTH: usize = 64;

/// How a remote process ended, as far as the server reported it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ending {
    /// The exit code, if one was reported.
    pub exit_status: Option<u32>,
    /// Name of the signal that ended it.
    pub signal: Option<String>,
    /// The end of its standard error; printable and redacted.
    pub output: String,
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.signal, self.exit_status) {
            (Some(signal), _) => write!(f, "it was killed by SIG{signal}")?,
            // Shells and sudo report a signal as 128 plus its number.
            (None, Some(status @ 129..=192)) => {
                write!(f, "it was killed by signal {}", status - 128)?;
            }
            (None, Some(status)) => write!(f, "it exited with code {status}")?,
            (None, None) => f.write_str("the connection was lost")?,
        }
        if self.output.is_empty() { Ok(()) } else { write!(f, "; it printed: {}", self.output) }
    }
}

/// Reports whether the process is still running, and how it ended.
#[derive(Clone)]
pub(crate) struct Watch(watch::Receiver<Option<Ending>>);

impl Watch {
    /// How the process ended; `None` while it is running.
    pub(crate) fn ending(&self) -> Option<Ending> {
        self.0.borrow().clone()
    }

    /// Waits for the process to end.
    pub(crate) async fn ended(&mut self) -> Option<Ending> {
        self.0.wait_for(Option::is_some).await.ok().and_then(|ending| ending.clone())
    }
}

/// The input and output of a process as one stream. Dropping it closes the process's input.
pub(crate) struct Pipe {
    first: Bytes,
    rest: mpsc::Receiver<Bytes>,
    writer: Pin<Box<dyn AsyncWrite + Send>>,
}

impl Pipe {
    /// Takes over a channel from which `first` has already been read, together with the standard
    /// error so far.
    pub(crate) fn new(
        first: Bytes,
        errors: Tail,
        read: ChannelReadHalf,
        write: ChannelWriteHalf<Msg>,
    ) -> (Self, Watch) {
        let (sender, rest) = mpsc::channel(QUEUE_LENGTH);
        let (end, ended) = watch::channel(None);
        let writer = Box::pin(write.make_writer());
        tokio::spawn(pump(read, write, sender, errors, end));
        (Self { first, rest, writer }, Watch(ended))
    }
}

/// Forwards the output until the process ends or the reader is dropped.
async fn pump(
    mut read: ChannelReadHalf,
    write: ChannelWriteHalf<Msg>,
    sender: mpsc::Sender<Bytes>,
    mut errors: Tail,
    end: watch::Sender<Option<Ending>>,
) {
    let mut exit_status = None;
    let mut signal = None;
    let mut is_read = true;
    loop {
        let message = tokio::select! {
            message = read.wait() => message,
            () = sender.closed(), if is_read => {
                is_read = false;
                // The process sees the end of its input, and exits after finishing its current
                // work.
                if write.eof().await.is_err() { None } else { continue }
            }
        };
        match message {
            None | Some(ChannelMsg::Close) => break,
            Some(ChannelMsg::Data { data }) if is_read => {
                // A dropped reader is detected above.
                let _ = sender.send(data).await;
            }
            Some(ChannelMsg::ExtendedData { data, .. }) => {
                errors.push(&data);
            }
            Some(ChannelMsg::ExitStatus { exit_status: status }) => exit_status = Some(status),
            Some(ChannelMsg::ExitSignal { signal_name, .. }) => {
                signal = Some(signal_text(&signal_name));
            }
            Some(_) => {}
        }
    }
    let output = errors.excerpt();
    end.send_replace(Some(Ending { exit_status, signal, output }));
    // Needed only if the peer has not closed it. The connection may already be lost.
    let _ = write.close().await;
}

/// The signal's name without SIG.
pub(crate) fn signal_text(signal: &russh::Sig) -> String {
    match signal {
        russh::Sig::Custom(name) => text::sanitize(name),
        other => format!("{other:?}"),
    }
}

impl AsyncRead for Pipe {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.first.is_empty() {
            match ready!(self.rest.poll_recv(cx)) {
                Some(bytes) => self.first = bytes,
                None => return Poll::Ready(Ok(())),
            }
        }
        let count = self.first.len().min(buf.remaining());
        buf.put_slice(&self.first[..count]);
        self.first.advance(count);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Pipe {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.writer.as_mut().poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.writer.as_mut().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.writer.as_mut().poll_shutdown(cx)
    }
}
