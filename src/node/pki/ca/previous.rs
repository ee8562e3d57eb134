//! Takes over a step-ca that another tool runs (`docs/adr/0026-adopted-ca.md`).
//!
//! Its keys, names and provisioners are copied. Its files and its binary are only read.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use formats::pki::pem;
use rcgen::PublicKeyData as _;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use x509_parser::{certificate::X509Certificate, prelude::FromDer as _};

use super::{
    PREVIOUS, ROOT,
    signing_key::{self, INTERMEDIATE_PAIR, ROOT_PAIR},
};
use crate::{
    failure::Failed,
    files::{atomic, bounded, digest, record, root::Root},
    pki::x509,
    proto::{
        InitialiseCaRequest, Outcome, PreviousCa, RetireCaRequest, control_unit_request::Verb,
        failure::Kind,
    },
    secret::Secret,
    state::ledger::{Ledger, Ownership},
    system::unit,
};

/// systemd's default for a service is 90 s.
const STOP_TIMEOUT: Duration = Duration::from_mins(2);

/// The settings of ca.json that are carried over, or that clients do not notice.
const SETTINGS: [&str; 10] =
    ["root", "crt", "key", "address", "dnsNames", "authority", "logger", "db", "tls", "commonName"];
const AUTHORITY_SETTINGS: [&str; 3] = ["provisioners", "claims", "backdate"];

/// What the new ca.json keeps. step-ca renews a certificate only if it has the provisioner that
/// issued it.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Kept {
    pub(super) dns_names: Vec<String>,
    pub(super) provisioners: Vec<Json>,
    /// The TLS versions and cipher suites; null for step-ca's defaults.
    #[serde(default)]
    pub(super) tls: Json,
    /// How far certificates are backdated; null for step-ca's default.
    #[serde(default)]
    pub(super) backdate: Json,
}

/// A step-ca as its command line and its ca.json describe it.
struct Previous<'a> {
    root: &'a Root,
    settings: Json,
    password_path: Option<String>,
    root_der: Vec<u8>,
}

/// Keys that were checked against their certificates.
struct Keys {
    intermediate_der: Vec<u8>,
    intermediate: Secret,
    /// `None` if it is kept offline, or has a password of its own.
    root: Option<Secret>,
    password: Secret,
}

/// The facts of the step-ca that a unit runs.
pub(crate) fn fact(root: &Root, unit: &str) -> PreviousCa {
    let mut fact = describe(load(root, unit));
    if fact.obstacle.is_empty() {
        fact.obstacle = check_dependents(unit).err().unwrap_or_default();
    }
    fact
}

/// Fails if systemd would stop another unit together with this one.
fn check_dependents(unit: &str) -> Result<(), String> {
    let dependents = unit::dependents(unit).map_err(|failed| failed.to_string())?;
    dependents.into_iter().min().map_or(Ok(()), |(name, directive)| {
        Err(format!(
            "{name} would stop with it. Remove {directive}={unit} from that unit, and run \
             `systemctl daemon-reload`"
        ))
    })
}

fn describe(previous: Result<Previous<'_>, String>) -> PreviousCa {
    let previous = match previous {
        Ok(previous) => previous,
        Err(obstacle) => {
            return PreviousCa { obstacle, ..PreviousCa::default() };
        }
    };
    let kept = previous.kept();
    let keys = previous.keys();
    let port = previous.text("address").rsplit(':').next();
    let names = kept.provisioners.iter().map(|one| one["name"].as_str());
    PreviousCa {
        root_fingerprint: digest::bytes(&previous.root_der),
        port: port.and_then(|port| port.parse().ok()).unwrap_or_default(),
        provisioners: names.flatten().map(str::to_owned).collect(),
        dns_names: kept.dns_names,
        has_database: is_set(&previous.settings["db"]),
        has_root_key: keys.as_ref().is_ok_and(|keys| keys.root.is_some()),
        obstacle: keys.err().unwrap_or_default(),
    }
}

