//! Where a CA's key comes from and who certifies it: the CA itself, a parent CA, or an import.

use model::{AttributeName, Diagnostics};

use super::config::Config;
use crate::{
    pki::{certificate::Certificate, name_constraints::Subtree},
    timestamp::rfc3339,
};

/// The attributes that contain certificates, parsed but not yet validated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Certificates {
    pub parent_root: Option<Certificate>,
    pub signed_chain: Vec<Certificate>,
    pub import_certificate: Option<Certificate>,
}

/// An existing CA that the creation imports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Import {
    /// The key is write-only, so only the provider has it.
    Inline(Box<Certificate>),
    /// Paths on the active node.
    Files { certificate: String, key: String },
}

/// The validated origin. By default, the CA generates a root and an intermediate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    /// The root of the CA that certifies this one. Members never trust it.
    pub parent_root: Option<Certificate>,
    /// The signed intermediate, followed by its issuers below the parent's root.
    pub chain: Vec<Certificate>,
    /// Used only by the creation.
    pub import: Option<Import>,
}

impl Origin {
    /// Validates everything that needs neither a host nor a clock.
    pub(super) fn read(
        config: &Config,
        certificates: &Certificates,
        diagnostics: &mut Diagnostics,
    ) -> Self {
        let root = certificates.parent_root.as_ref();
        let mut chain = certificates.signed_chain.clone();
        // Many CAs append their root.
        if chain.len() > 1 {
            chain.pop_if(|last| root.is_some_and(|root| root.fingerprint == last.fingerprint));
        }
        match root {
            Some(root) => check_chain(&chain, root, diagnostics),
            None if chain.is_empty() || config.parent_root.is_unknown() => {}
            None => {
                diagnostics.error(
                    Config::SIGNED_CHAIN,
                    "signed_chain requires parent_root",
                    "Set parent_root to the root certificate that the chain leads to.",
                );
            }
        }
        Self {
            parent_root: root.cloned(),
            chain,
            import: read_import(config, certificates, diagnostics),
        }
    }

    /// The certificate that step-ca is to sign with, if the parent CA has issued it.
    pub fn intermediate(&self) -> Option<&Certificate> {
        self.chain.first()
    }

    /// The configured certificates above those that the CA signs, each with its attribute.
    pub fn certificates(&self) -> impl Iterator<Item = (AttributeName, &Certificate)> {
        let imported = match &self.import {
            Some(Import::Inline(certificate)) if self.chain.is_empty() => {
                Some((Config::IMPORT_CERTIFICATE, &**certificate))
            }
            _ => None,
        };
        let chain = self.chain.iter().map(|certificate| (Config::SIGNED_CHAIN, certificate));
        chain.chain(self.parent_root.iter().map(|root| (Config::PARENT_ROOT, root))).chain(imported)
    }

    /// What distinguishes a creation with this origin from others. Empty for the default.
    pub(super) fn identity(&self) -> String {
        match &self.import {
            Some(Import::Inline(certificate)) => format!(" import {}", certificate.fingerprint),
            Some(Import::Files { certificate, key }) => format!(" import {certificate} {key}"),
            None if self.parent_root.is_some() => " parent".to_owned(),
            None => String::new(),
        }
    }
}

fn read_import(
    config: &Config,
    certificates: &Certificates,
    diagnostics: &mut Diagnostics,
) -> Option<Import> {
    let files = (config.import_certificate_file.known(), config.import_key_file.known());
    match (&certificates.import_certificate, files) {
        (None, (None, None)) => None,
        (Some(certificate), (None, None)) => {
            check_usable(Config::IMPORT_CERTIFICATE, certificate, diagnostics);
            Some(Import::Inline(Box::new(certificate.clone())))
        }
        (None, (Some(certificate), Some(key))) => {
            for (attribute, path) in
                [(Config::IMPORT_CERTIFICATE_FILE, certificate), (Config::IMPORT_KEY_FILE, key)]
            {
                let mut parts = path.split('/').skip(1);
                if !path.starts_with('/') || parts.any(|part| matches!(part, "" | "." | "..")) {
                    let detail = format!("\"{path}\" is not a normalized absolute path.");
                    diagnostics.error(attribute, "Invalid path", detail);
                }
            }
            Some(Import::Files { certificate: certificate.clone(), key: key.clone() })
        }
        _ if config.import_certificate_file.is_unknown() || config.import_key_file.is_unknown() => {
            None
        }
        (_, (certificate, _)) => {
            let attribute = match certificate {
                Some(_) => Config::IMPORT_CERTIFICATE_FILE,
                None => Config::IMPORT_KEY_FILE,
            };
            diagnostics.error(
                attribute,
                "Incomplete or conflicting import",
                "Set either import_certificate and import_key, or import_certificate_file and \
                 import_key_file.",
            );
            None
        }
    }
}

