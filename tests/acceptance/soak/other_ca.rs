//! CA rotation while a client works, with every apply killed after each of its steps.

use std::{
    collections::BTreeSet,
    error::Error,
    fs,
    io::{self, Write as _},
    thread,
};

use property::assert_error;
use tests::{Outcome, Site, page::demo_code};

use crate::{
    lifecycle::killed::{Kill, apply_and_kill, apply_with_kills},
    pki::certificates::GUIDE,
};

const ISSUER: &str = "issuer              = etcd_step_ca.main.issuer\n";
const APP: &str = "/etc/etcd-client/ssl/etcd-demo";

/// etcdctl on the third host, with all endpoints. Each request makes new connections, so each
/// checks certificates.
struct Client<'a> {
    site: &'a Site,
    roots: &'a str,
    stem: &'a str,
}

impl Client<'_> {
    fn ask(&self, words: &str) -> Result<String, Box<dyn Error>> {
        let Self { site, roots, stem } = self;
        let urls: Vec<String> =
            site.hosts().iter().map(|host| format!("https://{}:2379", host.address())).collect();
        let command = format!(
            "/opt/bin/etcdctl --endpoints {} --cacert {roots} --cert {stem}.crt --key {stem}.key \
             --command-timeout 20s {words}",
            urls.join(",")
        );
        Ok(site.hosts()[2].root_text(&["sh", "-c", &command])?)
    }

    /// Writes and reads until the applies are done. No read fails and no write is lost. Returns the
    /// writes that got no answer.
    fn work_through_kills(&self) -> Result<Vec<String>, Box<dyn Error>> {
        self.ask("del --prefix w/")?;
        let (mut written, mut failed) = (0, Vec::new());
        let kills = thread::scope(|scope| {
            let applies = scope.spawn(|| {
                apply_with_kills(self.site, Kill::Stages).map_err(|error| error.to_string())
            });
            while !applies.is_finished() {
                match self.ask(&format!("put w/{written} x")) {
                    Ok(_) => written += 1,
                    Err(error) => failed.push(error.to_string()),
                }
                self.ask("get w/0")?;
            }
            Ok::<_, Box<dyn Error>>(applies.join().expect("the applies end well")?)
        })?;
        let _ = writeln!(
            io::stderr(),
            "{kills} kills, {written} writes, without an answer: {failed:?}"
        );
        let kept = self.ask("get --prefix --keys-only w/")?;
        assert!(kills > 3 && written > 0 && kept.split_whitespace().count() >= written);
        // A rejected client waits until its timeout. These requests were in flight on a member that
        // stopped.
        assert!(failed.iter().all(|why| why.contains("code = Unavailable")), "{failed:?}");
        self.site.expect_no_change()?;
        Ok(failed)
    }
}

/// Creates the next CA, and returns the configuration for each further step of the guide.
fn prepare(site: &Site) -> Result<Vec<String>, Box<dyn Error>> {
    let steps = demo_code(GUIDE, "## Rotate the CA", "terraform")?;
    site.write("next.tf", &steps[0].replace("10.0.1.12", &site.hosts()[1].address().to_string()))?;
    site.apply()?.expect_ok();
    let text = fs::read_to_string(site.directory().join("main.tf"))?;
    Ok(steps[1..].iter().map(|lines| text.replace(ISSUER, lines)).collect())
}

/// Simulates a service that reads its roots only on reload.
const SERVICE: &str = "
cat > /etc/systemd/system/app.service <<END
[Service]
ExecStart=/bin/sleep infinity
ExecReload=/bin/cp /etc/etcd-client/ssl/etcd-demo-ca.crt /run/roots.new
ExecReload=/bin/mv /run/roots.new /run/roots
END
systemctl start app
";

/// Prints the path of the roots that the third member trusts.
const TRUSTED_FILE: &str =
    "grep trusted-ca-file /etc/etcd/etcd-demo-3-conf.yaml | cut -d '\"' -f 2 | sort -u";

