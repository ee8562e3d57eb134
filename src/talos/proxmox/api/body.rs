//! The multipart body of an upload, in the only order that Proxmox accepts.
//!
//! pveproxy does not fully parse multipart. It looks for `content`, `checksum-algorithm` and
//! `checksum` in this order, then for a part named `filename` that starts with its
//! Content-Disposition line, and takes everything from there to the closing boundary as the file
//! (pve-http-server, `src/PVE/APIServer/AnyEvent.pm`, `file_upload_multipart`).

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll, ready},
};

use bytes::{Bytes, BytesMut};
use http_body::{Body, Frame, SizeHint};
use tokio::io::{AsyncRead, ReadBuf};

use crate::ContentKind;

pub(crate) type Reader = Pin<Box<dyn AsyncRead + Send + Sync>>;

/// The size of the read buffer. Apart from TLS and socket buffers, this is all the memory that an
/// upload uses.
const CHUNK_BYTES: usize = 256 * 1024;

/// Counts the bytes sent, and holds a read error of the source.
#[derive(Debug, Default)]
pub(crate) struct Meter {
    pub(crate) sent_bytes: AtomicU64,
    read_error: parking_lot::Mutex<Option<io::Error>>,
}

impl Meter {
    pub(crate) fn sent_bytes(&self) -> u64 {
        self.sent_bytes.load(Ordering::Relaxed)
    }

    /// Takes the source's read error. The HTTP client reports only that the body failed.
    pub(crate) fn take_read_error(&self) -> Option<io::Error> {
        self.read_error.lock().take()
    }
}

/// The multipart form as a stream of known length.
pub(crate) struct FileBody {
    boundary: String,
    head: Option<Bytes>,
    reader: Reader,
    /// The buffer for the next read.
    chunk: BytesMut,
    file_bytes_left: u64,
    tail: Option<Bytes>,
    form_bytes_left: u64,
    meter: Arc<Meter>,
}

impl FileBody {
    pub(crate) fn new(
        content: ContentKind,
        file_name: &str,
        sha256: &str,
        size_bytes: u64,
        reader: Reader,
        meter: Arc<Meter>,
    ) -> Self {
        // The boundary must be chosen before the file is read, and must not occur in it. A prefix
        // of the file's own SHA-256 satisfies that. A boundary has at most 70 characters (RFC 2046,
        // 5.1.1).
        let boundary = format!("upload-{}", sha256.get(..40).unwrap_or(sha256));
        let field = |(name, value): (&str, &str)| {
            format!(
                "--{boundary}\r\nContent-Disposition: form-data; \
                 name=\"{name}\"\r\n\r\n{value}\r\n"
            )
        };
        let fields =
            [("content", content.as_str()), ("checksum-algorithm", "sha256"), ("checksum", sha256)];
        let file = format!(
            "--{boundary}\r\nContent-Disposition: form-data; name=\"filename\"; \
             filename=\"{file_name}\"\r\nContent-Type: application/octet-stream\r\n\r\n"
        );
        let head = fields.map(field).concat() + &file;
        let tail = format!("\r\n--{boundary}--\r\n");
        let form_bytes_left = head.len() as u64 + size_bytes + tail.len() as u64;
        Self {
            boundary,
            head: Some(head.into()),
            reader,
            chunk: BytesMut::new(),
            file_bytes_left: size_bytes,
            tail: Some(tail.into()),
            form_bytes_left,
            meter,
        }
    }

    pub(crate) fn content_type(&self) -> String {
        format!("multipart/form-data; boundary={}", self.boundary)
    }

    fn fail(&self, error: io::Error) -> io::Error {
        let copy = io::Error::new(error.kind(), error.to_string());
        *self.meter.read_error.lock() = Some(error);
        copy
    }
}

impl Body for FileBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let this = &mut *self;
        if let Some(head) = this.head.take() {
            this.form_bytes_left -= head.len() as u64;
            return Poll::Ready(Some(Ok(Frame::data(head))));
        }
        if this.file_bytes_left > 0 {
            let expected = usize::try_from(this.file_bytes_left)
                .map_or(CHUNK_BYTES, |left| left.min(CHUNK_BYTES));
            this.chunk.resize(expected, 0);
            let mut filled = 0;
            // Combine small reads from a pipe, to amortise the cost of each TLS write.
            while filled < expected {
                let mut buffer = ReadBuf::new(&mut this.chunk[filled..]);
                match this.reader.as_mut().poll_read(cx, &mut buffer) {
                    Poll::Pending if filled > 0 => break,
                    poll => match ready!(poll) {
                        Err(error) => return Poll::Ready(Some(Err(this.fail(error)))),
                        Ok(()) if buffer.filled().is_empty() => {
                            let error = io::Error::new(
                                io::ErrorKind::UnexpectedEof,
                                format!(
                                    "it ends {} bytes early",
                                    this.file_bytes_left - filled as u64
                                ),
                            );
                            return Poll::Ready(Some(Err(this.fail(error))));
                        }
                        Ok(()) => filled += buffer.filled().len(),
                    },
                }
            }
            let mut chunk = std::mem::take(&mut this.chunk);
            chunk.truncate(filled);
            let count = filled as u64;
            this.file_bytes_left -= count;
            this.form_bytes_left -= count;
            this.meter.sent_bytes.fetch_add(count, Ordering::Relaxed);
            return Poll::Ready(Some(Ok(Frame::data(chunk.freeze()))));
        }
        Poll::Ready(this.tail.take().map(|tail| {
            this.form_bytes_left -= tail.len() as u64;
            Ok(Frame::data(tail))
        }))
    }

    fn is_end_stream(&self) -> bool {
        self.form_bytes_left == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.form_bytes_left)
    }
}
