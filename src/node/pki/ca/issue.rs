//! `etcd-node issue`: issues a short-lived client certificate to a user who may run only this
//! command through sudo.
//!
//! That user is not trusted. The sudo rule fixes the arguments, the certificate's DNS name comes
//! from the CA's [`Register`] of clusters, and none of the user's files is read or written.

use std::io::{self, Read};

use formats::{
    name::Name,
    pki::{
        ca::{self, Manifest},
        role::{Role, common_name},
    },
};

use super::{consumers::Register, short_lived, sign::check_active};
use crate::{
    failure::Failed,
    files::root::Root,
    pki::x509,
    proto::SignRequest,
    state::{audit_log, ledger::Ledger},
};

const LIFETIME_S: u32 = 3600;
/// A CSR for the largest RSA key has 3 KiB.
const MAX_CSR_BYTES: u64 = 16 * 1024;

/// Signs the public key of the CSR on standard input. Returns the certificate, intermediate and
/// root in PEM.
pub(crate) fn run(cluster: &str, ca: &str) -> Result<String, String> {
    let name = |text| Name::parse(text).map_err(|error| error.to_string());
    let cluster = name(cluster)?;
    let ca = name(ca)?;
    let mut csr_pem = String::new();
    io::stdin()
        .take(MAX_CSR_BYTES)
        .read_to_string(&mut csr_pem)
        .map_err(|error| format!("reading the CSR from standard input failed: {error}"))?;
    let root = Root::host();
    let chain = issue(&root, &cluster, &ca, csr_pem).map_err(|failed| failed.with_hint())?;
    let line = audit_log::Line {
        operator: &std::env::var("SUDO_USER").unwrap_or_else(|_| "root".to_owned()),
        call: "issue",
        owner: &ca::owner(&ca),
        subject: cluster.as_str(),
        outcome: &format!("issued {}", x509::fingerprint(&chain)),
    };
    audit_log::try_add(&root, &line).map_err(|error| {
        format!(
            "no certificate was issued, because this host's audit log cannot be written: {error}"
        )
    })?;
    Ok(chain)
}

fn issue(root: &Root, cluster: &Name, ca: &Name, csr_pem: String) -> Result<String, Failed> {
    let ledger = Ledger::load(root)?;
    let owner = ledger.owners.get(&ca::owner(ca));
    let manifest = owner.and_then(|owner| Manifest::parse(&owner.manifest)).ok_or_else(|| {
        Failed::invalid(ca.as_str(), format!("CA {ca} does not exist on this host"))
            .hint("Run this command on the CA's active node.")
    })?;
    let instance = manifest.instance.as_deref().map(Name::parse).transpose();
    let instance = instance.map_err(|error| Failed::invalid(ca.as_str(), error.to_string()))?;
    let directory = ca::directory(instance.as_ref());
    check_active(root, &directory)?;
    let ca_path = root.checked_path(&directory)?;
    let client_name = Register::load(&ca_path)?.client_names.remove(cluster.as_str());
    let client_name = client_name.ok_or_else(|| {
        Failed::invalid(
            cluster.as_str(),
            format!("CA {ca} has no client name registered for cluster {cluster}"),
        )
        .hint("If that cluster uses this CA, change its `renew_trigger` and apply.")
    })?;
    let request = SignRequest {
        ca_directory: directory,
        csr_pem,
        common_name: common_name(cluster, Role::Client),
        dns_names: vec![client_name],
        lifetime_seconds: LIFETIME_S,
        ..SignRequest::default()
    };
    let signed = short_lived::sign(&ca_path, &request)?;
    Ok(signed.chain_pem + &signed.root_pem)
}
