//! The HTTP proxy of this process: the one that a backup schedule configures, or else the one of
//! `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`.

use std::sync::OnceLock;

use aws_smithy_http_client::proxy::ProxyConfig;
use reqwest::{ClientBuilder, NoProxy, Url};

use crate::error::{Error, Kind};

/// The instance metadata service. A proxy would query that of its own machine.
const ALWAYS_DIRECT: &str = "169.254.0.0/16,fd00:ec2::254";

/// The URL, which may contain a password, and the exceptions.
static CONFIGURED: OnceLock<(String, String)> = OnceLock::new();

/// Checks the URL of a proxy. The error never quotes it.
pub fn check_proxy(url: &str) -> Result<(), Error> {
    let is_plain = |url: Url| url.path() == "/" && url.query().is_none();
    if ProxyConfig::all(url).is_ok() && Url::parse(url).is_ok_and(is_plain) {
        return Ok(());
    }
    let why = "its URL does not have the form http://[user:password@]host:port";
    Err(Error::new(Kind::Other, "configuring the proxy", why))
}

/// Makes all clients that this process creates from now on use a proxy, except for the hosts in
/// `no_proxy`, which has the syntax of `NO_PROXY`. Only the first call has an effect.
pub fn use_proxy(url: &str, no_proxy: &str) -> Result<(), Error> {
    check_proxy(url)?;
    CONFIGURED.get_or_init(|| (url.to_owned(), format!("{ALWAYS_DIRECT},{no_proxy}")));
    Ok(())
}

/// The setting for the AWS SDK.
pub(crate) fn for_aws() -> ProxyConfig {
    let configured = CONFIGURED.get().and_then(|(url, no_proxy)| {
        let proxy = ProxyConfig::all(url.as_str()).ok()?;
        Some(proxy.no_proxy(no_proxy))
    });
    configured.unwrap_or_else(ProxyConfig::from_env)
}

/// Adds the setting to a client of reqwest, which reads the environment by itself.
pub(crate) fn apply(client: ClientBuilder) -> reqwest::Result<ClientBuilder> {
    let Some((url, no_proxy)) = CONFIGURED.get() else {
        return Ok(client);
    };
    let proxy = reqwest::Proxy::all(url.as_str())?;
    Ok(client.proxy(proxy.no_proxy(NoProxy::from_string(no_proxy))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_an_invalid_url_without_quoting_it() {
        for url in ["http://proxy:3128", "https://ops:p%40ss@[fd00::1]:3128/"] {
            assert_eq!(check_proxy(url), Ok(()), "{url}");
        }
        for url in [
            "",
            "hunter2:3128",
            "socks5://hunter2:1080",
            "http://ops:hunter2 @proxy",
            "http://ops:1/hunter2@proxy:3128",
        ] {
            let error = check_proxy(url).expect_err(url).to_string();
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}
