//! The issuer: a cluster's reference to its CA, and the files about it on the cluster's hosts.

use formats::endpoint::Endpoint;
pub use formats::pki::issuer::{IssuerFile, is_reserved_ca_name, reserved_ca_name};

use crate::{
    config::address, host::rendered_file::RenderedFile, name::Name, observation::facts::HostFacts,
};

/// A CA as its consumers see it. It omits the active node, so a failover changes no consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issuer {
    /// Name of the CA.
    pub name: Name,
    /// URLs of all its nodes, in the order of their keys, then those in the clients' network.
    pub urls: Vec<String>,
    /// SHA-256 of the root in DER, hex; `None` until the CA exists.
    pub fingerprint: Option<String>,
    /// The CA's directory on its hosts. Empty for an external CA, which is reached only through its
    /// URLs.
    pub directory: String,
    /// Port of its API.
    pub port: u16,
    /// Whether it renews certificates under their serial numbers (ADR 24). An external CA does not,
    /// and neither does one whose state has not applied this release.
    pub keeps_serials: bool,
}

/// File name suffix of the root certificate of a CA.
pub(crate) const ROOT_FILE_END: &str = "-root_ca.crt";

/// Path of the root certificate of a CA on hosts of its consumers.
pub fn root_path(ca: &Name) -> String {
    format!("/etc/etcd/ssl/{ca}{ROOT_FILE_END}")
}

impl Issuer {
    /// The host and port of each URL.
    pub fn addresses(&self) -> impl Iterator<Item = String> {
        let urls = self.urls.iter().filter_map(|url| Endpoint::split(url));
        urls.map(|url| address::host_port(url.host, url.port.unwrap_or(443)))
    }

    /// Whether the CA is external, that is, not managed by this provider.
    pub fn is_external(&self) -> bool {
        self.directory.is_empty()
    }

    /// Path of the issuer file on hosts of its consumers.
    pub fn file_path(&self) -> String {
        format!("/etc/etcd/issuers/{}.json", self.name)
    }

    /// Path of the root certificate on hosts of its consumers.
    pub fn root_path(&self) -> String {
        root_path(&self.name)
    }

    /// The files that renewal needs on a host: the CA's URLs, and the root, which the caller has
    /// verified against the fingerprint.
    pub(crate) fn files(&self, root_pem: &str) -> [RenderedFile; 2] {
        let fingerprint = self.fingerprint.clone().unwrap_or_default();
        let public = |path: String, content: String, follows: bool| RenderedFile {
            shared: true,
            follows,
            ..RenderedFile::public(path, content)
        };
        [
            public(self.root_path(), root_pem.to_owned(), false),
            public(self.file_path(), self.file(root_pem, &fingerprint), true),
        ]
    }

    /// Whether the issuer file on a host has outdated URLs. Always `false` for facts from before
    /// 0.2.0, which lack the file's content.
    pub(crate) fn has_moved(&self, host: &HostFacts) -> bool {
        let file = host.files.get(&self.file_path());
        let text = file.and_then(|file| file.content.as_deref());
        let known = text.and_then(|text| serde_json::from_str::<IssuerFile>(text).ok());
        known.is_some_and(|known| known.urls != self.urls)
    }

    fn file(&self, root_pem: &str, fingerprint: &str) -> String {
        let file = IssuerFile {
            format: 1,
            name: self.name.to_string(),
            urls: self.urls.clone(),
            fingerprint: fingerprint.to_owned(),
            root_pem: root_pem.to_owned(),
        };
        let mut text =
            serde_json::to_string_pretty(&file).expect("the issuer file serializes to JSON");
        text.push('\n');
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::facts::FileFact;

    #[test]
    fn a_host_learns_of_new_nodes() {
        let issuer = Issuer {
            name: Name::parse("main").expect("a name"),
            urls: vec!["https://10.0.1.10:9000".to_owned()],
            fingerprint: Some("f00d".to_owned()),
            directory: "/etc/step-ca".to_owned(),
            port: 9000,
            keeps_serials: true,
        };
        let mut host = HostFacts::default();
        assert!(!issuer.has_moved(&host), "a missing file is reported elsewhere");
        let fact = FileFact { content: Some(issuer.file("root", "f00d")), ..FileFact::default() };
        host.files.insert(issuer.file_path(), fact);
        assert!(!issuer.has_moved(&host));
        let mut more = issuer.clone();
        more.urls.push("https://10.0.1.20:9000".to_owned());
        assert!(more.has_moved(&host));
    }
}
