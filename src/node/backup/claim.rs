//! Elects the host that takes each scheduled backup.
//!
//! Every host runs the timer. The first to create the claim object for this minute takes the
//! backup. The others wait, and take over if it fails or dies. The credentials for writing cannot
//! read objects, so all state is encoded in object names and their times. A backup may take any
//! time, so its host rewrites an object every minute to show that it is still working.

use std::time::Duration;

use formats::backup::{BackupName, CLAIMS, Catalogue, Job};
use store::{Bucket, Created, Error};
use tokio::time::{Instant, sleep};

use super::report;
use crate::files::root::Root;

/// The polling interval while another host takes the backup.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// The first interval is shorter, because most backups are small.
const FIRST_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The delay between successive hosts if the store lacks conditional writes.
const STAGGER: Duration = Duration::from_secs(20);

/// The suffix of the object with which a claim's holder reports failure.
const FAILED: &str = "failed";

/// The suffix of the object with which it reports that it is still working, and how often.
const ALIVE: &str = "alive";
const ALIVE_INTERVAL: Duration = Duration::from_mins(1);

/// How long a holder may be silent before another host takes over.
const MAX_SILENCE: Duration = Duration::from_secs(150);

/// The log message for [`Turn::Unclaimed`].
const UNCLAIMED: &str = "the store does not support conditional writes: hosts start at staggered \
                         times, and a slow backup may be taken twice";

/// The result of the election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// This host holds the claim at this path.
    Ours(String),
    /// This host takes the backup without a claim: either no bucket was consulted, or it lacks
    /// conditional writes and no earlier host has taken the backup.
    Unclaimed,
    /// Another host has taken the backup.
    Taken(BackupName),
}

/// Runs the election for the minute of `now_ms`. Without a bucket, every host takes its own backup.
pub(super) async fn turn(
    root: &Root,
    bucket: Option<&Bucket>,
    folder: &str,
    job: &Job,
    now_ms: i64,
) -> Result<Turn, Error> {
    let Some(bucket) = bucket else {
        return Ok(Turn::Unclaimed);
    };
    let turn = claim(bucket, folder, job, now_ms / 60_000 * 60, MAX_SILENCE).await?;
    if turn == Turn::Unclaimed {
        report::log(root, &job.name, UNCLAIMED);
    }
    Ok(turn)
}

/// Waits until this host is elected for `minute_s` or another has finished. `limit` is how long a
/// holder may be silent.
async fn claim(
    bucket: &Bucket,
    folder: &str,
    job: &Job,
    minute_s: i64,
    limit: Duration,
) -> Result<Turn, Error> {
    let day = format!("{folder}{}", day(minute_s));
    let taken = async || -> Result<Option<BackupName>, Error> {
        let files = bucket.list(&day).await?;
        let files: Vec<_> = files
            .into_iter()
            .map(|file| formats::backup::Listed {
                path: format!("{}{}", self::day(minute_s), file.path),
                ..file
            })
            .collect();
        let newest =
            Catalogue::new(files, None).newest(&job.cluster_id, job.name.as_str()).cloned();
        Ok(newest.filter(|name| name.taken_s >= minute_s))
    };
    let mut round = 1;
    loop {
        if let Some(name) = taken().await? {
            return Ok(Turn::Taken(name));
        }
        let claim = format!("{folder}{CLAIMS}{minute_s}-{}-{}.{round}", job.cluster_id, job.name);
        if bucket.create(&claim, job.node.to_string().into_bytes()).await? == Created::New {
            // If creating the claim succeeds twice, the store ignores the condition, so stagger the
            // hosts.
            let is_exclusive = bucket.create(&claim, Vec::new()).await? == Created::Exists;
            if !is_exclusive && !job.is_first_node() {
                sleep(STAGGER * job.order).await;
                if let Some(name) = taken().await? {
                    return Ok(Turn::Taken(name));
                }
            }
            return Ok(if is_exclusive { Turn::Ours(claim) } else { Turn::Unclaimed });
        }
        let (mut since, mut alive_s) = (Instant::now(), None);
        let mut pause = FIRST_POLL_INTERVAL;
        while since.elapsed() < limit {
            sleep(pause).await;
            pause = POLL_INTERVAL;
            if let Some(name) = taken().await? {
                return Ok(Turn::Taken(name));
            }
            let signs = bucket.list(&format!("{claim}.")).await?;
            let written_s = |name| Some(signs.iter().find(|sign| sign.path == name)?.written_s);
            if written_s(FAILED).is_some() {
                break;
            }
            if written_s(ALIVE) != alive_s {
                (since, alive_s) = (Instant::now(), written_s(ALIVE));
            }
        }
        round += 1;
    }
}

