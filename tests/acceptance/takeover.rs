//! A cluster that other tools created is taken over while clients write.

use std::{
    error::Error,
    fs,
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use lab::{Home, Host, HostSpec, Release, peers::program::Program};
use property::assert_error;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use tests::{Outcome, Site, cluster::until, page::code};

use crate::lifecycle::killed::{Kill, apply_with_kills};

mod converge;
mod etcd_ansible;
mod layouts;

const GUIDE: &str = "docs/guides/take-over-an-existing-cluster.md";

/// The version that the previous tools installed.
const OLDER: &str = "3.5.21";

/// The path at which they installed it.
const BINARY: &str = "/usr/local/bin/etcd";

/// etcd-ansible has its renewal units under the names that the provider gives its own.
const RENEWERS: &str = r"cd /etc/systemd/system
for role in peer server client; do
  printf '[Service]\nExecStart=/bin/true\n' > step-renew-demo-$role.service
  printf '[Timer]\nOnCalendar=daily\n[Install]\nWantedBy=timers.target\n' > step-renew-demo-$role.timer
  systemctl enable --quiet --now step-renew-demo-$role.timer
done
cp step-renew-demo-peer.service etcd-backup.service
cp step-renew-demo-peer.timer etcd-backup.timer
systemctl enable --quiet --now etcd-backup.timer
mkdir -p /etc/cron.d
echo '0 3 * * * root /opt/bin/etcd-backup.py' > /etc/cron.d/backup";

/// An adopted cluster can be observed and backed up before any member is restarted.
const SNAPSHOT: &str = r#"resource "etcd_snapshot" "before" {
  cluster    = etcd_cluster.demo.cluster
  directory  = abspath("snapshots")
  recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
}
data "etcd_status" "adopted" {
  hosts = [etcd_cluster.demo.members["1"].host]
}"#;

/// A CA of another tool.
struct OlderCa {
    pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl OlderCa {
    fn new() -> Result<Self, Box<dyn Error>> {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
        let pem = params.self_signed(&key)?.pem();
        let issuer = Issuer::new(params, key);
        Ok(Self { pem, issuer })
    }

    /// A certificate for a host and its key, as text.
    fn issue(&self, host: &Host) -> Result<[String; 2], Box<dyn Error>> {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let names = [host.address().to_string(), "127.0.0.1".to_owned()];
        let mut params = CertificateParams::new(names)?;
        params.distinguished_name.push(DnType::CommonName, "member");
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ClientAuth, ExtendedKeyUsagePurpose::ServerAuth];
        let certificate = params.signed_by(&key, &self.issuer)?;
        Ok([certificate.pem(), key.serialize_pem()])
    }
}

/// A member in the layout of another tool.
struct Layout {
    name: &'static str,
    unit: &'static str,
    /// `None` if a package provides it.
    unit_file: Option<&'static str>,
    data: &'static str,
    tls: &'static str,
    /// How options are passed to the service.
    options: Options,
}

