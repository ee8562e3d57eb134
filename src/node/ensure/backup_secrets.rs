//! The secrets file of a backup schedule, in which an apply replaces only some of the secrets.

use formats::backup::{SecretName, Secrets};

use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    proto::{BackupSecrets, File, Item, failure::Kind, item::Item as Desired},
};

/// Expands the item into its file. The parser's errors are not passed on, because they could quote
/// a secret.
pub(super) fn expand(root: &Root, item: &BackupSecrets) -> Result<Vec<Item>, Failed> {
    let path = &item.path;
    let given: Secrets = serde_json::from_slice(&item.given)
        .map_err(|_| Failed::invalid(path, "the secrets in the request cannot be parsed"))?;
    let stored = bounded::read(&root.checked_path(path)?).ok();
    let stored = stored.and_then(|file| serde_json::from_slice(&file.bytes).ok());
    let kept = item.kept.iter().map(|name| SecretName::parse(name));
    let secrets = given.keeping(&stored.unwrap_or_default(), kept).map_err(|name| {
        Failed::new(Kind::NotFound, path, format!("{path} has lost {name} during this apply"))
            .hint("Apply again with the schedule's secrets.")
    })?;
    let file = File {
        path: path.clone(),
        user: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o400,
        content: serde_json::to_vec(&secrets).expect("secrets serialize to JSON"),
        ..File::default()
    };
    Ok(vec![Item { item: Some(Desired::File(file)) }])
}
