//! "One address for all members" in the guide, with Debian's `haproxy` and `keepalived`.

use std::{error::Error, fs, net::IpAddr};

use lab::{Host, HostSpec, Release};
use tests::{
    Outcome, Site,
    cluster::{until, while_writing},
    page::code,
};

use super::{maintenance::HELPER, nodes::on};
use crate::backups::{Age, TAKE};

const GUIDE: &str = "docs/guides/clients.md";

struct Scene {
    site: Site,
    /// The quickstart's configuration.
    main: String,
    floating: String,
}

impl Scene {
    /// Three members with a backup schedule, and a host for the load balancer.
    fn start() -> Result<Self, Box<dyn Error>> {
        let packages = ["curl", "haproxy", "keepalived"];
        let hosts = vec![HostSpec::new(Release::Bookworm).with_packages(&packages); 4];
        let site = Site::prepared("addresses", hosts)?.with_helper()?;
        on(&site, &[1, 2, 3])?;
        let recipient = Age::new(site.directory())?.recipient;
        let schedule = format!(
            "resource \"etcd_backup_schedule\" \"demo\" {{\n name = \"demo\"\n cluster = \
             etcd_cluster.demo.cluster\n schedule = \"yearly\"\n directory = \"/srv/backups\"\n \
             recipients = [\"{recipient}\"]\n}}\n"
        );
        site.write("backups.tf", &schedule)?;
        let IpAddr::V4(first) = site.hosts()[0].address() else { return Err("IPv4".into()) };
        let [a, b, c, _] = first.octets();
        let main = site.with("http_gateway = true")?;
        Ok(Self { site, main, floating: format!("{a}.{b}.{c}.200") })
    }

    /// A section's code, with the addresses and the interface of the lab.
    fn code(&self, heading: &str, language: &str) -> Result<String, Box<dyn Error>> {
        let text = code(GUIDE, heading, language)?.concat().replace("10.0.1.100", &self.floating);
        let addresses = ["10.0.1.10", "10.0.1.11", "10.0.1.12", "10.0.1.20"];
        let hosts = addresses.into_iter().zip(self.site.hosts());
        let replace = |text: String, (shown, host): (&str, &Host)| {
            text.replace(shown, &host.address().to_string())
        };
        Ok(hosts.fold(text, replace).replace("eth0", "host0"))
    }

    fn configure(&self, lines: &str) -> Outcome {
        let gateway = "http_gateway = true";
        self.site.write("main.tf", &self.main.replace(gateway, &format!("{gateway}\n{lines}")))
    }

    /// Writes through the gateway at `address`, with the files of a member.
    fn writes_to(&self, address: &str) -> bool {
        let put = format!(
            "cd /etc/etcd/ssl; curl --fail --silent --max-time 3 --cacert main-root_ca.crt --cert \
             etcd-demo-1-client.crt --key etcd-demo-1-client.key --data '{{\"key\": \"Zm9v\"}}' \
             https://{address}:2379/v3/kv/put"
        );
        self.site.hosts()[0].root_text(&["sh", "-ec", &put]).is_ok()
    }

    fn holder(&self) -> Option<&Host> {
        let has_it = |host: &&Host| {
            let addresses = host.root_text(&["ip", "-brief", "address"]);
            addresses.is_ok_and(|text| text.contains(&self.floating))
        };
        self.site.hosts()[..3].iter().find(has_it)
    }

    fn balance_with_haproxy(&self) -> Outcome {
        self.configure(&self.code("### HAProxy", "terraform")?)?;
        self.site.apply()?.expect_ok();
        let balancer = &self.site.hosts()[3];
        let append = "printf %s \"$0\" >> /etc/haproxy/haproxy.cfg; systemctl restart haproxy";
        balancer.root_text(&["sh", "-ec", append, &self.code("### HAProxy", "text")?])?;
        let address = balancer.address().to_string();
        let serves = || (0..6).all(|_| self.writes_to(&address));
        until("HAProxy serves", serves)?;
        let second = &self.site.hosts()[1];
        second.root_text(&["systemctl", "stop", "etcd-demo-2"])?;
        until("HAProxy leaves out the stopped member", serves)?;
        second.root_text(&["systemctl", "start", "etcd-demo-2"])?;
        self.site.member(2).await_leader()
    }

    /// The member holds the port on its own addresses, and another service on a further one.
    fn expect_refusal_of_a_used_port(&self) -> Outcome {
        let third = &self.site.hosts()[2];
        let listen = "systemd-run --unit=other systemd-socket-activate -l 127.0.0.2:2379 /bin/cat";
        let started = || third.root_text(&["systemctl", "show", "-p", "MainPID", "etcd-demo-3"]);
        let before = started()?;
        self.site.run(&["plan", "-out=saved"])?.expect_ok();
        third.root_text(&["sh", "-ec", listen])?;
        for run in [self.site.plan()?, self.site.run(&["apply", "-no-color", "saved"])?] {
            assert_eq!(run.code, 1, "{run}");
            run.expect_output("other.service listens on 127.0.0.2:2379");
        }
        assert_eq!(started()?, before);
        third.root_text(&["systemctl", "stop", "other"])?;
        Ok(())
    }
}

#[test]
fn members_serve_behind_haproxy_and_on_a_floating_address() -> Outcome {
    let scene = Scene::start()?;
    let site = &scene.site;
    let members = [1, 2, 3].map(|number| site.member(number));
    scene.balance_with_haproxy()?;

    let lines = scene.code("### A floating address", "terraform")?;
    scene.configure(&lines)?;
    scene.expect_refusal_of_a_used_port()?;
    let endpoints = site.state("etcd_cluster.demo")?["endpoints"].clone();
    let plan = site.plan()?;
    plan.expect_output("restart nodes 1, 2, 3 one at a time");
    plan.expect_output("every IPv4 and IPv6 address");
    while_writing(&members, || site.apply().map(|run| run.expect_ok()))?;
    assert_eq!(site.state("etcd_cluster.demo")?["endpoints"], endpoints);
    members[0].host.root_text(&["bash", "-c", ": < /dev/tcp/::1/2379"])?;

    for member in &members {
        let path = member.host.root_directory().join("etc/keepalived/keepalived.conf");
        fs::write(path, scene.code("### A floating address", "text")?)?;
        member.host.root_text(&["systemctl", "restart", "keepalived"])?;
    }
    until("the floating address serves", || scene.writes_to(&scene.floating))?;
    site.expect_no_change()?;
    let holder = scene.holder().ok_or("no host has the floating address")?;
    holder.root_text(&TAKE)?;
    holder.root_text(&[HELPER, "drain", "--wait", "2m"])?;
    until("the floating address moves", || scene.writes_to(&scene.floating))?;
    holder.root_text(&[HELPER, "resume"])?;
    site.expect_no_change()?;

    scene.configure(&lines.replace("client_address", "# client_address"))?;
    site.plan()?.expect_output("only on the nodes' addresses");
    while_writing(&members, || site.apply().map(|run| run.expect_ok()))?;
    until("a host has the floating address", || scene.holder().is_some())?;
    assert!(!scene.writes_to(&scene.floating));
    members[0].host.root_text(&TAKE)?;
    site.expect_no_change()?;
    scene.site.down()
}
