//! The contract cases on real hosts. Their transcript is what the model of the simulation is held
//! to.
//!
//! `UPDATE_EXPECT=1 cargo lab test contract::real_hosts_with_the_oldest` rewrites it.

mod cases;

use std::{error::Error, fs, sync::Arc};

use host::{Helper, HelperSource, Identity, KnownHosts, Pool, Profile, SshTarget};
use lab::{
    Family, Host, HostSpec, Release,
    bucket::{Bucket, KEY, SECRET},
};
use serde_json::json;
use tests::Site;

/// Overwrites a key on the first member until a write fails.
const FILL: &str = "s=/etc/etcd/ssl; for i in $(seq 40); do head -c 1000000 /dev/zero | \
                    /opt/bin/etcdctl --endpoints https://127.0.0.1:2379 --command-timeout 30s \
                    --cacert $s/main-root_ca.crt --cert $s/etcd-k8s-1-client.crt --key \
                    $s/etcd-k8s-1-client.key put key || exit 0; done; exit 1";

fn target(host: &Host) -> SshTarget {
    let mut profile = Profile::new(host.user());
    profile.identities.push(Identity::KeyFile {
        path: host.private_key_file(),
        passphrase: None,
        certificate_files: Vec::new(),
    });
    profile.known_hosts.push(KnownHosts::File(host.known_hosts_file()));
    SshTarget {
        host: host.address().to_string(),
        port: 22,
        user: None,
        host_key: None,
        profile: Arc::new(profile),
    }
}

fn check(version: &str) -> Result<(), Box<dyn Error>> {
    let site = Site::new("contract", vec![HostSpec::new(Release::Bookworm); 4])?.with_helper()?;
    let bucket = Bucket::start_at(site.lab.network().ok_or("a network")?.gateway(Family::V4))?;
    let s3 = json!({
        "bucket": bucket.name(),
        "region": "us-east-1",
        "endpoint": bucket.endpoint(),
        "path_style": true,
        "access_key_id": KEY,
        "secret_access_key": SECRET,
    });
    let hosts: Vec<SshTarget> = site.hosts().iter().map(target).collect();
    let mut configuration = json!({});
    for (address, body) in cases::resources(version, &hosts, &s3) {
        let (kind, name) = address.split_once('.').ok_or("an address")?;
        configuration["resource"][kind][name] = body;
    }
    site.write("provider.tf", &site.head())?;
    site.write("main.tf.json", &configuration.to_string())?;
    site.init()?;
    site.apply()?.expect_ok();
    let helpers = HelperSource::new(vec![Helper::read(site.helper())?]);
    let transcript = tokio::runtime::Runtime::new()?.block_on(async {
        let cases = cases::Site {
            pool: Pool::new(helpers, "the contract suite"),
            hosts,
            version,
            bucket: format!("{}/{}", bucket.endpoint(), bucket.name()),
            fill_database: &|| {
                site.hosts()[0].root_text(&["sh", "-c", FILL]).expect("a full database");
            },
            crash: &|numbers| {
                for number in numbers {
                    site.hosts()[number - 1].kill().expect("a power cut");
                }
            },
        };
        cases.run().await
    });
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        fs::write(concat!(env!("CARGO_MANIFEST_DIR"), "/contract/transcript.txt"), transcript)?;
    } else {
        cases::compare(&transcript);
    }
    site.down()
}

#[test]
fn real_hosts_with_the_oldest_etcd_match_the_transcript() -> Result<(), Box<dyn Error>> {
    check(cases::VERSIONS[0])
}

mod soak {
    use super::*;

    #[test]
    fn real_hosts_with_the_newest_etcd_match_the_transcript() -> Result<(), Box<dyn Error>> {
        check(cases::VERSIONS[1])
    }
}
