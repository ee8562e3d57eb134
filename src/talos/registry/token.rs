//! Bearer tokens (distribution, "Token Authentication Specification").

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use parking_lot::Mutex;
use reqwest::{
    Url,
    header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue},
};
use serde::Deserialize;

use crate::{
    Secret,
    credentials::Credentials,
    error::{Error, RequestContext},
    response,
};

/// The lifetime of a token without `expires_in`, as the specification defines it.
const DEFAULT_LIFETIME: Duration = Duration::from_mins(1);
/// Subtracted from a token's lifetime, up to half of it, so that it does not expire in transit.
const EXPIRY_MARGIN: Duration = Duration::from_secs(10);
/// The OAuth `client_id`.
const OAUTH_CLIENT_ID: &str = "terraform-provider-etcd";

/// The access that a request needs to a repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Access {
    Pull,
    Push,
}

impl Access {
    /// The token scope for this access to the repository `name`.
    pub(crate) fn scope(self, name: &str) -> String {
        let actions = match self {
            Self::Pull => "pull",
            Self::Push => "pull,push",
        };
        format!("repository:{name}:{actions}")
    }
}

/// A cache of `Authorization` values by host and scopes.
#[derive(Default)]
pub(crate) struct Tokens(Mutex<HashMap<(String, String), Token>>);

struct Token {
    value: Secret,
    expires_at: Option<Instant>,
}

impl Tokens {
    /// The cached `Authorization` value, unless it has expired.
    pub(crate) fn get(&self, host: &str, scopes: &[String]) -> Option<HeaderValue> {
        let known = self.0.lock();
        let Token { value, expires_at } = known.get(&(host.to_owned(), scopes.join(" ")))?;
        if expires_at.is_some_and(|expires_at| expires_at <= Instant::now()) {
            return None;
        }
        header(value)
    }

    pub(crate) fn insert(
        &self,
        host: &str,
        scopes: &[String],
        value: Secret,
        lifetime: Option<Duration>,
    ) {
        let expires_at = lifetime.map(|lifetime| {
            Instant::now() + lifetime.saturating_sub(EXPIRY_MARGIN.min(lifetime / 2))
        });
        let key = (host.to_owned(), scopes.join(" "));
        self.0.lock().insert(key, Token { value, expires_at });
    }
}

fn header(value: &Secret) -> Option<HeaderValue> {
    let mut header = HeaderValue::from_str(value.expose()).ok()?;
    header.set_sensitive(true);
    Some(header)
}

/// The `Authorization` value for Basic authentication.
pub(crate) fn basic(user: &str, password: &Secret) -> Secret {
    let pair = zeroize::Zeroizing::new(format!("{user}:{}", password.expose()));
    Secret::new(format!("Basic {}", STANDARD.encode(pair.as_bytes())))
}

/// The `Authorization` value for a bearer token.
pub(crate) fn bearer(token: &Secret) -> Secret {
    Secret::new(format!("Bearer {}", token.expose()))
}

#[derive(Deserialize)]
struct TokenResponse {
    token: Option<Secret>,
    access_token: Option<Secret>,
    expires_in: Option<u64>,
}

/// A token service.
pub(crate) struct Service<'a> {
    pub(crate) realm: &'a str,
    /// The registry's `service` name at the token service.
    pub(crate) name: Option<&'a str>,
    /// Whether the registry itself uses plain HTTP.
    pub(crate) is_insecure: bool,
}

impl Service<'_> {
    /// Fetches a token for `scopes`, and returns it with its lifetime.
    pub(crate) async fn token(
        &self,
        client: &reqwest::Client,
        credentials: &Credentials,
        scopes: &[String],
        context: &RequestContext,
    ) -> Result<(Secret, Duration), Error> {
        let realm = Url::parse(self.realm).map_err(|_| Error::Protocol {
            context: context.clone(),
            what: format!("{:?} is not a valid token service URL", self.realm),
        })?;
        if realm.scheme() != "https" && !self.is_insecure {
            return Err(Error::Realm { context: context.clone(), realm: realm.to_string() });
        }
        let request = if let Credentials::Identity(identity) = credentials {
            let form = url::form_urlencoded::Serializer::new(String::new())
                .extend_pairs([("grant_type", "refresh_token"), ("client_id", OAUTH_CLIENT_ID)])
                .append_pair("service", self.name.unwrap_or_default())
                .append_pair("scope", &scopes.join(" "))
                .append_pair("refresh_token", identity.expose())
                .finish();
            client.post(realm).header(CONTENT_TYPE, "application/x-www-form-urlencoded").body(form)
        } else {
            let mut url = realm;
            if let Some(name) = self.name {
                url.query_pairs_mut().append_pair("service", name);
            }
            for scope in scopes {
                url.query_pairs_mut().append_pair("scope", scope);
            }
            let mut request = client.get(url);
            if let Credentials::Basic { user, password } = credentials
                && let Some(value) = header(&basic(user, password))
            {
                request = request.header(AUTHORIZATION, value);
            }
            request
        };
        let unreachable = |source| Error::Unreachable { context: context.clone(), source };
        let response = request.send().await.map_err(unreachable)?;
        if !response.status().is_success() {
            let error = response::error(response, context.clone(), credentials.describe()).await;
            return Err(error);
        }
        let body = response::read_body(response).await.map_err(unreachable)?;
        let body = zeroize::Zeroizing::new(body.unwrap_or_default());
        let no_token = || Error::Protocol {
            context: context.clone(),
            what: "the token service returned no token".to_owned(),
        };
        let answer: TokenResponse = serde_json::from_slice(&body).map_err(|_| no_token())?;
        let filled = |token: &Secret| !token.expose().is_empty();
        let token = answer
            .token
            .filter(filled)
            .or_else(|| answer.access_token.filter(filled))
            .ok_or_else(no_token)?;
        let lifetime = answer.expires_in.map_or(DEFAULT_LIFETIME, Duration::from_secs);
        Ok((token, lifetime))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expired_tokens_are_not_used() {
        let tokens = Tokens::default();
        let scopes = [Access::Push.scope("x/y")];
        assert_eq!(scopes, ["repository:x/y:pull,push"]);
        assert_eq!(tokens.get("a.example", &scopes), None);
        let value = bearer(&Secret::new("t"));
        tokens.insert("a.example", &scopes, value.clone(), Some(Duration::ZERO));
        assert_eq!(tokens.get("a.example", &scopes), None);
        tokens.insert("a.example", &scopes, value, Some(DEFAULT_LIFETIME));
        let kept = tokens.get("a.example", &scopes).expect("the token is valid");
        assert_eq!(kept, "Bearer t");
        assert!(kept.is_sensitive());
        assert_eq!(tokens.get("b.example", &scopes), None);
    }

    #[test]
    fn encodes_basic_credentials() {
        assert_eq!(basic("u", &Secret::new("p:w")).expose(), "Basic dTpwOnc=");
    }
}
