//! Coalesces concurrent systemctl calls into one.
//!
//! Terraform works on ten resources at once, and they share this helper. A batch always starts
//! after its callers have joined, so no caller gets a result that is older than its request.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use crate::{failure::Failed, proto::failure::Kind};

type Answer<T> = Arc<OnceLock<Result<T, Failed>>>;

/// Callers that arrive during one run share the next.
pub(super) struct Batch<T> {
    running: Mutex<()>,
    /// The units of the next run, and the slot for its result.
    next: Mutex<Option<(Vec<String>, Answer<T>)>>,
}

impl<T: Clone> Batch<T> {
    pub(super) const fn new() -> Self {
        Self { running: Mutex::new(()), next: Mutex::new(None) }
    }

    /// Returns the result of `work` for these units and possibly others. All callers must pass the
    /// same `work`.
    pub(super) fn run(
        &self,
        units: &[String],
        work: impl Fn(&[String]) -> Result<T, Failed>,
    ) -> Result<T, Failed> {
        self.finish(&self.join(units), units, work)
    }

    fn join(&self, units: &[String]) -> Answer<T> {
        let mut next = self.next.lock();
        let (all, answer) = next.get_or_insert_default();
        all.extend_from_slice(units);
        Arc::clone(answer)
    }

    fn finish(
        &self,
        answer: &Answer<T>,
        units: &[String],
        work: impl Fn(&[String]) -> Result<T, Failed>,
    ) -> Result<T, Failed> {
        let shared = answer.get_or_init(|| {
            let _turn = self.running.lock();
            let (all, _) = self.next.lock().take().unwrap_or_default();
            work(&all)
        });
        match shared {
            // The unit that systemd rejected may belong to another caller, so retry alone.
            Err(failed) if failed.0.kind() != Kind::Deadline => work(units),
            other => other.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    fn unit(name: &str) -> [String; 1] {
        [name.to_owned()]
    }

    fn listed(units: &[String]) -> Result<String, Failed> {
        let all = units.join(" ");
        if all.contains("bad") { Err(Failed::invalid("bad", "refused")) } else { Ok(all) }
    }

    #[test]
    fn callers_that_arrive_during_a_run_share_the_next() {
        let (batch, late) = (Batch::new(), OnceLock::new());
        let first = batch.run(&unit("a"), |units| {
            late.get_or_init(|| ["b", "c"].map(|name| (batch.join(&unit(name)), unit(name))));
            listed(units)
        });
        assert_eq!(first.expect("an answer"), "a");
        for (answer, own) in late.get().expect("it ran") {
            assert_eq!(batch.finish(answer, own, listed).expect("an answer"), "b c");
        }
    }

    #[test]
    fn a_bad_unit_fails_only_its_own_caller() {
        let batch = Batch::new();
        let bad = batch.join(&unit("bad"));
        assert_eq!(batch.run(&unit("good"), listed).expect("an answer"), "good");
        assert_error(batch.finish(&bad, &unit("bad"), listed), "refused");
    }
}
