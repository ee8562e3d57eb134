//! Backups, retention and restores on real S3 servers of different makers.

mod hidden_chain;
mod proxy;

use std::{error::Error, fs, net::IpAddr};

use cloud::Cloud;
use lab::{
    Family, HostSpec, Release,
    bucket::{Bucket, Client, MINIO_KMS_KEY, Server},
};
use planner::backup::BackupName;
use tests::{Outcome, Site};

use super::{Age, TAKE};

/// A cluster of one member.
struct Scene {
    site: Site,
    gateway: IpAddr,
    /// The attribute that selects the encryption.
    encryption: String,
}

fn s3(store: &Client, more: &str) -> String {
    let (key, secret) = store.access_key;
    format!(
        "s3 {{\n bucket = \"{}\"\n endpoint = \"{}\"\n access_key_id = \"{key}\"\n \
         secret_access_key = \"{secret}\"\n {more}\n }}",
        store.name(),
        store.endpoint,
    )
}

impl Scene {
    fn new(name: &str, packages: &[&str]) -> Result<Self, Box<dyn Error>> {
        let host = HostSpec::new(Release::Bookworm).with_packages(packages);
        let site = Site::prepared(name, vec![host])?;
        let age = Age::new(site.directory())?;
        Ok(Self {
            gateway: site.lab.network().ok_or("a network")?.gateway(Family::V4),
            encryption: format!("recipients = [\"{}\"]", age.recipient),
            site,
        })
    }

    /// Configures the schedule, with further lines in its `s3` block and beside it.
    fn schedule(&self, store: &Client, in_s3: &str, more: &str) -> Outcome {
        let text = format!(
            "resource \"etcd_backup_schedule\" \"demo\" {{\n name = \"demo\"\n cluster = \
             etcd_cluster.demo.cluster\n schedule = \"yearly\"\n secrets_version = 1\n {}\n {}\n \
             {more}\n}}\n",
            self.encryption,
            s3(store, in_s3),
        );
        self.site.write("backups.tf", &text)
    }

    /// Takes a backup of more than one part, and restores it over a later write.
    fn restore(&self, store: &Client, more: &str) -> Outcome {
        let (site, member) = (&self.site, self.site.member(1));
        let value = "x".repeat(120_000);
        for number in 0..48 {
            member.etcdctl(&["put", &format!("large/{number}"), &value])?;
        }
        member.etcdctl(&["put", "color", "green"])?;
        member.host.root_text(&TAKE)?;
        member.etcdctl(&["put", "color", "red"])?;
        let block = format!(
            "restore {{\n from = \"latest\"\n trigger = \"1\"\n {more}\n {}\n }}",
            s3(store, "")
        );
        site.write("main.tf", &site.with(&block)?)?;
        site.apply()?.expect_ok();
        assert!(member.etcdctl(&["get", "color"])?.ends_with("green"));
        site.expect_no_change()
    }

