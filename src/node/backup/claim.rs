//! Which host of a cluster takes the backup of a moment.
//!
//! Every host has the timer. The first that makes the claim of this moment in the bucket takes the backup; the others
//! wait for it, and take over if it fails or dies. A writer of backups cannot read them, so the list must tell all.

use std::time::Duration;

use formats::backup::{BackupName, CLAIMS, Job, complete};
use store::{Bucket, Created, Error};
use tokio::time::{Instant, sleep};

use super::report;
use crate::files::root::Root;

/// Between two reads of the list while another host works.
const PAUSE: Duration = Duration::from_secs(5);

/// The same in the beginning: most backups are small.
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// How much longer than the one before it a host waits where a store cannot pick one of them.
const TURN: Duration = Duration::from_secs(20);

/// A failed holder says so by another claim with this ending.
const FAILED: &str = "failed";

/// What the log says of [`Turn::Unclaimed`].
const UNCLAIMED: &str =
    "the store has no conditional writes: hosts take turns, and a slow backup may be taken twice";

/// Which host takes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// This host does, by the claim of this path.
    Ours(String),
    /// This host does: no bucket was asked, or it cannot pick one and no host before this one has taken it.
    Unclaimed,
    /// Another host has taken it.
    Taken(BackupName),
}

/// Whose turn the backup of the moment `now_ms` is. Without a bucket to ask, every host takes its own.
pub(super) async fn turn(
    root: &Root,
    bucket: Option<&Bucket>,
    folder: &str,
    job: &Job,
    now_ms: i64,
    limit: Duration,
) -> Result<Turn, Error> {
    let Some(bucket) = bucket else {
        return Ok(Turn::Unclaimed);
    };
    let turn = claim(bucket, folder, job, now_ms / 60_000 * 60, limit).await?;
    if turn == Turn::Unclaimed {
        report::log(root, &job.name, UNCLAIMED);
    }
    Ok(turn)
}

/// Waits until a host is chosen for the backup of the minute `minute_s`. `limit` is how long a host may need for one.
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
        let whole = complete(&files).into_iter().map(|(name, _)| name);
        Ok(whole
            .filter(|name| name.cluster_id == job.cluster_id && name.schedule == job.name.as_str())
            .find(|name| name.taken_s >= minute_s))
    };
    let mut round = 1;
    loop {
        if let Some(name) = taken().await? {
            return Ok(Turn::Taken(name));
        }
        let claim = format!(
            "{folder}{CLAIMS}{minute_s}-{}-{}.{round}",
            job.cluster_id, job.name
        );
        if bucket
            .create(&claim, job.node.to_string().into_bytes())
            .await?
            == Created::New
        {
            // A store that makes it twice picks no host: the hosts go one after the other.
            let picks = bucket.create(&claim, Vec::new()).await? == Created::Exists;
            if !picks && job.order > 0 {
                sleep(TURN * job.order).await;
                if let Some(name) = taken().await? {
                    return Ok(Turn::Taken(name));
                }
            }
            return Ok(if picks {
                Turn::Ours(claim)
            } else {
                Turn::Unclaimed
            });
        }
        let (seen, mut pause) = (Instant::now(), FIRST_PAUSE);
        while seen.elapsed() < limit {
            sleep(pause).await;
            pause = PAUSE;
            if let Some(name) = taken().await? {
                return Ok(Turn::Taken(name));
            }
            if !bucket.list(&format!("{claim}.{FAILED}")).await?.is_empty() {
                break;
            }
        }
        round += 1;
    }
}

/// Lets another host take over at once.
pub(super) async fn give_up(bucket: &Bucket, claim: &str) {
    // Without it, the others wait until the time of this claim is over.
    let _ = bucket
        .create(&format!("{claim}.{FAILED}"), Vec::new())
        .await;
}

/// Where the names of the backups of a day begin.
fn day(at_s: i64) -> String {
    let name = BackupName {
        taken_s: at_s,
        cluster_id: String::new(),
        schedule: String::new(),
    };
    let name = name.snapshot();
    name.split('T').next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use cloud::Cloud;
    use formats::backup::{Encryption, JOB_FORMAT, Retention, S3, Tls};
    use store::Credentials;

    use super::*;

    const MINUTE_S: i64 = 1_797_845_400;

    #[test]
    fn the_backups_of_a_day_begin_alike() {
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
            s3: None,
            directory: None,
            retention: Retention {
                days: 1,
                keep_last: 1,
            },
            cleans_bucket: false,
            secrets_file: None,
            ca_directory: None,
            secrets_version: None,
            rehearsal_days: None,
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
        let credentials = Credentials {
            access_key_id: "ops".to_owned(),
            secret_access_key: "secret".to_owned(),
        };
        let bucket = Bucket::open(&settings, Some(&credentials)).await;
        bucket.expect("nothing is asked yet")
    }

    #[tokio::test]
    async fn one_host_takes_a_backup_and_the_others_learn_of_it() {
        let cloud = Cloud::start();
        let bucket = bucket(&cloud).await;
        let long = Duration::from_mins(1);
        let ours = claim(&bucket, "k8s/", &job("1"), MINUTE_S, long).await;
        assert!(matches!(ours, Ok(Turn::Ours(_))), "{ours:?}");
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
            panic!("nobody else is there");
        };
        give_up(&bucket, &first).await;
        let second = take("2", long).await;
        assert!(
            matches!(&second, Ok(Turn::Ours(claim)) if *claim != first),
            "{second:?}"
        );
        // That one dies without a word, and its time is over.
        let third = take("3", short).await;
        assert!(
            matches!(&third, Ok(Turn::Ours(_))) && third != second,
            "{third:?}"
        );
    }
}
