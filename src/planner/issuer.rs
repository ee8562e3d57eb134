//! The issuer: what a cluster gets from its CA, and what is written on hosts about it.

pub use formats::issuer::{IssuerFile, is_name_of_ca, name_of_ca};

use crate::{facts::HostFacts, item::Item, name::Name, rendered::RenderedFile};

/// A CA as its consumers know it. It does not say which node is active, so a failover touches none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issuer {
    /// Name of the CA.
    pub name: Name,
    /// URLs of all its nodes, in the order of their keys.
    pub urls: Vec<String>,
    /// SHA-256 of the root in DER, hex; `None` until the CA exists.
    pub fingerprint: Option<String>,
    /// Directory of the CA on its hosts; empty if others run it, so that it is reached by its URLs alone.
    pub directory: String,
    /// Port of its API.
    pub port: u16,
}

/// Path of the root certificate of a CA on hosts of its consumers.
pub fn root_path(ca: &Name) -> String {
    format!("/etc/etcd/ssl/{ca}-root_ca.crt")
}

impl Issuer {
    /// Whether others run it.
    pub fn is_foreign(&self) -> bool {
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

    /// What renewal on a host needs: the root, which was checked against the fingerprint, and where the CA is.
    pub fn items(&self, root_pem: &str) -> [Item; 2] {
        let fingerprint = self.fingerprint.clone().unwrap_or_default();
        let public = |path: String, content: String, follows: bool| {
            Item::File(RenderedFile {
                shared: true,
                follows,
                ..RenderedFile::public(path, content)
            })
        };
        [
            public(self.root_path(), root_pem.to_owned(), false),
            public(self.file_path(), self.file(root_pem, &fingerprint), true),
        ]
    }

    /// Whether renewal on a host looks for the CA where its nodes were before. Builds that did not store the text of the
    /// file cannot tell.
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
        let mut text = serde_json::to_string_pretty(&file).expect("texts and numbers are JSON");
        text.push('\n');
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::FileFact;

    #[test]
    fn a_host_learns_of_new_nodes() {
        let issuer = Issuer {
            name: Name::parse("main").expect("a name"),
            urls: vec!["https://10.0.1.10:9000".to_owned()],
            fingerprint: Some("f00d".to_owned()),
            directory: "/etc/step-ca".to_owned(),
            port: 9000,
        };
        let mut host = HostFacts::default();
        assert!(
            !issuer.has_moved(&host),
            "what is missing is told elsewhere"
        );
        let fact = FileFact {
            content: Some(issuer.file("root", "f00d")),
            ..FileFact::default()
        };
        host.files.insert(issuer.file_path(), fact);
        assert!(!issuer.has_moved(&host));
        let mut more = issuer.clone();
        more.urls.push("https://10.0.1.20:9000".to_owned());
        assert!(more.has_moved(&host));
    }
}
