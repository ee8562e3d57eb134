//! The reports describe what runs, and not what files or the state say.

use std::{fs, thread};

use property::assert_error;
use tests::{
    Outcome,
    cluster::{until, while_writing},
    frozen,
};

use super::{HELPER, Production};

const ROOTS: &str = "/etc/etcd/ssl/main-root_ca.crt";

/// Another CA, and a client certificate from it with the names that the cluster requires.
fn create_other_ca(production: &Production) -> Outcome {
    let name = production.site.state("etcd_cluster.k8s")?["cluster"]["client_name"].to_string();
    production.shell(&format!(
        "cd /root; create() {{ /opt/bin/step certificate create \"$@\" --no-password --insecure; }}
         create other other.crt other.key --profile root-ca
         create app guest.crt guest.key --ca other.crt --ca-key other.key --san {name}"
    ))?;
    Ok(())
}

fn expect_loaded_root_is_dropped(production: &Production, afterwards: &str) -> Outcome {
    production.shell(&format!(
        "cp {ROOTS} /root/roots; cat /root/other.crt >> {ROOTS}; systemctl restart etcd-k8s-1"
    ))?;
    // etcd's client listener can read the file after the unit has become ready.
    until("the other CA's client writes", || production.write_as("/root/guest").is_ok())?;
    production.shell(afterwards)?;
    let apply = production.site.apply()?;
    apply.expect_ok();
    apply.expect_output(&format!("etcd-k8s-1.service has loaded an edited {ROOTS}"));
    assert_error(production.write_as("/root/guest"), "deadline exceeded");
    Ok(())
}

fn expect_loaded_option_is_named(production: &Production) -> Outcome {
    production.shell(
        "cd /etc/etcd; sed -i.bak 's/^snapshot-count: .*/snapshot-count: 7777/' etcd-k8s-1-conf.yaml
         systemctl restart etcd-k8s-1; mv etcd-k8s-1-conf.yaml.bak etcd-k8s-1-conf.yaml",
    )?;
    production.site.tool(&["status"])?.expect_output("conf.yaml: snapshot-count is 7777, expected");
    let Some(release) = frozen::release() else { return Ok(()) };
    let record = production.shell("cat /run/etcd-node-loaded/etcd-k8s-1.*")?;
    frozen::write(&format!("loaded/{release}.json"), record)
}

fn expect_ca_drops_loaded_roots(production: &Production) -> Outcome {
    const FILE: &str = "/etc/step-ca/certs/root_ca.crt";
    let trusted = || {
        let roots =
            format!("/opt/bin/step ca roots --ca-url https://localhost:9000 --root {ROOTS}");
        production.shell(&roots).unwrap_or_default().matches("BEGIN").count()
    };
    for afterwards in [String::from("true"), format!("cp {ROOTS} {FILE}")] {
        production.shell(&format!("cat /root/other.crt >> {FILE}; systemctl reload step-ca"))?;
        until("step-ca trusts both roots", || trusted() == 2)?;
        production.shell(&afterwards)?;
        production.site.apply()?.expect_ok();
        assert_eq!(trusted(), 1);
    }
    Ok(())
}

/// None of these may change the `status` attribute, which would block a repair.
fn expect_views_agree(production: &Production) -> Outcome {
    let site = &production.site;
    production.shell(
        "cd /etc/systemd/system; mkdir etcd-backup-k8s.timer.d
         printf '[Timer]\nOnCalendar=\nOnCalendar=weekly\n' > etcd-backup-k8s.timer.d/a.conf",
    )?;
    production.member(1).etcdctl(&["auth", "disable"])?;
    for view in [site.tool(&["status"])?, site.tool(&["doctor", "k8s"])?, site.apply()?] {
        view.expect_output("a drop-in overrides etcd-backup-k8s.timer");
        view.expect_output("authentication is disabled");
    }
    let schedule = site.state("etcd_backup_schedule.k8s")?;
    assert!(schedule["status"] == "ready" && schedule["problems"][0].is_string(), "{schedule}");
    Ok(())
}

fn expect_empty_bucket_is_reported(production: &Production) -> Outcome {
    let site = &production.site;
    for host in site.hosts() {
        host.root_text(&["systemctl", "stop", "etcd-backup-k8s.timer", "etcd-backup-k8s"])?;
    }
    assert!(!site.tool(&["doctor", "k8s"])?.text.contains("is missing"));
    fs::remove_dir_all(production.bucket.path("k8s"))?;
    site.tool(&["doctor", "k8s"])?.expect_output("the latest backup is missing from the bucket");
    let metrics =
        production.shell("systemctl start etcd-backup-k8s; cat /var/lib/etcd-node/metrics/*")?;
    assert!(metrics.contains("part=\"previous_backup\"} 1"), "{metrics}");
    site.tool(&["status"])?.expect_output("was deleted before it expired");
    Ok(())
}

#[test]
fn loaded_files_drop_ins_and_lost_backups_are_reported() -> Outcome {
    let production = Production::prepared("reports")?.applied()?;
    // Those of the member, the CA and the client, without waiting for a timer.
    let expiries = "grep -c '^etcd_node_certificate_expiry.*} [1-9]' \
                    /var/lib/etcd-node/metrics/certificates.prom";
    assert_eq!(production.shell(expiries)?.trim(), "6");
    expect_loaded_option_is_named(&production)?;
    create_other_ca(&production)?;
    expect_loaded_root_is_dropped(&production, &format!("cp /root/roots {ROOTS}"))?;
    // As for a member that an earlier release has started.
    expect_loaded_root_is_dropped(&production, "rm -r /run/etcd-node-loaded")?;
    expect_ca_drops_loaded_roots(&production)?;
    production.expect_quiet_plan()?;
    expect_views_agree(&production)?;
    expect_empty_bucket_is_reported(&production)?;
    production.site.down()
}

mod soak {
    use super::*;

    #[test]
    fn a_busy_cluster_reports_nothing_in_200_checks() -> Outcome {
        let production = Production::prepared("quiet")?.applied()?;
        let site = &production.site;
        let check = |number: usize| {
            let (key, role) = (number % 3 + 1, ["peer", "server", "client"][number / 3 % 3]);
            let (host, stem) =
                (&site.hosts()[key - 1], format!("/etc/etcd/ssl/etcd-k8s-{key}-{role}"));
            let work = format!(
                "{HELPER} renew --force --certificate {stem}.crt --key {stem}.key --issuer \
                 /etc/etcd/issuers/main.json; {HELPER} backup k8s --now"
            );
            thread::scope(|scope| {
                scope.spawn(|| {
                    host.root_text(&["sh", "-ec", &work]).expect("a renewal and a backup")
                });
                if number.is_multiple_of(4) {
                    return production.expect_quiet_plan();
                }
                site.tool(&["status"]).map(|status| status.expect_ok())
            })
        };
        while_writing(&[1, 2, 3].map(|number| production.member(number)), || {
            (0..200).try_for_each(check)
        })?;
        production.site.down()
    }
}