/// Checks that a certificate can stand above the certificates of members and clients.
pub fn check_usable(
    attribute: AttributeName,
    certificate: &Certificate,
    diagnostics: &mut Diagnostics,
) {
    let detail = if !certificate.is_ca {
        "It needs the basic constraint CA:TRUE and, if it has a key usage, keyCertSign."
    } else if certificate.name_constraints.permitted.contains(&Subtree::Subject) {
        "Its name constraints require a distinguished name, but the subjects of members have only \
         a common name."
    } else if !certificate.allows_mutual_tls {
        "Its extended key usage must include serverAuth and clientAuth, or be absent."
    } else {
        return;
    };
    let summary = format!("{} cannot be a CA for etcd", certificate.subject);
    diagnostics.error(attribute, summary, detail);
}

/// Checks that a certificate is valid at `now_ms`.
pub fn check_period(
    attribute: AttributeName,
    certificate: &Certificate,
    now_ms: i64,
    diagnostics: &mut Diagnostics,
) {
    if !(certificate.not_before_ms..certificate.not_after_ms).contains(&now_ms) {
        diagnostics.error(
            attribute,
            format!("{} is not currently valid", certificate.subject),
            format!(
                "It is valid from {} to {}. Get a current certificate, or correct the clock. \
                 Nothing was changed.",
                rfc3339(certificate.not_before_ms),
                rfc3339(certificate.not_after_ms)
            ),
        );
    }
}

fn check_chain(chain: &[Certificate], root: &Certificate, diagnostics: &mut Diagnostics) {
    check_usable(Config::PARENT_ROOT, root, diagnostics);
    let issuers = chain.iter().skip(1).chain([root]);
    for ((certificate, issuer), below) in chain.iter().zip(issuers).zip(1_u32..) {
        check_usable(Config::SIGNED_CHAIN, certificate, diagnostics);
        if !certificate.signers.contains(&issuer.fingerprint) {
            diagnostics.error(
                Config::SIGNED_CHAIN,
                "signed_chain does not lead to parent_root",
                format!(
                    "{} is not signed by {}, or its signature algorithm is not supported. List \
                     the signed intermediate first, followed by each CA between it and the root.",
                    certificate.subject, issuer.subject
                ),
            );
        } else if let Some(length) = issuer.path_length.filter(|length| *length < below) {
            diagnostics.error(
                Config::SIGNED_CHAIN,
                format!("{} may not certify this CA", issuer.subject),
                format!(
                    "Its path length constraint is {length}, but this chain needs {below}. Have \
                     the request signed by a CA closer to the root."
                ),
            );
        }
    }
}

/// Checks that the signed intermediate can stand in for `root`, the CA's own trust anchor.
pub(super) fn check_same_ca(
    signed: &Certificate,
    root: &Certificate,
    diagnostics: &mut Diagnostics,
) {
    let key_ids = signed.key_id.as_ref().zip(root.key_id.as_ref());
    let why = if signed.public_key != root.public_key {
        "It certifies a different key. Have intermediate_csr signed.".to_owned()
    } else if signed.raw_subject != root.raw_subject {
        format!(
            "Its subject is {}. Have the request signed again with the subject {}, unchanged and \
             in the same encoding.",
            signed.subject, root.subject
        )
    } else if let Some((_, own)) = key_ids.filter(|(signed, own)| signed != own) {
        format!(
            "Its subject key identifier differs, so OpenSSL clients would reject the members. \
             Have the request signed again with the identifier {own}."
        )
    } else {
        return;
    };
    diagnostics.error(
        Config::SIGNED_CHAIN,
        "The first certificate of signed_chain is not for this CA",
        format!("{why} Nothing was changed."),
    );
}

#[cfg(test)]
mod tests;
