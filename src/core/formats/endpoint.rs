//! HTTP and HTTPS URLs.
//!
//! The `url` crate decides whether a URL is valid, as it does in our HTTP clients. But it also
//! normalises: `https://Etcd-1:443` becomes `https://etcd-1/`. etcd compares peer URLs as text and
//! requires their port, and states store what users wrote. So every part of an [`Endpoint`] is a
//! slice of the original text.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use url::Url;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Endpoint<'a> {
    pub scheme: &'a str,
    /// The host and the port, and any user before them.
    pub authority: &'a str,
    /// Without the brackets of an IPv6 address.
    pub host: &'a str,
    /// The port, if one is written.
    pub port: Option<u16>,
    /// The path, the query and the fragment.
    pub rest: &'a str,
}

/// No variant quotes the URL, which may contain a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidUrl {
    #[error("it must start with https:// or http://, and a host")]
    Start,
    #[error("it contains whitespace or a control character")]
    Whitespace,
    #[error(transparent)]
    Syntax(#[from] url::ParseError),
}

impl<'a> Endpoint<'a> {
    /// Validates a URL that a user has given.
    pub fn parse(text: &'a str) -> Result<Self, InvalidUrl> {
        if text.contains(|letter: char| letter.is_whitespace() || letter.is_control()) {
            return Err(InvalidUrl::Whitespace);
        }
        let endpoint = Self::split(text).ok_or(InvalidUrl::Start)?;
        Url::parse(text)?;
        Ok(endpoint)
    }

    /// Reads a URL that is already in use. A member with a mistyped address must stay removable.
    pub fn split(text: &'a str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://")?;
        let (authority, rest) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        let server = authority.rsplit('@').next()?;
        let (host, port) = match server.rsplit_once(':') {
            Some((host, port)) if !server.ends_with(']') => (host, port.parse().ok()),
            _ => (server, None),
        };
        let is_valid = matches!(scheme, "http" | "https") && !host.is_empty();
        is_valid.then(|| Self {
            scheme,
            authority,
            host: host.trim_matches(['[', ']']),
            port,
            rest,
        })
    }

    /// Whether it consists of only a scheme, a host and an optional port.
    pub fn is_origin(self) -> bool {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte);
        self.rest.is_empty() && self.authority.bytes().all(is_plain)
    }

    /// Whether it leads to the machine that uses it, and so means nothing to another.
    pub fn is_local(self) -> bool {
        match self.host.parse::<IpAddr>() {
            Ok(ip) => ip.to_canonical().is_loopback() || ip.is_unspecified(),
            Err(_) => self.host.trim_end_matches('.').rsplit('.').next() == Some("localhost"),
        }
    }

    /// The address of a listener, whose host is an IP address or `localhost`.
    pub fn socket(self) -> Option<SocketAddr> {
        let loopback = (self.host == "localhost").then(|| Ipv4Addr::LOCALHOST.into());
        Some(SocketAddr::new(self.host.parse().ok().or(loopback)?, self.port?))
    }
}

/// Whether a text is a URL with this scheme.
pub fn has_scheme(url: &str, scheme: &str) -> bool {
    Endpoint::split(url).is_some_and(|url| url.scheme == scheme)
}

#[cfg(test)]
mod tests {
    use url::ParseError;

    use super::*;

    #[test]
    fn every_part_keeps_its_spelling() {
        for (text, parts) in [
            ("https://Etcd-1:443", ("Etcd-1", Some(443), "")),
            ("http://[2001:DB8:0::1]:80/", ("2001:DB8:0::1", Some(80), "/")),
            ("https://[::1]", ("::1", None, "")),
            ("https://u:p@010.0.0.1/a/../b?c=@:1", ("010.0.0.1", None, "/a/../b?c=@:1")),
        ] {
            let url = Endpoint::parse(text).expect(text);
            assert_eq!((url.host, url.port, url.rest), parts);
            assert_eq!(format!("{}://{}{}", url.scheme, url.authority, url.rest), text);
        }
    }

    #[test]
    fn names_the_cause_and_repairs_nothing() {
        for (text, cause) in [
            ("a.example:9000", InvalidUrl::Start),
            ("https:/a.example", InvalidUrl::Start),
            ("https:///a.example", InvalidUrl::Start),
            ("https://a.exa\nmple", InvalidUrl::Whitespace),
            ("https://a.example:90000", ParseError::InvalidPort.into()),
            ("https://192.0.2.300:2380", ParseError::InvalidIpv4Address.into()),
        ] {
            assert_eq!(Endpoint::parse(text), Err(cause), "{text}");
        }
        let mistyped = Endpoint::split("https://192.0.2.300:2380");
        assert_eq!(mistyped.map(|url| url.host), Some("192.0.2.300"));
    }
}
