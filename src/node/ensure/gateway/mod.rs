//! The files of the HTTP gateway, whose content is derived on the host.

mod anchor;
mod identity;

use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    proto::{File, GatewayTrust, Item, item::Item as Desired},
};

/// Expands a [`GatewayTrust`] item into two files. Any other item is returned unchanged.
pub(super) fn expand(root: &Root, item: &Item) -> Result<Vec<Item>, Failed> {
    let Some(Desired::GatewayTrust(trust)) = &item.item else {
        return Ok(vec![item.clone()]);
    };
    let item = |file| Item { item: Some(Desired::File(file)) };
    Ok(files(root, trust)?.map(item).into())
}

/// The key comes last: if a run is killed before a new key is written, the next one finds it
/// missing and writes both.
fn files(root: &Root, trust: &GatewayTrust) -> Result<[File; 2], Failed> {
    let place = root.checked_path(&trust.roots_path)?;
    let roots = bounded::read(&place).map_err(|error| Failed::io("reading", &place, &error))?;
    let anchors = anchor::constrained(&roots.bytes, &trust.client_name).ok_or_else(|| {
        let path = &trust.roots_path;
        Failed::invalid(
            path,
            format!("{path} must contain only X.509 v3 root certificates for the HTTP gateway"),
        )
        .hint("Use a CA with such a root, or remove `http_gateway`.")
    })?;
    let existing = bounded::text(&root.checked_path(&trust.identity_path)?);
    let identity = identity::identity(&existing.unwrap_or_default())
        .map_err(|error| Failed::internal(&trust.identity_path, error))?;
    Ok([
        File {
            path: trust.anchors_path.clone(),
            user: "root".to_owned(),
            group: "root".to_owned(),
            mode: 0o644,
            content: (anchors + &identity.certificate_pem).into_bytes(),
            ..File::default()
        },
        File {
            path: trust.identity_path.clone(),
            user: trust.user.clone(),
            group: trust.group.clone(),
            mode: 0o400,
            content: (identity.key_pem + &identity.certificate_pem).into_bytes(),
            ..File::default()
        },
    ])
}
