//! The `passphrase` block. Its value is write-only, so a state shows only that the block is
//! present.

use model::{Problems, field::Field as _};
use planner::backup::{Encryption, Passphrase, Storage};
use runtime::diagnostics::sentence;

/// Validates the passphrase of a configuration, if it is known.
pub(crate) fn check(config: &Storage) -> Problems {
    let (mut problems, block) = (Problems::default(), &config.passphrase);
    if block.is_null() || !block.is_wholly_known() {
        return problems;
    }
    let cause = match config.passphrase().map(|passphrase| store::check_passphrase(&passphrase)) {
        Some(Ok(())) => return problems,
        Some(Err(error)) => sentence(&error.to_string()),
        None => "passphrase.value is not set. An ephemeral variable needs a value in every plan \
                 and apply."
            .to_owned(),
    };
    let detail = format!("{cause} Nothing was changed.");
    problems.error(Storage::PASSPHRASE.member(Passphrase::VALUE), "Invalid passphrase", detail);
    problems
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
