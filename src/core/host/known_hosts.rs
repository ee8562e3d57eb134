//! Known hosts: which keys a host may present, by the rules of sshd(8), "`SSH_KNOWN_HOSTS` FILE
//! FORMAT".
//!
//! Classifies a key as known, unknown, changed or revoked. The session decides what to do about it.
//! The files are never written.

mod source;

use std::{fmt, io, net::IpAddr, path::PathBuf, sync::Arc};

use russh::keys::{Algorithm, Certificate, PublicKey, ssh_key::certificate::CertType};

use self::source::Line;
pub(crate) use self::source::Sources;
use crate::{host_key, profile, text};

/// A source that exists and cannot be read.
#[derive(Clone, Debug, thiserror::Error)]
#[error("reading the known hosts file {} failed", .path.display())]
pub struct ReadError {
    pub path: PathBuf,
    #[source]
    pub source: Arc<io::Error>,
}

/// The location of a line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The file, or the name of the attribute.
    pub source: String,
    /// The line number, starting at 1; 0 in a binary file.
    pub line: usize,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => f.write_str(&self.source),
            line => write!(f, "{}, line {line}", self.source),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Marker {
    None,
    CertAuthority,
    Revoked,
}

/// A line that matches the host.
#[derive(Clone, Debug)]
struct Entry {
    marker: Marker,
    /// False if the port is not 22 and the line names the host without it. Such a line can only
    /// confirm a key.
    names_port: bool,
    key: PublicKey,
    place: Place,
}

/// All lines that match one host.
#[derive(Clone, Debug, Default)]
pub(crate) struct KnownKeys {
    entries: Vec<Entry>,
    sources: Vec<String>,
    /// The first line in which an escaped line break hides an entry for the host.
    escaped: Option<Place>,
    /// The files of `RevokedHostKeys`, which apply to all hosts.
    pub(crate) revocation_lists: Vec<PathBuf>,
}

/// The result of looking up a key in known hosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Known,
    /// No line with a key of this type; `others` are lines with keys of other types.
    Unknown {
        others: Vec<Place>,
    },
    Changed {
        place: Place,
        known: String,
    },
    Revoked {
        place: Place,
    },
    /// A certificate of a trusted authority that is not valid for this host or at this time.
    BadCertificate {
        why: String,
    },
}

impl KnownKeys {
    /// Reads all sources for `host` at `port`.
    pub(crate) fn read(
        parsed: &Sources,
        sources: &[profile::KnownHosts],
        host: &str,
        port: u16,
    ) -> Result<Self, ReadError> {
        let mut keys = Self::default();
        for source in sources {
            match source {
                profile::KnownHosts::File(path) => {
                    let name = path.display().to_string();
                    keys.add(&name, parsed.file(path)?.iter(), host, port);
                    keys.sources.push(name);
                }
                profile::KnownHosts::RevocationsIn(path) => {
                    let lines = parsed.file(path)?;
                    let revocations = lines
                        .iter()
                        .filter(|line| line.marker == Marker::Revoked && !line.is_escaped);
                    keys.add(&path.display().to_string(), revocations, host, port);
                }
                profile::KnownHosts::RevokedKeys(path) => keys.revocation_lists.push(path.clone()),
                profile::KnownHosts::Text { name, text } => {
                    keys.add(name, parsed.text(text).iter(), host, port);
                    keys.sources.push(name.clone());
                }
            }
        }
        Ok(keys)
    }

