//! Certificates are renewed by their timers while clients work: no restart, no failed request.

use std::{
    error::Error,
    sync::atomic::{AtomicBool, Ordering},
};

use lab::Host;
use property::assert_error;
use tests::{
    Outcome, Site,
    cluster::{Member, until},
};

/// Fires all three timers at once, and forces renewal even if it is not due.
const AT_ONCE: &str = r#"
for role in peer server client; do
  stem=step-renew-demo-$role
  mkdir -p /run/systemd/system/$stem.service.d /run/systemd/system/$stem.timer.d
  command=$(sed -n 's/^ExecStart=//p' /etc/systemd/system/$stem.service)
  printf '[Service]\nExecStart=\nExecStart=%s --force\n' "$command" \
    > /run/systemd/system/$stem.service.d/at-once.conf
  printf '[Timer]\nOnCalendar=\nOnActiveSec=100ms\nOnActiveSec=1h\nRandomizedDelaySec=0\nAccuracySec=1ms\n' \
    > /run/systemd/system/$stem.timer.d/at-once.conf
done
systemctl daemon-reload
systemctl restart step-renew-demo-peer.timer step-renew-demo-server.timer step-renew-demo-client.timer
"#;

/// Restores the original timers.
const AS_WRITTEN: &str = "
rm -r /run/systemd/system/step-renew-demo-*.d
systemctl daemon-reload
systemctl restart step-renew-demo-peer.timer step-renew-demo-server.timer \
                          step-renew-demo-client.timer
";

/// Fingerprints of a member's served client and peer certificates, and of its client certificate on
/// disk.
fn certificates(host: &Host) -> Result<[String; 3], Box<dyn Error>> {
    let client = "/etc/etcd/ssl/etcd-demo-*-client.crt";
    let of = |place: &str| {
        let script = format!("/opt/bin/step certificate fingerprint --insecure {place}");
        host.root_text(&["sh", "-ec", &script])
    };
    let port = |port: u16| format!("https://{}:{port}", host.address());
    Ok([of(&port(2379))?, of(&port(2380))?, of(client)?])
}

/// A script that runs the command of a renewal service, whether it is due or not.
pub(crate) fn forced(service: &str) -> String {
    format!("$(sed -n 's/^ExecStart=//p' /etc/systemd/system/{service}.service) --force")
}

/// Forces a renewal, and checks that it keeps the serial number and the lifetime.
pub(crate) fn renew_under_same_number(host: &Host, service: &str, certificate: &str) -> Outcome {
    let inspect = || -> Result<serde_json::Value, Box<dyn Error>> {
        let argv = ["/opt/bin/step", "certificate", "inspect", "--format", "json", certificate];
        Ok(serde_json::from_str(&host.root_text(&argv)?)?)
    };
    let before = inspect()?;
    host.root_text(&["sh", "-ec", &forced(service)])?;
    let after = inspect()?;
    assert_ne!(after["fingerprint_sha256"], before["fingerprint_sha256"]);
    for field in ["/serial_number", "/validity/length"] {
        assert_eq!(after.pointer(field).ok_or(field)?, before.pointer(field).ok_or(field)?);
    }
    Ok(())
}

/// The start time and PID of a member, which change on restart.
fn process(member: &Member<'_>) -> Result<String, Box<dyn Error>> {
    let unit = format!("etcd-demo-{}", member.key);
    let shown = ["systemctl", "show", "-P", "MainPID", "-P", "NRestarts", &unit];
    Ok(member.host.root_text(&shown)?)
}

/// Writes and reads through every member during `work`, and returns the number of requests.
///
/// # Errors
/// The first request that failed.
fn under_load(
    members: &[Member<'_>],
    work: impl FnOnce() -> Outcome,
) -> Result<usize, Box<dyn Error>> {
    let is_over = AtomicBool::new(false);
    let client = |member: &Member<'_>| {
        let ask = |arguments: &[&str]| {
            let answer = member.etcdctl(arguments);
            answer.map_err(|error| format!("a client of {}: {error}", member.key))
        };
        let mut requests = 0;
        while !is_over.load(Ordering::Relaxed) {
            ask(&["put", &format!("key-{}", member.key), "value"])?;
            ask(&["get", "--print-value-only", "key"])?;
            requests += 2;
        }
        Ok::<_, String>(requests)
    };
    std::thread::scope(|scope| {
        let clients: Vec<_> = members.iter().map(|member| scope.spawn(|| client(member))).collect();
        let done = work();
        is_over.store(true, Ordering::Relaxed);
        let mut requests = 0;
        for client in clients {
            requests += client.join().expect("a client does not panic")?;
        }
        done.map(|()| requests)
    })
}

