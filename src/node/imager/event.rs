//! What the caller gets: how the build goes, and then the file.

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

/// The caller's end.
pub(crate) type Stream = ReceiverStream<Result<BuildImageEvent, Status>>;

/// Events on their way. Lines that come on top are left out; the file waits.
const ROOM: usize = 256;

/// Bytes of one piece of the file.
const PIECE: usize = 64 << 10;

/// The build's end.
#[derive(Clone, Debug)]
pub(crate) struct Events(mpsc::Sender<Result<BuildImageEvent, Status>>);

impl Events {
    pub(crate) fn channel() -> (Self, Stream) {
        let (sender, receiver) = mpsc::channel(ROOM);
        (Self(sender), ReceiverStream::new(receiver))
    }

    /// Ends when the receiver is gone.
    pub(super) async fn closed(&self) {
        self.0.closed().await;
    }

    pub(super) fn phase(&self, phase: Phase) {
        self.tell(Event::Phase(phase.into()));
    }

    pub(super) fn line(&self, line: String) {
        self.tell(Event::Line(line));
    }

    pub(super) fn percent(&self, percent: u32) {
        self.tell(Event::Percent(percent));
    }

    fn tell(&self, event: Event) {
        let _ = self.0.try_send(Ok(BuildImageEvent { event: Some(event) }));
    }

    /// Sends the file, no faster than it is read. Must be called from a thread for blocking work.
    pub(super) fn send(&self, mut file: File, size_bytes: u64) -> io::Result<()> {
        let give = |event| {
            let event = BuildImageEvent { event: Some(event) };
            let sent = self.0.blocking_send(Ok(event));
            sent.map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe))
        };
        give(Event::SizeBytes(size_bytes))?;
        loop {
            let mut piece = vec![0; PIECE];
            let count = file.read(&mut piece)?;
            if count == 0 {
                return Ok(());
            }
            piece.truncate(count);
            give(Event::Chunk(Bytes::from(piece)))?;
        }
    }

    /// The last event of a build that failed: waits for room, because this one must arrive.
    pub(crate) async fn fail(self, failed: Failed) {
        let _ = self.0.send(Err(failed.into())).await;
    }
}
