//! A cluster that other tools made is taken over while clients write.

use std::{
    error::Error,
    fs,
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use lab::{Home, Host, HostSpec, Release, program::Program};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use tests::{Outcome, Site, cluster::until};

use crate::killed::{Kill, apply_with_kills};

/// The version that the older tools installed.
const OLDER: &str = "3.5.21";

/// Where they put it.
const PROGRAM: &str = "/usr/local/bin/etcd";

/// etcd-ansible has its renewal units under the names that the provider gives its own.
const RENEWERS: &str = r"cd /etc/systemd/system
for role in peer server client; do
  printf '[Service]\nExecStart=/bin/true\n' > step-renew-demo-$role.service
  printf '[Timer]\nOnCalendar=daily\n[Install]\nWantedBy=timers.target\n' > step-renew-demo-$role.timer
  systemctl enable --quiet --now step-renew-demo-$role.timer
done";

/// A CA of another tool.
struct OlderCa {
    pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl OlderCa {
    fn new() -> Result<Self, Box<dyn Error>> {
        let key = KeyPair::generate()?;
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![
            KeyUsagePurpose::KeyCertSign,
            KeyUsagePurpose::DigitalSignature,
        ];
        let pem = params.self_signed(&key)?.pem();
        let issuer = Issuer::new(params, key);
        Ok(Self { pem, issuer })
    }

    /// A certificate for a host and its key, as text.
    fn issue(&self, host: &Host) -> Result<[String; 2], Box<dyn Error>> {
        let key = KeyPair::generate()?;
        let names = [host.address().to_string(), "127.0.0.1".to_owned()];
        let mut params = CertificateParams::new(names)?;
        params.distinguished_name.push(DnType::CommonName, "member");
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ClientAuth,
            ExtendedKeyUsagePurpose::ServerAuth,
        ];
        let certificate = params.signed_by(&key, &self.issuer)?;
        Ok([certificate.pem(), key.serialize_pem()])
    }
}

/// A member as a tool lays it out.
struct Layout {
    name: &'static str,
    unit: &'static str,
    unit_file: &'static str,
    data: &'static str,
    tls: &'static str,
    /// How the service is told its options.
    options: Options,
}

enum Options {
    File(&'static str),
    Variables(&'static str),
}

/// One member by etcd-ansible, one by Debian's package, and one by Kubespray.
const LAYOUTS: [Layout; 3] = [
    Layout {
        name: "etcd-demo-1",
        unit: "etcd-demo-1.service",
        unit_file: "/etc/systemd/system/etcd-demo-1.service",
        data: "/var/lib/etcd/etcd-demo-1",
        tls: "/etc/etcd/ssl",
        options: Options::File("/etc/etcd/etcd-demo-1-conf.yaml"),
    },
    Layout {
        name: "two",
        unit: "etcd.service",
        unit_file: "/usr/lib/systemd/system/etcd.service",
        data: "/var/lib/etcd/default",
        tls: "/etc/etcd-tls",
        options: Options::Variables("/etc/default/etcd"),
    },
    Layout {
        name: "etcd3",
        unit: "etcd.service",
        unit_file: "/etc/systemd/system/etcd.service",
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
            (
                "listen-client-urls",
                format!("https://{address}:2379,https://127.0.0.1:2379"),
            ),
            ("advertise-client-urls", format!("https://{address}:2379")),
            ("listen-peer-urls", format!("https://{address}:2380")),
            (
                "initial-advertise-peer-urls",
                format!("https://{address}:2380"),
            ),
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
                    text.extend(
                        files
                            .iter()
                            .map(|(name, value)| format!("  {name}: {value}\n")),
                    );
                }
                (
                    format!("ExecStart={PROGRAM} --config-file={path}"),
                    path,
                    text,
                )
            }
            Options::Variables(path) => {
                let variable = |name: &str, value: &str| {
                    let name = name.to_uppercase().replace('-', "_");
                    format!("ETCD_{name}={value}\n")
                };
                let mut text: String = flags
                    .iter()
                    .map(|(name, value)| variable(name, value))
                    .collect();
                for prefix in ["", "peer-"] {
                    text += &variable(&format!("{prefix}client-cert-auth"), "true");
                    let files = files.iter();
                    text.extend(
                        files.map(|(name, value)| variable(&format!("{prefix}{name}"), value)),
                    );
                }
                (
                    format!("EnvironmentFile={path}\nExecStart={PROGRAM}"),
                    path,
                    text,
                )
            }
        };
        let unit = format!(
            "[Service]\nType=notify\nUser=etcd\n{start}\nRestart=always\n\
             [Install]\nWantedBy=multi-user.target\n"
        );
        let [certificate, key] = ca.issue(host)?;
        let root = host.root_directory();
        host.root_text(&[
            "sh",
            "-ec",
            &format!(
                "id etcd >/dev/null 2>&1 || useradd --system --home /var/lib/etcd etcd; mkdir -p {tls} {} /etc/etcd",
                self.data
            ),
        ])?;
        for (path, text) in [
            (self.unit_file, &unit),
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
                "ln -s {tls}/ca.crt {tls}/client-ca.crt; chown -R etcd:etcd /var/lib/etcd {tls}; chmod 700 {} {tls}; chmod 600 {tls}/member.key; \
                 systemctl daemon-reload; systemctl enable --quiet {unit}; systemctl start --no-block {unit}",
                self.data,
                unit = self.unit
            ),
        ])?;
        Ok(())
    }
}

