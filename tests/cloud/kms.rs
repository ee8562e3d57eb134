//! A mock of AWS KMS, following its API reference.

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::{Value, json};

use crate::http::{Reply, Request};

/// The ID of every key in responses.
pub const KEY: &str =
    "arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab";

/// Each encrypted secret and its context, by the number that serves as its ciphertext, and the one
/// key that a client created.
#[derive(Debug, Default)]
pub(crate) struct Secrets(Vec<(String, Value)>, Option<CreatedKey>);

#[derive(Debug)]
struct CreatedKey {
    alias: String,
    state: &'static str,
    policy: String,
    rotation: Value,
    tags: Vec<Value>,
}

/// An error response in the format of KMS.
pub(crate) fn error(status: u16, code: &str) -> Reply {
    Reply::new(status, json!({ "__type": code }).to_string())
}

/// The access key ID and the region of a request's signature.
pub(crate) fn signer(request: &Request) -> String {
    let header = request.headers.get("authorization");
    let scope = header.and_then(|header| header.split_once("Credential="));
    // KEY/DATE/REGION/kms/aws4_request
    let parts = scope.unwrap_or_default().1.split('/');
    parts.step_by(2).take(2).collect::<Vec<_>>().join(" ")
}

impl Secrets {
    /// Stores a secret as if it had been encrypted without a context.
    pub(crate) fn keep(&mut self, secret: &[u8]) -> Vec<u8> {
        self.0.push((BASE64_STANDARD.encode(secret), Value::Null));
        (self.0.len() - 1).to_string().into_bytes()
    }

    pub(crate) fn answer(&mut self, request: &Request) -> Reply {
        let target = request.headers.get("x-amz-target").map(String::as_str);
        let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
        let context = body["EncryptionContext"].clone();
        let text = |name: &str| body[name].as_str().unwrap_or_default().to_owned();
        let reply = |body: Value| Reply::new(200, body.to_string());
        match target {
            Some("TrentService.Encrypt") => {
                self.0.push((text("Plaintext"), context));
                let sealed = BASE64_STANDARD.encode((self.0.len() - 1).to_string());
                reply(json!({ "CiphertextBlob": sealed, "KeyId": KEY }))
            }
            Some("TrentService.Decrypt") => {
                let number = BASE64_STANDARD.decode(text("CiphertextBlob")).ok();
                let number = number.and_then(|bytes| String::from_utf8(bytes).ok()?.parse().ok());
                let known = number.and_then(|number: usize| self.0.get(number));
                if let Some((secret, _)) = known.filter(|(_, expected)| *expected == context) {
                    reply(json!({ "Plaintext": secret, "KeyId": KEY }))
                } else {
                    error(400, "InvalidCiphertextException")
                }
            }
            Some(target) => {
                let operation = target.trim_prefix("TrentService.");
                let answer = self.manage_key(operation, &body);
                answer.map_or_else(|code| error(400, code), reply)
            }
            None => error(400, "MissingAction"),
        }
    }

    /// The state of the key that a client created.
    fn manage_key(&mut self, operation: &str, body: &Value) -> Result<Value, &'static str> {
        let text = |name: &str| body[name].as_str().unwrap_or_default().to_owned();
        if operation == "CreateKey" {
            self.1 = Some(CreatedKey {
                alias: String::new(),
                state: "Enabled",
                policy: "{}".to_owned(),
                rotation: Value::Null,
                tags: Vec::new(),
            });
        }
        let key = self.1.as_mut().ok_or("NotFoundException")?;
        let id = text("KeyId");
        if id.starts_with("alias/") && id != key.alias {
            return Err("NotFoundException");
        }
        match operation {
            "CreateAlias" => key.alias = text("AliasName"),
            "DeleteAlias" => key.alias.clear(),
            "PutKeyPolicy" => key.policy = text("Policy"),
            "EnableKeyRotation" => key.rotation = body["RotationPeriodInDays"].clone(),
            "EnableKey" => key.state = "Enabled",
            "CancelKeyDeletion" => key.state = "Disabled",
            "ScheduleKeyDeletion" => key.state = "PendingDeletion",
            "CreateKey" | "TagResource" => {
                for tag in body["Tags"].as_array().into_iter().flatten() {
                    key.tags.retain(|other| other["TagKey"] != tag["TagKey"]);
                    key.tags.push(tag.clone());
                }
            }
            "UntagResource" => {
                for name in body["TagKeys"].as_array().into_iter().flatten() {
                    key.tags.retain(|tag| tag["TagKey"] != *name);
                }
            }
            "DescribeKey" | "GetKeyPolicy" | "GetKeyRotationStatus" | "ListResourceTags" => {}
            _ => return Err("UnsupportedOperationException"),
        }
        Ok(json!({
            "KeyId": KEY,
            "KeyMetadata": { "KeyId": KEY, "Arn": KEY, "KeyState": key.state },
            "Policy": key.policy,
            "Tags": key.tags,
            "KeyRotationEnabled": !key.rotation.is_null(),
            "RotationPeriodInDays": key.rotation,
        }))
    }
}
