//! Tells the operator where a missing secret belongs.
//!
//! The provider sees only that an argument is unset. A wrapper that supplies it from a file, such
//! as the Terragrunt tree, names that file in `ETCD_SECRETS_HINT`.

use model::Diagnostic;

/// Adds the wrapper's sentence, if it has set one, to an error about a missing secret.
pub(crate) fn add(mut error: Diagnostic) -> Diagnostic {
    if let Some(hint) = std::env::var("ETCD_SECRETS_HINT").ok().filter(|hint| !hint.is_empty()) {
        error.add_line(&hint);
    }
    error
}
