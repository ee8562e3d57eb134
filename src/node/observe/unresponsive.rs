//! The endpoints that recently did not respond within the long timeout. An apply observes before
//! every wave, and would otherwise wait that long for a hung member each time.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use parking_lot::{Mutex, MutexGuard};

const REMEMBERED: Duration = Duration::from_mins(1);

static SINCE: Mutex<BTreeMap<String, Instant>> = Mutex::new(BTreeMap::new());

fn since() -> MutexGuard<'static, BTreeMap<String, Instant>> {
    SINCE.lock()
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
