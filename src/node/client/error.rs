//! Classifies the errors of etcd's API.

use super::tls::UNUSABLE;
use crate::{
    failure::{Failed, chain},
    proto::{EtcdQuery, TlsFault, failure::Kind},
};

/// Part of etcd's message for a request that has neither a token nor a certificate.
pub(super) const NO_USER: &str = "user name is empty";

/// Converts a client error, and classifies it as transient or permanent.
pub(crate) fn failed(query: &EtcdQuery, error: &etcd_client::Error) -> Failed {
    // Messages from `api/v3rpc/rpctypes/error.go`. The gRPC codes alone do not identify these
    // errors.
    const TRANSIENT: [&str; 8] = [
        "unhealthy cluster",
        "not ready",
        "no leader",
        "leader changed",
        "in sync with leader",
        "timed out",
        "too many learner",
        "server stopped",
    ];
    let text = error_text(error);
    let is_unanswered = matches!(error, etcd_client::Error::TransportError(_))
        || matches!(error, etcd_client::Error::GRpcStatus(status)
        if matches!(
            status.code(),
            tonic::Code::Unavailable | tonic::Code::DeadlineExceeded | tonic::Code::Cancelled
        ));
    let is_transient = is_unanswered || TRANSIENT.iter().any(|part| text.contains(part));
    let kind = if is_transient { Kind::NotYet } else { Kind::Etcd };
    Failed::new(
        kind,
        &query.endpoint,
        format!("the request to the member at {} failed: {text}", query.endpoint),
    )
    .output(&text)
}

/// etcd's own message if it responded, or else the transport error.
pub(crate) fn error_text(error: &etcd_client::Error) -> String {
    match error {
        etcd_client::Error::GRpcStatus(status) => status.message().to_owned(),
        other => chain(other),
    }
}

/// Whether etcd's RBAC denied the request. A read is denied only after consensus
/// (`EtcdServer.Range`), so a denial still proves quorum.
pub(crate) fn is_denied(error: &etcd_client::Error) -> bool {
    let text = error_text(error);
    ["permission denied", NO_USER, "invalid auth token", "user name not found", "user not found"]
        .iter()
        .any(|part| text.contains(part))
}

/// Whether a lease with the requested ID exists (`ErrGRPCLeaseExist`).
pub(crate) fn is_lease_taken(error: &etcd_client::Error) -> bool {
    error_text(error).contains("lease already exists")
}

/// Which side of a failed connection is at fault. The HTTP clients pass on only the text of an
/// error of rustls.
pub(crate) fn tls_fault(error: &str) -> TlsFault {
    let alert = error.split_once("received fatal alert: ").map_or("", |(_, alert)| alert);
    if alert.contains("Certificate") || alert.contains("UnknownCA") {
        TlsFault::ClientRejected
    } else if error.contains("invalid peer certificate: UnknownIssuer") {
        TlsFault::UnknownIssuer
    } else if error.contains("invalid peer certificate") {
        TlsFault::InvalidServer
    } else if error.contains(UNUSABLE) {
        TlsFault::UnusableFile
    } else {
        TlsFault::None
    }
}

#[cfg(test)]
mod tests {
    use rustls::{AlertDescription, CertificateError, Error};

    use super::*;

    #[test]
    fn recognizes_the_errors_of_rustls() {
        for (error, fault) in [
            (Error::AlertReceived(AlertDescription::BadCertificate), TlsFault::ClientRejected),
            (Error::AlertReceived(AlertDescription::UnknownCA), TlsFault::ClientRejected),
            (Error::AlertReceived(AlertDescription::ProtocolVersion), TlsFault::None),
            (CertificateError::UnknownIssuer.into(), TlsFault::UnknownIssuer),
            (CertificateError::Expired.into(), TlsFault::InvalidServer),
        ] {
            assert_eq!(tls_fault(&error.to_string()), fault, "{error}");
        }
    }
}
