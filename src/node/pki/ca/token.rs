//! One-time tokens of a JWK provisioner (step-ca `authority/provisioner/jwk.go`).

use aws_lc_rs::{
    digest::{SHA256, digest},
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use rcgen::KeyPair;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::{clock, failure::Failed, files::digest, secret::Secret};

/// The helper uses a token immediately, on the host that minted it. step-ca allows another minute
/// of clock skew.
const LIFETIME_S: i64 = 10;

/// What a token authorizes, and who issues it.
pub(super) struct Grant<'a> {
    pub(super) provisioner: &'a str,
    pub(super) audience: &'a str,
    pub(super) root_fingerprint: &'a str,
    pub(super) subject: &'a str,
    pub(super) sans: &'a [String],
    /// The only CSR that the token is valid for, in DER.
    pub(super) request: &'a [u8],
}

/// The provisioner's public key as a JWK, for ca.json.
pub(super) fn jwk(key: &KeyPair) -> Json {
    // An uncompressed point: 4, then x and y of 32 bytes each (SEC 1, 2.3.3).
    let point = key.public_key_raw();
    let (x, y) = (encode(&point[1..33]), encode(&point[33..65]));
    json!({ "use": "sig", "kty": "EC", "kid": kid(key), "crv": "P-256", "alg": "ES256", "x": x, "y": y })
}

fn encode(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

/// The key ID in ca.json and in tokens.
pub(super) fn kid(key: &KeyPair) -> String {
    digest::bytes(key.public_key_raw())[..32].to_owned()
}

/// A provisioner's private key and its key ID.
pub(super) struct Signer {
    kid: String,
    pair: EcdsaKeyPair,
}

impl Signer {
    /// From a key that the helper generated.
    pub(super) fn of(key: &KeyPair) -> Option<Self> {
        let pkcs8 = Secret::new(key.serialize_der());
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, pkcs8.expose());
        Some(Self {
            kid: kid(key),
            pair: pair.ok()?,
        })
    }

    /// From a JWK (RFC 7518, 6.2). Only P-256, step's default, is supported.
    pub(super) fn read(jwk: &Secret) -> Option<Self> {
        #[derive(Deserialize)]
        struct Key {
            kid: String,
            x: String,
            y: String,
            d: String,
        }
        let key: Key = serde_json::from_slice(jwk.expose()).ok()?;
        let decode = |text: &str| URL_SAFE_NO_PAD.decode(text).ok();
        let point = [vec![4], decode(&key.x)?, decode(&key.y)?].concat();
        let private = Secret::new(decode(&key.d)?);
        let pair = EcdsaKeyPair::from_private_key_and_public_key(
            &ECDSA_P256_SHA256_FIXED_SIGNING,
            private.expose(),
            &point,
        );
        Some(Self {
            kid: key.kid,
            pair: pair.ok()?,
        })
    }
}

/// Mints a token that authorizes one CSR with exactly these names, for a few seconds.
///
/// step-ca remembers used tokens until it restarts, and then rejects all older ones. Even a leaked
/// token cannot be used for another key.
pub(super) fn mint(signer: Option<&Signer>, grant: &Grant<'_>) -> Result<String, Failed> {
    let failed = || Failed::internal(grant.provisioner, "the provisioner's key cannot sign");
    let signer = signer.ok_or_else(failed)?;
    let now = clock::now_ms() / 1000;
    let header = json!({ "alg": "ES256", "kid": signer.kid, "typ": "JWT" });
    let claims = json!({
        "iss": grant.provisioner,
        "aud": grant.audience,
        "sub": grant.subject,
        "sans": grant.sans,
        "sha": grant.root_fingerprint,
        "iat": now,
        "nbf": now,
        "exp": now + LIFETIME_S,
        "cnf": { "x5rt#S256": encode(digest(&SHA256, grant.request)) },
        "jti": String::from_utf8_lossy(Secret::random(32).expose()),
    });
    let text = format!(
        "{}.{}",
        encode(header.to_string()),
        encode(claims.to_string())
    );
    let signature = signer
        .pair
        .sign(&SystemRandom::new(), text.as_bytes())
        .map_err(|_| failed())?;
    Ok(format!("{text}.{}", encode(signature)))
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};

    use super::*;

    #[test]
    fn a_token_is_signed_by_the_key_that_ca_json_names() {
        let key = KeyPair::generate().expect("a key");
        let sans = ["k8s.peer.etcd.internal".to_owned()];
        let grant = Grant {
            provisioner: "etcd-provisioner",
            audience: "https://localhost/1.0/sign",
            root_fingerprint: "ab",
            subject: "k8s.peer.etcd.internal",
            sans: &sans,
            request: b"abc",
        };
        let signer = Signer::of(&key);
        let token = mint(signer.as_ref(), &grant).expect("a token");
        let parts: Vec<&str> = token.split('.').collect();
        let decode = |part: &str| URL_SAFE_NO_PAD.decode(part).expect("base64");
        let header: Json = serde_json::from_slice(&decode(parts[0])).expect("JSON");
        let claims: Json = serde_json::from_slice(&decode(parts[1])).expect("JSON");
        let public = jwk(&key);
        assert_eq!(header["kid"], public["kid"]);
        assert_eq!(claims["aud"], "https://localhost/1.0/sign");
        assert_eq!(
            claims["exp"].as_i64().expect("a time") - claims["iat"].as_i64().expect("a time"),
            10
        );
        assert_eq!(
            claims["cnf"]["x5rt#S256"],
            "ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0"
        );
        let coordinate = |name: &str| decode(public[name].as_str().expect("text"));
        let point = [vec![4], coordinate("x"), coordinate("y")].concat();
        UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, point)
            .verify(
                format!("{}.{}", parts[0], parts[1]).as_bytes(),
                &decode(parts[2]),
            )
            .expect("a good signature");
        assert_ne!(
            token,
            mint(signer.as_ref(), &grant).expect("another"),
            "each token is unique"
        );
    }

    #[test]
    fn an_external_key_keeps_its_key_id() {
        let key = KeyPair::generate().expect("a key");
        let mut jwk = jwk(&key);
        // Extract the private scalar from the SEC 1 structure inside PKCS #8.
        let der = key.serialize_der();
        let start = der.windows(3).position(|part| part == [1, 4, 32]);
        let start = start.expect("a private key") + 3;
        jwk["d"] = encode(&der[start..start + 32]).into();
        jwk["kid"] = "theirs".into();
        let signer = Signer::read(&Secret::new(jwk.to_string())).expect("a signer");
        assert_eq!(signer.kid, "theirs");
        assert!(Signer::read(&Secret::new("{}")).is_none());
    }
}
