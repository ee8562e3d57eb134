//! The KMS key for backups: its policy and its drift.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// The actions that let the account administer the key. To decrypt backups, an administrator would
/// have to change the policy first.
const ADMIN_ACTIONS: [&str; 15] = [
    // `kms:CreateGrant` is omitted: a grant could allow decryption without showing in the policy.
    "kms:CreateAlias",
    "kms:Describe*",
    "kms:Enable*",
    "kms:List*",
    "kms:Put*",
    "kms:Update*",
    "kms:Revoke*",
    "kms:Disable*",
    "kms:Get*",
    "kms:Delete*",
    "kms:TagResource",
    "kms:UntagResource",
    "kms:ScheduleKeyDeletion",
    "kms:CancelKeyDeletion",
    "kms:RotateKeyOnDemand",
];

/// The desired state of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackupKey {
    /// The alias, without the `alias/` prefix.
    pub alias: String,
    /// ARNs of the backup writers.
    pub encrypters: Vec<String>,
    /// ARNs of the backup readers.
    pub decrypters: Vec<String>,
    pub rotation_days: i64,
    /// Days during which a deletion can be cancelled.
    pub deletion_days: i64,
    pub tags: BTreeMap<String, String>,
}

/// The observed state of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedKey {
    pub arn: String,
    /// The KMS key state, such as `Enabled`.
    pub state: String,
    /// The key policy, as JSON.
    pub policy: String,
    /// `None` if rotation is disabled.
    pub rotation_days: Option<i64>,
}

impl BackupKey {
    /// The key policy for the account that owns `key_arn`.
    pub fn policy(&self, key_arn: &str) -> Value {
        // arn:PARTITION:kms:REGION:ACCOUNT:key/ID
        let parts: Vec<&str> = key_arn.split(':').collect();
        let part = |index: usize| parts.get(index).copied().unwrap_or_default();
        let account = format!("arn:{}:iam::{}:root", part(1), part(4));
        let allow = |name: &str, principals: &[String], actions: &[&str]| {
            json!({
                "Sid": name,
                "Effect": "Allow",
                "Principal": { "AWS": principals },
                "Action": actions,
                "Resource": "*",
            })
        };
        let mut statements = vec![allow("LookAfter", &[account], &ADMIN_ACTIONS)];
        if !self.encrypters.is_empty() {
            let actions = ["kms:Encrypt", "kms:DescribeKey"];
            statements.push(allow("BackUp", &self.encrypters, &actions));
        }
        let actions = ["kms:Decrypt", "kms:DescribeKey"];
        statements.push(allow("Restore", &self.decrypters, &actions));
        json!({ "Version": "2012-10-17", "Statement": statements })
    }

    /// Describes each difference from the desired state.
    pub fn drift(&self, observed: &ObservedKey) -> Vec<String> {
        let mut drift = Vec::new();
        match observed.state.as_str() {
            "Enabled" => {}
            "PendingDeletion" => {
                drift.push(
                    "the key is pending deletion, which will make all backups encrypted with it \
                     unreadable"
                        .to_owned(),
                );
            }
            state => drift.push(format!("the key cannot be used: its state is {state}")),
        }
        let found: Option<Value> = serde_json::from_str(&observed.policy).ok();
        if found.map(normalize) != Some(normalize(self.policy(&observed.arn))) {
            drift.push("the key policy differs from the configured one".to_owned());
        }
        match observed.rotation_days {
            None => drift.push("key rotation is disabled".to_owned()),
            Some(days) if days != self.rotation_days => {
                drift.push(format!("the key is rotated every {days} days"));
            }
            Some(_) => {}
        }
        drift
    }
}

/// Normalizes a policy. KMS returns lists in any order, and a one-element list as a scalar. A
/// repeated element has no effect.
fn normalize(value: Value) -> Value {
    match value {
        Value::Array(items) => {
            let mut items: Vec<Value> = items.into_iter().map(normalize).collect();
            items.sort_by_key(ToString::to_string);
            items.dedup();
            match items.as_mut_slice() {
                [only] => only.take(),
                _ => Value::Array(items),
            }
        }
        Value::Object(members) => {
            let members = members.into_iter();
            Value::Object(members.map(|(name, value)| (name, normalize(value))).collect())
        }
        plain => plain,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ARN: &str = "arn:aws:kms:eu-central-1:111122223333:key/1";

    fn key() -> BackupKey {
        BackupKey {
            alias: "etcd-backup".to_owned(),
            encrypters: vec!["arn:aws:iam::111122223333:role/hosts".to_owned()],
            decrypters: vec!["arn:aws:iam::111122223333:role/ci".to_owned()],
            rotation_days: 365,
            deletion_days: 30,
            tags: BTreeMap::new(),
        }
    }

    fn observed() -> ObservedKey {
        ObservedKey {
            arn: ARN.to_owned(),
            state: "Enabled".to_owned(),
            policy: key().policy(ARN).to_string(),
            rotation_days: Some(365),
        }
    }

    #[test]
    fn the_key_policy_denies_decryption_to_hosts_and_administrators() {
        let policy = key().policy(ARN);
        let of = |name: &str| {
            let mut statements = policy["Statement"].as_array().expect("a list").iter();
            let statement = statements.find(|statement| statement["Sid"] == name);
            statement.expect("it").to_string()
        };
        assert!(of("LookAfter").contains("arn:aws:iam::111122223333:root"));
        assert!(!of("LookAfter").contains("crypt") && !of("LookAfter").contains("kms:*"));
        assert!(of("BackUp").contains("role/hosts") && !of("BackUp").contains("Decrypt"));
        assert!(of("Restore").contains("role/ci") && of("Restore").contains("Decrypt"));
    }

    #[test]
    fn external_changes_are_drift() {
        assert_eq!(key().drift(&observed()), [""; 0]);
        // KMS returns a one-element list as a scalar.
        let one = observed().policy.replace(
            "[\"arn:aws:iam::111122223333:role/ci\"]",
            "\"arn:aws:iam::111122223333:role/ci\"",
        );
        assert_ne!(one, observed().policy);
        assert_eq!(key().drift(&ObservedKey { policy: one, ..observed() }), [""; 0]);
        let changed = ObservedKey {
            state: "PendingDeletion".to_owned(),
            policy: observed().policy.replace("role/ci", "role/everybody"),
            rotation_days: None,
            ..observed()
        };
        assert_eq!(key().drift(&changed).len(), 3);
    }

    #[test]
    fn a_repeated_principal_is_not_drift() {
        let mut repeating = key();
        repeating.decrypters.extend(key().decrypters);
        assert_eq!(repeating.drift(&observed()), [""; 0]);
    }
}
