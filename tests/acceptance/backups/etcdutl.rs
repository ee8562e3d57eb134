//! A restore gives etcdutl only the small buckets. Its result must equal that of a plain
//! `etcdutl snapshot restore` of the whole snapshot.

use std::{error::Error, fs};

use lab::{HostSpec, Release};
use serde_json::Value as Json;
use tests::{Outcome, Site};

/// Leaves compacted and uncompacted history, deleted keys, long leases, and users.
const FILL: [&str; 12] = [
    "put kept 1",
    "put deleted 1",
    "put kept 2",
    "del deleted",
    "compact REVISION",
    "put kept 3",
    "put leased 1 --lease=LEASE",
    "put last 1",
    "del last",
    "role add VERSION",
    "user add VERSION --no-password",
    "user grant-role VERSION VERSION",
];

/// The second etcd listens on loopback, and advertises the peer URL of the member.
const BY_HAND: &str = r#"
cd /root; rm -rf by-hand
member="--name etcd-demo-1 --data-dir /root/by-hand --initial-cluster etcd-demo-1=$PEER
  --initial-advertise-peer-urls $PEER"
/opt/bin/etcdutl snapshot restore snapshot.db $member --bump-revision $BUMP --mark-compacted
systemd-run --unit by-hand --service-type notify /opt/bin/etcd-$VERSION $member \
  --listen-peer-urls http://127.0.0.1:23800 \
  --listen-client-urls http://127.0.0.1:23790 --advertise-client-urls http://127.0.0.1:23790
"#;

type Etcdctl<'a> = &'a dyn Fn(&[&str]) -> Result<String, Box<dyn Error>>;

fn json(etcdctl: Etcdctl<'_>, words: &str) -> Result<Json, Box<dyn Error>> {
    let words: Vec<&str> = words.split(' ').chain(["--write-out=json"]).collect();
    Ok(serde_json::from_str(&etcdctl(&words)?)?)
}

fn revision(etcdctl: Etcdctl<'_>) -> Result<i64, Box<dyn Error>> {
    Ok(json(etcdctl, "get kept")?["header"]["revision"].as_i64().ok_or("a revision")?)
}

/// Everything that clients can see, apart from the IDs of the cluster and its member.
fn content(etcdctl: Etcdctl<'_>, user: &str, lease: &str) -> Result<Json, Box<dyn Error>> {
    let hash = json(etcdctl, "endpoint hashkv")?[0]["HashKV"].take();
    let members = json(etcdctl, "member list")?["members"].take();
    let lease = json(etcdctl, &format!("lease timetolive {lease} --keys"))?;
    let mut leases: Vec<String> = etcdctl(&["lease", "list"])?.lines().map(String::from).collect();
    leases.sort();
    let content = serde_json::json!({
        "hash": hash["hash"].as_u64().ok_or("a hash")?,
        "compacted": hash["compact_revision"].as_i64().ok_or("a compacted revision")?,
        "revision": revision(etcdctl)?,
        "keys": json(etcdctl, "get a z")?["kvs"].as_array().ok_or("keys")?,
        "users": etcdctl(&["user", "list"])?,
        "roles": etcdctl(&["user", "get", user])?,
        "leases": leases,
        "ttl": lease["granted-ttl"].as_i64().ok_or("a TTL")?,
        "leased": lease["keys"].as_array().ok_or("leased keys")?,
        "members": members.as_array().ok_or("members")?.len(),
        "member": [&members[0]["name"], &members[0]["peerURLs"]],
    });
    Ok(content)
}

#[test]
fn a_restore_equals_that_of_etcdutl_on_every_minor_version() -> Outcome {
    let site = Site::prepared("etcdutl", vec![HostSpec::new(Release::Bookworm)])?;
    let (host, member) = (&site.hosts()[0], site.member(1));
    let ours = |words: &[&str]| member.etcdctl(words);
    let by_hand = |words: &[&str]| -> Result<String, Box<dyn Error>> {
        let command = ["/opt/bin/etcdctl", "--endpoints=127.0.0.1:23790"];
        Ok(host.root_text(&[&command, words].concat())?)
    };
    let main = site.with("version = \"VERSION\"\nRESTORE")?;
    for version in ["3.5.37", "3.6.18", "3.7.5"] {
        let apply = |restore: &str| -> Outcome {
            site.write("main.tf", &main.replace("VERSION", version).replace("RESTORE", restore))?;
            site.apply()?.expect_ok();
            Ok(())
        };
        apply("")?;
        let granted = ours(&["lease", "grant", "86400"])?;
        let lease = granted.split(' ').nth(1).ok_or("an ID")?;
        for command in FILL {
            let command = command.replace("REVISION", &revision(&ours)?.to_string());
            let command = command.replace("LEASE", lease).replace("VERSION", version);
            ours(&command.split(' ').collect::<Vec<_>>())?;
        }
        let saved = revision(&ours)?;
        ours(&["snapshot", "save", "/root/snapshot.db"])?;
        let snapshot = fs::read(host.root_directory().join("root/snapshot.db"))?;
        fs::write(site.directory().join("snapshot.db"), snapshot)?;
        apply(&format!("restore {{\n from = \"./snapshot.db\"\n trigger = \"{version}\"\n}}"))?;

        let bump = revision(&ours)? - saved;
        assert!(bump >= 1_000_000_000, "{bump}");
        let variables =
            format!("PEER=https://{}:2380 BUMP={bump} VERSION={version}", host.address());
        host.root_text(&["sh", "-ec", &format!("{variables}{BY_HAND}")])?;
        assert_eq!(content(&ours, version, lease)?, content(&by_hand, version, lease)?);
        host.root_text(&["systemctl", "stop", "by-hand"])?;
    }
    site.down()
}
