//! Observes hosts during the renewal of a lock, which saves a round trip before each wave.

use std::time::Duration;

use futures::future::join;
use tokio::time::Instant;

/// How long a finished observation may wait for the renewal. Quorum checks need current facts.
const MAX_AGE: Duration = Duration::from_secs(1);

/// What the renewal of a lock found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Renewal {
    /// Every host still held the lock.
    Uninterrupted,
    /// A host had released it or did not respond, so another run may have made changes.
    Interrupted,
}

/// Runs both concurrently, and observes again unless the first result is as good as one taken after
/// the renewal.
pub(super) async fn observe_during<F: Future, E>(
    renewal: impl Future<Output = Result<Renewal, E>>,
    observe: impl Fn() -> F,
) -> Result<F::Output, E> {
    let first = Box::pin(observe());
    let first = async move { (first.await, Instant::now()) };
    let (renewal, (observed, finished)) = join(renewal, first).await;
    if renewal? == Renewal::Uninterrupted && finished.elapsed() <= MAX_AGE {
        return Ok(observed);
    }
    Ok(Box::pin(observe()).await)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use tokio::time::sleep;

    use super::*;

    /// When the returned observation began, in milliseconds of virtual time.
    async fn began_ms(renewal_ms: u64, result: Result<Renewal, ()>) -> Result<u128, ()> {
        let start = Instant::now();
        let renewal = async move {
            sleep(Duration::from_millis(renewal_ms)).await;
            result
        };
        observe_during(renewal, || async move { start.elapsed().as_millis() }).await
    }

    #[tokio::test(start_paused = true)]
    async fn does_not_wait_for_a_lock_that_is_still_held() {
        assert_eq!(began_ms(80, Ok(Renewal::Uninterrupted)).await, Ok(0));
    }

    #[tokio::test(start_paused = true)]
    async fn observes_again_after_the_lock_was_reacquired() {
        let began = began_ms(80, Ok(Renewal::Interrupted)).await;
        assert_matches!(began, Ok(80..));
    }

    #[tokio::test(start_paused = true)]
    async fn observes_again_after_a_slow_renewal() {
        let began = began_ms(5000, Ok(Renewal::Uninterrupted)).await;
        assert_matches!(began, Ok(5000..));
    }

    #[tokio::test(start_paused = true)]
    async fn discards_the_observation_if_the_lock_is_lost() {
        assert_eq!(began_ms(80, Err(())).await, Err(()));
    }
}
