//! The HTTP proxy of a client: the one that a backup schedule configures, or else the one of
//! `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`.

use aws_smithy_http_client::proxy::ProxyConfig;
use formats::backup::Proxy;
use reqwest::{NoProxy, Url};

use crate::error::{Error, Kind};

/// The instance metadata service. A proxy would query that of its own machine.
const ALWAYS_DIRECT: &str = "169.254.0.0/16,fd00:ec2::254";

/// Checks the URL of a proxy. The error never quotes it.
pub fn check_proxy(proxy: &Proxy) -> Result<(), Error> {
    for_aws(Some(proxy)).map(drop)
}

fn exceptions(proxy: &Proxy) -> String {
    format!("{ALWAYS_DIRECT},{}", proxy.no_proxy)
}

/// The setting for the AWS SDK.
pub(crate) fn for_aws(proxy: Option<&Proxy>) -> Result<ProxyConfig, Error> {
    let Some(proxy) = proxy else {
        return Ok(ProxyConfig::from_env());
    };
    let is_plain =
        Url::parse(&proxy.url).is_ok_and(|url| url.path() == "/" && url.query().is_none());
    match ProxyConfig::all(proxy.url.as_str()) {
        Ok(config) if is_plain => Ok(config.no_proxy(exceptions(proxy))),
        _ => {
            let why = "its URL does not have the form http://[user:password@]host:port";
            Err(Error::new(Kind::Other, "configuring the proxy", why))
        }
    }
}

/// The setting for reqwest, which otherwise reads the environment by itself.
pub(crate) fn for_reqwest(proxy: &Proxy) -> reqwest::Result<reqwest::Proxy> {
    let all = reqwest::Proxy::all(proxy.url.as_str())?;
    Ok(all.no_proxy(NoProxy::from_string(&exceptions(proxy))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_an_invalid_url_without_quoting_it() {
        let check = |url: &str| {
            check_proxy(&Proxy {
                url: url.to_owned(),
                no_proxy: String::new(),
            })
        };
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