enum Options {
    File(&'static str),
    Variables(&'static str),
}

/// One member by etcd-ansible, one by the real package of Debian 13, and one by Kubespray.
const LAYOUTS: [Layout; 3] = [
    Layout {
        name: "etcd-demo-1",
        unit: "etcd-demo-1.service",
        unit_file: Some("/etc/systemd/system/etcd-demo-1.service"),
        data: "/var/lib/etcd/etcd-demo-1",
        tls: "/etc/etcd/ssl",
        options: Options::File("/etc/etcd/etcd-demo-1-conf.yaml"),
    },
    Layout {
        name: "two",
        unit: "etcd.service",
        unit_file: None,
        data: "/var/lib/etcd/default",
        tls: "/etc/etcd-tls",
        options: Options::Variables("/etc/default/etcd"),
    },
    Layout {
        name: "etcd3",
        unit: "etcd.service",
        unit_file: Some("/etc/systemd/system/etcd.service"),
        data: "/var/lib/etcd",
        tls: "/etc/ssl/etcd/ssl",
        options: Options::Variables("/etc/etcd.env"),
    },
];

impl Layout {
    /// Sets the member up on its host, as root.
    fn install(&self, host: &Host, ca: &OlderCa, members: &str) -> Outcome {
        let (address, tls) = (host.address(), self.tls);
        let flags = [
            ("name", self.name.to_owned()),
            ("data-dir", self.data.to_owned()),
            ("listen-client-urls", format!("https://{address}:2379,https://127.0.0.1:2379")),
            ("advertise-client-urls", format!("https://{address}:2379")),
            ("listen-peer-urls", format!("https://{address}:2380")),
            ("initial-advertise-peer-urls", format!("https://{address}:2380")),
            ("initial-cluster", members.to_owned()),
            ("initial-cluster-token", "demo".to_owned()),
        ];
        let files = ["cert-file", "key-file", "trusted-ca-file"].map(|name| {
            let file = match name {
                "cert-file" => "member.crt",
                "key-file" => "member.key",
                _ => "client-ca.crt",
            };
            (name, format!("{tls}/{file}"))
        });
        let (start, path, text) = match self.options {
            Options::File(path) => {
                let lines = flags.iter();
                let lines = lines.map(|(name, value)| format!("{name}: {value}\n"));
                let mut text = lines.collect::<Vec<_>>().concat();
                for side in ["client", "peer"] {
                    text.extend([side, "-transport-security:\n  client-cert-auth: true\n"]);
                    text.extend(files.iter().map(|(name, value)| format!("  {name}: {value}\n")));
                }
                (format!("ExecStart={BINARY} --config-file={path}"), path, text)
            }
            Options::Variables(path) => {
                let variable = |name: &str, value: &str| {
                    let name = name.to_uppercase().replace('-', "_");
                    format!("ETCD_{name}={value}\n")
                };
                let mut text: String =
                    flags.iter().map(|(name, value)| variable(name, value)).collect();
                for prefix in ["", "peer-"] {
                    text += &variable(&format!("{prefix}client-cert-auth"), "true");
                    let files = files.iter();
                    text.extend(
                        files.map(|(name, value)| variable(&format!("{prefix}{name}"), value)),
                    );
                }
                (format!("EnvironmentFile={path}\nExecStart={BINARY}"), path, text)
            }
        };
        let unit = format!(
            "[Service]\nType=notify\nUser=etcd\n{start}\nRestart=always\n[Install]\n\
             WantedBy=multi-user.target\n"
        );
        let [certificate, key] = ca.issue(host)?;
        let root = host.root_directory();
        host.root_text(&[
            "sh",
            "-ec",
            &format!(
                "id etcd >/dev/null 2>&1 || useradd --system --home /var/lib/etcd etcd; mkdir -p \
                 {tls} {} /etc/etcd",
                self.data
            ),
        ])?;
        if let Some(path) = self.unit_file {
            fs::write(root.join(path.trim_start_matches('/')), unit)?;
        } else {
            // The package has started a cluster of its own.
            host.root_text(&["sh", "-ec", "systemctl stop etcd; rm -rf /var/lib/etcd/default/*"])?;
        }
        for (path, text) in [
            (path, &text),
            (&format!("{tls}/ca.crt"), &ca.pem),
            (&format!("{tls}/member.crt"), &certificate),
            (&format!("{tls}/member.key"), &key),
        ] {
            fs::write(root.join(path.trim_start_matches('/')), text)?;
        }
        host.root_text(&[
            "sh",
            "-ec",
            &format!(
                "ln -s {tls}/ca.crt {tls}/client-ca.crt; chown -R etcd:etcd /var/lib/etcd {tls}; \
                 chmod 700 {} {tls}; chmod 600 {tls}/member.key; systemctl daemon-reload; \
                 systemctl enable --quiet {unit}; systemctl start --no-block {unit}",
                self.data,
                unit = self.unit
            ),
        ])?;
        Ok(())
    }
}

/// A cluster that other tools created, with a client that is independent of the provider.
struct Older {
    site: Site,
    ca: OlderCa,
    endpoints: String,
}

impl Older {
    /// Creates the cluster.
    fn new(name: &str) -> Result<Self, Box<dyn Error>> {
        let mut hosts = vec![HostSpec::new(Release::Bookworm); 3];
        hosts[1] = HostSpec::new(Release::Trixie).with_packages(&["etcd-server"]);
        let site = Site::prepared(name, hosts)?.with_helper()?;
        let programs = Program::named("etcd")?.into_iter();
        let mut programs = programs.filter(|program| program.version == OLDER);
        let programs = programs.next().ok_or("an older etcd")?;
        let programs = programs.ensure(&Home::open()?)?;
        let ca = OlderCa::new()?;
        let hosts = || site.hosts().iter().zip(&LAYOUTS);
        let members: Vec<String> = hosts()
            .map(|(host, layout)| format!("{}=https://{}:2380", layout.name, host.address()))
            .collect();
        for (host, layout) in hosts() {
            for name in ["etcd", "etcdctl"] {
                let to = host.root_directory().join("usr/local/bin").join(name);
                fs::copy(programs.join(name), to)?;
            }
            layout.install(host, &ca, &members.join(","))?;
        }
        let client = &site.hosts()[0];
        client.root_text(&["sh", "-ec", RENEWERS])?;
        let [certificate, key] = ca.issue(client)?;
        let home = client.root_directory().join("root");
        for (name, text) in [("ca.crt", &ca.pem), ("c.crt", &certificate), ("c.key", &key)] {
            fs::write(home.join(name), text)?;
        }
        let endpoints = site.hosts().iter();
        let endpoints = endpoints.map(|host| format!("https://{}:2379", host.address()));
        let endpoints = endpoints.collect::<Vec<_>>().join(",");
        let older = Self { site, ca, endpoints };
        until("the existing cluster serves", || older.ask(&["put", "key", "kept"]).is_ok())?;
        until("all its members serve", || older.ask(&["endpoint", "health"]).is_ok())?;
        Ok(older)
    }

    fn ask(&self, arguments: &[&str]) -> Result<String, Box<dyn Error>> {
        let mut argv = vec!["/usr/local/bin/etcdctl", "--endpoints", &self.endpoints];
        argv.extend(["--cacert", "/root/ca.crt", "--cert", "/root/c.crt"]);
        argv.extend(["--key", "/root/c.key"]);
        argv.extend(arguments);
        Ok(self.site.hosts()[0].root_text(&argv)?)
    }

    /// What changes when a unit of the previous tools is stopped or restarted.
    fn starts(&self) -> Result<Vec<String>, Box<dyn Error>> {
        let hosts = self.site.hosts().iter().zip(&LAYOUTS);
        hosts
            .map(|(host, layout)| {
                Ok(host.root_text(&[
                    "systemctl",
                    "show",
                    "--property=MainPID,InvocationID",
                    layout.unit,
                ])?)
            })
            .collect()
    }

    /// The member IDs, sorted.
    fn ids(&self) -> Result<Vec<String>, Box<dyn Error>> {
        let list = self.ask(&["member", "list"])?;
        let ids = list.lines().filter_map(|line| line.split(", ").next());
        let mut ids: Vec<String> = ids.map(str::to_owned).collect();
        ids.sort();
        Ok(ids)
    }

    fn count(&self, prefix: &str) -> Result<i32, Box<dyn Error>> {
        let fields = ["--count-only", "--write-out=fields"];
        let count = self.ask(&[&["get", "--prefix", prefix], &fields[..]].concat())?;
        let mut lines = count.lines();
        let count = lines.find_map(|line| line.strip_prefix("\"Count\" : "));
        Ok(count.ok_or("a count")?.parse()?)
    }

    /// Writes while an action runs, and returns the number of acknowledged writes.
    fn write_during(&self, work: impl FnOnce() -> Outcome) -> Result<i32, Box<dyn Error>> {
        let is_over = AtomicBool::new(false);
        let write = || {
            let numbers = (0..).take_while(|_| !is_over.load(Ordering::Relaxed));
            let written = numbers.filter(|number: &i32| {
                let key = format!("w/{number}");
                self.ask(&["put", &key, "x"]).is_ok()
            });
            written.count()
        };
        let (result, written) = thread::scope(|scope| {
            let writer = scope.spawn(write);
            let result = work();
            is_over.store(true, Ordering::Relaxed);
            (result, writer.join().expect("the writer does not panic"))
        });
        result?;
        Ok(written.try_into()?)
    }
}

#[test]
fn takes_over_an_unmanaged_cluster_while_clients_write() -> Outcome {
    let older = Older::new("takeover")?;
    let (site, before) = (&older.site, older.ids()?);
    let (starts, first) = (older.starts()?, &site.hosts()[0]);
    // The quickstart's variables are not needed.
    let discovery = code("docs/data-sources/discovery.md", "## Example Usage", "terraform")?
        .concat()
        .replace(r#"10.0.1.10", "10.0.1.11", "10.0.1.12"#, &first.address().to_string());
    assert!(!discovery.contains("10.0.1."), "{discovery}");
    site.set(&serde_json::json!({}))?;
    site.write("main.tf", &(site.head() + &discovery))?;
    site.apply()?.expect_ok();
    let found = site.state("data.etcd_discovery.all")?;
    for tool in ["etcd-ansible", "the Debian package", "Kubespray", "trusts the CA in"] {
        assert!(found["others"].to_string().contains(tool), "{found}");
    }
    let text = site.head() + found["configuration"].as_str().ok_or("a text")?;
    let line =
        text.lines().find(|line| line.starts_with("  take_over")).ok_or_else(|| text.clone())?;
    let configure =
        |more: &str| site.write("main.tf", &text.replace(line, &format!("{line}\n{more}")));
    let apply = |messages: &str| {
        let run = site.apply()?;
        run.expect_ok();
        run.expect_output(messages);
        site.expect_no_change()
    };
    let written = older.write_during(|| {
        configure("")?;
        site.write("snapshot.tf", SNAPSHOT)?;
        apply("adopt the running members without restarting them")?;
        let status = site.state("data.etcd_status.adopted")?;
        assert_eq!(status["clusters"]["demo"]["health"], "ready", "{}", status["text"]);
        site.write("snapshot.tf", "")?;
        let plan = site.plan()?;
        plan.expect_output(
            "etcd.service becomes etcd-demo-3.service, /var/lib/etcd becomes \
             /var/lib/etcd-members/etcd-demo-3",
        );
        // Debian's is the only true difference.
        plan.expect_output("Options that change: version from 3.5.16 to 3.5.21.");
        plan.expect_output("\"1: etcd-backup.timer\",");

        // The previous tool renews a certificate.
        for (ending, text) in ["crt", "key"].iter().zip(older.ca.issue(first)?) {
            fs::write(first.root_directory().join(format!("etc/etcd/ssl/member.{ending}")), text)?;
        }
        configure(&code(GUIDE, "### Retire", "hcl")?[0])?;
        apply("member.crt was renewed since it was copied")?;
        first.root_text(&["grep", "^# retired", "/etc/cron.d/backup"])?;
        let ticks = |timer| first.root_text(&["systemctl", "is-active", timer]).is_ok();
        assert!(!ticks("etcd-backup.timer") && ticks("step-renew-demo-peer.timer"));
        assert_eq!(older.starts()?, starts, "nothing was restarted");

        // It also lets a member trust one more CA.
        let (tls, added) = (first.root_directory().join("etc/etcd/ssl"), OlderCa::new()?.pem);
        fs::write(tls.join("ca.crt"), format!("{}{added}", older.ca.pem))?;
        configure(&code(GUIDE, "### Converge", "hcl")?[0])?;
        apply("take over node 2 from etcd.service with one restart")?;
        assert!(fs::read_to_string(tls.join("demo-kept-roots.crt"))?.contains(&added));
        Ok(())
    })?;
    assert!(written > 0 && older.count("w/")? >= written, "{written}");
    assert_eq!((older.count("key")?, older.ids()?), (1, before.clone()));
    first.root_text(&["rm", "/etc/etcd/ssl/etcd-demo-1-kept-server.key"])?;
    apply("etcd-demo-1-kept-server.key is missing")?;

    for ((host, layout), number) in site.hosts().iter().zip(&LAYOUTS).zip(1..) {
        host.reboot()?;
        until("all members are back", || older.ask(&["endpoint", "health"]).is_ok())?;
        let list = ["systemctl", "list-units", "--plain", "--no-legend"];
        let running = ["--state=active", "etcd*.service"];
        let running = host.root_text(&[&list[..], &running].concat())?;
        let units = running.lines().filter_map(|line| line.split(' ').next());
        let own = format!("etcd-demo-{number}.service");
        assert_eq!(units.collect::<Vec<_>>(), [own], "after {}", layout.unit);
    }
    site.expect_no_change()?;

    // Clients trust the CA by now.
    site.write("main.tf", &text.replace(line, ""))?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    assert_error(older.ask(&["get", "key"]), "unknown authority");
    // The CA that discovery wrote has the name of the cluster.
    let ca = "--cacert=/etc/etcd/ssl/demo-root_ca.crt";
    for number in 1..=3 {
        let member = site.member(number);
        assert!(member.etcdctl(&[ca, "get", "key"])?.contains("kept"));
    }
    let list = site.member(1).etcdctl(&[ca, "member", "list"])?;
    assert!(before.iter().all(|id| list.contains(id)), "{list}");
    older.site.down()
}

mod soak {
    use super::*;
    use crate::operations::nodes::on;

    #[test]
    fn a_takeover_that_is_killed_at_every_call_is_completed() -> Outcome {
        let older = Older::new("half-taken")?;
        let (site, before) = (&older.site, older.ids()?);
        let text = fs::read_to_string(site.directory().join("main.tf"))?;
        site.run(&["apply", "-auto-approve", "-target=etcd_step_ca.main"])?.expect_ok();
        site.write("main.tf", &site.with("take_over = true\nconverge = \"now\"")?)?;
        let mut kills = 0;
        let written = older.write_during(|| {
            kills = apply_with_kills(site, Kill::Calls)?;
            Ok(())
        })?;
        assert!(kills >= 8, "it was killed {kills} times");
        assert!(written > 0 && older.count("w/")? >= written, "{written}");
        assert_eq!((older.count("key")?, older.ids()?), (1, before));
        site.expect_no_change()?;
        site.write("main.tf", &text)?;
        apply_with_kills(site, Kill::Steps)?;
        site.expect_no_change()?;
        assert!(site.member(2).etcdctl(&["get", "key"])?.contains("kept"));
        older.site.down()
    }

    #[test]
    fn an_adoption_is_safely_abandoned_or_converges_with_the_next_change() -> Outcome {
        let older = Older::new("adopted")?;
        let (site, starts) = (&older.site, older.starts()?);
        site.write("main.tf", &site.with("take_over = true")?)?;
        apply_with_kills(site, Kill::Steps)?;
        site.expect_no_change()?;
        // With delete_data, too.
        site.destroy()?.expect_ok();
        assert_eq!(older.starts()?, starts);
        for (host, layout) in site.hosts().iter().zip(&LAYOUTS) {
            host.root_text(&["systemctl", "restart", layout.unit])?;
        }
        until("all members are back", || older.ask(&["endpoint", "health"]).is_ok())?;
        site.apply()?.expect_ok();
        site.write("main.tf", &site.with("snapshot_count = 20000")?)?;
        apply_with_kills(site, Kill::Calls)?;
        site.expect_no_change()?;
        site.hosts()[2].root_text(&["systemctl", "is-active", "etcd-demo-3"])?;
        assert_eq!(older.count("key")?, 1);
        older.site.down()
    }

    #[test]
    fn the_advice_of_doctor_recovers_the_quorum_while_take_over_is_set() -> Outcome {
        let older = Older::new("taken-lost")?;
        let site = &older.site;
        let plain = fs::read_to_string(site.directory().join("main.tf"))?.replace(
            "{ \"1\" = local.nodes[\"1\"], \"2\" = local.nodes[\"2\"] }",
            "{ \"1\" = local.nodes[\"1\"] }",
        );
        let configure = |lines: &str| {
            site.write("main.tf", &plain)?;
            site.write("main.tf", &site.with(lines)?)
        };
        let adopted = "take_over = true\nconverge = \"now\"";
        configure(adopted)?;
        site.apply()?.expect_ok();
        site.hosts()[1..].iter().try_for_each(Host::kill)?;

        let doctor = site.tool(&["doctor"])?;
        doctor.expect_output("Remove nodes 2, 3 from `nodes`");
        let block = doctor.text.split_once("restore {").and_then(|(_, rest)| rest.split_once('}'));
        on(site, &[1])?;
        configure(&format!("{adopted}\nrestore {{{}}}", block.ok_or("a block")?.0))?;
        site.apply()?.expect_ok();
        for lines in [adopted, ""] {
            configure(lines)?;
            site.apply()?.expect_ok();
        }
        site.expect_no_change()?;
        assert!(site.member(1).etcdctl(&["get", "key"])?.contains("kept"));
        site.member(1).etcdctl(&["put", "key", "written"])?;
        older.site.down()
    }
}
