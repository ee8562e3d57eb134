//! A local S3 bucket and KMS that fail on demand.
//!
//! Backups are also tested against a real S3 server. This mock produces the failures that a real
//! server rarely does, and AWS KMS cannot be run locally.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

mod http;
mod kms;
mod s3;

use std::{
    io::BufReader,
    net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

pub use http::{Reply, Request};
pub use kms::KEY;
pub use s3::Objects;

/// An injectable fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// An error of the service: status and code.
    Error(u16, &'static str),
    /// An error only for requests with a header whose name starts with this text.
    Header(&'static str, u16, &'static str),
    /// The connection closes without a response.
    Cut,
    /// The service returns a checksum that does not match the upload.
    Damage,
    /// The server does not respond until it is healed.
    Stall,
    /// The server sends the status and the headers, and the body only after this time.
    LateBody(Duration),
}

#[derive(Debug, Default)]
struct State {
    objects: Objects,
    secrets: kms::Secrets,
    /// Operations that fail, and how many more times.
    faults: Vec<(&'static str, Fault, usize)>,
    healed: Arc<Condvar>,
    /// The operation and path of every request.
    log: Vec<String>,
    /// The operation and access key ID of every KMS request.
    kms_log: Vec<String>,
}

impl State {
    /// The fault for a request, which is then counted.
    fn take_fault(&mut self, operation: &str, request: &Request) -> Option<Fault> {
        let has = |start: &str| request.headers.keys().any(|name| name.starts_with(start));
        let (_, fault, times) = self.faults.iter_mut().find(|(failing, fault, times)| {
            let is_exempt = matches!(fault, Fault::Header(start, ..) if !has(start));
            *failing == operation && *times > 0 && !is_exempt
        })?;
        *times -= 1;
        Some(*fault)
    }
}

/// A server that stops when its last clone is dropped.
#[derive(Debug)]
pub struct Cloud {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
    is_over: Arc<AtomicBool>,
}

fn held(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Cloud {
    /// A server on loopback.
    pub fn start() -> Self {
        Self::start_at(Ipv4Addr::LOCALHOST.into())
    }

    /// Starts a server at another address of this machine.
    pub fn start_at(address: IpAddr) -> Self {
        let listener = TcpListener::bind((address, 0)).expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        let (state, is_over) = (Arc::<Mutex<State>>::default(), Arc::new(AtomicBool::new(false)));
        let (shared, over) = (Arc::clone(&state), Arc::clone(&is_over));
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                if over.load(Ordering::Relaxed) {
                    return;
                }
                let state = Arc::clone(&shared);
                thread::spawn(move || serve(&state, stream));
            }
        });
        Self { address, state, is_over }
    }

    /// URL of both services.
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Makes an operation fail, by its name in the API reference. KMS has only [`Fault::Error`].
    pub fn fail(&self, operation: &'static str, fault: Fault) {
        self.fail_times(operation, fault, usize::MAX);
    }

    /// Makes the next `times` requests of an operation fail.
    pub fn fail_times(&self, operation: &'static str, fault: Fault, times: usize) {
        held(&self.state).faults.push((operation, fault, times));
    }

    /// Clears all faults.
    pub fn heal(&self) {
        let mut state = held(&self.state);
        state.faults.clear();
        state.healed.notify_all();
    }

    /// Keys of all objects.
    pub fn objects(&self) -> Vec<String> {
        held(&self.state).objects.whole.keys().cloned().collect()
    }

    /// Stores an object directly.
    pub fn put(&self, key: &str, bytes: Vec<u8>) {
        held(&self.state).objects.whole.insert(key.to_owned(), bytes);
    }

    /// Multipart uploads that are neither completed nor aborted.
    pub fn unfinished_uploads(&self) -> usize {
        held(&self.state).objects.unfinished()
    }

    /// Every S3 request so far, as `PutObject bucket/path`.
    pub fn log(&self) -> Vec<String> {
        held(&self.state).log.clone()
    }

    /// Every KMS request so far, as `Encrypt ACCESS_KEY_ID REGION`.
    pub fn kms_log(&self) -> Vec<String> {
        held(&self.state).kms_log.clone()
    }

    /// The ciphertext that KMS would return for a secret without a context.
    pub fn encrypt(&self, secret: &[u8]) -> Vec<u8> {
        held(&self.state).secrets.keep(secret)
    }
}

impl Drop for Cloud {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        // A connection wakes the listener, which then checks whether to stop.
        let _ = TcpStream::connect(self.address);
    }
}

fn serve(state: &Mutex<State>, stream: TcpStream) {
    let mut stream = BufReader::new(stream);
    while let Ok(Some(request)) = http::read(&mut stream) {
        let reply = if let Some(target) = request.headers.get("x-amz-target") {
            let (operation, mut state) = (target.trim_prefix("TrentService."), held(state));
            state.kms_log.push(format!("{operation} {}", kms::signer(&request)));
            match state.take_fault(operation, &request) {
                Some(Fault::Error(status, code)) => kms::error(status, code),
                _ => state.secrets.answer(&request),
            }
        } else {
            let operation = s3::operation(&request);
            let mut state = held(state);
            state.log.push(format!("{operation} {}", &request.path[1..]));
            match state.take_fault(operation, &request) {
                None => state.objects.answer(request),
                Some(Fault::Stall) => {
                    let healed = Arc::clone(&state.healed);
                    let waited = healed.wait_while(state, |state| !state.faults.is_empty());
                    waited.unwrap_or_else(PoisonError::into_inner).objects.answer(request)
                }
                Some(Fault::LateBody(pause)) => Reply { pause, ..state.objects.answer(request) },
                Some(Fault::Cut) => return,
                Some(Fault::Error(status, code) | Fault::Header(_, status, code)) => {
                    s3::error(status, code)
                }
                Some(Fault::Damage) => {
                    let other = s3::checksum(b"something else");
                    Reply::new(200, "").with("x-amz-checksum-sha256", other)
                }
            }
        };
        if http::write(stream.get_mut(), &reply).is_err() {
            return;
        }
    }
}
