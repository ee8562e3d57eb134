//! Checks of a CA's origin that need its state or its hosts.

use model::Diagnostics;

use super::{
    config::Config,
    desired::Desired,
    origin::{Import, check_period, check_same_ca},
};
use crate::{lifecycle::on_hosts::View, observation::facts::Fact};

/// What the provider adds to the facts when it plans a change.
#[derive(Clone, Debug, Default)]
pub struct Answers {
    /// The controller's time. The facts of a refresh keep the time at which they last changed.
    pub now_ms: Option<i64>,
}

/// step-ca does not start if it may not certify its own names.
pub(super) fn check_names(view: &View<Desired>, diagnostics: &mut Diagnostics) {
    for (attribute, certificate) in view.desired.origin.certificates() {
        certificate.check_names(attribute, &view.desired.dns_names(), diagnostics);
    }
}

/// Checks what a creation would import, and that it has no chain yet.
pub(super) fn check_creation(view: &View<Desired>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let origin = &view.desired.origin;
    if origin.intermediate().is_some() {
        diagnostics.error(
            Config::SIGNED_CHAIN,
            "signed_chain cannot be set when the CA is created",
            "Apply without signed_chain, have intermediate_csr signed, and then set it. Nothing \
             was changed.",
        );
    }
    let Some(host) = view.observed.host(&desired.active) else {
        return;
    };
    match &origin.import {
        Some(Import::Inline(certificate)) => {
            check_period(Config::IMPORT_CERTIFICATE, certificate, host.now_ms, diagnostics);
        }
        Some(Import::Files { certificate, key }) => {
            let fact = host.certificates.get(certificate);
            let (attribute, why) = match fact.filter(|fact| fact.present && fact.error.is_empty()) {
                None => (
                    Config::IMPORT_CERTIFICATE_FILE,
                    format!("{certificate} is not a regular file with a PEM certificate"),
                ),
                Some(fact) if !fact.key_matches => (
                    Config::IMPORT_KEY_FILE,
                    format!(
                        "{key} is not a regular file with the unencrypted key of {certificate}"
                    ),
                ),
                Some(_) => return,
            };
            diagnostics.error(
                attribute,
                format!("Cannot import the CA on {}", desired.label(&desired.active)),
                format!("{why}. Nothing was changed."),
            );
        }
        None => {}
    }
}

/// Rejects a change of the CA's key, and a chain that does not fit the CA.
pub(super) fn check_change(view: &View<Desired>, diagnostics: &mut Diagnostics) {
    let Some(before) = &view.before else { return };
    let origin = &view.desired.origin;
    let hosts = || view.observed.hosts.values().filter_map(Fact::known);
    let cas = || hosts().filter_map(|host| host.ca.as_ref());
    let is_own_anchor =
        !before.origin.identity().is_empty() || cas().any(|ca| !ca.request_pem.is_empty());
    let attribute = match &origin.import {
        Some(Import::Inline(_)) if origin.import != before.origin.import => {
            Some(Config::IMPORT_CERTIFICATE)
        }
        Some(Import::Files { .. }) if origin.import != before.origin.import => {
            Some(Config::IMPORT_CERTIFICATE_FILE)
        }
        _ if origin.parent_root.is_some() && !is_own_anchor => Some(Config::PARENT_ROOT),
        _ => None,
    };
    if let Some(attribute) = attribute {
        diagnostics
            .error(
                attribute,
                format!("{attribute} applies only to a new CA"),
                "It would replace the root that the members trust. Nothing was changed.",
            )
            .hint("Create a second CA with this attribute, and rotate the clusters to it.");
        return;
    }
    let Some(signed) = origin.intermediate() else {
        return;
    };
    if let Some(root) = &view.desired.root {
        check_same_ca(signed, root, diagnostics);
    }
    // An installed chain that has expired must not block other changes.
    let is_installed = cas().any(|ca| ca.intermediate_fingerprint == signed.fingerprint);
    if !is_installed && let Some(now_ms) = view.answers.now_ms {
        for certificate in origin.chain.iter().chain(&origin.parent_root) {
            check_period(Config::SIGNED_CHAIN, certificate, now_ms, diagnostics);
        }
    }
}
