//! A KMS key for backups: its permissions, and what is not as it should be.

use serde_json::{Value, json};

use crate::problem::Problems;

/// What an account may do with its key: look after it, and read no backup.
const CARE: [&str; 15] = [
    // No grants: they would open backups without a trace in the policy.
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

/// Days within which KMS can give back a key that is deleted (its API reference, `ScheduleKeyDeletion`).
const WINDOW: std::ops::RangeInclusive<i64> = 7..=30;
/// Days between two rotations (`EnableKeyRotation`).
const ROTATION: std::ops::RangeInclusive<i64> = 90..=2560;

/// A key as it should be.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackupKey {
    /// Its name, without `alias/`.
    pub alias: String,
    /// ARNs of the backup writers.
    pub encrypters: Vec<String>,
    /// ARNs of the backup readers.
    pub decrypters: Vec<String>,
    /// Days between two rotations.
    pub rotation_days: i64,
    /// Days within which a deletion can be taken back.
    pub deletion_days: i64,
}

/// A key as its service has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeenKey {
    /// Its ARN.
    pub arn: String,
    /// `Enabled`, or in which way it cannot be used.
    pub state: String,
    /// Its policy, as JSON.
    pub policy: String,
    /// Days between two rotations; none if there is none.
    pub rotation_days: Option<i64>,
}

impl BackupKey {
    /// Collects what is wrong with it.
    pub fn check(&self, problems: &mut Problems) {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/_-".contains(&byte);
        let is_reserved = self.alias.starts_with("aws/") || self.alias.starts_with("alias/");
        let alias = &self.alias;
        if alias.is_empty() || alias.len() > 250 || !alias.bytes().all(plain) || is_reserved {
            let detail = "Choose 1 to 250 letters, digits, hyphens, underscores and slashes, without \"alias/\" in front.";
            problems.error(&["alias"], "Invalid alias", detail);
        }
        if self.decrypters.is_empty() {
            let detail = "Name the principals that restore, such as your CI role: no other principal can decrypt with this key, not even \
                          an administrator of the account.";
            problems.error(
                &["decrypters"],
                "No principal could decrypt the backups",
                detail,
            );
        }
        for (attribute, arns) in [
            ("encrypters", &self.encrypters),
            ("decrypters", &self.decrypters),
        ] {
            for arn in arns.iter().filter(|arn| !arn.starts_with("arn:")) {
                let detail = format!(
                    "\"{arn}\" is no ARN of a role or user, such as arn:aws:iam::111122223333:role/etcd."
                );
                problems.error(&[attribute], "Not an ARN", detail);
            }
        }
        let limits = [
            ("rotation_days", self.rotation_days, ROTATION),
            ("deletion_days", self.deletion_days, WINDOW),
        ];
        for (attribute, days, allowed) in limits {
            if !allowed.contains(&days) {
                let (least, most) = (allowed.start(), allowed.end());
                let detail = format!("KMS takes {least} to {most}.");
                problems.error(&[attribute], "Invalid number of days", detail);
            }
        }
    }

    /// Its policy, for the account that the key is in.
    pub fn policy(&self, key_arn: &str) -> Value {
        // arn:PARTITION:kms:REGION:ACCOUNT:key/ID
        let parts: Vec<&str> = key_arn.split(':').collect();
        let part = |index: usize| parts.get(index).copied().unwrap_or_default();
        let account = format!("arn:{}:iam::{}:root", part(1), part(4));
        let allow = |name: &str, who: &[String], actions: &[&str]| {
            json!({
                "Sid": name,
                "Effect": "Allow",
                "Principal": { "AWS": who },
                "Action": actions,
                "Resource": "*",
            })
        };
        let mut statements = vec![allow("LookAfter", &[account], &CARE)];
        if !self.encrypters.is_empty() {
            let actions = ["kms:Encrypt", "kms:DescribeKey"];
            statements.push(allow("BackUp", &self.encrypters, &actions));
        }
        let actions = ["kms:Decrypt", "kms:DescribeKey"];
        statements.push(allow("Restore", &self.decrypters, &actions));
        json!({ "Version": "2012-10-17", "Statement": statements })
    }

    /// What is not as it should be, in sentences.
    pub fn drift(&self, seen: &SeenKey) -> Vec<String> {
        let mut drift = Vec::new();
        match seen.state.as_str() {
            "Enabled" => {}
            "PendingDeletion" => {
                drift.push(
                    "the key will be deleted, and every backup that it guards with it".to_owned(),
                );
            }
            state => drift.push(format!("the key cannot be used: its state is {state}")),
        }
        let found: Option<Value> = serde_json::from_str(&seen.policy).ok();
        if found.map(sorted) != Some(sorted(self.policy(&seen.arn))) {
            drift.push("the key policy differs from the configured one".to_owned());
        }
        match seen.rotation_days {
            None => drift.push("the key is never rotated".to_owned()),
            Some(days) if days != self.rotation_days => {
                drift.push(format!("the key is rotated every {days} days"));
            }
            Some(_) => {}
        }
        drift
    }
}

/// A policy in one form: KMS gives lists of one back as the one, and in any order.
fn sorted(value: Value) -> Value {
    match value {
        Value::Array(items) => {
            let mut items: Vec<Value> = items.into_iter().map(sorted).collect();
            items.sort_by_key(ToString::to_string);
            match items.as_mut_slice() {
                [only] => only.take(),
                _ => Value::Array(items),
            }
        }
        Value::Object(members) => {
            let members = members.into_iter();
            Value::Object(members.map(|(name, value)| (name, sorted(value))).collect())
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
        }
    }

    fn seen() -> SeenKey {
        SeenKey {
            arn: ARN.to_owned(),
            state: "Enabled".to_owned(),
            policy: key().policy(ARN).to_string(),
            rotation_days: Some(365),
        }
    }

    #[test]
    fn hosts_cannot_decrypt_and_the_account_can_read_nothing() {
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
    fn what_somebody_changed_is_drift() {
        assert_eq!(key().drift(&seen()), [""; 0]);
        // As KMS gives it back.
        let one = seen().policy.replace(
            "[\"arn:aws:iam::111122223333:role/ci\"]",
            "\"arn:aws:iam::111122223333:role/ci\"",
        );
        assert_ne!(one, seen().policy);
        assert_eq!(
            key().drift(&SeenKey {
                policy: one,
                ..seen()
            }),
            [""; 0]
        );
        let changed = SeenKey {
            state: "PendingDeletion".to_owned(),
            policy: seen().policy.replace("role/ci", "role/everybody"),
            rotation_days: None,
            ..seen()
        };
        assert_eq!(key().drift(&changed).len(), 3);
    }

    #[test]
    fn a_key_that_nobody_can_use_is_refused() {
        let told = |change: fn(&mut BackupKey)| {
            let (mut key, mut problems) = (key(), Problems::default());
            change(&mut key);
            key.check(&mut problems);
            let summaries = problems.0.into_iter().map(|problem| problem.summary);
            summaries.collect::<Vec<_>>().join(", ")
        };
        assert_eq!(told(|_| {}), "");
        assert_eq!(
            told(|key| key.decrypters.clear()),
            "No principal could decrypt the backups"
        );
        assert_eq!(told(|key| key.encrypters[0].clear()), "Not an ARN");
        assert_eq!(told(|key| key.deletion_days = 1), "Invalid number of days");
        assert_eq!(
            told(|key| key.alias = "alias/a".to_owned()),
            "Invalid alias"
        );
    }
}
