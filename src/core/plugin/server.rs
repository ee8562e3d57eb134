//! The process lifecycle: handshake, serving and shutdown.

use std::{
    io::{self, Write},
    pin::pin,
    process::ExitCode,
    sync::Arc,
    time::Duration,
};

use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    sync::watch,
    time::{sleep, timeout},
};
use tokio_rustls::TlsAcceptor;
use tonic::transport::Server;

use crate::{
    connection::Clients,
    go_plugin::{
        grpc_broker_server::GrpcBrokerServer, grpc_controller_server::GrpcControllerServer,
        grpc_stdio_server::GrpcStdioServer,
    },
    handshake::{self, Address, Handshake},
    listener::Listener,
    log,
    provider::Provider,
    rpc::{Rpc, Work},
    services::{Broker, Controller, Stdio},
    tfplugin5::provider_server::ProviderServer,
    tls,
};

/// The stack size for a provider's calls. Unoptimized builds need more than the default.
pub const STACK_BYTES: usize = 8 << 20;

/// The same limit as in Go providers (`tf5server/server.go`).
const MESSAGE_LIMIT: usize = 256 << 20;

/// Core kills the plugin two seconds after Shutdown.
const SHUTDOWN_GRACE: Duration = Duration::from_millis(1500);

/// Core waits up to a minute for the handshake line, and connects as soon as it has read it.
const CONNECT_TIMEOUT: Duration = Duration::from_mins(2);

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Handshake(#[from] handshake::Error),
    #[error(transparent)]
    Tls(#[from] tls::Error),
    #[error("listening for signals failed")]
    Signals(#[source] io::Error),
    #[error("listening failed")]
    Listen(#[source] io::Error),
    #[error("writing the handshake line failed")]
    Announce(#[source] io::Error),
    #[error("serving failed")]
    Serve(#[source] tonic::transport::Error),
}

/// The `main` function of a provider.
///
/// With the argument `-debug`, it prints the `TF_REATTACH_PROVIDERS` value for `address` (such as
/// `registry.example/namespace/name`) and serves until interrupted.
pub fn serve(provider: impl Provider, address: &str) -> ExitCode {
    log::install(provider.name(), |name| std::env::var(name).ok());
    log::install_panic_hook();
    let debug = std::env::args().any(|argument| argument == "-debug" || argument == "--debug");
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime =
        match builder.worker_threads(2).thread_stack_size(STACK_BYTES).enable_all().build() {
            Ok(runtime) => runtime,
            Err(error) => return fail(&error),
        };
    let result = runtime.block_on(run(Arc::new(provider), debug.then_some(address)));
    // A blocked background thread must not keep the process alive.
    runtime.shutdown_background();
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(&error),
    }
}

fn fail(error: &dyn std::error::Error) -> ExitCode {
    // A failed write to standard error cannot be reported anywhere.
    let _ = writeln!(io::stderr(), "{}", formats::error::chain(error));
    ExitCode::FAILURE
}

async fn run(provider: Arc<dyn Provider>, debug: Option<&str>) -> Result<(), Error> {
    // Install the handlers before the handshake, so that no signal can kill the process during an
    // RPC.
    let mut signals = Signals::listen().map_err(Error::Signals)?;
    let handshake = match debug {
        Some(_) => Handshake::default(),
        None => Handshake::read(|name| std::env::var(name).ok())?,
    };
    let (tls, certificate) = match &handshake.client_certificate {
        Some(pem) => {
            let (config, line) = tls::configure(pem)?;
            (Some(TlsAcceptor::from(Arc::new(config))), line)
        }
        None => (None, String::new()),
    };
    let parent = handshake.socket_directory.as_deref();
    let (listener, _directory) =
        Listener::open(parent, handshake.ports.clone()).await.map_err(Error::Listen)?;
    let address = listener.address();
    let clients = watch::Sender::new(Clients::default());
    let (shutdown, mut shutdown_requested) = watch::channel(false);
    let rpc = Rpc::new(provider);
    let work = rpc.work();
    let service = ProviderServer::new(rpc)
        .max_decoding_message_size(MESSAGE_LIMIT)
        .max_encoding_message_size(MESSAGE_LIMIT);
    let (close, mut closing) = watch::channel(false);
    let closed = closing.clone();
    let (reporter, health) = tonic_health::server::health_reporter();
    reporter.set_service_status("plugin", tonic_health::ServingStatus::Serving).await;
    let server = Server::builder()
        .add_service(service)
        .add_service(GrpcControllerServer::new(Controller { shutdown }))
        .add_service(GrpcStdioServer::new(Stdio { closed: closed.clone() }))
        .add_service(GrpcBrokerServer::new(Broker { closed }))
        .add_service(health)
        .serve_with_incoming_shutdown(listener.connections(tls, clients.clone()), async {
            // The sender lives until this function returns.
            let _ = closing.wait_for(|closing| *closing).await;
        });
    match debug {
        Some(provider) => print_reattach(provider, &address),
        None => handshake.announce(&address, &certificate),
    }
    .map_err(Error::Announce)?;
    let core_exited = async {
        match debug {
            // In debug mode, successive CLI runs connect and disconnect.
            Some(_) => std::future::pending().await,
            None => Clients::disconnected(clients.subscribe(), sleep(CONNECT_TIMEOUT)).await,
        }
    };
    let mut server = pin!(server);
    tokio::select! {
        result = &mut server => return result.map_err(Error::Serve),
        _ = shutdown_requested.wait_for(|shutdown_requested| *shutdown_requested) => {
            // Let running handlers reach a safe point and respond, for as long as Core waits.
            work.stop_if_busy();
            close.send_replace(true);
            let end = async { tokio::join!(server, work.idle()) };
            if timeout(SHUTDOWN_GRACE, end).await.is_err() {
                tracing::warn!("exiting with an unfinished RPC");
            }
        }
        () = core_exited => {
            work.stop_if_busy();
            work.idle().await;
        }
        () = signals.ended(debug.is_some(), &work) => {
            work.stop_if_busy();
            tokio::select! {
                () = work.idle() => {}
                () = signals.ended(true, &work) => {}
            }
        }
    }
    Ok(())
}

/// The signals that would terminate the process without a handler.
struct Signals {
    interrupt: Signal,
    terminate: Signal,
    hangup: Signal,
}

impl Signals {
    fn listen() -> io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: signal(SignalKind::hangup())?,
        })
    }

    /// Returns when a signal should end the process, which is any signal if `exit_on_signal` is
    /// set.
    ///
    /// Otherwise it never returns. Ctrl-C reaches the whole process group, and Core follows it with
    /// a Stop RPC. SIGTERM and SIGHUP ask the provider to stop: Core has probably received them
    /// too, and this process exits when Core does.
    async fn ended(&mut self, exit_on_signal: bool, work: &Work) {
        loop {
            let asks_to_stop = tokio::select! {
                _ = self.interrupt.recv() => false,
                _ = self.terminate.recv() => true,
                _ = self.hangup.recv() => true,
            };
            if exit_on_signal {
                return;
            }
            if asks_to_stop {
                let _ = work.stop();
            }
        }
    }
}

fn print_reattach(provider: &str, address: &Address) -> io::Result<()> {
    let (network, string) = match address {
        Address::Unix(path) => ("unix", path.display().to_string()),
        Address::Tcp(address) => ("tcp", address.to_string()),
    };
    let value = serde_json::json!({
        provider: {
            "Protocol": "grpc",
            "ProtocolVersion": 5,
            "Pid": std::process::id(),
            "Test": true,
            "Addr": { "Network": network, "String": string },
        }
    });
    let mut out = io::stdout().lock();
    writeln!(out, "TF_REATTACH_PROVIDERS='{value}'")?;
    out.flush()
}
