//! The guide "Plan without root".

use std::{
    error::Error,
    fs,
    process::{Command, Stdio},
};

use lab::bucket;
use serde_json::json;
use tests::{Outcome, Run, cluster::until, frozen, page::code, read_only::create_user};

use super::{HELPER, Production};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

pub(super) const UNKNOWN: &str = "Drift and health are unknown";
const MAINTENANCE: &str = "docs/guides/maintenance.md";
const AS_DRIFT: &str = "-var=ssh_user=drift";
const NO_SECRETS: &str = "-var=secrets={}";

impl Production {
    /// Creates the user, and uses the example's own provider block.
    pub(super) fn with_read_only_user(mut self) -> Result<Self> {
        create_user(&self.site)?;
        self.site.write("provider.tf", include_str!("../../../examples/production/provider.tf"))?;
        let host = &self.site.hosts()[0];
        self.site
            .write("user.auto.tfvars.json", &json!({ "ssh_user": host.user() }).to_string())?;
        let environment = [
            ("ETCD_SSH_PRIVATE_KEY_FILE", host.private_key_file()),
            ("ETCD_SSH_KNOWN_HOSTS_FILE", host.known_hosts_file()),
            ("ETCD_DOWNLOAD_MIRROR", self.site.archives().to_owned()),
        ];
        self.site.environment.extend(environment);
        Ok(self)
    }

    pub(super) fn admit(&self, user: Option<&str>) -> Outcome {
        self.site.write("login.auto.tfvars.json", &json!({ "read_only_user": user }).to_string())
    }

    fn as_drift(&self, command: &mut Command, read_only: &str) -> Result<Run> {
        command.env("ETCD_READ_ONLY", read_only).env("ETCD_SSH_USER", "drift");
        command.env("ETCD_SSH_KNOWN_HOSTS_FILE", self.site.hosts()[0].known_hosts_file());
        command.env("ETCD_SSH_PRIVATE_KEY_FILE", "drift-key").current_dir(self.site.directory());
        Ok(command.output()?.into())
    }

    fn read_only(&self, arguments: &[&str]) -> Result<Run> {
        self.as_drift(
            self.site.command(arguments)?.args(["-no-color", NO_SECRETS, AS_DRIFT]),
            "true",
        )
    }

    pub(super) fn read_only_plan(&self) -> Result<Run> {
        self.read_only(&["plan", "-detailed-exitcode", "-out=saved"])
    }

    fn read_only_status(&self) -> Result<Run> {
        self.as_drift(Command::new(self.site.binary()).arg("status"), "true")
    }

    #[track_caller]
    fn expect_same_reports(&self) -> Result<Run> {
        let (plan, status) = (self.read_only_plan()?, self.read_only_status()?);
        assert_eq!(findings(&plan), findings(&self.site.plan()?), "{plan}");
        let of_root = self.site.tool(&["status"])?;
        let [headline, expected] =
            [&status, &of_root].map(|run| (run.code, run.text.lines().next()));
        assert_eq!(headline, expected, "{status}");
        Ok(plan)
    }

    #[track_caller]
    fn expect_unknown(&self) -> Outcome {
        let (plan, status) = (self.read_only_plan()?, self.read_only_status()?);
        plan.expect_output(UNKNOWN);
        assert_eq!(status.code, 3, "{status}");
        assert!(!format!("{plan}{status}").contains("unreachable"), "{plan}{status}");
        Ok(())
    }
}

/// The changes of a plan, and the summaries of its warnings.
pub(super) fn findings(run: &Run) -> Vec<&str> {
    let lines = run.text.lines().map(str::trim);
    let is_finding =
        |line: &&str| ["+ ", "- ", "~ ", "Warning: "].iter().any(|start| line.starts_with(start));
    let mut found: Vec<_> =
        lines.filter(is_finding).filter(|line| !line.contains("lacks secrets")).collect();
    found.sort_unstable();
    found
}

