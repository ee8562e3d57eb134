//! Splits keys into transactions that etcd accepts, and those into calls to the helper.

use crate::etcd_cluster::spec::RequestLimits;

/// The most that a comparison and a put add to their keys and value, in etcd's encoding.
const OPERATION_BYTES: u64 = 40;

/// The most that the header of a Raft entry adds, with the user `root`.
const HEADER_BYTES: u64 = 64;

/// A request to the helper has at most 16 MiB.
const MAX_REQUEST_BYTES: u64 = 15 << 20;

/// Larger transactions would delay the writes of clients.
const BATCH: RequestLimits = RequestLimits { bytes: 1 << 20, operations: 128 };

/// A call ends with the transaction that reaches this size, or with this many keys.
const CALL: RequestLimits = RequestLimits { bytes: 1 << 20, operations: 2048 };

/// The size of a conditional put, which names its key twice.
pub(super) fn put_bytes(key: &[u8], value: &[u8]) -> u64 {
    (2 * key.len() + value.len()) as u64 + OPERATION_BYTES
}

/// The largest conditional put that the cluster accepts.
pub(super) fn max_put_bytes(limits: RequestLimits) -> u64 {
    limits.bytes.min(MAX_REQUEST_BYTES).saturating_sub(HEADER_BYTES)
}

/// The largest transaction with several keys.
pub(super) fn max_batch_bytes(limits: RequestLimits) -> u64 {
    max_put_bytes(limits).min(BATCH.bytes)
}

/// The transactions of each call, in the order of `items`. `pair` returns a key and its value.
pub fn calls<T>(
    items: &[T],
    limits: RequestLimits,
    pair: impl Fn(&T) -> (&[u8], &[u8]),
) -> Vec<Vec<&[T]>> {
    let max_keys = limits.operations.min(BATCH.operations);
    let mut calls = Vec::new();
    let mut call = Vec::new();
    let mut in_call = RequestLimits { bytes: 0, operations: 0 };
    let mut rest = items;
    while !rest.is_empty() {
        let mut count = 0;
        let mut bytes = 0;
        for item in rest {
            let (key, value) = pair(item);
            let with_item = bytes + put_bytes(key, value);
            if count > 0 && (count as u64 == max_keys || with_item > max_batch_bytes(limits)) {
                break;
            }
            count += 1;
            bytes = with_item;
        }
        let (batch, later) = rest.split_at(count);
        rest = later;
        call.push(batch);
        in_call.bytes += bytes;
        in_call.operations += count as u64;
        if rest.is_empty() || in_call.bytes >= CALL.bytes || in_call.operations >= CALL.operations {
            calls.push(std::mem::take(&mut call));
            in_call = RequestLimits { bytes: 0, operations: 0 };
        }
    }
    calls
}
