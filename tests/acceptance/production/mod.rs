//! `examples/production` on real hosts: its reports are true, whatever happens to it.

mod changes;
mod read_only;
mod reports;
mod runbooks;
mod tampering;

use std::{error::Error, fs};

use cloud::Cloud;
use lab::{
    HostSpec, Release,
    bucket::{self, Bucket},
};
use serde_json::json;
use tests::{Outcome, Site, cluster::Member};

use crate::backups::Age;

const HELPER: &str = "/opt/etcd-node/current/etcd-node";

/// The first host has every role: member, active CA, client, retention and restore test.
struct Production {
    site: Site,
    bucket: Bucket,
    _monitor: Cloud,
}

impl Production {
    /// The hosts and the configuration, which was not applied yet.
    fn prepared(name: &str) -> Result<Self, Box<dyn Error>> {
        Self::with_spares(name, 0)
    }

    fn with_spares(name: &str, count: usize) -> Result<Self, Box<dyn Error>> {
        let site = Site::new(name, vec![HostSpec::new(Release::Bookworm); 3 + count])?;
        let gateway = site.lab.network().ok_or("a network")?.gateway(lab::Family::V4);
        let (bucket, monitor) = (Bucket::start_at(gateway)?, Cloud::start_at(gateway));
        monitor.put("success", Vec::new());
        site.write("provider.tf", &site.head())?;
        site.write("main.tf", include_str!("../../../examples/production/main.tf"))?;
        site.write("variables.tf", include_str!("../../../examples/production/variables.tf"))?;
        let [data, restore_test] = ["data", "test"].map(|name| site.directory().join(name));
        fs::create_dir(&data).and_then(|()| fs::create_dir(&restore_test))?;
        let (recipient, of_test) = (Age::new(&data)?.recipient, Age::new(&restore_test)?.recipient);
        let host = |index: usize| site.hosts()[index].address().to_string();
        let (id, secret) = (bucket::KEY, bucket::SECRET);
        site.set(&json!({
            "hosts": { "1": host(0), "2": host(1), "3": host(2) },
            "client_hosts": { "1": host(0) },
            "bucket": {
                "name": bucket.name(), "region": "us-east-1", "endpoint": bucket.endpoint(),
            },
            "recipients": { "data": recipient, "ca": recipient, "restore_test": of_test },
            "access_key_ids": { "write": id, "delete": id, "read": id, "ca": id },
            "secrets": {
                "write": secret, "delete": secret, "read": secret, "ca": secret,
                "identity": fs::read_to_string(restore_test.join("identity.txt"))?,
                "ping_url": format!("{}/ping/success", monitor.endpoint()),
            },
        }))?;
        site.init()?;
        for host in site.hosts() {
            host.root_text(&["mkdir", "-p", "/srv/etcd"])?;
        }
        Ok(Self { site, bucket, _monitor: monitor })
    }

    fn applied(self) -> Result<Self, Box<dyn Error>> {
        let site = self.site.with_helper()?;
        site.apply()?.expect_ok();
        Ok(Self { site, ..self })
    }

    /// Otherwise a timer could run its daily dry run just when a test has stopped the CA.
    fn test_renewals(&self) -> Outcome {
        for host in &self.site.hosts()[..3] {
            host.root_text(&[
                "sh",
                "-c",
                "cd /etc/systemd/system; systemctl start *renew*.service",
            ])?;
        }
        Ok(())
    }

    fn member(&self, number: usize) -> Member<'_> {
        Member { cluster: "k8s", ..self.site.member(number) }
    }

    /// Runs a script as root on the first host.
    fn shell(&self, script: &str) -> Result<String, Box<dyn Error>> {
        Ok(self.site.hosts()[0].root_text(&["sh", "-ec", script])?)
    }

    /// Writes to the first member, with the certificate and the key at `stem`.
    fn write_as(&self, stem: &str) -> Result<String, Box<dyn Error>> {
        self.shell(&format!(
            "/opt/bin/etcdctl --endpoints https://127.0.0.1:2379 --cert {stem}.crt --key \
             {stem}.key --cacert /etc/etcd-client/ssl/etcd-k8s-ca.crt put /app/key value"
        ))
    }

    fn expect_quiet_plan(&self) -> Outcome {
        let plan = self.site.plan()?;
        if plan.is_ok() && !plan.text.contains("Warning") { Ok(()) } else { Err(plan.text.into()) }
    }
}
