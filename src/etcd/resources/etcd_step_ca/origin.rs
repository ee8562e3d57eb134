//! The attributes that put a CA under a parent CA or import an existing one.

use host::proto::CaImport;
use model::{Attribute, Problems, Type, Value};
use planner::{
    etcd_step_ca::{Desired, Import, OriginConfig, View, check_period, check_usable},
    text::normalize_pem,
};
use runtime::{config::attributes::certificate_domain, values::text};

use crate::x509::ca_certificate;

pub(super) fn attributes() -> [Attribute; 8] {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    [
        text(
            "parent_root",
            "PEM-encoded root certificate of the [company CA](../guides/company-pki.md) that is \
             to certify this CA. It is used to validate `signed_chain`; members do not trust it. \
             It cannot be added to a CA that has generated a root of its own.",
        ),
        text(
            "signed_chain",
            "The PEM-encoded certificate that the company CA issued for `intermediate_csr`, \
             followed by any CAs between it and `parent_root`. Set it after the creation, and \
             change it to renew the intermediate. Changing it restarts step-ca, but no member.",
        ),
        text(
            "import_certificate",
            "PEM-encoded certificate of an [existing CA](../guides/company-pki.md) to sign with, \
             either a root or an intermediate. Requires `import_key`. It is used only by the \
             creation, and can be removed afterwards but not changed.",
        ),
        text(
            "import_key",
            "The unencrypted RSA or EC private key of `import_certificate`, PEM-encoded. It is \
             sent to the active node during the creation, and is never stored in the state or \
             the plan.",
        )
        .sensitive()
        .write_only(),
        text(
            "import_certificate_file",
            "Like `import_certificate`, as a path on the active node. Requires `import_key_file`.",
        ),
        text(
            "import_key_file",
            "Like `import_key`, as a path on the active node. The file is copied, and stays in \
             place.",
        ),
        certificate_domain(),
        Attribute::computed(
            "intermediate_csr",
            Type::String,
            "PEM-encoded certificate signing request for the CA's signing key, to be signed by \
             the company CA. Null unless the CA was created with `parent_root` or imported.",
        ),
    ]
}

/// Parses the attributes, which must be known.
pub(super) fn read(values: &Value, problems: &mut Problems) -> OriginConfig {
    let issuers = ["signed_chain", "parent_root"].map(|name| text(values, name));
    let issuers = issuers.map(|text| normalize_pem(&text.unwrap_or_default()));
    let mut parse = |name: &str| {
        let found = ca_certificate::parse(&text(values, name)?, &issuers.join("\n"));
        let found = found.filter(|found| name != "parent_root" || found.len() == 1);
        if found.is_none() {
            let expected = match name {
                "parent_root" => "exactly one PEM-encoded certificate",
                _ => "PEM-encoded certificates",
            };
            let detail = format!("{name} must contain {expected}, and no private key.");
            problems.error(&[name], "Invalid certificate", detail);
        }
        found
    };
    OriginConfig {
        parent_root: parse("parent_root").and_then(|found| found.into_iter().next()),
        signed_chain: parse("signed_chain").unwrap_or_default(),
        import_certificate: parse("import_certificate").and_then(|found| found.into_iter().next()),
        import_certificate_file: text(values, "import_certificate_file"),
        import_key_file: text(values, "import_key_file"),
    }
}

/// Checks the parts of an import that the planner cannot read: the write-only key, and the content
/// of the certificate's file.
pub(super) fn check_import(view: &View, config: &Value) -> Problems {
    let mut problems = Problems::default();
    let key = config.get("import_key");
    match &view.desired.origin.import {
        Some(Import::Inline(certificate)) => {
            let public_key = key.as_str().and_then(ca_certificate::public_key);
            if !key.is_unknown() && public_key.as_ref() != Some(&certificate.public_key) {
                problems.error(
                    &["import_key"],
                    "import_key is not the key of import_certificate",
                    "Set it to the certificate's unencrypted private key in PEM: RSA with at \
                     least 2048 bits, or EC on P-256, P-384 or P-521. Nothing was changed.",
                );
            }
        }
        _ if key.as_str().is_some() => {
            problems.error(
                &["import_key"],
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
                check_usable("import_certificate_file", &found, &mut problems);
                found.check_names(
                    "import_certificate_file",
                    &view.desired.dns_names(),
                    &mut problems,
                );
                check_period("import_certificate_file", &found, now_ms, &mut problems);
            }
        }
        None => {}
    }
    problems
}

/// What the helper is to import. `None` once the CA exists, so that the key is sent only once.
pub(super) fn import(desired: &Desired, config: &Value) -> Option<CaImport> {
    let import = desired.origin.import.as_ref();
    Some(
        match import.filter(|_| desired.root_fingerprint.is_none())? {
            Import::Inline(certificate) => CaImport {
                certificate_pem: certificate.pem.clone(),
                key_pem: normalize_pem(&text(config, "import_key").unwrap_or_default()),
                ..CaImport::default()
            },
            Import::Files { certificate, key } => CaImport {
                certificate_path: certificate.clone(),
                key_path: key.clone(),
                ..CaImport::default()
            },
        },
    )
}
