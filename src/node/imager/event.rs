//! The events that a build streams to its caller: progress, then the output file.

use std::{
    fs::File,
    io::{self, Read},
};

use prost::bytes::Bytes;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::{
    failure::Failed,
    proto::{
        BuildImageEvent,
        build_image_event::{Event, Phase},
    },
};

/// The receiving end.
pub(crate) type Stream = ReceiverStream<Result<BuildImageEvent, Status>>;

/// When the channel is full, progress events are dropped and file chunks wait.
const CAPACITY: usize = 256;

const CHUNK_BYTES: usize = 64 << 10;

/// The sending end.
#[derive(Clone, Debug)]
pub(crate) struct Events(mpsc::Sender<Result<BuildImageEvent, Status>>);

impl Events {
    pub(crate) fn channel() -> (Self, Stream) {
        let (sender, receiver) = mpsc::channel(CAPACITY);
        (Self(sender), ReceiverStream::new(receiver))
    }

    /// Completes when the receiver is dropped.
    pub(super) async fn closed(&self) {
        self.0.closed().await;
    }

    pub(super) fn phase(&self, phase: Phase) {
        self.try_send(Event::Phase(phase.into()));
    }

    pub(super) fn line(&self, line: String) {
        self.try_send(Event::Line(line));
    }

    pub(super) fn percent(&self, percent: u32) {
        self.try_send(Event::Percent(percent));
    }

    fn try_send(&self, event: Event) {
        let _ = self.0.try_send(Ok(BuildImageEvent { event: Some(event) }));
    }

    /// Streams the file with backpressure. Must be called from a blocking thread.
    pub(super) fn send(&self, mut file: File, size_bytes: u64) -> io::Result<()> {
        let send_event = |event| {
            let event = BuildImageEvent { event: Some(event) };
            let sent = self.0.blocking_send(Ok(event));
            sent.map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe))
        };
        send_event(Event::SizeBytes(size_bytes))?;
        loop {
            let mut chunk = vec![0; CHUNK_BYTES];
            let count = file.read(&mut chunk)?;
            if count == 0 {
                return Ok(());
            }
            chunk.truncate(count);
            send_event(Event::Chunk(Bytes::from(chunk)))?;
        }
    }

    /// Sends the final error. Unlike progress, it must not be dropped, so this waits for capacity.
    pub(crate) async fn fail(self, failed: Failed) {
        let _ = self.0.send(Err(failed.into())).await;
    }
}
