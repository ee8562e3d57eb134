//! Validates URLs. Earlier releases accepted many that are wrong, so most of these diagnostics are
//! errors only if the value is new.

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
        let detail = format!("{url:?} is not a valid URL: {why}.");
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
    // The user and the query may contain a secret.
    let shown = url.rsplit('@').next().unwrap_or_default();
    let shown =
        shown.split_once('?').map_or_else(|| shown.to_owned(), |(base, _)| format!("{base}?…"));
    diagnostics.error_if_configured(
        place,
        SUMMARY,
        format!("{shown:?} is not a valid URL: {why}."),
    );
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
}
