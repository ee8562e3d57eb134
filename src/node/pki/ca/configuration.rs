//! Reads and renders ca.json (`authority/config/config.go` in smallstep/certificates).

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::Path,
};

use formats::pki::issuer::is_reserved_ca_name;
use provisioner::token;
use rcgen::KeyPair;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{CONFIGURATION, previous::Kept};
use crate::{
    failure::Failed,
    proto::{InitialiseCaRequest, failure::Kind},
};

/// A ca.json without a reserved name has this one, so that the local helper can reach the CA.
pub(super) const LOCALHOST: &str = "localhost";

/// The parts of ca.json that the helper reads.
#[derive(Debug, Deserialize)]
pub(crate) struct Configuration {
    #[serde(rename = "dnsNames")]
    dns_names: Vec<String>,
    #[serde(default)]
    address: String,
    authority: Authority,
}

#[derive(Debug, Deserialize)]
struct Authority {
    provisioners: Vec<Provisioner>,
}

#[derive(Debug, Deserialize)]
struct Provisioner {
    name: String,
    #[serde(default)]
    key: Json,
}

impl Configuration {
    /// Loads ca.json from a CA's directory.
    pub(crate) fn load(place: &Path) -> Result<Self, Failed> {
        let path = place.join(CONFIGURATION);
        let unavailable = |why: String| {
            let shown = path.display().to_string();
            Failed::new(Kind::CaUnavailable, &shown, format!("{shown} cannot be read: {why}"))
        };
        let text = input::read(&path, input::TEXT_FILE_BYTES)
            .map_err(|error| unavailable(error.to_string()))?;
        serde_json::from_slice(&text).map_err(|error| unavailable(error.to_string()))
    }

    pub(crate) fn provisioners(&self) -> Vec<String> {
        self.authority.provisioners.iter().map(|provisioner| provisioner.name.clone()).collect()
    }

    /// The provisioner whose public key belongs to `key`.
    pub(super) fn provisioner(&self, key: &KeyPair) -> Option<&str> {
        let kid = token::kid(key);
        self.authority
            .provisioners
            .iter()
            .find(|provisioner| provisioner.key["kid"] == kid.as_str())
            .map(|provisioner| provisioner.name.as_str())
    }

    /// Whether the CA has a reserved name. A CA that an older version created gets one at its next
    /// apply.
    pub(crate) fn has_reserved_name(&self) -> bool {
        self.dns_names.iter().any(|name| is_reserved_ca_name(name))
    }

    /// The name that the local helper verifies in the CA's certificate: preferably the reserved
    /// one.
    pub(super) fn own_name(&self) -> Result<&str, Failed> {
        self.dns_names
            .iter()
            .find(|name| is_reserved_ca_name(name))
            .or_else(|| self.dns_names.iter().find(|name| *name == LOCALHOST))
            .or_else(|| self.dns_names.iter().find(|name| name.parse::<IpAddr>().is_err()))
            .or_else(|| self.dns_names.first())
            .map(String::as_str)
            .ok_or_else(|| Failed::new(Kind::CaUnavailable, "dnsNames", "ca.json has no dnsNames"))
    }

    /// The address at which this host reaches the CA.
    pub(super) fn own_address(&self) -> IpAddr {
        self.address
            .parse::<SocketAddr>()
            .ok()
            .map(|address| address.ip())
            .filter(|address| !address.is_unspecified())
            .unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST))
    }
}

