//! What converging does to the neighbours and clients of a member, and what happens when the
//! previous tool returns.

use std::{error::Error, fs};

use lab::{Home, HostSpec, Release, peers::program::Program};
use tests::{Outcome, Run, Site, cluster::until};

use super::{LAYOUTS, OLDER, OlderCa};

const CONVERGE: &str = "converge = \"now\"";

/// A service that systemd stops together with the previous unit.
const DEPENDENT: &str = r"cd /etc/systemd/system
printf '[Unit]\nRequires=etcd.service\n[Service]\nExecStart=/bin/sleep infinity\n' > app.service
systemctl daemon-reload; systemctl start app";

/// Options that no member of this provider has.
const UNSUPPORTED: &str = r"sed -i '/^ETCD_LISTEN_CLIENT_URLS/s#$#,http://127.0.0.1:4001#' /etc/etcd.env
echo ETCD_ENABLE_V2=true >> /etc/etcd.env";

/// Reads a key as JSON over HTTP, as Patroni does.
const GATEWAY: &str = r#"cd /etc/ssl/etcd/ssl
curl -fsS -m 5 --cacert ca.crt --cert member.crt --key member.key -d '{"key":"YQ=="}' https://127.0.0.1:2379/v3/kv/range"#;

/// What a configuration management agent restores.
const RETURN: &str = "cd /etc/systemd/system; cp etcd.service.before etcd.service
systemctl daemon-reload; systemctl enable --quiet etcd";

/// The previous unit gets the ports first, as it can at boot.
const WIN_PORTS: &str = "systemctl stop etcd-demo-1; install -d -o etcd -m 700 /var/lib/empty
echo ETCD_DATA_DIR=/var/lib/empty >> /etc/etcd.env; systemctl start etcd";

/// One member that Kubespray set up, and a configuration that takes it over.
struct Single {
    site: Site,
    configuration: String,
}

impl Single {
    /// `script` changes the options of the member before it is adopted.
    fn adopted(name: &str, script: &str) -> Result<Self, Box<dyn Error>> {
        let site = Site::prepared(name, vec![HostSpec::new(Release::Bookworm)])?;
        let host = &site.hosts()[0];
        let mut programs = Program::named("etcd")?.into_iter();
        let program = programs.find(|program| program.version == OLDER);
        let directory = program.ok_or("an older etcd")?.ensure(&Home::open()?)?;
        let binary = host.root_directory().join("usr/local/bin/etcd");
        fs::copy(directory.join("etcd"), binary)?;
        let members = format!("etcd3=https://{}:2380", host.address());
        LAYOUTS[2].install(host, &OlderCa::new()?, &members)?;
        let configuration = site.with("take_over = true")?;
        let single = Self { site, configuration };
        single.run(&format!("systemctl start etcd\n{script}\nsystemctl restart etcd"))?;
        until("the gateway responds", || single.run(GATEWAY).is_ok())?;
        single.configure("")?;
        single.site.apply()?.expect_ok();
        Ok(single)
    }

    fn run(&self, script: &str) -> Result<String, Box<dyn Error>> {
        Ok(self.site.hosts()[0].root_text(&["sh", "-ec", script])?)
    }

    fn configure(&self, lines: &str) -> Outcome {
        let with = format!("take_over = true\n{lines}");
        let text = self.configuration.replace("take_over = true", &with);
        self.site.write("main.tf", &text)
    }

    fn refused_plan(&self) -> Result<Run, Box<dyn Error>> {
        let plan = self.site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        Ok(plan)
    }

    fn expect_previous_unit_is_detected(&self) -> Outcome {
        self.run(RETURN)?;
        let plan = self.site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        plan.expect_output("etcd.service is enabled and uses the ports of etcd-demo-1.service");
        self.run(WIN_PORTS)?;
        let apply = self.site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output("etcd.service listens on");
        apply.expect_output("is not a member of this cluster");
        self.run("systemctl disable --quiet --now etcd")?;
        self.site.apply()?.expect_ok();
        self.site.expect_no_change()
    }
}

mod soak {
    use super::*;

    #[test]
    fn v2_keys_are_reported_after_the_v2_api_is_disabled() -> Outcome {
        let single = Single::adopted("v2-keys", UNSUPPORTED)?;
        let warning = "stores keys of the v2 API";
        let is_reported = || single.site.plan().map(|plan| plan.text.contains(warning));
        assert!(!is_reported()?);
        single.run(
            "curl -fsS -X PUT -d value=1 http://127.0.0.1:4001/v2/keys/network; sed -i \
             /ETCD_ENABLE_V2/d /etc/etcd.env; systemctl restart etcd",
        )?;
        assert!(is_reported()?, "in the write-ahead log");
        single.site.down()
    }

    #[test]
    fn converging_protects_dependents_and_clients_and_detects_the_previous_unit() -> Outcome {
        let single = Single::adopted("converge", UNSUPPORTED)?;
        single.run(DEPENDENT)?;
        single.configure(CONVERGE)?;
        let plan = single.refused_plan()?;
        plan.expect_output("app.service has Requires=etcd.service");
        plan.expect_output(r#"accept_losses = ["enable-v2", "http://127.0.0.1:4001"]"#);

        let application = "systemctl show -P MainPID app";
        let before = single.run(application)?;
        single.run(
            "sed -i s/Requires=etcd/After=etcd-demo-1/ /etc/systemd/system/app.service; systemctl \
             daemon-reload",
        )?;
        single.configure(&format!(
            "{CONVERGE}\naccept_losses = [\"enable-v2\", \"http://127.0.0.1:4001\"]"
        ))?;
        single.site.apply()?.expect_ok();
        assert_eq!(single.run(application)?, before);
        let helper = crate::operations::maintenance::HELPER;
        let report = single.run(&format!("{helper} drain; {helper} resume"))?;
        assert!(report.contains("stopped member") && report.contains("is healthy"), "{report}");
        single.run(GATEWAY)?;

        single.expect_previous_unit_is_detected()?;
        single.site.down()
    }

    #[test]
    fn the_gateway_outlasts_the_takeover() -> Outcome {
        let single = Single::adopted("keeps-gateway", "")?;
        single.configure(CONVERGE)?;
        single.site.apply()?.expect_ok();
        let text = single.configuration.replace("take_over", "http_gateway");
        single.site.write("main.tf", &text)?;
        single.site.apply()?.expect_ok();
        let host = &single.site.hosts()[0];
        let response =
            crate::access::clients::gateway::read(host, "/etc/etcd/ssl/etcd-demo-1-client", "")?;
        assert!(response.contains("cluster_id"), "{response}");
        single.site.expect_no_change()?;
        single.site.down()
    }
}