/// Reissues a certificate with the same names and key and another validity period.
const SIGN: &str = r#"
ca=/etc/step-ca
umask 077
period=$4
printf '%s' "$2" > /run/key
set -- "$1" $3
name=$1
shift
for san in "$@"; do sans="$sans --san $san"; done
/opt/bin/step certificate create "$name" /run/leaf --key /run/key $sans $period \
  --ca $ca/certs/intermediate_ca.crt --ca-key $ca/secrets/intermediate_ca_key \
  --ca-password-file $ca/secrets/intermediate_password --force > /dev/null 2>&1
cat /run/leaf $ca/certs/intermediate_ca.crt
rm -f /run/key /run/leaf
"#;

/// Expires all certificates of a member, as on a machine that was off for years.
pub(crate) fn expire(site: &Site, number: usize) -> Outcome {
    sign_again(&site.member(number), &site.hosts()[0], EXPIRED)
}

/// A validity period in the past.
pub(crate) const EXPIRED: &str = "--not-before=-48h --not-after=-1h";

/// Reissues all certificates of a member for another validity period, with the keys on the host
/// `ca`.
pub(crate) fn sign_again(member: &Member<'_>, ca: &Host, period: &str) -> Outcome {
    let host = member.host;
    for role in ["peer", "server", "client"] {
        let stem = format!("/etc/etcd/ssl/etcd-{}-{}-{role}", member.cluster, member.key);
        let path = format!("{stem}.crt");
        let inspect = ["/opt/bin/step", "certificate", "inspect", "--format", "json", &path];
        let found: serde_json::Value = serde_json::from_str(&host.root_text(&inspect)?)?;
        let names = &found["extensions"]["subject_alt_name"];
        let sans = [&names["dns_names"], &names["ip_addresses"]];
        let sans = sans.into_iter().filter_map(|list| list.as_array()).flatten();
        let sans: Vec<&str> = sans.filter_map(|name| name.as_str()).collect();
        let name = found["subject"]["common_name"][0].as_str().ok_or("a name")?;
        let key = host.root_text(&["cat", &format!("{stem}.key")])?;
        let script = ["sh", "-ec", SIGN, "sh", name, &key, &sans.join(" "), period];
        let chain = ca.root_text(&script)?;
        host.root_text(&["sh", "-ec", "printf '%s\n' \"$1\" > $2", "sh", &chain, &path])?;
    }
    Ok(())
}

mod soak {
    use super::*;

