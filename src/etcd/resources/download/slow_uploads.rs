//! Tells the user of a slow link that `download.delivery` has a faster route.

use std::{
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use model::{Diagnostics, Path};

/// An upload that takes this long is slow. On a LAN, an archive takes a few seconds.
const SLOW_THRESHOLD: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub(crate) struct SlowUploads {
    first: OnceLock<Duration>,
    is_reported: AtomicBool,
}

impl SlowUploads {
    pub(crate) fn silent() -> Self {
        Self { is_reported: true.into(), ..Self::default() }
    }

    /// Records how long an upload took.
    pub(crate) fn record(&self, elapsed: Duration) {
        if elapsed >= SLOW_THRESHOLD {
            self.first.get_or_init(|| elapsed);
        }
    }

    /// A warning after a slow upload, once in each apply.
    pub(crate) fn warn(&self) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        if let Some(elapsed) = self.first.get()
            && !self.is_reported.swap(true, Ordering::Relaxed)
        {
            let cause = format!(
                "Uploading an archive took {} s. By default, every host receives its own copy \
                 from this machine.",
                elapsed.as_secs()
            );
            diagnostics.warning(Path::NONE, "Uploads to the hosts are slow", cause).hint(
                "In the provider's download block, set delivery = \"relay\" to upload each \
                 archive once and let the hosts share it, or \"direct\" to let them download it.",
            );
        }
        diagnostics
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warns_once_after_a_slow_upload() {
        let uploads = SlowUploads::default();
        uploads.record(Duration::from_secs(3));
        assert_eq!(uploads.warn().0, []);
        uploads.record(Duration::from_secs(45));
        let warnings = uploads.warn().0;
        assert!(warnings.len() == 1 && warnings[0].cause.contains("45 s"), "{warnings:?}");
        assert_eq!(uploads.warn().0, []);
        let silent = SlowUploads::silent();
        silent.record(Duration::from_secs(45));
        assert_eq!(silent.warn().0, []);
    }
}
