//! One-time tokens of step-ca's JWK and X5C provisioners (`authority/provisioner`).

use std::ops::Range;

use aws_lc_rs::{
    digest::{SHA256, digest},
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair},
};
use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use rcgen::KeyPair;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use zeroize::Zeroizing;

use crate::jwe;

/// What a token authorizes, and who issues it.
#[derive(Debug)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct Grant<'a> {
    pub provisioner: &'a str,
    /// The signing URLs at which the token is valid.
    pub audiences: &'a [String],
    /// In Unix seconds. step-ca allows another minute of clock skew.
    pub validity_s: Range<i64>,
    pub root_fingerprint: &'a str,
    pub subject: &'a str,
    pub sans: &'a [String],
    /// The only CSR that the token is valid for, in DER.
    pub request: &'a [u8],
}

/// The provisioner's public key as a JWK, for ca.json.
pub fn jwk(key: &KeyPair) -> Json {
    // An uncompressed point: 4, then x and y of 32 bytes each (SEC 1, 2.3.3).
    let point = key.public_key_raw();
    let x = encode(&point[1..33]);
    let y = encode(&point[33..65]);
    json!({
        "use": "sig", "kty": "EC", "kid": kid(key), "crv": "P-256", "alg": "ES256", "x": x, "y": y
    })
}

fn encode(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

/// The key ID in ca.json and in tokens.
pub fn kid(key: &KeyPair) -> String {
    hex::encode(digest(&SHA256, key.public_key_raw()))[..32].to_owned()
}

/// A provisioner's private key and its key ID.
#[derive(Debug)]
pub struct Signer {
    kid: String,
    pair: EcdsaKeyPair,
}

impl Signer {
    /// From a key that the helper generated.
    pub fn of(key: &KeyPair) -> Option<Self> {
        let pkcs8 = Zeroizing::new(key.serialize_der());
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, pkcs8.as_slice());
        Some(Self { kid: kid(key), pair: pair.ok()? })
    }

    /// From the encrypted key that step-ca publishes. This takes about half a million rounds of
    /// SHA-256.
    ///
    /// # Errors
    /// The password is wrong, or the key is unsupported.
    pub fn decrypt(encrypted_key: &str, password: &str) -> Result<Self, &'static str> {
        // step ignores the whitespace at the end of a password file.
        let open = |password: &str| jwe::open(encrypted_key, password.as_bytes());
        let trimmed = Some(password.trim_end()).filter(|trimmed| *trimmed != password);
        Self::read(&open(password).or_else(|why| open(trimmed.ok_or(why)?))?)
            .ok_or("its key is not a P-256 key")
    }

    /// From a JWK (RFC 7518, 6.2). Only P-256, step's default, is supported.
    fn read(jwk: &[u8]) -> Option<Self> {
        #[derive(Deserialize)]
        struct Key {
            kid: String,
            x: String,
            y: String,
            d: String,
        }
        let key: Key = serde_json::from_slice(jwk).ok()?;
        let decode = |text: &str| URL_SAFE_NO_PAD.decode(text).ok();
        let point = [vec![4], decode(&key.x)?, decode(&key.y)?].concat();
        let private = Zeroizing::new(decode(&key.d)?);
        let pair = EcdsaKeyPair::from_private_key_and_public_key(
            &ECDSA_P256_SHA256_FIXED_SIGNING,
            private.as_slice(),
            &point,
        );
        Some(Self { kid: key.kid, pair: pair.ok()? })
    }
}

/// Mints a token that authorizes one CSR with exactly these names.
///
/// step-ca remembers used tokens until it restarts, and then rejects all older ones. Even a leaked
/// token cannot be used for another key.
pub fn mint(signer: &Signer, grant: &Grant<'_>) -> Option<String> {
    let mut claims = claims(grant)?;
    claims["iat"] = grant.validity_s.start.into();
    sign(signer, &json!({ "alg": "ES256", "kid": signer.kid, "typ": "JWT" }), &claims)
}

/// Like [`mint`], for an X5C provisioner (`x5c.go`). `credential` is the signer's certificate in
/// DER. The token has no time of issue, which step-ca would compare with its own start.
pub fn mint_with_credential(
    signer: &Signer,
    credential: &[u8],
    grant: &Grant<'_>,
) -> Option<String> {
    let header = json!({ "alg": "ES256", "x5c": [STANDARD.encode(credential)], "typ": "JWT" });
    sign(signer, &header, &claims(grant)?)
}

fn claims(grant: &Grant<'_>) -> Option<Json> {
    let mut id = [0; 32];
    aws_lc_rs::rand::fill(&mut id).ok()?;
    Some(json!({
        "iss": grant.provisioner,
        "aud": grant.audiences,
        "sub": grant.subject,
        "sans": grant.sans,
        "sha": grant.root_fingerprint,
        "nbf": grant.validity_s.start,
        "exp": grant.validity_s.end,
        "cnf": { "x5rt#S256": encode(digest(&SHA256, grant.request)) },
        "jti": hex::encode(id),
    }))
}

fn sign(signer: &Signer, header: &Json, claims: &Json) -> Option<String> {
    let text = format!("{}.{}", encode(header.to_string()), encode(claims.to_string()));
    let signature = signer.pair.sign(&SystemRandom::new(), text.as_bytes()).ok()?;
    Some(format!("{text}.{}", encode(signature)))
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};

    use super::*;

    #[test]
    fn a_token_is_signed_by_the_key_that_ca_json_names() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let sans = ["k8s.peer.etcd.internal".to_owned()];
        let grant = Grant {
            provisioner: "etcd-provisioner",
            audiences: &["https://localhost/1.0/sign".to_owned()],
            validity_s: 100..110,
            root_fingerprint: "ab",
            subject: "k8s.peer.etcd.internal",
            sans: &sans,
            request: b"abc",
        };
        let signer = Signer::of(&key).expect("a signer");
        let token = mint(&signer, &grant).expect("a token");
        let parts: Vec<&str> = token.split('.').collect();
        let decode = |part: &str| URL_SAFE_NO_PAD.decode(part).expect("base64");
        let header: Json = serde_json::from_slice(&decode(parts[0])).expect("JSON");
        let claims: Json = serde_json::from_slice(&decode(parts[1])).expect("JSON");
        let public = jwk(&key);
        assert_eq!(header["kid"], public["kid"]);
        assert_eq!(claims["aud"][0], "https://localhost/1.0/sign");
        assert_eq!(
            claims["exp"].as_i64().expect("a time") - claims["iat"].as_i64().expect("a time"),
            10
        );
        assert_eq!(claims["cnf"]["x5rt#S256"], "ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0");
        let coordinate = |name: &str| decode(public[name].as_str().expect("text"));
        let point = [vec![4], coordinate("x"), coordinate("y")].concat();
        UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, point)
            .verify(format!("{}.{}", parts[0], parts[1]).as_bytes(), &decode(parts[2]))
            .expect("a good signature");
        assert_ne!(token, mint(&signer, &grant).expect("another"), "each token is unique");
    }

    #[test]
    fn an_external_key_keeps_its_key_id() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let mut jwk = jwk(&key);
        // Extract the private scalar from the SEC 1 structure inside PKCS #8.
        let der = key.serialize_der();
        let start = der.windows(3).position(|part| part == [1, 4, 32]);
        let start = start.expect("a private key") + 3;
        jwk["d"] = encode(&der[start..start + 32]).into();
        jwk["kid"] = "theirs".into();
        let signer = Signer::read(jwk.to_string().as_bytes()).expect("a signer");
        assert_eq!(signer.kid, "theirs");
        assert!(Signer::read(b"{}").is_none());
    }
}