    /// How snapshots have reached the host, according to its audit log.
    fn transfers(&self) -> Result<Vec<&'static str>, Box<dyn Error>> {
        let log = self.site.hosts()[0].root_text(&["cat", "/var/lib/etcd-node/log.jsonl"])?;
        assert!(!log.contains("X-Amz-Signature"), "{log}");
        let calls = ["DownloadSnapshot", "StageSnapshot"].into_iter();
        Ok(calls.filter(|call| log.contains(call)).collect())
    }

    /// Stores the files of a backup from 2001, and returns their keys.
    fn plant_expired(&self, store: &Client, second: i64) -> Result<[String; 2], Box<dyn Error>> {
        let id = self.site.state("etcd_cluster.demo")?["id"].clone();
        let name = BackupName {
            taken_s: 1_000_000_000 + second,
            cluster_id: id.as_str().ok_or("an ID")?.to_owned(),
            schedule: "demo".to_owned(),
        };
        let file = self.site.directory().join("expired");
        fs::write(&file, "expired")?;
        let keys = [name.snapshot(), name.manifest()].map(|path| format!("demo/{path}"));
        for key in &keys {
            store.upload(key, &file)?;
        }
        Ok(keys)
    }

    /// The first backup, an expiry, a large backup, and a restore in which the host downloads it.
    fn exercise(&self, store: &Client, in_s3: &str, in_restore: &str) -> Outcome {
        let retention = "retention {\n node = \"1\"\n keep_last = 1\n }";
        self.schedule(store, in_s3, retention)?;
        self.site.apply()?.expect_ok();
        // The ETag of a multipart object ends with the number of its parts.
        let first = store.request("HEAD", &format!("/{}", newest(store)?), &["--head"])?;
        assert!(first.contains("-1\""), "{first}");
        let [expired, _] = self.plant_expired(store, 0)?;
        assert!(store.keys()?.contains(&expired));
        self.restore(store, in_restore)?;
        let keys = store.keys()?;
        assert!(!keys.iter().any(|key| key.contains("/2001/")), "{keys:?}");
        let large = store.request("HEAD", &format!("/{}", newest(store)?), &["--head"])?;
        assert!(large.contains("-2\""), "{large}");
        assert_eq!(self.transfers()?, ["DownloadSnapshot"]);
        Ok(())
    }

    /// Retention in a versioned bucket, without and with `delete_versions`.
    fn expire_versions(&self, store: &Client, in_s3: &str) -> Outcome {
        enable_versioning(store)?;
        let versions = || store.request("GET", "?versions=", &[]);
        let host = &self.site.hosts()[0];
        let [hidden, _] = self.plant_expired(store, 1)?;
        host.root_text(&TAKE)?;
        assert!(!store.keys()?.contains(&hidden) && versions()?.contains(&hidden));
        let log = host.root_text(&["cat", "/var/log/etcd-backups/demo.log"])?;
        assert!(log.contains("the bucket keeps their versions"), "{log}");

        // A backup that was deleted before it expired stays recoverable.
        let deleted = newest(store)?;
        store.request("DELETE", &format!("/{deleted}"), &[])?;
        self.plant_expired(store, 2)?;
        let retention = "retention {\n node = \"1\"\n keep_last = 1\n delete_versions = true\n }";
        self.schedule(store, in_s3, retention)?;
        self.site.apply()?.expect_ok();
        host.root_text(&TAKE)?;
        let left = versions()?;
        assert!(!left.contains("/2001/"), "{left}");
        assert_eq!(left.matches(&format!("<Key>{deleted}</Key>")).count(), 2, "{left}");
        Ok(())
    }
}

fn enable_versioning(store: &Client) -> Outcome {
    let enabled = "<VersioningConfiguration \
                   xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Status>Enabled</Status></\
                   VersioningConfiguration>";
    let options = ["--header", "content-type: application/xml", "--data", enabled];
    store.request("PUT", "?versioning=", &options)?;
    Ok(())
}

/// The key of the latest snapshot.
fn newest(store: &Client) -> Result<String, Box<dyn Error>> {
    let keys = store.keys()?.into_iter();
    let newest = keys.filter(|key| key.ends_with(".db.age")).max();
    Ok(newest.ok_or("a backup")?)
}

mod soak {
    use serde_json::{Value as Json, json};

    use crate::backups::policy::policy_for;
    use lab::bucket::{KEY, SECRET};
    use tests::cluster::until;

    use super::*;

    const IDENTITY: &str = "identity = file(\"identity.txt\")";

    fn works_with(name: &str, server: Server) -> Outcome {
        if !server.is_available_or_skip() {
            return Ok(());
        }
        let scene = Scene::new(name, &[])?;
        let bucket = Bucket::start_on(server, scene.gateway)?;
        scene.exercise(&bucket.client(), "", IDENTITY)?;
        // Garage has no versioning.
        if server != Server::Garage {
            scene.expire_versions(&bucket.client(), "")?;
        }
        scene.site.down()
    }

    #[test]
    fn minio_with_server_side_encryption_versions_and_a_key_in_another_kms() -> Outcome {
        if !Server::Minio.is_available_or_skip() {
            return Ok(());
        }
        let mut scene = Scene::new("minio", &[])?;
        let (bucket, kms) =
            (Bucket::start_on(Server::Minio, scene.gateway)?, Cloud::start_at(scene.gateway));
        let as_user = |user: &str| {
            format!(
                "kms_endpoint = \"{}\"\n kms_credentials {{\n access_key_id = \"{user}\"\n \
                 secret_access_key = \"secret\"\n }}",
                kms.endpoint()
            )
        };
        let key = "kms_key_id = \"alias/backups\"\n kms_region = \"eu-west-1\"";
        scene.encryption = format!("{key}\n {}", as_user("host"));
        let sse =
            format!("server_side_encryption = \"aws:kms\"\n sse_kms_key_id = \"{MINIO_KMS_KEY}\"");
        let store = bucket.client();
        scene.exercise(&store, &sse, &as_user("operator"))?;
        for key in store.keys()? {
            let head = store.request("HEAD", &format!("/{key}"), &["--head"])?;
            let head = head.to_lowercase();
            assert!(head.contains("server-side-encryption: aws:kms"), "{key}: {head}");
        }
        let mut requests = kms.kms_log();
        requests.sort();
        requests.dedup();
        assert_eq!(requests, ["Decrypt operator eu-central-1", "Encrypt host eu-west-1"]);
        scene.expire_versions(&store, &sse)?;
        scene.site.down()
    }