/// A cluster of other tools, with a client that knows nothing of the provider.
struct Older {
    site: Site,
    endpoints: String,
}

impl Older {
    /// Sets it up, and makes the CA that it goes to.
    fn new(name: &str) -> Result<Self, Box<dyn Error>> {
        let site = Site::prepared(name, vec![HostSpec::new(Release::Bookworm); 3])?;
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
        for (name, text) in [
            ("ca.crt", &ca.pem),
            ("c.crt", &certificate),
            ("c.key", &key),
        ] {
            fs::write(home.join(name), text)?;
        }
        let endpoints = site.hosts().iter();
        let endpoints = endpoints.map(|host| format!("https://{}:2379", host.address()));
        let endpoints = endpoints.collect::<Vec<_>>().join(",");
        let older = Self { site, endpoints };
        until("the older cluster serves", || {
            older.ask(&["put", "key", "kept"]).is_ok()
        })?;
        let target = "-target=etcd_step_ca.main";
        let apply = ["apply", "-auto-approve", "-no-color", target];
        older.site.run(&apply)?.expect_ok();
        Ok(older)
    }

    fn ask(&self, arguments: &[&str]) -> Result<String, Box<dyn Error>> {
        let mut argv = vec!["/usr/local/bin/etcdctl", "--endpoints", &self.endpoints];
        argv.extend(["--cacert", "/root/ca.crt", "--cert", "/root/c.crt"]);
        argv.extend(["--key", "/root/c.key"]);
        argv.extend(arguments);
        Ok(self.site.hosts()[0].root_text(&argv)?)
    }

    /// Ids of the members, sorted.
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

    /// Writes while something is done; gives how many writes were acknowledged.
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
fn a_cluster_of_other_tools_is_taken_over_while_clients_write() -> Outcome {
    let older = Older::new("takeover")?;
    let (site, before) = (&older.site, older.ids()?);
    let text = fs::read_to_string(site.directory().join("main.tf"))?;
    site.write("main.tf", &site.with("take_over = true")?)?;
    let plan = site.plan()?;
    plan.expect_says("Cluster demo takes over members of another tool");
    plan.expect_says(
        "etcd.service becomes etcd-demo-3.service, /var/lib/etcd becomes /var/lib/etcd/etcd-demo-3",
    );
    let written = older.write_during(|| {
        site.apply()?.expect_ok();
        Ok(())
    })?;
    assert!(written > 0 && older.count("w/")? >= written, "{written}");
    assert_eq!((older.count("key")?, older.ids()?), (1, before.clone()));
    site.expect_no_change()?;

    for ((host, layout), number) in site.hosts().iter().zip(&LAYOUTS).zip(1..) {
        host.reboot()?;
        until("all members are back", || {
            older.ask(&["endpoint", "health"]).is_ok()
        })?;
        let list = ["systemctl", "list-units", "--plain", "--no-legend"];
        let running = ["--state=active", "etcd*.service"];
        let running = host.root_text(&[&list[..], &running].concat())?;
        let units = running.lines().filter_map(|line| line.split(' ').next());
        let own = format!("etcd-demo-{number}.service");
        assert_eq!(units.collect::<Vec<_>>(), [own], "after {}", layout.unit);
    }
    site.expect_no_change()?;

    // Clients trust the CA by now.
    site.write("main.tf", &text)?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    assert!(
        older.ask(&["get", "key"]).is_err(),
        "no certificate of the older CA gets in"
    );
    for number in 1..=3 {
        let member = site.member(number);
        assert!(member.etcdctl(&["get", "key"])?.contains("kept"));
    }
    let list = site.member(1).etcdctl(&["member", "list"])?;
    assert!(before.iter().all(|id| list.contains(id)), "{list}");
    older.site.down()
}

mod soak {
    use super::*;

    #[test]
    fn a_takeover_that_is_killed_at_every_call_is_completed() -> Outcome {
        let older = Older::new("half-taken")?;
        let (site, before) = (&older.site, older.ids()?);
        let text = fs::read_to_string(site.directory().join("main.tf"))?;
        site.write("main.tf", &site.with("take_over = true")?)?;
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
}
