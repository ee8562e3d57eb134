//! The metrics of the certificates on this host, which an apply and each renewal keep current, and
//! the report of the renewal timers.

use std::collections::BTreeSet;

use formats::{
    backup::talos,
    etcd::member::cluster_of,
    metrics::{CERTIFICATES_FILE, Gauges, REPORT_FILE},
};
use futures::future::join_all;
use parking_lot::Mutex;

use super::{check_health, dry_run, due_ms, issuer};
use crate::{
    clock, disk_space,
    ensure::is_populated,
    files::{record, root::Root},
    pki::{ca, x509},
    proto::CertificateFact,
    state::ledger::{ItemKind, Ledger, Owner, has_extension, schedule_of},
};

/// The certificate and the issuer file of each of an owner's renewal units.
fn renewals(root: &Root, owner: &Owner) -> Vec<(String, String)> {
    let units = owner.items.iter().filter(|(_, item)| item.kind == ItemKind::Unit);
    let renewals = units.filter_map(|(path, _)| {
        let text = root.read_text(path).ok()?;
        let command = text.lines().find(|line| line.starts_with("ExecStart="))?;
        let value = |flag| command.split(' ').skip_while(|word| *word != flag).nth(1);
        Some((value("--certificate")?.to_owned(), value("--issuer")?.to_owned()))
    });
    renewals.collect()
}

/// Errors are ignored: they must not fail a renewal or an apply, and a plan reports a missing file.
pub(crate) fn write_certificates(root: &Root) {
    // Concurrent calls must not overwrite a later reading with an earlier one.
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock();
    let Ok(ledger) = Ledger::current(root) else { return };
    let mut gauges = Gauges::default();
    for (name, owner) in &ledger.owners {
        let has_timer = ledger.units(name).any(|unit| has_extension(unit, "timer"));
        for (path, _) in renewals(root, owner) {
            let mut fact = CertificateFact { key_present: true, ..x509::fact(root, &path, "") };
            dry_run::add_last_result(root, &mut fact);
            add_certificate(&mut gauges, name, &fact, has_timer);
        }
        let for_talos = schedule_of(name).map(|name| talos::credentials(&name).certificate_file);
        for path in owner.items.keys() {
            // No timer renews the certificates that a takeover has kept, or those for Talos.
            let is_kept = path.contains("-kept-") && has_extension(path, "crt");
            if is_kept || for_talos.as_ref() == Some(path) {
                add_certificate(&mut gauges, name, &x509::fact(root, path, ""), false);
            }
            let Some(directory) = path.strip_suffix(ca::CONFIGURATION) else { continue };
            for file in [ca::ROOT, ca::INTERMEDIATE] {
                let mut fact = x509::fact(root, &format!("{directory}{file}"), "");
                fact.chain_not_after_ms = fact.not_after_ms;
                add_certificate(&mut gauges, name, &fact, false);
            }
        }
    }
    save(root, &ledger, CERTIFICATES_FILE, &gauges);
}

/// An owner may have been removed since `ledger` was read, and with the last one the helper.
fn save(root: &Root, ledger: &Ledger, path: &str, gauges: &Gauges) {
    let is_current = Ledger::current(root)
        .is_ok_and(|now| ledger.owners.keys().all(|name| now.owners.contains_key(name)));
    if is_current && !ledger.owners.is_empty() {
        let _ = record::write_metrics(root, path, gauges);
    }
}

/// The gauges of the members on this host.
fn of_members(root: &Root, ledger: &Ledger) -> Gauges {
    let mut gauges = Gauges::default();
    for (name, owner) in &ledger.owners {
        let Some(cluster) = cluster_of(name) else { continue };
        let cluster = ("cluster", cluster.as_str());
        gauges.add(
            ("etcd_node_report_timestamp_seconds", "When this member's host last reported."),
            &[cluster],
            clock::now_ms() / 1000,
        );
        let data = owner.items.iter().filter(|(_, item)| item.kind == ItemKind::Data);
        for (path, _) in data.filter(|(path, _)| is_populated(&root.at(path))) {
            let labels = [cluster, ("path", path)];
            let place = root.at(path);
            let free = ("etcd_node_disk_free_bytes", "Free space for a member's directory.");
            gauges.add(free, &labels, disk_space::free_bytes(&place).cast_signed());
            let size = ("etcd_node_disk_size_bytes", "Size of that file system.");
            gauges.add(size, &labels, disk_space::total_bytes(&place).cast_signed());
        }
    }
    gauges
}

/// Writes all metrics, at the end of a timer's run. An alert reports outdated metrics.
pub(super) async fn write(root: &Root) {
    write_certificates(root);
    let Ok(ledger) = Ledger::current(root) else { return };
    let mut gauges = of_members(root, &ledger);
    let renewals = ledger.owners.values().flat_map(|owner| renewals(root, owner));
    let issuers: BTreeSet<String> = renewals.map(|(_, issuer)| issuer).collect();
    for (name, url, is_up) in join_all(issuers.iter().map(|path| probe(root, path))).await.concat()
    {
        gauges.add(
            ("etcd_node_ca_up", "Whether this host can reach the CA at this URL."),
            &[("ca", &name), ("url", &url)],
            is_up.into(),
        );
    }
    save(root, &ledger, REPORT_FILE, &gauges);
}

/// A certificate that is missing or unreadable has an expiry of 0.
fn add_certificate(gauges: &mut Gauges, owner: &str, fact: &CertificateFact, is_renewed: bool) {
    let labels = [("owner", owner), ("path", fact.path.as_str())];
    let mut add = |name: &str, help, milliseconds: i64| {
        let name = format!("etcd_node_certificate_{name}_seconds");
        gauges.add((&name, help), &labels, milliseconds / 1000);
    };
    add("expiry_timestamp", "When the certificate or its chain expires.", x509::expires_ms(fact));
    add("lifetime", "The certificate's own lifetime.", fact.not_after_ms - fact.not_before_ms);
    if fact.chain_not_after_ms != 0 {
        add("issuer_expiry_timestamp", "When its CA expires.", fact.chain_not_after_ms);
    }
    if is_renewed {
        add("renewal_due_timestamp", "When its renewal is due.", due_ms(fact));
        add(
            "dry_run_failure_timestamp",
            "Since when its renewal dry run fails; 0 if it passes.",
            fact.renewal_fails_since_ms,
        );
    }
}

/// The name of an issuer file's CA with each of its URLs, and whether it is healthy there.
async fn probe(root: &Root, path: &str) -> Vec<(String, String, bool)> {
    let Ok(Some(issuer)) = issuer(root, path) else { return Vec::new() };
    let client = ca::client(&issuer.root_pem, None, None);
    let urls = super::urls(root, &issuer);
    let probes = urls.iter().map(async |url| {
        let is_up = match &client {
            Ok(client) => check_health(client, url.clone()).await.is_ok(),
            Err(_) => false,
        };
        (issuer.name.clone(), url.clone(), is_up)
    });
    join_all(probes).await
}

/// Drops the metrics of a removed owner. The next run of another owner's timer probes its CA again.
pub(crate) fn forget(root: &Root, ledger: &Ledger) {
    write_certificates(root);
    if root.at(REPORT_FILE).exists() {
        save(root, ledger, REPORT_FILE, &of_members(root, ledger));
    }
}