    #[test]
    fn minio_2024() -> Outcome {
        works_with("minio24", Server::Minio2024)
    }

    #[test]
    fn garage() -> Outcome {
        works_with("garage", Server::Garage)
    }

    #[test]
    fn seaweedfs() -> Outcome {
        works_with("seaweed", Server::SeaweedFs)
    }

    #[test]
    fn streams_through_the_controller_on_request() -> Outcome {
        let scene = Scene::new("streamed", &[])?;
        let bucket = Bucket::start_at(scene.gateway)?;
        scene.schedule(&bucket.client(), "", "")?;
        scene.site.apply()?.expect_ok();
        let lines = format!("{IDENTITY}\n stream_through_controller = true");
        scene.restore(&bucket.client(), &lines)?;
        assert_eq!(scene.transfers()?, ["StageSnapshot"]);
        scene.site.down()
    }

    /// With this policy, radosgw answers the read of a missing object with 403.
    #[test]
    fn the_restore_test_replays_deltas_on_radosgw_with_the_documented_policy() -> Outcome {
        let plain = HostSpec::new(Release::Bookworm);
        let ceph = plain.clone().with_packages(&["ceph-mon", "ceph-osd", "radosgw"]);
        let site = Site::prepared("ceph-policy", vec![plain.clone(), plain, ceph])?;
        let address = format!("{}:7480", site.hosts()[2].address());
        let script = format!(
            "{}radosgw-admin user create --uid demo --display-name demo --access-key demo --secret \
             \"$3\"",
            include_str!("radosgw.sh")
        );
        site.hosts()[2].root_text(&["sh", "-ec", &script, "sh", &address, KEY, SECRET])?;
        let owner = Client { endpoint: format!("http://{address}"), access_key: (KEY, SECRET) };
        until("the bucket is created", || owner.request("PUT", "", &[]).is_ok())?;
        let mut policy: Json = serde_json::from_str(&policy_for(owner.name(), "rehearsal")?)?;
        for statement in policy["Statement"].as_array_mut().ok_or("a list")? {
            statement["Principal"] = json!({ "AWS": ["arn:aws:iam:::user/demo"] });
        }
        owner.request("PUT", "?policy=", &["--data-binary", &policy.to_string()])?;

        let user = Client { access_key: ("demo", SECRET), ..owner };
        let recipient = Age::new(site.directory())?.recipient;
        let schedule = format!(
            "resource \"etcd_backup_schedule\" \"demo\" {{\n name = \"demo\"\n cluster = \
             etcd_cluster.demo.cluster\n schedule = \"yearly\"\n secrets_version = 1\n recipients \
             = [\"{recipient}\"]\n {}\n point_in_time_recovery {{}}\n rehearsal {{\n node = \
             \"1\"\n identity = file(\"identity.txt\")\n }}\n}}\n",
            s3(&user, "")
        );
        site.write("backups.tf", &schedule)?;
        site.apply()?.expect_ok();
        site.member(1).etcdctl(&["put", "color", "green"])?;
        let rehearse = || site.hosts()[0].root_text(&[TAKE[0], "rehearse", "demo"]);
        until("the deltas are replayed", || {
            rehearse().expect("a restore test that passes").contains("replayed")
        })?;
        site.down()
    }

    #[test]
    fn radosgw() -> Outcome {
        let scene = Scene::new("ceph", &["ceph-mon", "ceph-osd", "radosgw"])?;
        let host = &scene.site.hosts()[0];
        let (script, address) = (include_str!("radosgw.sh"), format!("{}:7480", host.address()));
        host.root_text(&["sh", "-ec", script, "sh", &address, KEY, SECRET])?;
        let store = Client { endpoint: format!("http://{address}"), access_key: (KEY, SECRET) };
        until("the bucket is created", || store.request("PUT", "", &[]).is_ok())?;
        scene.exercise(&store, "", IDENTITY)?;
        scene.expire_versions(&store, "")?;
        scene.site.down()
    }
}
