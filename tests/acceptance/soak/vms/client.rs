//! A client of the member on a virtual machine. It runs on the controller, so a power cut does not
//! end it.

use std::{
    collections::BTreeSet,
    error::Error,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use etcd_client::{Certificate, ConnectOptions, GetOptions, Identity, TlsOptions};
use lab::vm::Vm;
use tests::{Outcome, cluster::until};
use tokio::runtime::{Builder, Runtime};

const TIMEOUT: Duration = Duration::from_secs(20);
/// Faster writes would starve the emulated machine.
const PACE: Duration = Duration::from_millis(250);

pub(super) struct Client {
    runtime: Runtime,
    endpoint: String,
    options: ConnectOptions,
    /// The keys whose writes were acknowledged.
    pub(super) acknowledged: BTreeSet<String>,
    attempts: usize,
}

impl Client {
    /// Uses the member's own client certificate.
    pub(super) fn new(vm: &Vm) -> Result<Self, Box<dyn Error>> {
        let read = |name: &str| vm.shell(&format!("cat /etc/etcd/ssl/{name}"));
        let identity =
            Identity::from_pem(read("etcd-demo-1-client.crt")?, read("etcd-demo-1-client.key")?);
        let tls = TlsOptions::new()
            .ca_certificate(Certificate::from_pem(read("main-root_ca.crt")?))
            .identity(identity);
        let options = ConnectOptions::new().with_connect_timeout(TIMEOUT).with_timeout(TIMEOUT);
        Ok(Self {
            runtime: Builder::new_current_thread().enable_all().build()?,
            endpoint: format!("https://{}:2379", vm.address()),
            options: options.with_tls(tls),
            acknowledged: BTreeSet::new(),
            attempts: 0,
        })
    }

    fn connect(&self) -> Result<etcd_client::Client, etcd_client::Error> {
        let options = Some(self.options.clone());
        let connect = etcd_client::Client::connect([&self.endpoint], options);
        self.runtime.block_on(connect)
    }

    /// Writes a new key, and returns whether that was acknowledged.
    fn put(&mut self, connection: &mut etcd_client::Client) -> bool {
        self.attempts += 1;
        let key = format!("key/{}", self.attempts);
        let put = connection.put(key.as_str(), "x", None);
        self.runtime.block_on(put).is_ok() && self.acknowledged.insert(key)
    }

    /// Waits until a write is acknowledged, and returns its key.
    pub(super) fn write(&mut self) -> Result<String, Box<dyn Error>> {
        until("the member acknowledges a write", || {
            let connection = self.connect();
            connection.is_ok_and(|mut connection| self.put(&mut connection))
        })?;
        Ok(format!("key/{}", self.attempts))
    }

    /// Writes from before `work` starts until it ends.
    pub(super) fn while_writing<T>(
        &mut self,
        work: impl FnOnce() -> T,
    ) -> Result<T, Box<dyn Error>> {
        struct Stop<'a>(&'a AtomicBool);
        impl Drop for Stop<'_> {
            fn drop(&mut self) {
                self.0.store(true, Ordering::Relaxed);
            }
        }
        self.write()?;
        let mut connection = self.connect()?;
        let is_over = AtomicBool::new(false);
        Ok(thread::scope(|scope| {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    self.put(&mut connection);
                    thread::sleep(PACE);
                }
            });
            let _stop = Stop(&is_over);
            work()
        }))
    }

    /// The member's keys, once it serves them.
    pub(super) fn keys(&self) -> Result<BTreeSet<String>, Box<dyn Error>> {
        let mut response = None;
        until("the member serves its data", || {
            response = self.connect().ok().and_then(|mut connection| {
                let get = connection.get("key/", Some(GetOptions::new().with_prefix()));
                self.runtime.block_on(get).ok()
            });
            response.is_some()
        })?;
        let pairs = response.iter().flat_map(etcd_client::GetResponse::kvs);
        Ok(pairs.map(|pair| String::from_utf8_lossy(pair.key()).into_owned()).collect())
    }

    /// Fails unless the member has every acknowledged write.
    pub(super) fn expect_no_loss(&self) -> Outcome {
        let keys = self.keys()?;
        let lost: Vec<_> = self.acknowledged.difference(&keys).collect();
        assert!(!self.acknowledged.is_empty(), "nothing was written");
        assert!(lost.is_empty(), "acknowledged writes are lost: {lost:?}");
        Ok(())
    }
}
