//! Validates the storage settings that the planner cannot parse.

use model::Diagnostics;
use planner::backup::{Keys, S3Place, Storage};
use runtime::diagnostics;

/// Validates the recipients and the CA certificate.
pub(crate) fn check(storage: &Storage) -> Diagnostics {
    let mut diagnostics = check_ca_certificate(&storage.s3.or_default().place);
    let recipients = storage.keys.recipients();
    if !recipients.is_empty()
        && let Err(error) = store::check_recipients(&recipients)
    {
        let why = diagnostics::sentence(&error.to_string());
        diagnostics.error(Keys::RECIPIENTS, "Invalid age recipient", why);
    }
    diagnostics
}

/// Validates `s3.ca_certificate`, also for an endpoint without TLS.
pub(crate) fn check_ca_certificate(s3: &S3Place) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    if let Some(pem) = s3.ca_certificate.known()
        && let Err(why) = trust::roots(pem)
    {
        let place = Storage::S3.member(S3Place::CA_CERTIFICATE);
        diagnostics
            .error(place, "Invalid CA certificate", diagnostics::sentence(&why.to_string()))
            .hint("Pass the content of the file, as in file(\"ca.pem\").");
    }
    diagnostics
}
