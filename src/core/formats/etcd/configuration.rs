//! Reads a member's configuration file, which an operator may have edited.
//!
//! The provider writes one option on each line, with at most one level of nesting:
//!
//! ```text
//! data-dir: "/var/lib/etcd/etcd-k8s-1"
//! peer-transport-security:
//!   trusted-ca-file: "/etc/etcd/ssl/main-root_ca.crt"
//! ```
//!
//! The last option is called `peer-transport-security.trusted-ca-file`. Searching the text for
//! that path instead would also find a line that was commented out.

use std::collections::BTreeMap;

/// The options of a configuration file.
#[derive(Clone, Debug, Default)]
pub struct Configuration<'a> {
    /// The values as they are written, including quotes.
    pub literals: BTreeMap<String, &'a str>,
}

impl<'a> Configuration<'a> {
    pub fn parse(text: &'a str) -> Self {
        let mut literals = BTreeMap::new();
        let mut block = "";
        let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        for (name, value) in lines.filter_map(|line| line.split_once(':')) {
            let is_nested = name.starts_with(' ');
            let name = name.trim();
            let value = value.trim();
            if value.is_empty() || value.starts_with('#') {
                block = name;
            } else if is_nested {
                literals.insert(format!("{block}.{name}"), value);
            } else {
                literals.insert(name.to_owned(), value);
            }
        }
        Self { literals }
    }

    /// A value without its quotes and without a trailing comment.
    pub fn get(&self, option: &str) -> Option<&'a str> {
        let literal = *self.literals.get(option)?;
        let quoted = |quote| literal.strip_prefix(quote)?.split(quote).next();
        quoted('"').or_else(|| quoted('\'')).or_else(|| literal.split(" #").next().map(str::trim))
    }

    /// An option of the peer port.
    pub fn peer(&self, option: &str) -> Option<&'a str> {
        self.get(&format!("peer-transport-security.{option}"))
    }

    /// An option of the client port.
    pub fn client(&self, option: &str) -> Option<&'a str> {
        self.get(&format!("client-transport-security.{option}"))
    }

    /// The path of the roots that the member trusts. The client port may have none, or those of
    /// the HTTP gateway.
    pub fn roots(&self) -> Option<&'a str> {
        self.peer("trusted-ca-file")
    }

    /// Whether clients need no certificate. With either option, etcd requires one.
    pub fn is_password_only(&self) -> bool {
        self.client("client-cert-auth") == Some("false") && self.client("trusted-ca-file").is_none()
    }

    /// Whether the next start removes all other members.
    pub fn forces_new_cluster(&self) -> bool {
        self.get("force-new-cluster") == Some("true")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_and_comments_do_not_change_a_value() {
        for value in ["/a.crt", "\"/a.crt\"", "'/a.crt'", "/a.crt  # new", "\"/a.crt\" # \"b\""] {
            let text = format!(
                "peer-transport-security: # TLS\r\n  trusted-ca-file: {value}\r\n  # \
                 trusted-ca-file: /b.crt\n# force-new-cluster: true\n"
            );
            let configuration = Configuration::parse(&text);
            assert_eq!(configuration.roots(), Some("/a.crt"), "{value}");
            assert!(!configuration.forces_new_cluster());
        }
    }
}
