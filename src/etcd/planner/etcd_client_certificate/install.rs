//! The files and units of a client certificate.

use super::{config::DIRECTORY, desired::Desired};
use crate::{
    etcd_cluster::{Subject, names, split_sans},
    host::{
        item::Item,
        paths::parents,
        permissions::PUBLIC,
        rendered_file::{RenderedFile, unit_path},
    },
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
pub(super) fn unwanted(desired: &Desired) -> Vec<String> {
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

/// Everything to install other than the certificate and key, in order. `root` is the CA's root
/// certificate.
pub fn installed(desired: &Desired, root: &str) -> Vec<Item> {
    let directories =
        DIRECTORIES.map(|path| Item::SharedDirectory { path: path.to_owned(), mode: PUBLIC });
    let mut items = directories.to_vec();
    items.extend(desired.issuer.items(root));
    items.push(Item::File(RenderedFile::public(
        desired.ca_file.clone(),
        desired.trusted_roots.bundle().unwrap_or_else(|| root.to_owned()),
    )));
    items.push(Item::TimerHelper);
    items.extend(files(desired).into_iter().map(Item::File));
    items.extend(unwanted(desired).into_iter().map(Item::Absent));
    items.push(Item::Reload);
    items
}

/// The paths to observe on a host.
pub fn observed_paths(desired: &Desired) -> Vec<String> {
    let own = desired.paths().map(|(_, path)| path);
    let above = own.into_iter().flat_map(parents);
    let mut paths: Vec<String> =
        DIRECTORIES.into_iter().chain(own).chain(above).map(str::to_owned).collect();
    paths.extend([desired.issuer.root_path(), desired.issuer.file_path()]);
    paths.extend(files(desired).into_iter().map(|file| file.path));
    paths.extend(unwanted(desired));
    paths.sort();
    paths.dedup();
    paths
}