/// Copies what the CA's directory lacks from the previous CA. Returns whether it wrote anything.
pub(super) fn adopt(
    root: &Root,
    place: &Path,
    request: &InitialiseCaRequest,
) -> Result<bool, Failed> {
    let unit = &request.previous_unit;
    let is_complete = place.join(ROOT).exists() && place.join(PREVIOUS).exists();
    if unit.is_empty() || request.is_copy || is_complete {
        return Ok(false);
    }
    let previous = load(root, unit);
    let files = previous.and_then(|previous| previous.files(place, &request.root_fingerprint));
    let files = files.map_err(|why| {
        let message = format!("the CA of {unit} cannot be taken over: {why}");
        Failed::new(Kind::Conflict, unit, message)
            .hint("It was not stopped. Correct this, and apply again.")
    })?;
    for (name, content) in files {
        atomic::write(&place.join(name), content.expose(), record::root_ids(), 0o400)?;
    }
    Ok(true)
}

/// What the request's ca.json keeps of the previous CA.
pub(super) fn kept(place: &Path, request: &InitialiseCaRequest) -> Result<Kept, Failed> {
    if request.previous_unit.is_empty() {
        return Ok(Kept::default());
    }
    let path = place.join(PREVIOUS);
    let text = input::read(&path, input::TEXT_FILE_BYTES)
        .map_err(|error| Failed::io("reading", &path, &error))?;
    serde_json::from_slice(&text).map_err(|error| {
        let shown = path.display().to_string();
        Failed::new(Kind::BrokenFile, &shown, format!("{shown} is invalid: {error}"))
            .hint("Delete it on the active node. The next apply copies it again.")
    })
}

/// Disables and stops the previous unit, provided that a CA with the same root is ready to replace
/// it.
pub(crate) fn retire(root: &Root, request: &RetireCaRequest) -> Result<Outcome, Failed> {
    let unit = &request.unit;
    let place = root.checked_path(&request.ca_directory)?;
    let refuse =
        |why: String| Failed::new(Kind::Conflict, unit, format!("{unit} was not stopped: {why}"));
    signing_key::test_signing(&place).map_err(refuse)?;
    let own = input::read_to_string(place.join(ROOT), input::SMALL_FILE_BYTES).unwrap_or_default();
    if describe(load(root, unit)).root_fingerprint != x509::fingerprint(&own) {
        let why = format!("its root is not the one in {}", request.ca_directory);
        return Err(refuse(why));
    }
    check_dependents(unit).map_err(refuse)?;
    for verb in [Verb::Disable, Verb::Stop] {
        unit::apply_verb(unit, verb, false, STOP_TIMEOUT)?;
    }
    Ok(Outcome::Updated)
}

/// Reads the CA of an unmanaged unit, whose drop-ins are taken into account.
fn load<'a>(root: &'a Root, unit: &str) -> Result<Previous<'a>, String> {
    let ledger = Ledger::load(root).map_err(|failed| failed.to_string())?;
    if ledger.ownership(&format!("/etc/systemd/system/{unit}"), "") != Ownership::Unknown {
        return Err("this provider already manages the unit".to_owned());
    }
    let facts = unit::facts(&[unit.to_owned()]).map_err(|failed| failed.to_string())?;
    let command = facts.into_iter().flat_map(|fact| fact.exec_start).next();
    let command = command.ok_or("the host has no such service")?;
    let property =
        unit::properties(unit, "WorkingDirectory").map_err(|failed| failed.to_string())?;
    // systemd prefixes an optional directory with "!" or "-".
    let directory = property.find('/').map_or("", |start| property[start..].trim_end());
    Previous::read(root, &command, directory)
}

/// Whether a setting has an effect. `step` writes unused ones as null or empty.
fn is_set(value: &Json) -> bool {
    match value {
        Json::Null | Json::Bool(false) => false,
        Json::String(text) => !text.is_empty(),
        Json::Array(items) => !items.is_empty(),
        Json::Object(members) => members.values().any(is_set),
        Json::Bool(true) | Json::Number(_) => true,
    }
}

