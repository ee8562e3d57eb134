//! Benchmarks a backup of a Talos cluster.

use std::fs;

use serde_json::json;

use super::{Error, Figures, Goal, backup, disk, memory, place, timed};
use crate::bucket::Bucket;
use crate::command::{self, command};
use crate::containers::bridge::Family;
use crate::home::Home;
use crate::peers::{program::Program, provider::Provider};
use crate::talos::{self, Site};

/// Its argument is a patch of the machine configuration.
const BOOTSTRAP: &str = r#"talos() { talosctl -e fd00:102::11 -n fd00:102::11 "$@"; }
export TALOSCONFIG=talosconfig
talosctl gen secrets
talosctl gen config first 'https://[fd00:102::11]:6443' --with-secrets secrets.yaml \
  --talos-version v1.11 --kubernetes-version 1.31.4 --config-patch "$0"
until talos apply-config --insecure --file controlplane.yaml; do sleep 1; done
until talos bootstrap; do sleep 1; done
until talos etcd alarm list; do sleep 1; done"#;

/// The baseline: the manual procedure on the backup host.
const SAVE: &str = "cd /root
./talosctl --talosconfig talosconfig -e fd00:102::11 -n fd00:102::11 etcd snapshot plain.db
./age --recipient $RECIPIENT --output plain.db.age plain.db
$CURL --upload-file plain.db.age $URL/first/plain.db.age
rm plain.db plain.db.age";

pub(super) fn measure(
    runs: usize,
    home: &Home,
    provider: &Provider,
    figures: &mut Figures,
) -> Result<(), Error> {
    let (lab, site) = (place::lab(home, 1)?, Site::up(home, 102)?);
    site.connect(&lab)?;
    site.start(11)?;
    let (host, what) = (&lab.hosts()[0], "Backup of a Talos cluster of 1 GB, encrypted");
    let mut settings = site.patch();
    let routes = [json!({"network": "::/0", "gateway": "fd00:102::1"})];
    settings["machine"]["network"] =
        json!({"interfaces": [{"interface": "eth0", "routes": routes}]});
    let mut bootstrap = command(&["timeout", "180", "sh", "-ec", BOOTSTRAP, &settings.to_string()]);
    let bootstrapped = command::output(&mut site.enter(bootstrap.current_dir(lab.directory())));
    bootstrapped.map_err(|source| Error::Measure { what, source })?;

    let network = lab.network().expect("hosts of a lab have a network");
    let (bucket, key) = (Bucket::start_at(network.gateway(Family::V4))?, backup::key(home)?);
    let node = json!({
        "host": host.address(), "user": host.user(),
        "private_key_file": host.private_key_file(), "known_hosts_file": host.known_hosts_file(),
    });
    let variables = json!({"node": node, "bucket": backup::variable(&bucket, &key)});
    let directory = lab.directory().join("schedule");
    place::Place::new(home, provider, directory, "talos.tf", &variables)?.apply(what, &[])?;
    for (directory, name) in [
        (talos::talosctl(home)?, "talosctl"),
        (Program::newest("age")?.ensure(home)?, "age"),
        (lab.directory().to_owned(), "talosconfig"),
    ] {
        let path = host.root_directory().join("root").join(name);
        fs::copy(directory.join(name), &path).map_err(|source| Error::File { path, source })?;
    }

    site.etcd_shell(11, &backup::fill(0, 1000))?;
    let (helper, save) = (backup::helper(host)?, format!("RECIPIENT={}\n{SAVE}", key[1]));
    for _ in 0..runs {
        disk::settle();
        let manual = timed(|| backup::shell(host, &bucket, &save).map(drop))?;
        backup::discard(&bucket)?;
        disk::settle();
        let (seconds, peak) = memory::watched(&helper, || backup::take(host));
        backup::discard(&bucket)?;
        figures.seconds(what, Goal::Ratio(1.0), seconds?, Some(("talosctl, age and curl", manual)));
        let what = "Resident memory of the helper in that backup of Talos";
        figures.add((what, "MiB", peak), Goal::Limit(64.0), None);
    }
    drop(site);
    Ok(lab.down()?)
}