    fn add<'a>(
        &mut self,
        source: &str,
        lines: impl Iterator<Item = &'a Line>,
        host: &str,
        port: u16,
    ) {
        let host = canonical(host);
        let with_port = name(&host, port);
        for line in lines {
            let names_port = line.matches(&with_port);
            if !names_port && (port == 22 || !line.matches(&host)) {
                continue;
            }
            let place = Place { source: source.to_owned(), line: line.number };
            if line.is_escaped {
                self.escaped.get_or_insert(place);
            } else if let Ok(key) = PublicKey::from_openssh(&host_key::type_and_key(&line.key)) {
                self.entries.push(Entry { marker: line.marker, names_port, key, place });
            }
        }
    }

    /// Names of the sources, for messages.
    pub(crate) fn sources(&self) -> &[String] {
        &self.sources
    }

    pub(crate) fn escaped(&self) -> Option<&Place> {
        self.escaped.as_ref()
    }

    /// The types of the host's known keys. They are requested first, because the server presents
    /// only one key, and might otherwise choose one of an unknown type.
    pub(crate) fn algorithms(&self) -> Vec<Algorithm> {
        let mut algorithms: Vec<Algorithm> = Vec::new();
        for entry in self.entries.iter().filter(|entry| entry.marker == Marker::None) {
            let algorithm = entry.key.algorithm();
            if !algorithms.contains(&algorithm) {
                algorithms.push(algorithm);
            }
        }
        algorithms
    }

    /// Whether any certificate authority is trusted for the host.
    pub(crate) fn trusts_authority(&self) -> bool {
        self.entries.iter().any(|entry| entry.marker == Marker::CertAuthority)
    }

    /// Checks a plain key.
    pub(crate) fn check(&self, key: &PublicKey) -> Verdict {
        if let Some(place) = self.revoked(key) {
            return Verdict::Revoked { place };
        }
        let plain = || self.entries.iter().filter(|entry| entry.marker == Marker::None);
        if plain().any(|entry| entry.key.key_data() == key.key_data()) {
            return Verdict::Known;
        }
        let binding = || plain().filter(|entry| entry.names_port);
        if let Some(entry) = binding().find(|entry| entry.key.algorithm() == key.algorithm()) {
            let known = host_key::fingerprint(&entry.key);
            return Verdict::Changed { place: entry.place.clone(), known };
        }
        Verdict::Unknown { others: binding().map(|entry| entry.place.clone()).collect() }
    }

    /// Checks a certificate for `host` at `now` (Unix time in seconds).
    ///
    /// A certificate of an authority that is not trusted counts as the bare key inside.
    pub(crate) fn check_certificate(
        &self,
        certificate: &Certificate,
        host: &str,
        now: u64,
    ) -> Verdict {
        let authority = PublicKey::new(certificate.signature_key().clone(), "");
        let bare = PublicKey::new(certificate.public_key().clone(), "");
        if let Some(place) = self.revoked(&authority).or_else(|| self.revoked(&bare)) {
            return Verdict::Revoked { place };
        }
        if !self.trusts_signer(certificate) {
            return self.check(&bare);
        }
        let bad = |why: &str| Verdict::BadCertificate { why: why.to_owned() };
        let fingerprint = authority.fingerprint(russh::keys::HashAlg::Sha256);
        if certificate.cert_type() != CertType::Host {
            return bad("it is a certificate for users, not for hosts");
        }
        if certificate.validate_at(now, [&fingerprint]).is_err() {
            return bad("it is not valid now, or its signature is wrong");
        }
        if !certificate.critical_options().is_empty() {
            return bad("it has critical options, which are not allowed in host certificates");
        }
        let principals = certificate.valid_principals();
        let host = canonical(host);
        if principals.is_empty()
            || principals.iter().any(|name| glob(&name.to_ascii_lowercase(), &host))
        {
            Verdict::Known
        } else {
            Verdict::BadCertificate {
                why: text::sanitize(&format!("it is for {}", principals.join(", "))),
            }
        }
    }

    pub(crate) fn trusts_signer(&self, certificate: &Certificate) -> bool {
        self.entries.iter().any(|entry| {
            entry.marker == Marker::CertAuthority
                && entry.key.key_data() == certificate.signature_key()
        })
    }

    pub(crate) fn revoked(&self, key: &PublicKey) -> Option<Place> {
        let is_revoked = |entry: &&Entry| {
            entry.marker == Marker::Revoked && entry.key.key_data() == key.key_data()
        };
        self.entries.iter().find(is_revoked).map(|entry| entry.place.clone())
    }
}

/// Normalizes a host as ssh(1) does, so that each address has one spelling.
fn canonical(host: &str) -> String {
    host.parse::<IpAddr>().map_or_else(|_| host.to_ascii_lowercase(), |address| address.to_string())
}

/// What a known hosts file calls `host` at `port`.
pub(crate) fn name(host: &str, port: u16) -> String {
    if port == 22 { host.to_owned() } else { format!("[{host}]:{port}") }
}

