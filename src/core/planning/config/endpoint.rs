//! Validates URLs.

use formats::{
    endpoint::{Endpoint, InvalidUrl},
    text::trim_value,
};
use model::{Diagnostics, Path};

const SUMMARY: &str = "Invalid URL";

/// Reports an error for a URL that no release has accepted as the endpoint of a service.
pub fn check_form(place: impl Into<Path>, url: &str, diagnostics: &mut Diagnostics) {
    if let Err(why @ (InvalidUrl::Start | InvalidUrl::Whitespace)) =
        Endpoint::parse(trim_value(url))
    {
        let detail = format!("{:?} is not a valid URL: {why}.", without_secrets(url));
        diagnostics.error(place, SUMMARY, detail).hint("Use the form https://minio.example:9000.");
    }
}

/// Reports a URL to which no path can be appended.
pub fn check_base(place: impl Into<Path>, url: &str, diagnostics: &mut Diagnostics) {
    let why = match Endpoint::parse(url) {
        Ok(url) if url.rest.contains(['?', '#']) => "it has a query or a fragment".to_owned(),
        Ok(_) => return,
        Err(why) => why.to_string(),
    };
    let shown = without_secrets(url);
    diagnostics.error_if_configured(
        place,
        SUMMARY,
        format!("{shown:?} is not a valid URL: {why}."),
    );
}

/// The user, the query and the fragment may contain a secret, and each other's delimiters. So only
/// the text after every `@` and before every `?` and `#` is safe to show.
pub fn without_secrets(url: &str) -> String {
    let start = url.rfind('@').map_or(0, |at| at + 1);
    match url.find(['?', '#']) {
        Some(end) => format!("{}…", url.get(start..=end).unwrap_or_default()),
        None => url[start..].to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_is_marked_but_not_shown() {
        let mut diagnostics = Diagnostics::default();
        check_base(Path::NONE, "https://minio.example?token=secret", &mut diagnostics);
        assert_eq!(
            diagnostics.0[0].cause,
            "\"https://minio.example?…\" is not a valid URL: it has a query or a fragment."
        );
    }

    #[test]
    fn the_password_of_a_url_without_a_scheme_is_hidden() {
        let mut diagnostics = Diagnostics::default();
        check_form(Path::NONE, "ops:secret@minio.example", &mut diagnostics);
        assert!(diagnostics.0[0].cause.starts_with("\"minio.example\" is not a valid URL"));
    }

    #[test]
    fn a_secret_is_hidden_whichever_delimiter_it_contains() {
        for url in [
            "https://minio.example?token=secret@secret",
            "https://minio.example#secret",
            "https://minio.example#secret@",
            "https://ops:secret?secret@minio.example",
            "https://ops:secret@secret@minio.example/?secret",
        ] {
            let mut diagnostics = Diagnostics::default();
            check_base(Path::NONE, url, &mut diagnostics);
            assert!(!diagnostics.0[0].cause.contains("secret"), "{}", diagnostics.0[0].cause);
        }
    }
}
