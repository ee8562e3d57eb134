//! Reads and puts users' keys for `undo`. No other code writes them, and this never deletes one.

use etcd_client::{Client, Compare, CompareOp, GetOptions, Txn, TxnOp, TxnOpResponse};
use formats::{digest::sha256, etcd::key::growth_bytes};

use crate::{
    client::{PROBE_KEY, connect, etcd_failed},
    failure::Failed,
    files::root::Root,
    proto::{EtcdQuery, KeyEntry, KeyFact, KeysRequest, PutKeysResponse, ReadKeysResponse},
};

/// How many values are read at once. They may have grown since the caller chose its batches, and
/// the member holds a whole response in memory.
const VALUES_PER_READ: usize = 8;

struct Member {
    client: Client,
    query: EtcdQuery,
}

impl Member {
    /// Connects to the local member, if it has quorum in the requested cluster.
    async fn open(root: &Root, request: &KeysRequest) -> Result<Self, Failed> {
        let query = request.etcd.clone().unwrap_or_default();
        let (client, _) = connect_to_cluster(root, &query, request.cluster_id).await?;
        Ok(Self { client, query })
    }

    async fn get(&self, keys: &[&[u8]], options: &GetOptions) -> Result<Vec<KeyFact>, Failed> {
        let gets: Vec<_> = keys.iter().map(|key| TxnOp::get(*key, Some(options.clone()))).collect();
        let mut client = self.client.kv_client().max_decoding_message_size(usize::MAX);
        let response = client.txn(Txn::new().and_then(gets)).await;
        let response = response.map_err(|error| etcd_failed(&self.query, &error))?;
        Ok(response.op_responses().iter().map(fact).collect())
    }

    async fn read(&self, entries: &[KeyEntry]) -> Result<Vec<KeyFact>, Failed> {
        let keys: Vec<&[u8]> = entries.iter().map(|entry| &*entry.key).collect();
        let mut facts = self.get(&keys, &GetOptions::new().with_keys_only()).await?;
        for (keys, facts) in keys.chunks(VALUES_PER_READ).zip(facts.chunks_mut(VALUES_PER_READ)) {
            if facts.iter().any(|fact| fact.mod_revision != 0) {
                let with_values = self.get(keys, &GetOptions::new()).await?;
                facts.iter_mut().zip(with_values).for_each(|(fact, whole)| *fact = whole);
            }
        }
        Ok(facts)
    }

    /// The caller has checked the quota for all its keys, but clients have written since.
    async fn check_quota(&mut self, request: &KeysRequest) -> Result<(), Failed> {
        let entries = request.batches.iter().flat_map(|batch| &batch.entries);
        let sizes = entries.map(|entry| (entry.key.len() + entry.value.len()) as u64);
        let growth: u64 = sizes.map(growth_bytes).sum();
        let status =
            self.client.status().await.map_err(|error| etcd_failed(&self.query, &error))?;
        // The reported size may still lack the previous call, which was about as large.
        if status.db_size().unsigned_abs() + 2 * growth >= request.quota_bytes {
            let message = "the database is too close to its quota. Raise quota_backend_bytes";
            return Err(Failed::invalid(&self.query.endpoint, message));
        }
        Ok(())
    }

    /// Puts all entries if none of their keys has changed, and otherwise none.
    async fn put(&mut self, entries: &[KeyEntry]) -> Result<bool, Failed> {
        let is_unchanged = |entry: &KeyEntry| {
            Compare::mod_revision(&*entry.key, CompareOp::Equal, entry.mod_revision)
        };
        let put = |entry: &KeyEntry| TxnOp::put(&*entry.key, &*entry.value, None);
        let conditions: Vec<_> = entries.iter().map(is_unchanged).collect();
        let puts: Vec<_> = entries.iter().map(put).collect();
        let response = self.client.txn(Txn::new().when(conditions).and_then(puts)).await;
        Ok(response.map_err(|error| etcd_failed(&self.query, &error))?.succeeded())
    }
}

/// A client and the current revision, if the local member has quorum in the requested cluster.
pub(super) async fn connect_to_cluster(
    root: &Root,
    query: &EtcdQuery,
    cluster_id: u64,
) -> Result<(Client, i64), Failed> {
    let mut client = connect(root, query).await?;
    let probe = client.get(PROBE_KEY, Some(GetOptions::new().with_count_only())).await;
    let probe = probe.map_err(|error| etcd_failed(query, &error))?;
    let Some(header) = probe.header().filter(|header| header.cluster_id() == cluster_id) else {
        let message = "the member now has another cluster ID, as after a restore";
        return Err(Failed::invalid(&query.endpoint, message));
    };
    Ok((client, header.revision()))
}

fn fact(response: &TxnOpResponse) -> KeyFact {
    let pair = match response {
        TxnOpResponse::Get(found) => found.kvs().first(),
        _ => None,
    };
    pair.map_or_else(KeyFact::default, |pair| KeyFact {
        mod_revision: pair.mod_revision(),
        has_lease: pair.lease() != 0,
        value_sha256: sha256(pair.value()),
    })
}

pub(crate) async fn read(root: &Root, request: &KeysRequest) -> Result<ReadKeysResponse, Failed> {
    let member = Member::open(root, request).await?;
    let mut keys = Vec::new();
    for batch in &request.batches {
        keys.extend(member.read(&batch.entries).await?);
    }
    Ok(ReadKeysResponse { keys })
}

pub(crate) async fn put(root: &Root, request: &KeysRequest) -> Result<PutKeysResponse, Failed> {
    let mut member = Member::open(root, request).await?;
    member.check_quota(request).await?;
    let mut was_put = Vec::new();
    for batch in &request.batches {
        if member.put(&batch.entries).await? {
            was_put.extend(batch.entries.iter().map(|_| true));
            continue;
        }
        // A client has written one of these keys. That must not cost the others.
        for entry in batch.entries.chunks(1) {
            was_put.push(member.put(entry).await?);
        }
    }
    Ok(PutKeysResponse { was_put })
}
