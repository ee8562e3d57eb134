//! The `passphrase` block. Its value is write-only, so a state shows only that the block is present.

use model::{Attribute, Block, NestedBlock, Nesting, Problems, Type, Value};
use planner::backup::Encryption;
use runtime::{diagnostics::sentence, values::text};

pub(crate) const NAME: &str = "passphrase";

pub(crate) fn block() -> NestedBlock {
    let value = Attribute::optional(
        "value",
        Type::String,
        "The passphrase, at least 16 characters long. It is needed whenever this resource changes.",
    );
    NestedBlock {
        name: NAME,
        nesting: Nesting::Single,
        block: Block {
            description: "Encrypts backups with a passphrase instead of `recipients` or \
                 `kms_key_id`. The passphrase protects a generated key that is stored in each \
                 backup's `.json` manifest, so keep the manifest with the backup. No host receives \
                 the passphrase, except one that runs restore tests."
                .to_owned(),
            attributes: vec![value.write_only()],
            blocks: Vec::new(),
        },
    }
}

/// The passphrase of a configuration.
pub(crate) fn read(config: &Value) -> Option<String> {
    text(config.get(NAME), "value")
}

/// Validates the passphrase of a configuration, if it is known.
pub(crate) fn check(config: &Value) -> Problems {
    let (mut problems, block) = (Problems::default(), config.get(NAME));
    if block.is_null() || !block.is_wholly_known() {
        return problems;
    }
    let cause = match read(config).map(|passphrase| store::check_passphrase(&passphrase)) {
        Some(Ok(())) => return problems,
        Some(Err(error)) => sentence(&error.to_string()),
        None => "passphrase.value is not set. An ephemeral variable needs a value in every plan \
                 and apply."
            .to_owned(),
    };
    let detail = format!("{cause} Nothing was changed.");
    problems.error(&[NAME, "value"], "Invalid passphrase", detail);
    problems
}

/// Generates the key that passphrase encryption needs. Any other encryption is left unchanged.
pub(crate) async fn generate_key(
    encryption: &mut Encryption,
    config: &Value,
) -> Result<(), store::Error> {
    if let Encryption::Passphrase(key) = encryption {
        *key = Some(store::protect_key(read(config).unwrap_or_default()).await?);
    }
    Ok(())
}
