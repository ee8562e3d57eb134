//! Standard input and output as one connection.
//!
//! sshd provides pipes or sockets, sudo with `use_pty` relays pipes, and an interactive user has a
//! terminal. Pipes and sockets use non-blocking I/O; anything else uses threads.

use std::{
    io,
    os::{
        fd::{AsFd, OwnedFd},
        unix::net::UnixStream as StdUnixStream,
    },
    pin::Pin,
    task::{Context, Poll},
};

use rustix::{
    fs::{FileType, fstat},
    net::{AddressFamily, getsockname},
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::{UnixStream, unix::pipe},
    sync::watch,
};
use tonic::transport::server::Connected;

type Input = Box<dyn AsyncRead + Send + Unpin>;
type Output = Box<dyn AsyncWrite + Send + Unpin>;

enum Kind {
    Pipe,
    Socket,
    Other,
}

fn kind(descriptor: impl AsFd) -> io::Result<Kind> {
    let found = fstat(&descriptor)?;
    Ok(match FileType::from_raw_mode(found.st_mode) {
        FileType::Fifo => Kind::Pipe,
        FileType::Socket if getsockname(&descriptor)?.address_family() == AddressFamily::UNIX => {
            Kind::Socket
        }
        _ => Kind::Other,
    })
}

fn socket(descriptor: OwnedFd) -> io::Result<UnixStream> {
    let stream = StdUnixStream::from(descriptor);
    stream.set_nonblocking(true)?;
    UnixStream::from_std(stream)
}

fn input() -> io::Result<Input> {
    let own = io::stdin();
    let copy = || own.as_fd().try_clone_to_owned();
    Ok(match kind(&own)? {
        Kind::Pipe => Box::new(pipe::Receiver::from_owned_fd(copy()?)?),
        Kind::Socket => Box::new(socket(copy()?)?),
        Kind::Other => Box::new(tokio::io::stdin()),
    })
}

fn output() -> io::Result<Output> {
    let own = io::stdout();
    let copy = || own.as_fd().try_clone_to_owned();
    Ok(match kind(&own)? {
        Kind::Pipe => Box::new(pipe::Sender::from_owned_fd(copy()?)?),
        Kind::Socket => Box::new(socket(copy()?)?),
        Kind::Other => Box::new(tokio::io::stdout()),
    })
}

/// The connection, which signals when either side closes it.
pub(crate) struct Connection {
    input: Input,
    output: Output,
    closed: watch::Sender<bool>,
}

impl Connection {
    pub(crate) fn open() -> io::Result<Self> {
        Ok(Self { input: input()?, output: output()?, closed: watch::Sender::new(false) })
    }

    #[cfg(test)]
    pub(crate) fn over(input: Input, output: Output) -> Self {
        Self { input, output, closed: watch::Sender::new(false) }
    }

    /// Becomes true when either side closes the connection.
    pub(crate) fn closed(&self) -> watch::Receiver<bool> {
        self.closed.subscribe()
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        // HTTP/2 dropped the connection, for example after unanswered pings.
        self.closed.send_replace(true);
    }
}

impl Connected for Connection {
    type ConnectInfo = ();
    fn connect_info(&self) {}
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let result = Pin::new(&mut self.input).poll_read(context, buffer);
        let has_ended = match &result {
            Poll::Ready(Ok(())) => buffer.filled().len() == before && buffer.remaining() > 0,
            Poll::Ready(Err(_)) => true,
            Poll::Pending => false,
        };
        if has_ended {
            self.closed.send_replace(true);
        }
        result
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.output).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.output).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.output).poll_shutdown(context)
    }
}