/// `*` matches any text and `?` one character (`ssh_config(5)`, PATTERNS). Backtracks only to the
/// last star.
fn glob(pattern: &str, text: &str) -> bool {
    let pattern = pattern.as_bytes();
    let text = text.as_bytes();
    let mut p = 0;
    let mut t = 0;
    let mut star: Option<(usize, usize)> = None;
    while t < text.len() {
        match pattern.get(p) {
            Some(b'*') => {
                star = Some((p, t));
                p += 1;
            }
            Some(&c) if c == b'?' || c == text[t] => {
                p += 1;
                t += 1;
            }
            _ => {
                let Some((at, from)) = star else { return false };
                star = Some((at, from + 1));
                p = at + 1;
                t = from + 1;
            }
        }
    }
    pattern[p..].iter().all(|&c| c == b'*')
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::hmac;
    use base64::{Engine as _, engine::general_purpose::STANDARD};

    use super::*;

    const ED25519: &str =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";
    const OTHER: &str =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJdD7y3aLq454yWBdwLWbieU1ebz9/cu7/QEXn9OIeZJ";
    const ECDSA: &str = "ecdsa-sha2-nistp256 \
                         AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBHwf2HMM5TRXvo2SQJjsNk\
                         iDD5KqiiNjrGVv3UUh+mMT5RHxiRtOnlqvjhQtBq0VpmpCV/PwUdhOig4vkbqAcEc=";

    fn key(line: &str) -> PublicKey {
        PublicKey::from_openssh(line).expect("a key")
    }

    fn known(text: &str, host: &str, port: u16) -> KnownKeys {
        let source = profile::KnownHosts::Text { name: "known_hosts".into(), text: text.into() };
        KnownKeys::read(&Sources::default(), &[source], host, port).expect("a text can be read")
    }

    fn place(line: usize) -> Place {
        Place { source: "known_hosts".into(), line }
    }

    #[test]
    fn a_key_is_known_by_name_pattern_and_port() {
        for (patterns, host, port, expected) in [
            ("10.0.1.10", "10.0.1.10", 22, true),
            ("10.0.1.10", "10.0.1.11", 22, false),
            ("a,b,c", "b", 22, true),
            ("*.example.com", "A.Example.com", 22, true),
            ("*.example.com,!b.example.com", "b.example.com", 22, false),
            ("10.0.1.?", "10.0.1.9", 22, true),
            ("[10.0.1.10]:2222", "10.0.1.10", 2222, true),
            ("[10.0.1.10]:2222", "10.0.1.10", 22, false),
            ("10.0.1.10", "10.0.1.10", 2222, true),
            ("[fe80::1]:2222", "fe80::1", 2222, true),
            ("fdec::c", "FDEC:0:0:0:0:0:0:c", 22, true),
            ("[fdec::c]:2222", "fdec:0::c", 2222, true),
        ] {
            let verdict = known(&format!("{patterns} {ED25519}"), host, port).check(&key(ED25519));
            assert_eq!(verdict == Verdict::Known, expected, "{patterns} {host} {port}");
        }
    }

    #[test]
    fn a_hashed_name_is_found() {
        let salt = b"01234567890123456789";
        let mac = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, salt);
        let hash = STANDARD.encode(hmac::sign(&mac, b"[10.0.1.10]:2222"));
        let line = format!("|1|{}|{hash} {ED25519}", STANDARD.encode(salt));
        assert_eq!(known(&line, "10.0.1.10", 2222).check(&key(ED25519)), Verdict::Known);
        let other = known(&line, "10.0.1.10", 22).check(&key(ED25519));
        assert_eq!(other, Verdict::Unknown { others: vec![] });
    }

    #[test]
    fn a_changed_key_names_its_line() {
        let text = format!("# comment\n\nh {ECDSA}\nh {OTHER}\n");
        let verdict = known(&text, "h", 22).check(&key(ED25519));
        let known = host_key::fingerprint(&key(OTHER));
        assert_eq!(verdict, Verdict::Changed { place: place(4), known });
    }

    #[test]
    fn a_key_of_another_type_is_unknown_and_the_known_type_is_requested() {
        let keys = known(&format!("h {ECDSA}\n"), "h", 22);
        assert_eq!(keys.check(&key(ED25519)), Verdict::Unknown { others: vec![place(1)] });
        assert_eq!(keys.algorithms(), [key(ECDSA).algorithm()]);
    }

    #[test]
    fn an_entry_without_a_port_never_reports_a_change() {
        let keys = known(&format!("h {OTHER}\n"), "h", 2222);
        assert_eq!(keys.check(&key(ED25519)), Verdict::Unknown { others: vec![] });
    }

    #[test]
    fn a_revocation_applies_from_any_line() {
        let text = format!("h {ED25519}\n@revoked * {ED25519}\n");
        let verdict = known(&text, "h", 22).check(&key(ED25519));
        assert_eq!(verdict, Verdict::Revoked { place: place(2) });
    }

    #[test]
    fn malformed_lines_match_no_host() {
        let text = format!("h\n@strange h {ED25519}\nh ssh-ed25519 AAAA\nh nonsense\n");
        let verdict = known(&text, "h", 22).check(&key(ED25519));
        assert_eq!(verdict, Verdict::Unknown { others: vec![] });
    }
}
