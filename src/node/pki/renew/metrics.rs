//! The metrics of all certificates on this host and of their CAs, which each run of a renewal timer
//! rewrites.

use std::{collections::BTreeSet, fs};

use formats::{
    member::cluster_of,
    metrics::{CERTIFICATES_FILE, Gauges},
};
use futures::future::join_all;

use super::{check_health, dry_run, due_ms, issuer, known_name};
use crate::{
    clock,
    failure::Failed,
    files::{record, root::Root},
    pki::{ca, x509},
    proto::CertificateFact,
    state::ledger::{ItemKind, Ledger, Owner, has_extension},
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

/// Errors are ignored: they must not fail a renewal, and an alert reports outdated metrics.
pub(super) async fn write(root: &Root) {
    let Ok(ledger) = Ledger::current(root) else { return };
    let (mut gauges, mut issuers) = (Gauges::default(), BTreeSet::new());
    for (name, owner) in &ledger.owners {
        let renewals = renewals(root, owner);
        let cluster = cluster_of(name);
        let mut paths: BTreeSet<&String> = renewals.iter().map(|(path, _)| path).collect();
        if let Some(cluster) = &cluster {
            gauges.add(
                ("etcd_node_report_timestamp_seconds", "When this member's host last reported."),
                &[("cluster", cluster.as_str())],
                clock::now_ms() / 1000,
            );
            // No timer renews the certificates that a takeover has kept.
            let is_kept = |path: &&String| path.contains("-kept-") && has_extension(path, "crt");
            paths.extend(owner.items.keys().filter(is_kept));
        }
        for path in paths {
            let is_renewed = renewals.iter().any(|(renewed, _)| renewed == path);
            let mut fact = CertificateFact { key_present: true, ..x509::fact(root, path, "") };
            dry_run::add_last_result(root, &mut fact);
            add_certificate(&mut gauges, name, &fact, is_renewed);
        }
        issuers.extend(renewals.into_iter().map(|(_, issuer)| issuer));
    }
    for (name, url, is_up) in join_all(issuers.iter().map(|path| probe(root, path))).await.concat()
    {
        gauges.add(
            ("etcd_node_ca_up", "Whether this host can reach the CA at this URL."),
            &[("ca", &name), ("url", &url)],
            is_up.into(),
        );
    }
    // An owner may have been removed during the probes.
    if Ledger::current(root).is_ok_and(|now| now.owners.keys().eq(ledger.owners.keys()))
        && !ledger.owners.is_empty()
    {
        let _ = record::write_metrics(root, CERTIFICATES_FILE, &gauges);
    }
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
    let client = ca::client(&issuer.root_pem, None, known_name(root, &issuer).as_deref());
    let probes = issuer.urls.iter().map(async |url| {
        let is_up = match &client {
            Ok(client) => check_health(client, url.clone()).await.is_ok(),
            Err(_) => false,
        };
        (issuer.name.clone(), url.clone(), is_up)
    });
    join_all(probes).await
}

/// Deletes the metrics when an owner is removed. The next run of another owner's timer rewrites
/// them.
pub(crate) fn forget(root: &Root, owner: &str) -> Result<(), Failed> {
    let path = root.at(CERTIFICATES_FILE);
    let label = format!("owner=\"{owner}\"");
    if root.read_text(CERTIFICATES_FILE).is_ok_and(|text| text.contains(&label)) {
        fs::remove_file(&path).map_err(|error| Failed::io("removing", &path, &error))?;
    }
    Ok(())
}
