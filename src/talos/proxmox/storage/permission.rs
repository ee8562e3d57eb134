//! Checks privileges before an operation is attempted.

use std::{collections::BTreeMap, fmt};

use serde_json::Value;

use crate::{Client, Error, api::call::Call};

/// An operation on a storage that needs privileges.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Action {
    /// Reads the storage's status and files. All other actions need this too.
    List,
    Upload,
    /// Has the node download a file.
    Download,
    Delete,
}

/// A missing privilege, such as `Datastore.Audit or Datastore.AllocateSpace on /storage/resources`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Missing {
    /// Any one of these suffices. Holds the server's message if that names no privilege.
    pub privileges: Vec<String>,
    /// The ACL path, such as `/storage/resources`.
    pub path: String,
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.privileges.join(" or "), self.path)
    }
}

/// An ACL path and privileges, any one of which suffices.
type Need = (String, &'static [&'static str]);

impl Action {
    /// The requirements, all of which must be met (`permissions` in pve-storage,
    /// `src/PVE/API2/Storage/{Status,Content}.pm`).
    fn needs(self, node: &str, storage: &str) -> Vec<Need> {
        let storage = format!("/storage/{storage}");
        match self {
            Self::List => vec![(storage, &["Datastore.Audit", "Datastore.AllocateSpace"])],
            Self::Upload => vec![(storage, &["Datastore.AllocateTemplate"])],
            Self::Download => vec![
                (storage, &["Datastore.AllocateTemplate"]),
                (format!("/nodes/{node}"), &["Sys.AccessNetwork"]),
            ],
            Self::Delete => vec![(storage, &["Datastore.Allocate"])],
        }
    }
}

impl Client {
    /// The caller's privileges on an ACL path.
    pub async fn privileges(&self, path: &str) -> Result<Vec<String>, Error> {
        let call = Call::get(format!("read the permissions on {path}"), &["access", "permissions"])
            .query(&[("path", path)]);
        // The value says whether the privilege propagates, not whether it is granted.
        let mut found: BTreeMap<String, BTreeMap<String, Value>> = self.get(&call).await?;
        Ok(found.remove(path).unwrap_or_default().into_keys().collect())
    }

    /// The privileges that the caller lacks for these actions.
    pub async fn missing(
        &self,
        node: &str,
        storage: &str,
        actions: &[Action],
    ) -> Result<Vec<Missing>, Error> {
        let mut known: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut missing = Vec::new();
        for &action in actions {
            for (path, privileges) in action.needs(node, storage) {
                if !known.contains_key(&path) {
                    let found = self.privileges(&path).await?;
                    known.insert(path.clone(), found);
                }
                let has = |expected: &str| known[&path].iter().any(|found| found == expected);
                if privileges.iter().any(|expected| has(expected)) {
                    continue;
                }
                // Before Proxmox VE 8.2 added Sys.AccessNetwork, this pair was required instead.
                if privileges.contains(&"Sys.AccessNetwork") {
                    let root = self.privileges("/").await?;
                    if ["Sys.Audit", "Sys.Modify"]
                        .iter()
                        .all(|expected| root.iter().any(|found| found == expected))
                    {
                        continue;
                    }
                }
                missing.push(Missing {
                    privileges: privileges.iter().map(|&name| name.to_owned()).collect(),
                    path,
                });
            }
        }
        Ok(missing)
    }
}
