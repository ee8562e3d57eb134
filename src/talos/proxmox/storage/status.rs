//! Storage status and the node list.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, de};
use serde_json::Value;

use crate::{
    Client, ContentKind, Error, ErrorKind,
    api::{call::Call, refusal::Subject},
};

/// A storage as one node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct StorageStatus {
    /// `dir`, `nfs`, `cephfs`, `rbd`, `lvmthin`, …
    #[serde(rename = "type")]
    pub kind: String,
    /// The allowed content types: `iso`, `import`, `images`, …
    #[serde(default, rename = "content", deserialize_with = "words")]
    pub contents: BTreeSet<String>,
    /// Whether the node can currently access the storage.
    #[serde(default, rename = "active", deserialize_with = "flag")]
    pub is_active: bool,
    /// Whether the storage is enabled and not restricted to other nodes.
    #[serde(default, rename = "enabled", deserialize_with = "flag")]
    pub is_enabled: bool,
    /// All nodes see the same files.
    #[serde(default, rename = "shared", deserialize_with = "flag")]
    pub is_shared: bool,
    /// 0 while the storage is inactive.
    #[serde(default, rename = "avail", deserialize_with = "size")]
    pub available_bytes: u64,
    /// 0 while the storage is inactive.
    #[serde(default, rename = "total", deserialize_with = "size")]
    pub total_bytes: u64,
}

impl StorageStatus {
    /// Whether the storage allows this content type.
    pub fn holds(&self, content: ContentKind) -> bool {
        self.contents.contains(content.as_str())
    }

    /// Checks that the storage can take a file of this type and size, after freeing
    /// `replaced_bytes`.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::StorageUnavailable`], [`ErrorKind::ContentType`] or [`ErrorKind::NoSpace`].
    pub fn check(
        &self,
        node: &str,
        storage: &str,
        content: ContentKind,
        size_bytes: u64,
        replaced_bytes: u64,
    ) -> Result<(), ErrorKind> {
        let off = |message: &str| ErrorKind::StorageUnavailable {
            storage: storage.to_owned(),
            node: node.to_owned(),
            message: message.to_owned(),
        };
        if !self.is_enabled {
            return Err(off("it is disabled or restricted to other nodes"));
        }
        if !self.holds(content) {
            let contents: Vec<_> = self.contents.iter().map(String::as_str).collect();
            return Err(ErrorKind::ContentType {
                storage: storage.to_owned(),
                content,
                message: format!("it has type {} and allows {}", self.kind, contents.join(", ")),
            });
        }
        if !self.is_active {
            return Err(off("it is not active"));
        }
        if self.total_bytes > 0 && self.available_bytes + replaced_bytes < size_bytes {
            return Err(ErrorKind::NoSpace {
                message: format!(
                    "{size_bytes} bytes are needed on storage {storage} of node {node}, but {} \
                     are free",
                    self.available_bytes
                ),
            });
        }
        Ok(())
    }
}

impl Client {
    /// The storage's status on this node.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::NotFound`] for an unknown storage or node. Any other error leaves the status
    /// unknown.
    pub async fn storage_status(&self, node: &str, storage: &str) -> Result<StorageStatus, Error> {
        let call = Call::get(
            format!("read the status of storage {storage} on node {node}"),
            &["nodes", node, "storage", storage, "status"],
        )
        .subject(Subject { node, storage, content: None });
        self.get(&call).await
    }

    /// The names of the cluster's nodes.
    pub async fn nodes(&self) -> Result<BTreeSet<String>, Error> {
        #[derive(Deserialize)]
        struct Node {
            node: String,
        }
        let call = Call::get("list the nodes", &["nodes"]);
        let nodes: Vec<Node> = self.get(&call).await?;
        Ok(nodes.into_iter().map(|node| node.node).collect())
    }
}

/// Perl serializes true as 1, "1" or true.
pub(crate) fn flag<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    Ok(match Value::deserialize(deserializer)? {
        Value::Bool(truth) => truth,
        Value::Number(number) => number.as_f64() != Some(0.0),
        Value::String(text) => !text.is_empty() && text != "0",
        _ => false,
    })
}

/// Perl serializes a number as 1 or "1", and a size computed from blocks may have a fraction.
pub(crate) fn size<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    Ok(match Value::deserialize(deserializer)? {
        Value::Null => 0,
        Value::Number(number) => {
            number.as_u64().unwrap_or_else(|| truncate_to_u64(number.as_f64().unwrap_or(0.0)))
        }
        Value::String(text) => text.parse().map_err(de::Error::custom)?,
        other => return Err(de::Error::custom(format!("{other} is not a size"))),
    })
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a size is positive, and no disk has 2^53 bytes"
)]
fn truncate_to_u64(number: f64) -> u64 {
    number.max(0.0) as u64
}

fn words<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeSet<String>, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?.unwrap_or_default();
    Ok(text.split(',').map(str::trim).filter(|word| !word.is_empty()).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(text: &str) -> StorageStatus {
        serde_json::from_str(text).expect("a status")
    }

    #[test]
    fn parses_perl_booleans_and_numbers() {
        let status = status(
            r#"{"type":"cephfs","content":"iso,vztmpl","active":1,"enabled":"1","shared":1,
                "avail":"1000","total":2000.5,"used":1}"#,
        );
        assert!(status.is_active && status.is_enabled && status.is_shared);
        assert_eq!((status.available_bytes, status.total_bytes), (1000, 2000));
        assert!(status.holds(ContentKind::Iso) && !status.holds(ContentKind::Import));
    }

    #[test]
    fn explains_why_a_file_does_not_fit() {
        let check = |text: &str, replaced| match status(text).check(
            "n",
            "s",
            ContentKind::Iso,
            100,
            replaced,
        ) {
            Ok(()) => "fits".to_owned(),
            Err(kind) => kind.to_string(),
        };
        let full =
            r#"{"type":"dir","content":"iso","active":1,"enabled":1,"avail":60,"total":900}"#;
        assert!(check(full, 0).contains("100 bytes are needed"));
        assert_eq!(check(full, 40), "fits");
        let rbd = r#"{"type":"rbd","content":"images","active":1,"enabled":1}"#;
        assert!(check(rbd, 0).contains("type rbd and allows images"));
        let off = r#"{"type":"dir","content":"iso","active":0,"enabled":1}"#;
        assert!(check(off, 0).contains("not active"));
        let disabled = r#"{"type":"dir","content":"iso","active":0,"enabled":0}"#;
        assert!(check(disabled, 0).contains("disabled"));
    }
}