    #[test]
    fn twenty_renewals_in_a_row_fail_no_request() -> Outcome {
        let site = Site::running("twenty")?;
        let members = [1, 2, 3].map(|number| site.member(number));
        let processes =
            || -> Result<Vec<_>, Box<dyn Error>> { members.iter().map(process).collect() };
        let started = processes()?;
        let mut shown = std::collections::BTreeSet::new();
        for host in site.hosts() {
            shown.extend(certificates(host)?);
            host.root_text(&["sh", "-ec", AT_ONCE])?;
        }
        // Without the reset, systemd refuses a sixth start within ten seconds.
        let renew = "units='step-renew-demo-peer step-renew-demo-server step-renew-demo-client'
            systemctl reset-failed $units; systemctl start $units";
        let requests = under_load(&members, || {
            for host in site.hosts().iter().cycle().take(20 * 3) {
                host.root_text(&["sh", "-ec", renew])?;
                shown.extend(certificates(host)?);
            }
            Ok(())
        })?;
        assert_eq!(shown.len(), 21 * 9, "each renewed certificate was served immediately");
        assert!(requests > 0, "clients sent requests");
        assert_eq!(processes()?, started, "no member was restarted");
        for host in site.hosts() {
            host.root_text(&["sh", "-ec", AS_WRITTEN])?;
        }
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn certificates_are_renewed_under_load_without_a_restart() -> Outcome {
        let site = Site::running("renewal")?;
        let members = [1, 2, 3].map(|number| site.member(number));
        members[0].etcdctl(&["put", "key", "value"])?;
        let of_all = || -> Result<Vec<_>, Box<dyn Error>> {
            site.hosts().iter().map(certificates).collect()
        };
        let processes =
            || -> Result<Vec<_>, Box<dyn Error>> { members.iter().map(process).collect() };
        let (before, started) = (of_all()?, processes()?);
        let requests = under_load(&members, || {
            for host in site.hosts() {
                host.root_text(&["sh", "-ec", AT_ONCE])?;
            }
            let renewed = |now: &Vec<[String; 3]>| {
                let mut pairs = now.iter().flatten().zip(before.iter().flatten());
                pairs.all(|(now, before)| now != before)
            };
            until("all members serve renewed certificates", || {
                of_all().is_ok_and(|now| renewed(&now))
            })
        })?;
        assert!(requests > 0, "clients sent requests");
        assert_eq!(processes()?, started, "no member was restarted");
        for host in site.hosts() {
            host.root_text(&["sh", "-ec", AS_WRITTEN])?;
            let next =
                host.root_text(&["systemctl", "list-timers", "--no-legend", "step-renew-demo-*"])?;
            assert_eq!(next.lines().count(), 3, "{next}");
            assert!(
                next.lines().all(|line| line.contains(" left ")),
                "each timer is scheduled again: {next}"
            );
        }
        site.expect_no_change()?;
        // The peers accept the renewed certificate when the member restarts with it.
        site.hosts()[1].root_text(&["systemctl", "restart", "etcd-demo-2"])?;
        until("the second member is back", || members[1].etcdctl(&["endpoint", "health"]).is_ok())?;

        // An unreachable CA is reported and does not disrupt the cluster.
        let renewed = of_all()?;
        site.hosts()[0].root_text(&["systemctl", "stop", "step-ca"])?;
        let third = &site.hosts()[2];
        third.root_text(&["sh", "-ec", AT_ONCE])?;
        let service = "step-renew-demo-peer.service";
        until("the renewal has failed", || {
            third.root_text(&["systemctl", "is-failed", service]).is_ok()
        })?;
        assert_eq!(of_all()?, renewed, "the old certificate is kept");
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "the CA is stopped: {plan}");
        plan.expect_output(&format!(
            "the last renewal of the peer certificate on {} failed",
            third.address()
        ));
        site.apply()?.expect_ok();
        third.root_text(&["sh", "-ec", AS_WRITTEN])?;
        third.root_text(&["systemctl", "start", service])?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 0, "{plan}");
        assert!(!plan.text.contains("the last renewal of the peer"), "{plan}");

        // On request all certificates are reissued, and the timers stay idle.
        let (before, started) = (of_all()?, processes()?);
        let recreated =
            site.with("renew_trigger = \"a key was seen\"\n  renewal_timers = false")?;
        site.write("main.tf", &recreated)?;
        under_load(&members, || {
            let apply = site.apply()?;
            apply.expect_ok();
            apply.expect_output("verify that every member presents its new certificates");
            Ok(())
        })?;
        let now = of_all()?;
        let mut pairs = now.iter().flatten().zip(before.iter().flatten());
        assert!(pairs.all(|(now, before)| now != before), "{now:?}");
        assert_eq!(processes()?, started, "no member was restarted");
        let timer = "step-renew-demo-peer.timer";
        assert_error(third.root_text(&["systemctl", "is-active", timer]), "inactive");
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn a_cluster_whose_certificates_have_all_expired_comes_back_in_one_apply() -> Outcome {
        let site = Site::running("expired")?;
        let member = site.member(2);
        member.etcdctl(&["put", "key", "kept"])?;
        for number in [1, 2, 3] {
            expire(&site, number)?;
        }
        for (number, host) in (1..).zip(site.hosts()) {
            host.root_text(&[
                "systemctl",
                "restart",
                "--no-block",
                &format!("etcd-demo-{number}"),
            ])?;
        }
        until("all clients are rejected", || member.etcdctl(&["get", "key"]).is_err())?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        plan.expect_output("the peer certificate has expired, and is no longer accepted");
        site.apply()?.expect_ok();
        assert!(member.etcdctl(&["get", "key"])?.contains("kept"));
        site.expect_no_change()?;
        site.down()
    }
}
