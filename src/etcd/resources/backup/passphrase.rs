//! The `passphrase` block. Its value is write-only, so a state shows only that the block is
//! present.

use model::Diagnostics;
use planner::backup::{Encryption, Passphrase, Storage};
use runtime::diagnostics::sentence;

/// Validates the passphrase of a configuration, if it is known.
pub(crate) fn check(config: &Storage) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    let Some(Err(error)) =
        config.passphrase().as_deref().filter(|text| !text.is_empty()).map(store::check_passphrase)
    else {
        return diagnostics;
    };
    let detail = format!("{} Nothing was changed.", sentence(&error.to_string()));
    diagnostics.error(Storage::PASSPHRASE.member(Passphrase::VALUE), "Invalid passphrase", detail);
    diagnostics
}

/// Generates the key that passphrase encryption needs. Any other encryption is left unchanged.
pub(crate) async fn generate_key(
    encryption: &mut Encryption,
    config: &Storage,
) -> Result<(), store::Error> {
    if let Encryption::Passphrase(key) = encryption {
        *key = Some(store::protect_key(config.passphrase().unwrap_or_default()).await?);
    }
    Ok(())
}
