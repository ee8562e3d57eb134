//! Reads and renders ca.json (`authority/config/config.go` in smallstep/certificates).

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::Path,
};

use formats::{duration, pki::issuer::is_reserved_ca_name};
use provisioner::token;
use rcgen::KeyPair;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{CONFIGURATION, permissions, previous::Kept};
use crate::{
    ensure,
    failure::Failed,
    files::root::Root,
    pki::credential,
    proto::{InitialiseCaRequest, Outcome, failure::Kind},
    state::ledger::ItemKind,
    system::account,
};

/// A ca.json without a reserved name has this one, so that the local helper can reach the CA.
pub(super) const LOCALHOST: &str = "localhost";

const DISABLE_RENEWAL: &str = "disableRenewal";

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
    #[serde(default)]
    claims: Json,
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

    pub(super) fn has_renewal_provisioners(&self) -> bool {
        let present = self.provisioners();
        credential::provisioner_names().iter().all(|name| present.contains(name))
    }

    /// A claim of the provider's own JWK provisioner, which comes first.
    fn claim(&self, name: &str) -> Option<&Json> {
        self.authority.provisioners.first()?.claims.get(name)
    }

    /// Whether [`render`] would write other provisioners.
    pub(crate) fn has_outdated_provisioners(&self) -> bool {
        let serves_renew = self.claim(DISABLE_RENEWAL).is_none_or(|disabled| *disabled != true);
        serves_renew || !self.has_renewal_provisioners()
    }

    /// Enforces the CA's limits on a new certificate. Its renewals keep the lifetime, whatever the
    /// limits are by then.
    pub(super) fn check_lifetime(&self, lifetime_s: u32) -> Result<(), Failed> {
        let limit = |name| self.claim(name).and_then(Json::as_str).unwrap_or_default();
        let [min, max] = ["minTLSCertDuration", "maxTLSCertDuration"].map(limit);
        let allowed = duration::milliseconds(min).unwrap_or(0)
            ..=duration::milliseconds(max).unwrap_or(u64::MAX);
        if allowed.contains(&(u64::from(lifetime_s) * 1000)) {
            return Ok(());
        }
        let message =
            format!("the CA signs for {min} to {max}, but the requested lifetime is {lifetime_s}s");
        Err(Failed::new(Kind::CaRefused, "lifetime", message)
            .hint("Change certificate_lifetime, or the CA's min_lifetime or max_lifetime."))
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

    /// The IP addresses in the CA's certificate.
    pub(super) fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.dns_names.iter().filter_map(|name| name.parse().ok())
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
) -> Result<String, Failed> {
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
    let for_renewals = credential::provisioners(provisioner_key);
    provisioners.extend(for_renewals.map_err(|error| Failed::internal(directory, error))?);
    let own = credential::provisioner_names();
    let is_own = |provisioner: &Json| own.iter().any(|name| provisioner["name"] == **name);
    provisioners.extend(kept.provisioners.into_iter().filter(|kept| !is_own(kept)));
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
    // step-ca's `/renew` draws a new serial number, which would escape a revocation (ADR 24).
    configuration["authority"]["provisioners"][0]["claims"][DISABLE_RENEWAL] = true.into();
    Ok(serde_json::to_string_pretty(&configuration).expect("plain data serializes to JSON") + "\n")
}

/// Writes ca.json, and records it in the ledger.
pub(super) fn write(
    root: &Root,
    [owner, id, directory]: [&str; 3],
    text: &str,
    operator: &str,
) -> Result<Outcome, Failed> {
    let service = permissions::group(root, directory);
    let desired = ensure::DesiredFile {
        path: &format!("{directory}/{CONFIGURATION}"),
        user: "root",
        group: &account::group_name(root, service.unwrap_or_default()),
        mode: permissions::CONFIGURATION_MODE,
        content: text.as_bytes(),
        sharing: ensure::Sharing::Own(ItemKind::File),
        is_hashed: true,
    };
    ensure::one_file(root, owner, id, &desired, operator)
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

    fn rendered(request: &InitialiseCaRequest, key: &KeyPair) -> String {
        render(request, key, Kept::default()).expect("a configuration")
    }

    #[test]
    fn round_trips_and_publishes_no_private_key() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let text = rendered(&request(), &key);
        assert!(
            !text.contains("encryptedKey") && !text.contains("\"d\":") && !text.contains("\"db\"")
        );
        assert_eq!(text, rendered(&request(), &key), "rendering is deterministic");
        let configuration: Configuration = serde_json::from_str(&text).expect("readable");
        assert_eq!(configuration.provisioners()[0], "etcd-provisioner");
        assert!(!configuration.has_outdated_provisioners());
        let open = text.replace(r#""disableRenewal": true"#, r#""disableRenewal": false"#);
        let open: Configuration = serde_json::from_str(&open).expect("readable");
        assert!(open.has_outdated_provisioners());
        assert!(configuration.check_lifetime(3600).is_ok());
        assert!(configuration.check_lifetime(3599).is_err());
        assert_eq!(configuration.provisioner(&key), Some("etcd-provisioner"));
        assert_eq!(
            configuration.provisioner(
                &KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("another")
            ),
            None
        );
        assert_eq!(configuration.own_name().expect("a name"), "localhost");
        assert!(!configuration.has_reserved_name(), "as older versions wrote it");
        assert_eq!(configuration.own_address(), IpAddr::V4(Ipv4Addr::LOCALHOST));
    }

    #[test]
    fn prefers_the_reserved_name() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let mut request = request();
        request.dns_names.push("main.ca.etcd.internal".to_owned());
        let text = rendered(&request, &key);
        let configuration: Configuration = serde_json::from_str(&text).expect("readable");
        let name = configuration.own_name().expect("a name");
        assert_eq!(name, "main.ca.etcd.internal");
        assert!(configuration.has_reserved_name());
    }

    #[test]
    fn uses_a_specific_listen_address() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        for (listen, expected) in [
            ("10.0.1.10:9000", "10.0.1.10"),
            ("[::]:9000", "127.0.0.1"),
            ("[fd00::1]:9000", "fd00::1"),
        ] {
            let request = InitialiseCaRequest { listen: listen.to_owned(), ..request() };
            let configuration: Configuration =
                serde_json::from_str(&rendered(&request, &key)).expect("readable");
            assert_eq!(configuration.own_address().to_string(), expected);
        }
    }
}
