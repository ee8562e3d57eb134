//! Parses the `auth-token` option.

use std::collections::BTreeMap;

use crate::config::duration;

/// The JWT signing methods that `golang-jwt` supports.
pub(super) const SIGN_METHODS: [&str; 12] = [
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "HS256",
    "HS384", "HS512",
];

/// The parameters of `jwt`; none for `simple`.
#[derive(Debug, Default)]
pub(super) struct Token<'a>(BTreeMap<&'a str, &'a str>);

impl<'a> Token<'a> {
    /// Parses the value as etcd does (`auth.decomposeOpts`): key-value pairs with unique keys and a
    /// known signing method.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let (kind, parameters) = text.split_once(',').unwrap_or((text, ""));
        let mut given = BTreeMap::new();
        match kind {
            "simple" => return (text == "simple").then(Self::default),
            "jwt" => {}
            _ => return None,
        }
        for part in parameters.split(',') {
            let (name, value) = part.split_once('=')?;
            if value.contains(['=', '\n', '\r']) || given.insert(name, value).is_some() {
                return None;
            }
        }
        SIGN_METHODS.contains(given.get("sign-method")?).then_some(Self(given))
    }

    /// The paths of its key files.
    pub(super) fn files(&self) -> Vec<&'a str> {
        let files = ["pub-key", "priv-key"].map(|name| self.0.get(name).copied());
        files.into_iter().flatten().collect()
    }

    /// Why members would fail to start with it.
    pub(super) fn startup_error(&self) -> Option<&'static str> {
        let method = self.0.get("sign-method")?;
        let has = |name| self.0.get(name).is_some_and(|path: &&str| !path.is_empty());
        let ttl = self.0.get("ttl").filter(|ttl| !ttl.is_empty());
        if method.starts_with("HS") && !has("priv-key") {
            Some("The token needs a secret. Add priv-key=PATH")
        } else if !has("priv-key") && !has("pub-key") {
            Some("The token needs a key. Add priv-key=PATH")
        } else if ttl.is_some_and(|ttl| duration::go_syntax(ttl).as_deref() != Some(ttl)) {
            Some("The token's ttl must be a duration in h, m or s, such as 10m")
        } else {
            None
        }
    }
}
