//! Finds secrets in text that is about to be shown. Messages quote the values that they reject, and
//! a user can paste a key into any attribute.

const REDACTED: &str = "(redacted)";

/// Replaces private keys, and the passwords in URLs. The text may be quoted, escaped or truncated.
pub fn redact(text: &str) -> String {
    let mut shown = String::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        if let Some((kept, hidden)) = secret_at_start(rest) {
            shown.extend([&rest[..kept], REDACTED]);
            rest = &rest[kept + hidden..];
        } else {
            shown.push(first);
            rest = &rest[first.len_utf8()..];
        }
    }
    shown
}

/// The lengths of the label that stays, and of the secret after it.
fn secret_at_start(text: &str) -> Option<(usize, usize)> {
    const AGE: &str = "AGE-SECRET-KEY-";
    /// `-----BEGIN` in Base64, as in a kubeconfig or a talosconfig.
    const ENCODED_PEM: &str = "LS0tLS1CRUdJT";
    let run = |text: &str, others: &str| {
        let is_part = |letter: char| letter.is_ascii_alphanumeric() || others.contains(letter);
        text.find(|letter| !is_part(letter)).unwrap_or(text.len())
    };
    let until_quote = |text: &str| text.find('"').unwrap_or(text.len());
    let found = if text.get(..AGE.len()).is_some_and(|start| start.eq_ignore_ascii_case(AGE)) {
        (AGE.len(), run(&text[AGE.len()..], "-"))
    } else if text.starts_with(ENCODED_PEM) {
        (0, run(text, "+/="))
    } else if text.starts_with("PuTTY-User-Key-File-") {
        (0, until_quote(text))
    } else if let Some(body) = text.strip_prefix("PRIVATE KEY-----") {
        let body = &body[..until_quote(body)];
        let end = body.find("PRIVATE KEY-----").map(|end| end + "PRIVATE KEY-----".len());
        ("PRIVATE KEY-----".len(), end.unwrap_or(body.len()))
    } else {
        let url = text.strip_prefix("://")?;
        let end = url.find(|letter: char| letter.is_whitespace() || letter == '"');
        let (user, password) =
            url[..end.unwrap_or(url.len())].rsplit_once('@')?.0.split_once(':')?;
        let is_port = password.split_once('/').is_some_and(|(port, _)| port.parse::<u16>().is_ok());
        if is_port || user.contains(['/', '[']) {
            return None;
        }
        ("://".len() + user.len() + 1, password.len())
    };
    Some(found).filter(|(_, hidden)| *hidden > 0)
}

#[cfg(test)]
mod tests {
    use super::redact;

    #[test]
    fn hides_every_kind_of_key_however_it_is_quoted() {
        let pem = |label: &str| format!("-----BEGIN {label}-----\nSECRET\n-----END {label}-----\n");
        for value in [
            "# public key: age1abc\nAGE-SECRET-KEY-1SECRET\n".to_owned(),
            "age-secret-key-pq-1SECRET".to_owned(),
            pem("CERTIFICATE").replace("SECRET", "AA") + &pem("EC PRIVATE KEY"),
            pem("OPENSSH PRIVATE KEY"),
            "-----BEGIN PRIVATE KEY-----\nSECRET".to_owned(),
            "PuTTY-User-Key-File-3: ssh-ed25519\nPrivate-Lines: 1\nSECRET".to_owned(),
            "LS0tLS1CRUdJTiBFSECRET==".to_owned(),
            "https://ops:a/SECRET@minio.example/backups".to_owned(),
        ] {
            for quoted in [format!("\"{value}\" is invalid"), format!("{value:?} is invalid")] {
                let shown = redact(&quoted).replace("AGE-SECRET-KEY", "");
                assert!(!shown.contains("SECRET") && shown.ends_with(" is invalid"), "{shown}");
            }
        }
    }

    #[test]
    fn keeps_other_text() {
        for text in [
            "the identity contains no key (AGE-SECRET-KEY-…)",
            "https://minio.example:9000/a@b, ssh://ops@host:22, Größe",
            "-----BEGIN CERTIFICATE-----\nAA\n",
        ] {
            assert_eq!(redact(text), text);
        }
    }
}