/// Whatever a client asks for, the key yields one report, without a secret or a value.
fn expect_boundary(production: &Production) -> Outcome {
    let (site, host) = (&production.site, &production.site.hosts()[0]);
    let ssh = |arguments: &[&str]| -> Result<Run> {
        let mut ssh = Command::new("ssh");
        ssh.args(["-F", "none", "-i", "drift-key", &format!("drift@{}", host.address())]);
        ssh.arg(format!("-oUserKnownHostsFile={}", host.known_hosts_file().display()));
        Ok(ssh.args(arguments).current_dir(site.directory()).stdin(Stdio::null()).output()?.into())
    };
    production.member(1).etcdctl(&["put", "/hidden-key", "hidden-value"])?;
    production.shell(
        "systemctl stop 'etcd*.timer' 'step*.timer'; cd /etc/systemd/system; systemctl start \
         *renew*.service etcd-backup-*.service; touch /root/before",
    )?;
    let report = ssh(&["sudo touch /etc/changed; touch /tmp/changed"])?.text;
    production.read_only_plan()?.expect_output("timer");
    let changed = "find /etc /opt /tmp /var/lib/etcd* /var/log/etcd* -newer /root/before -type f ! \
                   -path '/etc/step-ca/db/*'";
    assert_eq!(production.shell(changed)?, "");

    let keys = "cat /etc/step-ca/secrets/* /etc/etcd*/ssl/*.key | grep -E '^[A-Za-z0-9+/]{30}'";
    let keys = production.shell(keys)?;
    assert!(report.contains(&hex::encode("initial-cluster")), "{report}");
    for secret in keys.lines().chain([bucket::SECRET, "AGE-SECRET-KEY", "/ping/success", "hidden-"])
    {
        assert!(!report.contains(&hex::encode(secret)), "{secret}");
    }
    ssh(&["-W", "127.0.0.1:2379"])?.expect_output("administratively prohibited");
    for command in ["serve x", "report x", "etcdctl k8s -- get /hidden-key"] {
        let refusal =
            production.shell(&format!("! runuser -u drift -- sudo -n {HELPER} {command} 2>&1"))?;
        assert!(refusal.contains("a password is required"), "{refusal}");
    }
    let of_other = production.shell(&format!("SUDO_USER=other {HELPER} report"))?;
    assert!(!of_other.contains(&hex::encode("initial-cluster")));
    Ok(())
}

/// The timers are stopped, so the schedules must be reinstalled. Only a lost file needs secrets.
fn expect_secrets_to_stay(production: &Production) -> Outcome {
    let stored = || production.shell("grep -rl /ping/success /etc | xargs cat");
    let before = stored()?;
    production.site.run(&["apply", "-auto-approve", NO_SECRETS])?.expect_ok();
    assert_eq!(stored()?, before);

    let file = "/etc/etcd-node/secrets/backup-k8s.json";
    production.site.hosts()[1].root_text(&["rm", file])?;
    let identity = fs::read_to_string(production.site.directory().join("test/identity.txt"))?;
    let key = bucket::SECRET;
    let partial = json!({ "write": key, "delete": key, "read": key, "identity": identity });
    for (secrets, name) in
        [(json!({ "write": "" }), "s3.secret_access_key"), (partial, "ping.success_url")]
    {
        let secrets = format!("-var=secrets={secrets}");
        let apply = production.site.run(&["apply", "-auto-approve", "-no-color", &secrets])?;
        apply.expect_output("Error: Missing secret");
        apply.expect_output(name);
    }
    assert!(before.contains(key) && stored()? == before);
    Ok(())
}

/// What operators and their hardening tools do to a healthy host.
fn expect_local_habits_to_pass(production: &Production) -> Outcome {
    production
        .shell(&code(MAINTENANCE, "## Limit memory and processor time", "shell")?.concat())?;
    production.shell(
        "cd /etc/systemd/system
         printf '%s\\n' [Service] OOMScoreAdjust=-999 Nice=-10 RestartSec=5 CPUAffinity=0 \
         CPUWeight=200 Environment=GOGC=50 ProtectSystem=full > etcd-k8s-1.service.d/tuning.conf
         chmod 600 etcd-*.service etcd-*.timer step-*.service step-*.timer
         systemctl daemon-reexec
         chmod o-rwx /home/drift; test $(id -u drift) -ge 1000",
    )?;
    assert_eq!(findings(&production.read_only_plan()?), [""; 0]);
    let status = production.read_only_status()?;
    assert!(!status.text.contains("drop-in") && !status.text.contains("mode"), "{status}");
    Ok(())
}

/// The login cannot observe whether a new port is free.
fn expect_unchecked_changes_to_be_named(production: &Production) -> Outcome {
    let change = "resource \"etcd_cluster\" \"k8s\" {\n peer_port = 2480\n}\n";
    production.site.write("port_override.tf", change)?;
    let plan = production.read_only_plan()?;
    plan.expect_output("could not check whether the new ports and addresses can be used");
    production.site.write("port_override.tf", "")
}

