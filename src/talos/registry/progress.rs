//! Progress reporting for transfers.

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// The progress of a transfer in bytes. Blobs that the registry already has count as done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transferred {
    /// May decrease when data has to be resent.
    pub done: u64,
    pub total: u64,
}

type Listener = dyn Fn(Transferred) + Send + Sync;

/// A progress callback. It is called after every chunk, so it must be fast.
#[derive(Clone, Default)]
pub struct Progress(Option<Arc<Listener>>);

impl Progress {
    pub fn silent() -> Self {
        Self(None)
    }

    pub fn to(listener: impl Fn(Transferred) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(listener)))
    }
}

impl fmt::Debug for Progress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Progress")
    }
}

/// Counts the bytes of a transfer of several blobs in sequence.
#[derive(Debug)]
pub(crate) struct Meter {
    progress: Progress,
    total: u64,
    /// Bytes of the completed blobs.
    finished: AtomicU64,
    /// Bytes of the current blob.
    current: AtomicU64,
}

impl Meter {
    pub(crate) fn new(progress: &Progress, total: u64) -> Self {
        Self {
            progress: progress.clone(),
            total,
            finished: AtomicU64::new(0),
            current: AtomicU64::new(0),
        }
    }

    /// Sets the position in the current blob.
    pub(crate) fn set(&self, bytes: u64) {
        self.current.store(bytes, Ordering::Relaxed);
        self.report();
    }

    /// Advances the position in the current blob.
    pub(crate) fn add(&self, bytes: u64) {
        self.current.fetch_add(bytes, Ordering::Relaxed);
        self.report();
    }

    /// Completes the current blob, whether it was uploaded, mounted or already present.
    pub(crate) fn finish(&self, size: u64) {
        self.current.store(0, Ordering::Relaxed);
        self.finished.fetch_add(size, Ordering::Relaxed);
        self.report();
    }

    /// The total so far. A value that does not change indicates a stall.
    pub(crate) fn done(&self) -> u64 {
        self.finished.load(Ordering::Relaxed) + self.current.load(Ordering::Relaxed)
    }

    fn report(&self) {
        if let Some(listener) = &self.progress.0 {
            listener(Transferred { done: self.done(), total: self.total });
        }
    }
}

#[cfg(test)]
mod tests {

    use parking_lot::Mutex;

    use super::*;

    #[test]
    fn counts_over_several_blobs() {
        let reported = Arc::new(Mutex::new(Vec::new()));
        let shared = reported.clone();
        let progress = Progress::to(move |at| shared.lock().push(at.done));
        let meter = Meter::new(&progress, 10);
        meter.add(3);
        meter.set(1);
        meter.finish(4);
        meter.add(6);
        meter.finish(6);
        assert_eq!(*reported.lock(), [3, 1, 4, 10, 10]);
    }
}
