//! Resolves a registry host to its API URL.

use reqwest::Url;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    /// Ends with a slash.
    pub(crate) base: Url,
    /// Whether the registry is on this machine, and so is never reached through a proxy.
    pub(crate) is_local: bool,
}

/// The API of the registry `host`. It uses HTTPS unless the host is local or listed in `insecure`.
pub(crate) fn endpoint(host: &str, insecure: &[String]) -> Option<Endpoint> {
    let is_local = ["localhost", "127.0.0.1", "[::1]"].contains(&without_port(host));
    let scheme =
        if is_local || insecure.iter().any(|insecure| insecure == host) { "http" } else { "https" };
    // Docker Hub serves its API under a different host name than its references use.
    let host = match host {
        "docker.io" | "index.docker.io" => "registry-1.docker.io",
        host => host,
    };
    let base = Url::parse(&format!("{scheme}://{host}/")).ok()?;
    let has_rest = !base.username().is_empty() || base.query().is_some() || base.path() != "/";
    (base.has_host() && !has_rest).then_some(Endpoint { base, is_local })
}

/// `host` without its port.
fn without_port(host: &str) -> &str {
    if let Some(end) = host.find(']') {
        return &host[..=end];
    }
    host.split_once(':').map_or(host, |(name, _)| name)
}

/// Whether two URLs have the same origin, and so may share credentials.
pub(crate) fn is_same_server(one: &Url, other: &Url) -> bool {
    one.scheme() == other.scheme()
        && one.host() == other.host()
        && one.port_or_known_default() == other.port_or_known_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base(host: &str) -> String {
        let insecure = ["10.0.0.9:5000".to_owned()];
        let endpoint = endpoint(host, &insecure).expect(host);
        endpoint.base.to_string()
    }

    #[test]
    fn uses_http_only_for_local_and_insecure_hosts() {
        assert_eq!(base("ghcr.io"), "https://ghcr.io/");
        assert_eq!(base("docker.io"), "https://registry-1.docker.io/");
        assert_eq!(base("127.0.0.1:5000"), "http://127.0.0.1:5000/");
        assert_eq!(base("localhost"), "http://localhost/");
        assert_eq!(base("[::1]:5000"), "http://[::1]:5000/");
        assert_eq!(base("10.0.0.9:5000"), "http://10.0.0.9:5000/");
        assert_eq!(base("10.0.0.9:5001"), "https://10.0.0.9:5001/");
        assert_eq!(base("localhost.example"), "https://localhost.example/");
        assert_eq!(base("127.0.0.2:5000"), "https://127.0.0.2:5000/");
    }

    #[test]
    fn rejects_invalid_hosts() {
        for host in ["a.b:x", "a.b:99999", "[::1", ":5000"] {
            assert_eq!(endpoint(host, &[]), None, "{host}");
        }
    }

    #[test]
    fn origins_differ_by_port_and_scheme() {
        let url = |text: &str| Url::parse(text).expect(text);
        let one = url("https://a.example/v2/");
        assert!(is_same_server(&one, &url("https://a.example:443/x")));
        assert!(!is_same_server(&one, &url("https://a.example:444/x")));
        assert!(!is_same_server(&one, &url("http://a.example/x")));
    }
}