/// Keeps the claim of `turn` while `work` runs, and releases it if that fails.
pub(super) async fn hold<T, E>(
    bucket: Option<&Bucket>,
    turn: &Turn,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let (Some(bucket), Turn::Ours(claim)) = (bucket, turn) else { return work.await };
    let report_alive = async {
        loop {
            sleep(ALIVE_INTERVAL).await;
            // If this fails, another host may take the backup too.
            let _ = bucket.replace(&format!("{claim}.{ALIVE}"), Vec::new()).await;
        }
    };
    let result = tokio::select! {
        result = work => result,
        never = Box::pin(report_alive) => never,
    };
    if result.is_err() {
        release(bucket, claim).await;
    }
    result
}

/// Releases a claim, so that another host can take over immediately.
pub(super) async fn release(bucket: &Bucket, claim: &str) {
    // If this fails, the other hosts wait until the claim times out.
    let _ = bucket.create(&format!("{claim}.{FAILED}"), Vec::new()).await;
}

/// The name prefix of all backups of one day.
fn day(at_s: i64) -> String {
    let name = BackupName { taken_s: at_s, cluster_id: String::new(), schedule: String::new() };
    let name = name.snapshot();
    name.split('T').next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use cloud::Cloud;
    use formats::backup::{Encryption, JOB_FORMAT, Retention, S3, Tls};
    use store::Credentials;

    use super::*;

    const MINUTE_S: i64 = 1_797_845_400;

    #[test]
    fn backups_of_one_day_share_a_prefix() {
        assert_eq!(day(MINUTE_S), "2026/12/20261221");
    }

    fn job(node: &str) -> Job {
        let name = |text| formats::name::Name::parse(text).expect("a name");
        Job {
            format: JOB_FORMAT,
            name: name("hourly"),
            cluster: name("k8s"),
            cluster_id: "0123456789abcdef".to_owned(),
            client_name: String::new(),
            node: formats::name::NodeKey::parse(node).expect("a key"),
            order: 0,
            members: Vec::new(),
            server_name: String::new(),
            tls: Tls::default(),
            configuration_file: String::new(),
            encryption: Encryption::Recipients(Vec::new()),
            compression: formats::backup::Compression::None,
            s3: None,
            directory: None,
            retention: Retention {
                days: 1,
                keep_last: 1,
                tiers: formats::backup::Tiers::default(),
                deletes_versions: false,
            },
            cleans_bucket: false,
            cleans_new_bucket_since_s: None,
            has_tiers_since_s: None,
            secrets_file: None,
            ca_directory: None,
            talos: None,
            secrets_version: None,
            rehearsal_days: None,
            deltas: None,
        }
    }

    async fn bucket(cloud: &Cloud) -> Bucket {
        let settings = S3 {
            bucket: "acme".to_owned(),
            region: "eu-central-1".to_owned(),
            endpoint: Some(cloud.endpoint()),
            path_style: true,
            ..S3::default()
        };
        let credentials =
            Credentials { access_key_id: "ops".to_owned(), secret_access_key: "secret".to_owned() };
        let bucket = Bucket::open(&settings, Some(&credentials)).await;
        bucket.expect("opening a bucket sends no request")
    }

    #[tokio::test]
    async fn one_host_takes_the_backup_and_the_others_find_it() {
        let cloud = Cloud::start();
        let bucket = bucket(&cloud).await;
        let long = Duration::from_mins(1);
        let ours = claim(&bucket, "k8s/", &job("1"), MINUTE_S, long).await;
        assert_matches!(ours, Ok(Turn::Ours(_)));
        let name = BackupName {
            taken_s: MINUTE_S + 2,
            cluster_id: "0123456789abcdef".to_owned(),
            schedule: "hourly".to_owned(),
        };
        let second = job("2");
        let waiting = claim(&bucket, "k8s/", &second, MINUTE_S, long);
        let taking = async {
            for path in [name.snapshot(), name.manifest()] {
                cloud.put(&format!("k8s/{path}"), vec![1]);
            }
        };
        let (turn, ()) = tokio::join!(waiting, taking);
        assert_eq!(turn, Ok(Turn::Taken(name)));
    }

    #[tokio::test]
    async fn another_host_takes_over_from_one_that_fails_or_dies() {
        let cloud = Cloud::start();
        let bucket = bucket(&cloud).await;
        let (long, short) = (Duration::from_mins(1), Duration::from_millis(1));
        let take = async |node, limit| claim(&bucket, "k8s/", &job(node), MINUTE_S, limit).await;
        let Ok(Turn::Ours(first)) = take("1", long).await else {
            panic!("the first claim must succeed");
        };
        release(&bucket, &first).await;
        let second = take("2", long).await;
        assert_matches!(&second, Ok(Turn::Ours(claim)) if *claim != first);
        // The second holder dies without releasing its claim, which then times out.
        let third = take("3", short).await;
        assert!(matches!(&third, Ok(Turn::Ours(_))) && third != second, "{third:?}");
    }
}
