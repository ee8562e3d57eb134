//! The attributes that put a CA under a parent CA or import an existing one.

use host::proto::CaImport;
use model::{Attr, AttributeName, Diagnostics};
use planner::{
    etcd_step_ca::{Certificates, Config, Desired, Import, View, check_period, check_usable},
    text::normalize_pem,
};

use crate::x509::ca_certificate;

/// Parses the certificates, which must be known.
pub(super) fn parse(config: &Config, diagnostics: &mut Diagnostics) -> Certificates {
    let issuers =
        [&config.signed_chain, &config.parent_root].map(|pem| normalize_pem(&pem.or_default()));
    let mut parse = |name: AttributeName, pem: &Attr<String>| {
        let found = ca_certificate::parse(pem.known()?, &issuers.join("\n"));
        let found = found.filter(|found| name != Config::PARENT_ROOT || found.len() == 1);
        if found.is_none() {
            let expected = match name {
                Config::PARENT_ROOT => "exactly one PEM-encoded certificate",
                _ => "PEM-encoded certificates",
            };
            let detail = format!("{name} must contain {expected}, and no private key.");
            diagnostics.error(name, "Invalid certificate", detail);
        }
        found
    };
    Certificates {
        parent_root: parse(Config::PARENT_ROOT, &config.parent_root)
            .and_then(|found| found.into_iter().next()),
        signed_chain: parse(Config::SIGNED_CHAIN, &config.signed_chain).unwrap_or_default(),
        import_certificate: parse(Config::IMPORT_CERTIFICATE, &config.import_certificate)
            .and_then(|found| found.into_iter().next()),
    }
}

/// Checks the parts of an import that the planner cannot read: the write-only key, and the content
/// of the certificate's file.
pub(super) fn check_import(view: &View, config: &Config) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    let key = &config.import_key;
    match &view.desired.origin.import {
        Some(Import::Inline(certificate)) => {
            let public_key = key.as_deref().and_then(ca_certificate::public_key);
            if !key.is_unknown() && public_key.as_ref() != Some(&certificate.public_key) {
                diagnostics.error(
                    Config::IMPORT_KEY,
                    "import_key is not the key of import_certificate",
                    "Set it to the certificate's unencrypted private key in PEM: RSA with at \
                     least 2048 bits, or EC on P-256, P-384 or P-521. Nothing was changed.",
                );
            }
        }
        _ if key.as_deref().is_some() => {
            diagnostics.error(
                Config::IMPORT_KEY,
                "import_key requires import_certificate",
                "Set import_certificate to the key's certificate, or remove import_key.",
            );
        }
        Some(Import::Files { certificate, .. }) => {
            let host = view.observed.host(&view.desired.active);
            let found = host.and_then(|host| {
                let content = host.files.get(certificate)?.content.as_deref()?;
                Some((ca_certificate::parse(content, "")?.remove(0), host.now_ms))
            });
            if let Some((found, now_ms)) = found {
                check_usable(Config::IMPORT_CERTIFICATE_FILE, &found, &mut diagnostics);
                found.check_names(
                    Config::IMPORT_CERTIFICATE_FILE,
                    &view.desired.dns_names(),
                    &mut diagnostics,
                );
                check_period(Config::IMPORT_CERTIFICATE_FILE, &found, now_ms, &mut diagnostics);
            }
        }
        None => {}
    }
    diagnostics
}

/// What the helper is to import. `None` once the CA exists, so that the key is sent only once.
pub(super) fn import(desired: &Desired, config: &Config) -> Option<CaImport> {
    if desired.root_fingerprint.is_some() {
        return None;
    }
    Some(match desired.origin.import.as_ref()? {
        Import::Inline(certificate) => CaImport {
            certificate_pem: certificate.pem.clone(),
            key_pem: normalize_pem(&config.import_key.or_default()),
            ..CaImport::default()
        },
        Import::Files { certificate, key } => CaImport {
            certificate_path: certificate.clone(),
            key_path: key.clone(),
            ..CaImport::default()
        },
    })
}