/// Renders the desired ca.json.
pub(super) fn render(
    request: &InitialiseCaRequest,
    provisioner_key: &KeyPair,
    kept: Kept,
) -> String {
    let directory = &request.directory;
    let claims = json!({
        "minTLSCertDuration": request.min_lifetime,
        "maxTLSCertDuration": request.max_lifetime,
        "defaultTLSCertDuration": request.default_lifetime,
    });
    let mut dns_names = request.dns_names.clone();
    let has_reserved_name = dns_names.iter().any(|name| is_reserved_ca_name(name));
    let loopback_names = if has_reserved_name {
        Vec::new()
    } else {
        vec![LOCALHOST.to_owned(), "127.0.0.1".to_owned()]
    };
    for name in loopback_names.into_iter().chain(kept.dns_names) {
        if !dns_names.contains(&name) {
            dns_names.push(name);
        }
    }
    let mut provisioners = vec![json!({
        "type": "JWK",
        "name": request.provisioner,
        "key": token::jwk(provisioner_key),
        "claims": claims,
    })];
    provisioners.extend(kept.provisioners);
    // There is no "db": without ACME it would store only used tokens, and a standby could not share
    // it. Our provisioner has no "encryptedKey", because step-ca would publish it to any client.
    let mut configuration = json!({
        "root": format!("{directory}/{}", super::ROOT),
        "crt": format!("{directory}/{}", super::INTERMEDIATE),
        "key": format!("{directory}/secrets/intermediate_ca_key"),
        "address": request.listen,
        "dnsNames": dns_names,
        "logger": { "format": "text" },
        "authority": {
            "claims": claims,
            "provisioners": provisioners,
        },
    });
    if !kept.tls.is_null() {
        configuration["tls"] = kept.tls;
    }
    if !kept.backdate.is_null() {
        configuration["authority"]["backdate"] = kept.backdate;
    }
    let mut text =
        serde_json::to_string_pretty(&configuration).expect("plain data serializes to JSON");
    text.push('\n');
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request() -> InitialiseCaRequest {
        InitialiseCaRequest {
            directory: "/etc/step-ca".to_owned(),
            provisioner: "etcd-provisioner".to_owned(),
            dns_names: vec!["10.0.1.10".to_owned(), "ca.example".to_owned()],
            listen: ":9000".to_owned(),
            min_lifetime: "1h".to_owned(),
            default_lifetime: "17520h".to_owned(),
            max_lifetime: "26280h".to_owned(),
            ..InitialiseCaRequest::default()
        }
    }

    #[test]
    fn round_trips_and_publishes_no_private_key() {
        let key = KeyPair::generate().expect("a key");
        let text = render(&request(), &key, Kept::default());
        assert!(
            !text.contains("encryptedKey") && !text.contains("\"d\":") && !text.contains("\"db\"")
        );
        assert_eq!(text, render(&request(), &key, Kept::default()), "rendering is deterministic");
        let configuration: Configuration = serde_json::from_str(&text).expect("readable");
        assert_eq!(configuration.provisioners(), ["etcd-provisioner"]);
        assert_eq!(configuration.provisioner(&key), Some("etcd-provisioner"));
        assert_eq!(configuration.provisioner(&KeyPair::generate().expect("another")), None);
        assert_eq!(configuration.own_name().expect("a name"), "localhost");
        assert!(!configuration.has_reserved_name(), "as older versions wrote it");
        assert_eq!(configuration.own_address(), IpAddr::V4(Ipv4Addr::LOCALHOST));
    }

    #[test]
    fn prefers_the_reserved_name() {
        let key = KeyPair::generate().expect("a key");
        let mut request = request();
        request.dns_names.push("main.ca.etcd.internal".to_owned());
        let text = render(&request, &key, Kept::default());
        let configuration: Configuration = serde_json::from_str(&text).expect("readable");
        let name = configuration.own_name().expect("a name");
        assert_eq!(name, "main.ca.etcd.internal");
        assert!(configuration.has_reserved_name());
    }

    #[test]
    fn uses_a_specific_listen_address() {
        let key = KeyPair::generate().expect("a key");
        for (listen, expected) in [
            ("10.0.1.10:9000", "10.0.1.10"),
            ("[::]:9000", "127.0.0.1"),
            ("[fd00::1]:9000", "fd00::1"),
        ] {
            let request = InitialiseCaRequest { listen: listen.to_owned(), ..request() };
            let configuration: Configuration =
                serde_json::from_str(&render(&request, &key, Kept::default())).expect("readable");
            assert_eq!(configuration.own_address().to_string(), expected);
        }
    }
}