#[test]
fn the_login_reports_what_root_does_and_can_do_nothing_else() -> Outcome {
    let production = Production::prepared("read-only")?.with_read_only_user()?.applied()?;
    let site = &production.site;
    production.expect_unknown()?;

    let processes = || production.shell("systemctl show -p MainPID etcd-k8s-1 step-ca");
    let before = processes()?;
    production.admit(Some("drift"))?;
    let third = &site.hosts()[2];
    third.root_text(&["usermod", "--login", "renamed", "drift"])?;
    let apply = site.run(&["apply", "-auto-approve", "-no-color", NO_SECRETS])?;
    apply.expect_ok();
    apply.expect_output(&format!("The user drift does not exist on {}", third.address()));
    third.root_text(&["usermod", "--login", "drift", "renamed"])?;
    assert_eq!(processes()?, before);
    frozen::records::keep_and_check_all("records", &site.hosts()[0], &production.bucket)?;
    assert_eq!(findings(&production.expect_same_reports()?), [""; 0]);
    production
        .as_drift(&mut site.command(&["plan", "-no-color", AS_DRIFT])?, "")?
        .expect_output("set ETCD_READ_ONLY=true");
    expect_local_habits_to_pass(&production)?;
    expect_unchecked_changes_to_be_named(&production)?;

    production.member(1).etcdctl(&["user", "add", "guest", "--no-password"])?;
    production
        .shell("echo '# edit' >> /etc/etcd/etcd-k8s-1-conf.yaml; systemctl stop etcd-k8s-1")?;
    let plan = production.expect_same_reports()?;
    for words in ["guest", "etcd-k8s-1-conf.yaml", "start node 1"] {
        plan.expect_output(words);
    }
    for arguments in
        [&["apply", "-auto-approve"][..], &["destroy", "-auto-approve", "-target=etcd_rbac.k8s"]]
    {
        production.read_only(arguments)?.expect_output("Error: The provider is read-only");
    }
    production.read_only_plan()?;
    site.run(&["apply", "saved"])?.expect_ok();
    assert_eq!(production.member(1).etcdctl(&["user", "list"])?, "app\nroot");

    expect_boundary(&production)?;
    expect_secrets_to_stay(&production)?;
    site.apply()?.expect_ok();
    production.site.down()
}

mod soak {
    use super::*;

    #[test]
    fn a_snapshot_a_restore_and_a_new_user_are_refused_without_their_secrets() -> Outcome {
        let production = Production::prepared("no-secrets")?.applied()?;
        let site = &production.site;
        production.member(1).etcdctl(&["put", "/after-the-backup", "kept"])?;
        let s3 = "s3 {\n bucket = var.bucket.name\n region = var.bucket.region\n endpoint = \
                  var.bucket.endpoint\n access_key_id = var.access_key_ids.read\n }";
        let snapshot = format!(
            "cluster = etcd_cluster.k8s.cluster\n recipients = [var.recipients.data]\n {s3}"
        );
        let restore = format!("restore {{\n from = \"latest\"\n trigger = \"1\"\n {s3}\n }}");
        let user = "user \"guest\" {\n roles = []\n password_version = 1\n }".to_owned();
        for (file, kind, body, secret) in [
            ("test.tf", "etcd_snapshot", snapshot, "s3.secret_access_key"),
            ("test_override.tf", "etcd_cluster", restore, "s3.secret_access_key"),
            ("test_override.tf", "etcd_rbac", user, "password of user \"guest\""),
        ] {
            site.write(file, &format!("resource \"{kind}\" \"k8s\" {{\n{body}\n}}\n"))?;
            site.plan()?.expect_output(secret);
            let apply = site.apply()?;
            assert_eq!(apply.code, 1, "{apply}");
            apply.expect_output(secret);
            site.write(file, "")?;
        }
        let member = production.member(1);
        assert_eq!(member.etcdctl(&["get", "--print-value-only", "/after-the-backup"])?, "kept");
        assert_eq!(member.etcdctl(&["user", "list"])?, "app\nroot");
        production.expect_quiet_plan()?;
        production.site.down()
    }

    #[test]
    fn a_dead_host_is_reported_and_loses_the_login_when_it_returns() -> Outcome {
        let production = Production::prepared("read-only-down")?.with_read_only_user()?;
        production.admit(Some("drift"))?;
        let production = production.applied()?;
        let (site, third) = (&production.site, &production.site.hosts()[2]);
        // No refresh with the full login has closed the creation yet.
        assert_eq!(findings(&production.read_only_plan()?), [""; 0]);

        let mut plan = site.command(&["plan", "-no-color", AS_DRIFT])?;
        let with_wrong_key = plan.env("ETCD_READ_ONLY", "true").output()?;
        Run::from(with_wrong_key).expect_output(&format!("Error: {UNKNOWN}"));

        third.kill()?;
        production.member(1).await_leader()?;
        production.expect_same_reports()?.expect_output("tolerated no further failure");
        production.admit(None)?;
        site.apply()?.expect_ok();
        third.boot()?;
        until("the member is back", || production.member(3).etcdctl(&["get", "key"]).is_ok())?;
        production.expect_unknown()?;
        let status = site.tool(&["status"])?;
        assert_eq!(status.code, 1, "{status}");
        status.expect_output("the read-only login is out of date");

        site.apply()?.expect_output("remove the read-only login");
        for host in site.hosts() {
            assert_eq!(host.root_text(&["find", "/etc", "-name", "*report-etcd*"])?, "");
        }
        production.expect_quiet_plan()?;
        production.site.down()
    }
}