fn read_file(root: &Root, path: &str) -> Result<Secret, String> {
    let place = root.checked_path(path);
    let place = place.map_err(|_| format!("{path:?} is not an absolute path"))?;
    let content =
        bounded::read(&place).map_err(|error| format!("reading {path} failed: {error}"))?;
    Ok(Secret::new(content.bytes))
}

/// The only certificate in a file, in DER.
fn read_certificate(root: &Root, path: &str) -> Result<Vec<u8>, String> {
    let content = read_file(root, path)?;
    let text = String::from_utf8_lossy(content.expose());
    let is_single = pem::blocks(&*text).len() == 1;
    let der = x509::first_in_pem(&text).filter(|der| X509Certificate::from_der(der).is_ok());
    if is_single && let Some(der) = der {
        return Ok(der);
    }
    Err(format!("{path} does not contain exactly one certificate"))
}

fn is_key_of(certificate: &[u8], key: &Secret, password: &Secret) -> bool {
    let key = signing_key::decrypt(key.expose(), password.expose());
    let pair = key.zip(X509Certificate::from_der(certificate).ok());
    pair.is_some_and(|(key, (_, parsed))| key.subject_public_key_info() == parsed.public_key().raw)
}

impl<'a> Previous<'a> {
    /// Relative paths in `command` start from `directory`.
    fn read(root: &'a Root, command: &str, directory: &str) -> Result<Self, String> {
        let absolute = |path: &str| {
            let joined = Path::new("/").join(directory).join(path);
            joined.components().collect::<PathBuf>().display().to_string()
        };
        let mut words = command.split_whitespace();
        if words.next().and_then(|binary| binary.rsplit('/').next()) != Some("step-ca") {
            return Err("the unit does not start step-ca directly".to_owned());
        }
        let mut path = None;
        let mut password_path = None;
        while let Some(word) = words.next() {
            let (flag, value) = word.split_once('=').unzip();
            match flag.unwrap_or(word) {
                "--password-file" => password_path = value.or_else(|| words.next()),
                flag if flag.starts_with('-') => {
                    return Err(format!("its option {flag} is not supported"));
                }
                _ => path = Some(word),
            }
        }
        let path = absolute(path.ok_or("its command line names no configuration file")?);
        let settings: Json = serde_json::from_slice(read_file(root, &path)?.expose())
            .map_err(|error| format!("{path} is not valid JSON at line {}", error.line()))?;
        let root_path = settings["root"].as_str();
        let root_path = root_path.ok_or_else(|| format!("{path} does not name a single root"))?;
        Ok(Self {
            root,
            root_der: read_certificate(root, root_path)?,
            password_path: password_path.map(absolute),
            settings,
        })
    }

    fn text(&self, setting: &str) -> &str {
        self.settings[setting].as_str().unwrap_or_default()
    }

    fn kept(&self) -> Kept {
        let authority = &self.settings["authority"];
        let names = self.settings["dnsNames"].as_array().into_iter().flatten();
        let provisioners = authority["provisioners"].as_array().into_iter().flatten();
        let with_claims = |provisioner: &Json| {
            // A provisioner must not inherit the lifetimes of the new ca.json. These are step-ca's
            // defaults.
            let mut claims = json!({
                "minTLSCertDuration": "5m",
                "maxTLSCertDuration": "24h",
                "defaultTLSCertDuration": "24h",
            });
            let levels = [&authority["claims"], &provisioner["claims"]];
            for (name, value) in levels.into_iter().filter_map(Json::as_object).flatten() {
                claims[name] = value.clone();
            }
            let mut provisioner = provisioner.as_object()?.clone();
            provisioner.insert("claims".to_owned(), claims);
            Some(Json::Object(provisioner))
        };
        Kept {
            dns_names: names.filter_map(Json::as_str).map(str::to_owned).collect(),
            provisioners: provisioners.filter_map(with_claims).collect(),
            tls: self.settings["tls"].clone(),
            backdate: authority["backdate"].clone(),
        }
    }

