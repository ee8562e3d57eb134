//! The HTTP proxy of a client: the one that a backup schedule configures, or else the one of
//! `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`.

use std::net::IpAddr;

use aws_smithy_http_client::proxy::ProxyConfig;
use formats::backup::Proxy;
use reqwest::{NoProxy, Url};

use crate::error::{Error, ErrorKind};

/// Checks the URL of a proxy. The error never quotes it.
pub fn check_proxy(proxy: &Proxy) -> Result<(), Error> {
    for_aws(Some(proxy)).map(drop)
}

/// Whether a URL names the service that issues credentials to an EC2 instance or to a container. It
/// is always reached directly: a proxy would query that of its own machine, and see the
/// credentials.
pub(crate) fn is_metadata_service(url: &str) -> bool {
    let address = Url::parse(url).ok().and_then(|url| {
        let host = url.host_str()?.trim_matches(['[', ']']);
        host.parse::<IpAddr>().ok()
    });
    match address {
        Some(IpAddr::V4(address)) => address.is_link_local(),
        Some(IpAddr::V6(address)) => address.segments().starts_with(&[0xfd00, 0xec2]),
        None => false,
    }
}

/// The setting for the AWS SDK.
pub(crate) fn for_aws(proxy: Option<&Proxy>) -> Result<ProxyConfig, Error> {
    let Some(proxy) = proxy else {
        return Ok(ProxyConfig::from_env());
    };
    let is_plain =
        Url::parse(&proxy.url).is_ok_and(|url| url.path() == "/" && url.query().is_none());
    match ProxyConfig::all(proxy.url.as_str()) {
        Ok(config) if is_plain => Ok(config.no_proxy(&proxy.no_proxy)),
        _ => {
            let why = "its URL does not have the form http://[user:password@]host:port";
            Err(Error::new(ErrorKind::Other, "configuring the proxy", why))
        }
    }
}

/// The setting for reqwest, which otherwise reads the environment by itself.
pub(crate) fn for_reqwest(proxy: &Proxy) -> reqwest::Result<reqwest::Proxy> {
    let all = reqwest::Proxy::all(proxy.url.as_str())?;
    Ok(all.no_proxy(NoProxy::from_string(&proxy.no_proxy)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_the_metadata_service() {
        for (host, expected) in [
            ("169.254.169.254", true),
            ("169.254.170.2:80", true),
            ("[fd00:ec2::254]", true),
            ("[fd00::1]:9000", false),
            ("10.0.0.1:9000", false),
            ("169.254.169.254.example", false),
        ] {
            assert_eq!(is_metadata_service(&format!("http://{host}/latest")), expected, "{host}");
        }
    }

    #[test]
    fn rejects_an_invalid_url_without_quoting_it() {
        let check =
            |url: &str| check_proxy(&Proxy { url: url.to_owned(), no_proxy: String::new() });
        for url in ["http://proxy:3128", "https://ops:p%40ss@[fd00::1]:3128/"] {
            assert_eq!(check(url), Ok(()), "{url}");
        }
        for url in [
            "",
            "hunter2:3128",
            "socks5://hunter2:1080",
            "http://ops:hunter2 @proxy",
            "http://ops:1/hunter2@proxy:3128",
        ] {
            let error = check(url).expect_err(url).to_string();
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}
