//! Recognizes the keys of Kubernetes and Patroni, which must not return one by one.
//!
//! Both let an operator choose their prefix, so their default ones are not enough.

use std::collections::BTreeMap;

use super::{Prefix, Refusal};
use crate::key::{Stored, escape};

const KUBERNETES_PREFIX: &[u8] = b"/registry/";

/// How an API server's values start: in protobuf, encrypted, and as a custom resource in JSON.
const KUBERNETES_VALUES: [&[u8]; 3] = [b"k8s\0", b"k8s:enc:", b"{\"apiVersion\":"];

const PATRONI_NAMESPACE: &[u8] = b"/service/";

/// The key in which Patroni stores its database's system identifier, a number.
const PATRONI_MARKER: &[u8] = b"/initialize";

const PATRONI_KEYS: [&[u8]; 4] = [b"leader", b"failover", b"sync", b"members/"];

/// A system that derives its own state from its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Manager {
    Kubernetes,
    Patroni,
}

impl Manager {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Kubernetes => "Kubernetes",
            Self::Patroni => "Patroni",
        }
    }

    pub(super) fn advice(self) -> &'static str {
        match self {
            Self::Kubernetes => {
                "Its controllers would act on objects whose owners and volumes no longer exist. \
                 Follow docs/guides/undo.md#kubernetes-and-patroni instead."
            }
            Self::Patroni => {
                "Outdated keys can make it promote a lagging replica. Follow \
                 docs/guides/patroni.md#restore-the-cluster instead."
            }
        }
    }

    fn refusal(self, key: &[u8]) -> Refusal {
        Refusal::Managed { manager: self, key: escape(key) }
    }
}

fn is_kubernetes_object(value: &[u8]) -> bool {
    // The JSON of a built-in type has its kind first.
    let after_kind = value.strip_prefix(b"{\"kind\":\"").and_then(|rest| {
        let end = rest.iter().position(|byte| *byte == b'"')?;
        rest.get(end..)
    });
    KUBERNETES_VALUES.iter().any(|start| value.starts_with(start))
        || after_kind.is_some_and(|rest| rest.starts_with(b"\",\"apiVersion\":"))
}

/// The folder of the Patroni cluster whose existence a key's name suggests, with its slash.
fn patroni_scope(key: &[u8]) -> Option<&[u8]> {
    if let Some(scope) = key.strip_suffix(PATRONI_MARKER) {
        return key.get(..=scope.len());
    }
    let rest = key.strip_prefix(PATRONI_NAMESPACE)?;
    let slash = rest.iter().position(|byte| *byte == b'/')?;
    let (scope, name) = key.split_at(PATRONI_NAMESPACE.len() + slash + 1);
    let is_own = PATRONI_KEYS.contains(&name) || name.starts_with(b"members/");
    is_own.then_some(scope)
}

impl Prefix {
    /// The prefixes of the keys that [`Self::check_keys`] needs: this one, and those that show
    /// whose folder it is in.
    pub fn with_context(&self) -> Vec<Vec<u8>> {
        let own = self.as_bytes();
        let mut prefixes = vec![own.to_vec()];
        for slash in (0..own.len()).filter(|index| own[*index] == b'/') {
            let keys = PATRONI_KEYS.iter().map(|name| [&own[..=slash], name].concat());
            let keys = keys.chain([[&own[..slash], PATRONI_MARKER].concat()]);
            prefixes.extend(keys.filter(|key| patroni_scope(key) == Some(&own[..=slash])));
        }
        prefixes
    }

    /// Refuses what is known before a backup is downloaded.
    pub fn check_name(&self) -> Result<(), Refusal> {
        if self.as_bytes().starts_with(KUBERNETES_PREFIX) {
            return Err(Manager::Kubernetes.refusal(self.as_bytes()));
        }
        Ok(())
    }

    /// Refuses the keys of a backup if one that the prefix covers is managed.
    pub fn check_keys(&self, keys: &BTreeMap<Vec<u8>, Stored>) -> Result<(), Refusal> {
        for (key, Stored { value, .. }) in keys {
            if self.covers(key)
                && (is_kubernetes_object(value) || key.starts_with(KUBERNETES_PREFIX))
            {
                return Err(Manager::Kubernetes.refusal(key));
            }
            let is_other_marker =
                key.ends_with(PATRONI_MARKER) && !value.iter().all(u8::is_ascii_digit);
            if let Some(scope) = patroni_scope(key).filter(|_| !is_other_marker) {
                let start = scope.max(self.as_bytes()).to_vec();
                let first = keys.range(start..).next().map(|(key, _)| key);
                if let Some(key) = first.filter(|key| key.starts_with(scope) && self.covers(key)) {
                    return Err(Manager::Patroni.refusal(key));
                }
            }
        }
        Ok(())
    }
}