    /// Fails for features that the new CA would lose, because it has no database and reads only its
    /// own directory.
    fn check_settings(&self) -> Result<(), String> {
        let authority = &self.settings["authority"];
        for (settings, known) in
            [(&self.settings, &SETTINGS[..]), (authority, &AUTHORITY_SETTINGS[..])]
        {
            let mut all = settings.as_object().into_iter().flatten();
            let other = all.find(|(name, value)| !known.contains(&name.as_str()) && is_set(value));
            if let Some((name, _)) = other {
                return Err(format!("its setting {name} is not supported"));
            }
        }
        for provisioner in authority["provisioners"].as_array().into_iter().flatten() {
            let name = &provisioner["name"];
            let kind = &provisioner["type"];
            if !kind.as_str().is_some_and(|kind| kind.eq_ignore_ascii_case("JWK")) {
                return Err(format!(
                    "its provisioner {name} has the type {kind}, and only JWK is supported"
                ));
            }
            if is_set(&provisioner["options"]) {
                return Err(format!(
                    "its provisioner {name} has templates or webhooks, which are not supported"
                ));
            }
        }
        Ok(())
    }

    /// The keys, if the new CA can do everything with them that this one does.
    fn keys(&self) -> Result<Keys, String> {
        self.check_settings()?;
        let path = self.text("crt");
        let key_path = self.text("key");
        let der = read_certificate(self.root, path)?;
        x509::verify_chain(pem::encode(pem::CERTIFICATE, &der).as_bytes(), &self.root_der)?;
        for certificate in [&der, &self.root_der] {
            let (_, parsed) =
                X509Certificate::from_der(certificate).map_err(|error| error.to_string())?;
            if !parsed.is_ca() || !parsed.validity().is_valid() {
                return Err(format!("{} is not a currently valid CA", parsed.subject()));
            }
            if !matches!(parsed.name_constraints(), Ok(None)) {
                return Err(format!("{} has name constraints", parsed.subject()));
            }
        }
        let password = match &self.password_path {
            Some(path) => read_file(self.root, path)?,
            // step-ca's unit needs a password file even for a key that is not encrypted.
            None => Secret::random(32),
        };
        let intermediate = read_file(self.root, key_path)?;
        if !is_key_of(&der, &intermediate, &password) {
            return Err(format!(
                "{key_path} is not the key of {path}, or the unit's --password-file does not \
                 decrypt it"
            ));
        }
        // `step ca init` writes both keys to one directory, with the same password.
        let root_path = Path::new(key_path).with_file_name("root_ca_key");
        let root = read_file(self.root, &root_path.to_string_lossy()).ok();
        Ok(Keys {
            root: root.filter(|key| is_key_of(&self.root_der, key, &password)),
            intermediate_der: der,
            intermediate,
            password,
        })
    }

    /// The files that `place` lacks, in the order in which they are written. `known` is the root in
    /// the state, if any.
    fn files(&self, place: &Path, known: &str) -> Result<Vec<(&'static str, Secret)>, String> {
        let keys = self.keys()?;
        let own = input::read_to_string(place.join(ROOT), input::SMALL_FILE_BYTES)
            .map(|pem| x509::fingerprint(&pem));
        let expected = own.as_deref().unwrap_or(known);
        if !expected.is_empty() && expected != digest::bytes(&self.root_der) {
            return Err(format!("its root is no longer {expected}"));
        }
        let kept = serde_json::to_vec_pretty(&self.kept()).map_err(|error| error.to_string())?;
        let mut files = vec![(PREVIOUS, Secret::new(kept))];
        if own.is_ok() {
            return Ok(files);
        }
        if let Some(key) = keys.root {
            let password = Secret::new(keys.password.expose());
            files.extend([(ROOT_PAIR.password, password), (ROOT_PAIR.key, key)]);
        }
        let certificate = |der: &[u8]| Secret::new(pem::encode(pem::CERTIFICATE, der));
        // The root comes last: until it exists, the next run starts over.
        files.extend([
            (INTERMEDIATE_PAIR.password, keys.password),
            (INTERMEDIATE_PAIR.key, keys.intermediate),
            (INTERMEDIATE_PAIR.certificate, certificate(&keys.intermediate_der)),
            (ROOT, certificate(&self.root_der)),
        ]);
        Ok(files)
    }
}

#[cfg(test)]
mod tests;
