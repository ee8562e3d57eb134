//! How often the pool contacts a host that turns it away.

use super::*;
use crate::{Profile, Refusal, Secret, Wire};

struct Failing {
    error: Error,
    attempts: Mutex<Vec<Instant>>,
}

impl Dial for Failing {
    fn dial(&self, _: &SshTarget) -> Result<Wire, Error> {
        self.attempts.lock().push(Instant::now());
        Err(self.error.clone())
    }
}

/// The attempts of three resources with different settings, which each retry for two minutes.
async fn attempts(error: Error, is_new_machine: bool) -> Vec<Instant> {
    let host = Arc::new(Failing { error, attempts: Mutex::default() });
    let pool = Pool::over(Arc::<Failing>::clone(&host), "the tests");
    let profile =
        Profile { sudo_password: Some(Secret::new("typo")), ..Profile::new("ops") }.into();
    let target =
        SshTarget { host: "one".to_owned(), port: 22, user: None, host_key: None, profile };
    let targets = [1, 2, 3].map(|seconds| target.with_accept_timeout(Duration::from_secs(seconds)));
    for _ in 0..120 {
        join_all(targets.iter().map(|target| pool.retry(target, is_new_machine))).await;
        sleep(Duration::from_secs(1)).await;
    }
    host.attempts.lock().clone()
}

#[tokio::test(start_paused = true)]
async fn refused_connections_fall_below_the_limit_of_ufw_and_stay_frequent() {
    let mut times = attempts(Error::Refused { host: String::new(), port: 22 }, true).await;
    let settled = times[0] + Duration::from_secs(5);
    times.retain(|time| *time > settled);
    assert!(times.len() > 12, "{times:?}");
    assert!(times.windows(6).all(|six| six[5] - six[0] > Duration::from_secs(30)), "{times:?}");
}

#[tokio::test(start_paused = true)]
async fn a_rejected_password_is_sent_again_only_to_log_in_to_a_new_machine() {
    let text = String::new;
    let of_sudo = Error::Start {
        host: text(),
        user: text(),
        refusal: Refusal::SudoPasswordWrong,
        output: text(),
    };
    assert_eq!(attempts(of_sudo, true).await.len(), 1);

    let of_login = |sent_password| Error::Login {
        host: text(),
        user: text(),
        tried: Vec::new(),
        accepted: Vec::new(),
        was_disconnected: false,
        was_rejected: true,
        sent_password,
        banner: "".into(),
    };
    assert_eq!(attempts(of_login(true), false).await.len(), 1);
    assert!(attempts(of_login(true), true).await.len() > 1);
    assert!(attempts(of_login(false), false).await.len() > 1);
}
