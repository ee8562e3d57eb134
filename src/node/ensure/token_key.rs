//! The key with which a cluster's members sign and verify tokens (ADR 25). It is generated on one
//! host, and encrypted on its way to the others.

use formats::etcd::member::TOKEN_KEY_SUFFIX;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};

use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    proto::{
        File, Item, SealTokenKeyRequest, SealTokenKeyResponse, TokenKey, item::Item as Desired,
    },
    secret::Secret,
    state::ledger::{Ledger, Ownership},
    transit,
};

/// Expands the item into the key file, with a generated or a decrypted key.
pub(super) fn expand(key: &TokenKey) -> Result<Vec<Item>, Failed> {
    let content = if key.sealed.is_empty() {
        let generated = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256);
        let generated = generated.map_err(|error| Failed::internal(&key.path, error))?;
        generated.serialize_pem().into_bytes()
    } else {
        let opened = transit::open(&key.sealed, &key.path, "the token key")?;
        opened.expose().to_vec()
    };
    let file = File {
        path: key.path.clone(),
        user: key.user.clone(),
        group: key.group.clone(),
        mode: 0o400,
        content,
        ..File::default()
    };
    Ok(vec![Item { item: Some(Desired::File(file)) }])
}

/// Encrypts a token key to the recipient that another helper offered.
pub(crate) fn seal(
    root: &Root,
    request: &SealTokenKeyRequest,
) -> Result<SealTokenKeyResponse, Failed> {
    let owner = &request.owner;
    let path = &request.path;
    let is_own = Ledger::load(root)?.ownership(path, owner) == Ownership::Own;
    if !is_own || !path.ends_with(TOKEN_KEY_SUFFIX) {
        let message = format!("{path} is not the token key of {owner}");
        return Err(Failed::invalid(path, message));
    }
    let place = root.checked_path(path)?;
    let key = bounded::read(&place).map_err(|error| Failed::io("reading", &place, &error))?;
    Ok(SealTokenKeyResponse { sealed: transit::seal(&Secret::new(key.bytes), &request.recipient)? })
}
