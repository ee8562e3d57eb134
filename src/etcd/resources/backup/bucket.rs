//! Validates the storage settings that the planner cannot parse.

use model::{Problems, Value};
use planner::backup::{Keys, S3Place, Storage};
use runtime::diagnostics;

/// Validates the recipients and the CA certificate.
pub(crate) fn check(storage: &Storage) -> Problems {
    let mut problems = check_ca_certificate(&storage.s3.or_default().place);
    let recipients = storage.keys.recipients.to_vec();
    if !recipients.is_empty()
        && let Err(error) = store::check_recipients(&recipients)
    {
        let why = diagnostics::sentence(&error.to_string());
        problems.error(Keys::RECIPIENTS, "Invalid age recipient", why);
    }
    problems
}

/// Validates `s3.ca_certificate`, also for an endpoint without TLS.
pub(crate) fn check_ca_certificate(s3: &S3Place) -> Problems {
    let mut problems = Problems::default();
    if let Some(pem) = s3.ca_certificate.known()
        && store::web::check_certificates(pem).is_err()
    {
        problems.error(
            Storage::S3.member(S3Place::CA_CERTIFICATE),
            "Invalid CA certificate",
            "ca_certificate contains no PEM-encoded certificate. Pass the content of the file, as \
             in file(\"ca.pem\").",
        );
    }
    problems
}

/// Rejects an incomplete access key in any block, because the SDK would silently fall back to other
/// credentials. Call it only on configurations: plans and states contain no secrets.
pub(crate) fn check_access_keys(config: &Value) -> Problems {
    const KEY_PARTS: [&str; 2] = ["access_key_id", "secret_access_key"];
    let mut problems = Problems::default();
    let Some(attributes) = config.as_map() else {
        return problems;
    };
    for [given, other] in [KEY_PARTS, [KEY_PARTS[1], KEY_PARTS[0]]] {
        if config.get(given).as_str().is_some() && config.get(other).is_null() {
            problems.error(
                &[given],
                "Incomplete access key",
                format!("{given} is set, but {other} is not. Set both or neither."),
            );
        }
    }
    for (name, value) in attributes {
        problems.extend_in(name.as_str(), check_access_keys(value));
    }
    problems
}
