//! The endpoints that recently did not respond within the long timeout. An apply observes before
//! every wave, and would otherwise wait that long for a hung member each time.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

use formats::mutex::lock_ignoring_poison;

const REMEMBERED: Duration = Duration::from_mins(1);

static SINCE: Mutex<BTreeMap<String, Instant>> = Mutex::new(BTreeMap::new());

fn since() -> MutexGuard<'static, BTreeMap<String, Instant>> {
    lock_ignoring_poison(&SINCE)
}

pub(super) fn contains(endpoint: &str) -> bool {
    since().get(endpoint).is_some_and(|since| since.elapsed() < REMEMBERED)
}

pub(super) fn insert(endpoint: &str) {
    since().insert(endpoint.to_owned(), Instant::now());
}

pub(super) fn remove(endpoint: &str) {
    since().remove(endpoint);
}
