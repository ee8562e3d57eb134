//! The guide "Certificates".

use std::error::Error;

use tests::Outcome;

use super::operator::{CERTIFICATES, CLIENT, Operator};

/// It needs two seconds to start, and exits at once while `/run/broken` exists.
const APPLICATION: &str = r#"cat > /etc/systemd/system/app.service <<'END'
[Service]
ExecStartPre=/bin/sleep 2
ExecStart=/bin/sh -c "test ! -e /run/broken && exec sleep infinity"
ExecStartPost=/bin/sh -c "date '+%%s%%N up' >> /run/events"
ExecStopPost=/bin/sh -c "date '+%%s%%N down' >> /run/events"
END
systemctl daemon-reload; systemctl start app; : > /run/events"#;

/// Runs the application with a client certificate on all hosts.
fn deploy(operator: &Operator) -> Outcome {
    for host in 1..=3 {
        operator.on(host, APPLICATION)?;
    }
    operator.edit("var.client_hosts", "var.hosts")?;
    operator.add(CLIENT, "reload_unit = \"app.service\"")?;
    operator.apply()?;
    assert_eq!(events(operator, &[1, 2, 3])?, "down2 up2 down3 up3", "two certificates are new");
    Ok(())
}

/// The application's stops and starts since the last call, in their order.
fn events(operator: &Operator, hosts: &[usize]) -> Result<String, Box<dyn Error>> {
    let mut all = Vec::new();
    for host in hosts {
        let log = operator.on(*host, "cat /run/events; : > /run/events")?;
        all.extend(log.lines().map(|line| format!("{line}{host}")));
    }
    all.sort();
    Ok(all.iter().filter_map(|line| line.split(' ').nth(1)).collect::<Vec<_>>().join(" "))
}

const SKIP: &str = "systemctl stop app.service; systemctl reset-failed app.service";
const IN_TURN: &str = "down1 up1 down2 up2 down3 up3";

#[test]
fn a_reissue_restarts_the_application_on_one_host_at_a_time() -> Outcome {
    let (operator, section) =
        (Operator::start("reissue", 0)?, (CERTIFICATES, "## Renew certificates"));
    assert!(operator.on(1, &operator.blocks(section, "shell")?[0])?.contains("3 timers listed"));
    deploy(&operator)?;
    operator.add(CLIENT, &operator.blocks(section, "terraform")?[0])?;
    operator.apply()?.expect_output("reload or restart app.service on node 3, one host at a time");
    assert_eq!(events(&operator, &[1, 2, 3])?, IN_TURN);

    operator.on(1, "touch /run/broken")?;
    operator.edit("2027-01", "2027-02")?;
    for _ in 0..2 {
        let failed = operator.site().apply()?;
        assert_eq!(failed.code, 1, "{failed}");
        failed.expect_output("failed with the new files");
        failed.expect_output(SKIP);
        assert_eq!(events(&operator, &[2, 3])?, "");
    }
    operator.on(1, SKIP)?;
    events(&operator, &[1])?;
    operator.apply()?;
    assert_eq!(events(&operator, &[1, 2, 3])?, "down2 up2 down3 up3");
    operator.expect_working("green")?;
    operator.finish()
}

mod soak {
    use property::assert_error;

    use super::*;
    use crate::production::runbooks::operator::CA;

    #[test]
    fn a_reissue_skips_an_unreachable_host() -> Outcome {
        let operator = Operator::start("reissue-down", 0)?;
        deploy(&operator)?;
        operator.host(2).kill()?;
        operator.await_quorum(1)?;
        operator.add(CLIENT, "renew_trigger = \"now\"")?;
        let unfinished = operator.site().apply()?;
        assert_eq!(unfinished.code, 1, "one certificate was not reissued: {unfinished}");
        assert_eq!(events(&operator, &[1, 3])?, "down1 up1 down3 up3");
        operator.host(2).boot()?;
        operator.await_quorum(2)?;
        operator.apply()?;
        assert_eq!(events(&operator, &[1, 3])?, "", "these hosts were done");
        operator.expect_working("green")?;
        operator.finish()
    }

    #[test]
    fn the_ca_is_rotated() -> Outcome {
        let operator = Operator::start("rotation", 0)?;
        deploy(&operator)?;
        let blocks = operator.blocks((CERTIFICATES, "## Rotate the CA"), "terraform")?;
        operator.site().write("next.tf", &blocks[0])?;
        operator.apply()?;
        let mut previous = "issuer               = etcd_step_ca.main.issuer";
        for block in &blocks[1..] {
            operator.edit(previous, block)?;
            let apply = operator.apply()?;
            let added = apply.text.lines().filter(|line| line.trim().starts_with('+'));
            assert_eq!(added.filter(|line| line.contains("app.service")).count(), 3, "{apply}");
            assert_eq!(events(&operator, &[1, 2, 3])?, IN_TURN, "{block}");
            previous = block;
        }
        let old = [CA, "etcd_backup_schedule.ca"];
        old.iter().try_for_each(|address| operator.add(address, "deletion_protection = false"))?;
        operator.apply()?;
        old.iter().try_for_each(|address| operator.delete(address))?;
        operator.apply()?;
        operator.expect_working("green")?;
        operator.finish()
    }

    #[test]
    fn ci_and_an_operator_get_certificates() -> Outcome {
        let operator = Operator::start("people", 0)?;
        let section = (CERTIFICATES, "## Certificates for operators");
        operator.on(1, "useradd -m -p '*' ada; cp -r /root/.ssh ~ada; chown -R ada ~ada")?;
        operator.add(CA, &operator.blocks(section, "terraform")?[0])?;
        operator.add("etcd_rbac.k8s", r#"user "k8s.client.etcd.internal" { roles = ["app"] }"#)?;
        operator.edit("\"/app/\"", "\"greeting\"")?;
        operator.apply()?;
        let seed = operator.blocks((CERTIFICATES, "## Certificates for CI"), "terraform")?;
        operator.site().write("seed.tf", &seed[0])?;
        operator.apply()?;
        let read =
            operator.follow(&operator.blocks(section, "shell")?[0].replace("ssh ", "ssh ada@"))?;
        read.expect_ok();
        read.expect_output("hello");
        operator.finish()
    }

    #[test]
    fn a_signed_certificate_works_until_it_is_revoked() -> Outcome {
        let (operator, section) =
            (Operator::start("revoke", 0)?, (CERTIFICATES, "### Sign a request"));
        operator.follow(&operator.blocks(section, "shell")?[0])?.expect_ok();
        operator.site().write("pod.tf", &operator.blocks(section, "terraform")?[0])?;
        operator.apply()?;
        let pair = operator.attribute("etcd_signed_certificate.app", "certificate")?
            + &operator.follow("cat app.key")?.text;
        std::fs::write(operator.host(3).root_directory().join("root/pod.pem"), pair)?;
        let write = || operator.etcdctl(3, "--cert /root/pod.pem --key /root/pod.pem put /app/a b");
        write()?;
        operator.site().write("pod.tf", "")?;
        operator.apply()?;
        assert_error(write(), "context deadline exceeded");
        operator.expect_working("green")?;
        operator.finish()
    }
}
