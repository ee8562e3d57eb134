//! Secrets as they arrive from `file()`, a command or a variable: with a final line break.

use model::{Diagnostics, Path};

/// Warns about a password that ends in a line break. It is used as given, because its receiver may
/// accept that, and existing clients may depend on it.
pub fn check_password(place: impl Into<Path>, password: &str, diagnostics: &mut Diagnostics) {
    if password.ends_with(['\n', '\r']) {
        let place = place.into();
        diagnostics
            .warning(
                place.clone(),
                format!("The password in {place} ends with a line break"),
                "The line break is part of the password, so it differs from the one that a user \
                 would type.",
            )
            .hint("If that is unintended, remove it, as in chomp(file(\"password.txt\")).");
    }
}
