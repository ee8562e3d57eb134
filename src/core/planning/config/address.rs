//! Listen addresses and advertised names.

use std::net::IpAddr;

/// `host:port` with brackets where an IPv6 address needs them.
pub fn host_port(host: &str, port: u16) -> String {
    match host.parse() {
        Ok(IpAddr::V6(address)) => format!("[{address}]:{port}"),
        _ => format!("{host}:{port}"),
    }
}

/// An https URL.
pub fn https(host: &str, port: u16) -> String {
    format!("https://{}", host_port(host, port))
}

/// An http URL.
pub fn http(host: &str, port: u16) -> String {
    format!("http://{}", host_port(host, port))
}

/// The loopback address of the same family.
pub fn loopback(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => IpAddr::from([127, 0, 0, 1]),
        IpAddr::V6(_) => IpAddr::from([0, 0, 0, 0, 0, 0, 0, 1]),
    }
}

/// Whether `text` is an IP address or a syntactically valid DNS name.
pub fn is_name(text: &str) -> bool {
    let is_label = |label: &str| {
        let inner = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
        !label.is_empty()
            && label.len() <= 63
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.bytes().all(inner)
    };
    text.parse::<IpAddr>().is_ok() || (text.len() <= 253 && text.split('.').all(is_label))
}

/// A host without the whitespace around it, and without the brackets that an IPv6 address has in a
/// URL.
pub fn plain(text: &str) -> &str {
    let text = formats::text::trim_value(text);
    let inner = text.strip_prefix('[').and_then(|text| text.strip_suffix(']'));
    inner.filter(|inner| inner.parse::<IpAddr>().is_ok()).unwrap_or(text)
}

/// Suggests the correct form of a host that is written as another tool prints it: with a scheme, a
/// user, a port or a prefix length.
pub fn spelling(text: &str) -> Option<String> {
    let mut removed = Vec::new();
    let mut host = text;
    if let Some((_, rest)) = host.split_once("://") {
        host = rest.split('/').next().unwrap_or_default();
        removed.push("the scheme");
    }
    if let Some((_, rest)) = host.rsplit_once('@') {
        host = rest;
        removed.push("the user");
    }
    if let Some((rest, _)) = host.split_once('/').filter(|(_, bits)| bits.parse::<u8>().is_ok()) {
        host = rest;
        removed.push("the prefix length");
    }
    let has_port = |(rest, port): &(&str, &str)| {
        port.parse::<u16>().is_ok() && (!rest.contains(':') || rest.ends_with(']'))
    };
    if let Some((rest, _)) = host.rsplit_once(':').filter(has_port) {
        host = rest;
        removed.push("the port");
    }
    let host = plain(host);
    (!removed.is_empty() && is_name(host))
        .then(|| format!("Write \"{host}\", without {}.", removed.join(" and ")))
}

/// Whether a name consists of numbers only, and is not an address. No such name resolves.
pub fn is_mistyped(text: &str) -> bool {
    let is_numeric = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    is_numeric && text.contains('.') && text.parse::<IpAddr>().is_err()
}

/// The cause in the diagnostic for a text that [`is_mistyped`].
pub fn mistyped(text: &str) -> String {
    format!("\"{text}\" is not an IP address: an IPv4 address has four numbers from 0 to 255.")
}

/// The cause in the diagnostic for a text that is not [a name](is_name), with its right spelling if
/// there is one.
pub fn invalid(text: &str) -> String {
    let without_dot = text.strip_suffix('.').filter(|name| is_name(name));
    let without_dot = without_dot.map(|name| format!("Write \"{name}\", without the final dot."));
    let trimmed = Some(plain(text)).filter(|name| is_name(name));
    let trimmed = trimmed.map(|name| format!("Write \"{name}\", without whitespace or brackets."));
    let advice = spelling(text).or(without_dot).or(trimmed).map(|advice| format!(" {advice}"));
    let has_password = text.rsplit_once('@').is_some_and(|(user, _)| user.contains(':'));
    let text = if has_password { "…" } else { text };
    format!("\"{text}\" is neither a DNS name nor an IP address.{}", advice.unwrap_or_default())
}

/// Why members cannot reach each other at this address; `None` if they can.
pub fn unusable(address: IpAddr) -> Option<&'static str> {
    let link_local = match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => (address.segments()[0] & 0xffc0) == 0xfe80,
    };
    if address.is_unspecified() {
        Some("is not an address that other hosts can connect to")
    } else if address.is_loopback() {
        Some("is reachable only from the host itself")
    } else if address.is_multicast() {
        Some("is a multicast address")
    } else if link_local {
        Some("is link-local")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_names_that_would_break_a_list_or_a_certificate() {
        for good in ["10.0.0.1", "fd00::1", "etcd.example", "db_1", "a-b.c"] {
            assert!(is_name(good), "{good}");
        }
        let long = "a".repeat(64);
        for bad in ["", "ops@host", "a,b", "a b", "[fd00::1]", "-a", "a-", "a..b", "host:22", &long]
        {
            assert!(!is_name(bad), "{bad}");
        }
    }

    #[test]
    fn detects_addresses_that_other_hosts_cannot_reach() {
        let why = |text: &str| unusable(text.parse().expect(text));
        for bad in
            ["0.0.0.0", "::", "127.0.0.2", "::1", "224.0.0.1", "ff02::1", "169.254.1.1", "fe80::1"]
        {
            assert!(why(bad).is_some(), "{bad}");
        }
        for good in ["10.0.0.1", "192.168.1.1", "fd00::1", "2001:db8::1"] {
            assert_eq!(why(good), None, "{good}");
        }
    }

    #[test]
    fn finds_the_loopback_of_the_same_family() {
        let of = |text: &str| loopback(text.parse().expect(text)).to_string();
        assert_eq!(of("10.0.0.1"), "127.0.0.1");
        assert_eq!(of("fd00::1"), "::1");
    }

    #[test]
    fn puts_brackets_around_ipv6_only() {
        assert_eq!(https("10.0.0.1", 2379), "https://10.0.0.1:2379");
        assert_eq!(https("fd00::1", 2379), "https://[fd00::1]:2379");
        assert_eq!(https("etcd.example", 2379), "https://etcd.example:2379");
    }
}