#[test]
fn three_applies_refuse_no_client() -> Outcome {
    let site = Site::running("both-cas")?;
    let third = &site.hosts()[2];
    third.root_text(&["sh", "-ec", SERVICE])?;
    let app = demo_code("docs/guides/clients.md", "## Connect an application", "terraform")?
        .concat()
        .replace("10.0.1.21", &third.address().to_string());
    site.write("app.tf", &app.replace("\n}", "\nreload_unit = \"app.service\"\n}"))?;
    let steps = prepare(&site)?;
    let keep = format!(
        "systemctl reload app; cp {APP}-client.crt /run/old.crt; cp {APP}-client.key /run/old.key"
    );
    third.root_text(&["sh", "-ec", &keep])?;
    let client = Client { site: &site, roots: "/run/roots", stem: &format!("{APP}-client") };
    let old = Client { stem: "/run/old", ..client };
    let roots = || third.root_text(&["grep", "-c", "BEGIN", "/run/roots"]);
    let process = || third.root_text(&["systemctl", "show", "-P", "MainPID", "etcd-demo-3"]);
    let trusted = || third.root_text(&["sh", "-ec", TRUSTED_FILE]);

    site.write("main.tf", &steps[1])?;
    site.plan()?.expect_output("trusted_roots and the CA cannot change in one apply");
    site.write("main.tf", &steps[0])?;
    client.work_through_kills()?;
    assert_eq!(roots()?, "2");
    let bundle = trusted()?;

    let started = process()?;
    site.write("main.tf", &steps[1])?;
    assert_eq!(client.work_through_kills()?, [""; 0]);
    assert_eq!(process()?, started);
    old.ask("get w/0")?;

    site.write("main.tf", &steps[2])?;
    client.work_through_kills()?;
    assert_eq!(roots()?, "1");
    assert_error(old.ask("get w/0 --command-timeout 2s"), "deadline exceeded");
    // Only the previous bundle stays, for clients that still name it.
    let leftovers = "find /etc/etcd -name '*-roots.crt' -o -xtype l";
    assert_eq!(third.root_text(&["sh", "-ec", leftovers])?, bundle);
    assert_eq!(trusted()?, "/etc/etcd/ssl/next-root_ca.crt");
    site.down()
}

#[test]
fn one_apply_is_resumed_after_each_step() -> Outcome {
    let site = Site::running("killed-ca")?;
    site.write("main.tf", &prepare(&site)?[2])?;
    let root =
        |host: usize| site.hosts()[host].root_text(&["cat", "/etc/step-ca/certs/root_ca.crt"]);
    let both = format!("echo '{}\n{}' > /run/roots", root(0)?, root(1)?);
    site.hosts()[2].root_text(&["sh", "-ec", &both])?;
    let client =
        Client { site: &site, roots: "/run/roots", stem: "/etc/etcd/ssl/etcd-demo-3-client" };
    client.work_through_kills()?;
    site.down()
}

#[test]
fn a_ca_can_be_destroyed_after_a_rotation_to_it_is_rolled_back() -> Outcome {
    let site = Site::running("back-ca")?;
    let before = site.with("")?;
    site.write("main.tf", &prepare(&site)?[2])?;
    let (log, mut known) = (site.directory().join("provider.log"), BTreeSet::new());
    let is_registered = ["grep", "demo", "/etc/step-ca/consumers.json"];
    while site.hosts()[1].root_text(&is_registered).is_err() {
        assert!(apply_and_kill(&site, &log, Kill::Calls, &mut known, &mut || Ok(()))?);
    }
    let next = fs::read_to_string(site.directory().join("next.tf"))?;
    site.write("next.tf", &next.replace("\n}", "\ndeletion_protection = false\n}"))?;
    site.write("main.tf", &before)?;
    site.apply()?.expect_ok();
    site.write("next.tf", "")?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    site.down()
}
