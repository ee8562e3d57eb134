//! What a client certificate keeps on a host (see [`crate::host::layout`]).

use super::{config::DIRECTORY, desired::Desired};
use crate::{
    etcd_cluster::{
        names,
        render::{Subject, split_sans},
    },
    host::{
        item::Item,
        layout::{Entry, Layout, Query, Rule},
        paths::parents,
        permissions::PUBLIC,
        rendered_file::{RenderedFile, unit_path},
    },
    lifecycle::on_hosts::OnHostsExt as _,
    observation::holdings::unsaved_path,
    pki::renewal::Renewal,
};

/// The root-owned directories for client certificates and their renewal.
pub(super) const DIRECTORIES: [&str; 5] =
    ["/etc/etcd", names::TLS, "/etc/etcd/issuers", "/etc/etcd-client", DIRECTORY];

/// The certificate's subject.
pub fn subject(desired: &Desired) -> Subject {
    let sans = std::iter::once(&desired.cluster.client_name).chain(&desired.sans);
    let (dns_names, ip_addresses) = split_sans(sans.cloned());
    Subject { common_name: desired.common_name.clone(), dns_names, ip_addresses }
}

/// The units to enable and start: the renewal timer, and the path unit that reloads `reload_unit`.
pub fn units(desired: &Desired) -> Vec<String> {
    let mut units = Vec::new();
    if desired.has_timers {
        units.push(format!("{}.timer", renewal_stem(desired)));
    }
    if desired.reload_unit.is_some() {
        units.push(path_unit(desired));
    }
    units
}

fn renewal_stem(desired: &Desired) -> String {
    format!("etcd-client-{}-renew", desired.name)
}

/// Name of the units that reload `reload_unit`, without the suffix.
pub fn reload_stem(desired: &Desired) -> String {
    format!("etcd-client-{}-reload", desired.name)
}

/// The unit that watches the certificate.
pub fn path_unit(desired: &Desired) -> String {
    format!("{}.path", reload_stem(desired))
}

/// The unit files.
pub(super) fn files(desired: &Desired) -> Vec<RenderedFile> {
    let renewal = Renewal {
        what: format!(
            "client certificate {} for etcd cluster {}",
            desired.name, desired.cluster.name
        ),
        certificate: &desired.certificate_file,
        key: &desired.key_file,
        issuer: &desired.issuer.file_path(),
        lifetime_s: desired.lifetime_s,
    };
    let [service, timer] = renewal.files(&renewal_stem(desired));
    let mut files = vec![service];
    files.extend(desired.has_timers.then_some(timer));
    if let Some(unit) = &desired.reload_unit {
        files.extend(reload(desired, unit));
    }
    files
}

/// Paths of the units that an earlier configuration may have left.
fn obsolete_unit_paths(desired: &Desired) -> Vec<String> {
    let mut units = Vec::new();
    if !desired.has_timers {
        units.push(format!("{}.timer", renewal_stem(desired)));
    }
    if desired.reload_unit.is_none() {
        let stem = reload_stem(desired);
        units.extend([format!("{stem}.path"), format!("{stem}.service")]);
    }
    units.iter().map(|unit| unit_path(unit)).collect()
}

/// The sandboxed renewal service cannot start units, so a path unit watches the certificate
/// instead.
fn reload(desired: &Desired, unit: &str) -> [RenderedFile; 2] {
    let stem = reload_stem(desired);
    let service = format!(
        "# Written by terraform-provider-etcd.\n[Unit]\nDescription=Let {unit} read its new \
         client certificate of etcd\n\n[Service]\nType=oneshot\nExecStart=/bin/systemctl \
         try-reload-or-restart {unit}\n"
    );
    let path = format!(
        "# Written by terraform-provider-etcd.\n[Unit]\nDescription=Look for a new client \
         certificate of etcd for \
         {unit}\n\n[Path]\nPathChanged={}\n\n[Install]\nWantedBy=multi-user.target\n",
        desired.certificate_file
    );
    [
        RenderedFile::unit(&format!("{stem}.service"), service),
        RenderedFile::unit(&format!("{stem}.path"), path),
    ]
}

/// Everything on a host. One step installs all of it, except for the certificate and its key.
/// `root_pem` is the CA's root certificate, which only that step needs.
pub(super) fn layout(desired: &Desired, root_pem: &str) -> Layout<()> {
    let mut layout = Layout::new(desired.owner());
    layout.add((), DIRECTORIES.map(|path| Entry::shared_directory(path, PUBLIC)));

    // The content of these files depends on the root certificate, so the findings compare
    // fingerprints.
    let intact = |file, needed_bits| Entry::file(file).rule(Rule::Intact).or_stricter(needed_bits);
    let [root, issuer] = desired.issuer.files(root_pem);
    layout.add((), [intact(root, 0), intact(issuer, 0).with_content()]);
    let roots = desired.trusted_roots.bundle().unwrap_or_else(|| root_pem.to_owned());
    let readable = if desired.user == "root" { 0 } else { 0o004 };
    layout.add((), [intact(RenderedFile::public(desired.ca_file.clone(), roots), readable)]);
    layout.observe([&desired.certificate_file, &desired.key_file]);
    layout.observe(desired.paths().into_iter().flat_map(|(_, path)| parents(path)));

    layout.add((), [Entry::timer_helper()]);
    // Only root reads the unit files, so a stricter mode is accepted.
    layout.add((), files(desired).into_iter().map(|unit| Entry::file(unit).or_stricter(0)));
    layout.add((), obsolete_unit_paths(desired).into_iter().map(Entry::absent));
    layout
}

pub fn installed(desired: &Desired, root_pem: &str) -> Vec<Item> {
    layout(desired, root_pem).items(&[()])
}

/// The paths to observe on a host, each once.
pub fn queries(desired: &Desired) -> Vec<Query> {
    let mut queries = layout(desired, "").queries();
    queries.push(Query { path: unsaved_path(&desired.owner()), with_content: true });
    queries.sort_by(|one, other| one.path.cmp(&other.path));
    queries.dedup_by(|one, other| one.path == other.path);
    queries
}
