//! A real client of the quickstart's cluster, for keys and values that are not text.

use std::{collections::BTreeMap, error::Error, fs, time::Duration};

use etcd_client::{
    Certificate, Client, ConnectOptions, DeleteOptions, EventType, GetOptions, Identity,
    PutOptions, TlsOptions, Txn, TxnOp, WatchOptions, WatchStream,
};
use tests::{Outcome, cluster::Member};
use tokio::{runtime::Runtime, time::timeout};

/// The value, the revision and the lease of each key.
pub(super) type Contents = BTreeMap<Vec<u8>, (Vec<u8>, i64, i64)>;

pub(super) struct Keys {
    client: Client,
    runtime: Runtime,
}

impl Keys {
    /// Connects with the client certificate on the member's host.
    pub(super) fn connect(member: &Member<'_>) -> Result<Self, Box<dyn Error>> {
        let directory = member.host.root_directory().join("etc/etcd/ssl");
        let read = |end| fs::read(directory.join(format!("etcd-demo-{}-client.{end}", member.key)));
        let tls = TlsOptions::new()
            .ca_certificate(Certificate::from_pem(fs::read(directory.join("main-root_ca.crt"))?))
            .identity(Identity::from_pem(read("crt")?, read("key")?));
        let url = format!("https://{}:{}", member.host.address(), member.port);
        let runtime = Runtime::new()?;
        let options = ConnectOptions::new().with_tls(tls);
        Ok(Self { client: runtime.block_on(Client::connect([url], Some(options)))?, runtime })
    }

    pub(super) fn put(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Outcome {
        self.runtime.block_on(self.client.kv_client().put(key.as_ref(), value.as_ref(), None))?;
        Ok(())
    }

    pub(super) fn put_with_lease(&self, key: &str) -> Outcome {
        let lease = self.runtime.block_on(self.client.lease_client().grant(3000, None))?.id();
        let options = PutOptions::new().with_lease(lease);
        self.runtime.block_on(self.client.kv_client().put(key, "holder", Some(options)))?;
        Ok(())
    }

    /// Puts each key with itself as its value, in one transaction.
    pub(super) fn put_all(&self, keys: impl Iterator<Item = String>) -> Outcome {
        let puts: Vec<_> = keys.map(|key| TxnOp::put(key.clone(), key, None)).collect();
        self.runtime.block_on(self.client.kv_client().txn(Txn::new().and_then(puts)))?;
        Ok(())
    }

    /// Returns the revision before the deletion.
    pub(super) fn delete(&self, prefix: &str) -> Result<i64, Box<dyn Error>> {
        let options = DeleteOptions::new().with_prefix();
        let response =
            self.runtime.block_on(self.client.kv_client().delete(prefix, Some(options)))?;
        Ok(response.header().ok_or("a header")?.revision() - 1)
    }

    pub(super) fn get(&self, prefix: &str) -> Result<Contents, Box<dyn Error>> {
        let mut client = self.client.kv_client().max_decoding_message_size(usize::MAX);
        let response =
            self.runtime.block_on(client.get(prefix, Some(GetOptions::new().with_prefix())))?;
        let pairs = response.kvs().iter().map(|pair| {
            (pair.key().to_vec(), (pair.value().to_vec(), pair.mod_revision(), pair.lease()))
        });
        Ok(pairs.collect())
    }

    pub(super) fn values(
        &self,
        prefix: &str,
    ) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, Box<dyn Error>> {
        Ok(self.get(prefix)?.into_iter().map(|(key, (value, ..))| (key, value)).collect())
    }

    /// Watches all keys.
    pub(super) fn watch(&self) -> Result<WatchStream, Box<dyn Error>> {
        let mut client = self.client.watch_client().max_decoding_message_size(usize::MAX);
        let options = WatchOptions::new().with_all_keys();
        let mut stream = self.runtime.block_on(client.watch("", Some(options)))?;
        let first = self.runtime.block_on(stream.message())?;
        assert!(first.is_some_and(|response| response.created()));
        Ok(stream)
    }

    /// The keys of at least `count` further events, all of which must be puts.
    pub(super) fn await_puts(
        &self,
        watch: &mut WatchStream,
        count: usize,
    ) -> Result<Vec<Vec<u8>>, Box<dyn Error>> {
        let mut keys = Vec::new();
        while keys.len() < count {
            let next = async { timeout(Duration::from_mins(2), watch.message()).await };
            for event in self.runtime.block_on(next)??.ok_or("an open watch")?.events() {
                assert_eq!(event.event_type(), EventType::Put);
                keys.push(event.kv().ok_or("a key")?.key().to_vec());
            }
        }
        Ok(keys)
    }
}
