//! The wall clock of the machine that runs the provider.

use std::{
    cell::RefCell,
    time::{SystemTime, UNIX_EPOCH},
};

type Clock = Box<dyn Fn() -> i64>;

thread_local! {
    static SIMULATED: RefCell<Option<Clock>> = const { RefCell::new(None) };
}

/// Replaces the wall clock on this thread, so that the provider and simulated hosts agree on the
/// time.
pub fn simulate_clock(now_ms: impl Fn() -> i64 + 'static) {
    SIMULATED.set(Some(Box::new(now_ms)));
}

/// The current Unix time in milliseconds.
pub(crate) fn now_ms() -> i64 {
    if let Some(now_ms) = SIMULATED.with_borrow(|clock| clock.as_ref().map(|read| read())) {
        return now_ms;
    }
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(now.as_millis()).unwrap_or(i64::MAX)
}
