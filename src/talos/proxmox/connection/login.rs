//! Authentication with an API token, or with a ticket that is renewed as needed.

use std::time::{Duration, Instant};

use reqwest::header::{AUTHORIZATION, COOKIE, HeaderMap, HeaderName, HeaderValue};
use serde::Deserialize;
use tokio::sync::Mutex;

use crate::{Credentials, ErrorKind, Secret, Setting, encode};

/// When a ticket is renewed. Tickets are valid for two hours (`pveum.adoc`), which leaves a margin
/// for long requests.
const TICKET_RENEWAL_AGE: Duration = Duration::from_mins(90);

const CSRF: HeaderName = HeaderName::from_static("csrfpreventiontoken");

/// The headers that authenticate a request.
#[derive(Clone, Debug)]
pub(crate) enum Auth {
    Token(HeaderValue),
    /// `serial` increases with each renewal.
    Ticket {
        serial: u64,
        cookie: HeaderValue,
        csrf: HeaderValue,
    },
}

impl Auth {
    pub(crate) fn headers(&self) -> HeaderMap {
        let mut headers = HeaderMap::new();
        match self {
            Self::Token(value) => {
                headers.insert(AUTHORIZATION, value.clone());
            }
            Self::Ticket { cookie, csrf, .. } => {
                headers.insert(COOKIE, cookie.clone());
                headers.insert(CSRF, csrf.clone());
            }
        }
        headers
    }

    /// Whether both are the same token or ticket.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        serial(self) == serial(other)
    }

    /// Whether a rejection can be fixed by logging in again.
    pub(crate) fn is_renewable(&self) -> bool {
        matches!(self, Self::Ticket { .. })
    }
}

/// The response of `POST /access/ticket`.
#[derive(Deserialize)]
pub(crate) struct TicketAnswer {
    ticket: String,
    #[serde(rename = "CSRFPreventionToken")]
    csrf: Option<String>,
    #[serde(rename = "NeedTFA", default)]
    needs_second_factor: u8,
}

/// Credentials and the ticket that was obtained with them.
#[derive(Debug)]
pub(crate) struct Login {
    credentials: Credentials,
    cache: Mutex<TicketCache>,
}

#[derive(Debug, Default)]
struct TicketCache {
    serial: u64,
    auth: Option<(Auth, Instant)>,
}

impl Login {
    pub(crate) fn new(credentials: Credentials) -> Result<Self, ErrorKind> {
        if let Credentials::Token(token) = &credentials {
            check_token(token)?;
        }
        Ok(Self { credentials, cache: Mutex::default() })
    }

    /// Returns valid authentication other than `refused`. `obtain` requests a ticket with the
    /// user's password. Concurrent callers share one request.
    pub(crate) async fn auth<F, E>(
        &self,
        refused: Option<&Auth>,
        obtain: impl FnOnce(String) -> F,
    ) -> Result<Auth, E>
    where
        F: Future<Output = Result<TicketAnswer, E>>,
        E: From<ErrorKind>,
    {
        let (user, password) = match &self.credentials {
            Credentials::Token(token) => {
                let text = format!("PVEAPIToken={}", token.expose());
                return Ok(Auth::Token(sensitive(&text)?));
            }
            Credentials::UserPassword { user, password } => (user, password),
        };
        let mut cache = self.cache.lock().await;
        let refused = refused.and_then(serial);
        if let Some((auth, obtained)) = &cache.auth
            && obtained.elapsed() < TICKET_RENEWAL_AGE
            && serial(auth) != refused
        {
            return Ok(auth.clone());
        }
        let form = encode::form(&[("username", user), ("password", password.expose())]);
        let answer = obtain(form).await?;
        if answer.needs_second_factor != 0 {
            return Err(ErrorKind::SecondFactor.into());
        }
        cache.serial += 1;
        let ticket = Secret::new(encode::percent(&answer.ticket));
        let auth = Auth::Ticket {
            serial: cache.serial,
            cookie: sensitive(&format!("PVEAuthCookie={}", ticket.expose()))?,
            csrf: sensitive(answer.csrf.as_deref().unwrap_or(""))?,
        };
        cache.auth = Some((auth.clone(), Instant::now()));
        Ok(auth)
    }
}

fn serial(auth: &Auth) -> Option<u64> {
    match auth {
        Auth::Token(_) => None,
        Auth::Ticket { serial, .. } => Some(*serial),
    }
}

fn check_token(token: &Secret) -> Result<(), ErrorKind> {
    let text = token.expose();
    let shaped = text.split_once('=').is_some_and(|(id, value)| {
        !value.is_empty()
            && id.split_once('!').is_some_and(|(user, name)| user.contains('@') && !name.is_empty())
    });
    if shaped {
        Ok(())
    } else {
        Err(ErrorKind::Settings {
            setting: Setting::Credentials,
            message: "an API token has the form USER@REALM!TOKENID=UUID".to_owned(),
        })
    }
}

fn sensitive(text: &str) -> Result<HeaderValue, ErrorKind> {
    let mut value = HeaderValue::from_str(text).map_err(|_| ErrorKind::Settings {
        setting: Setting::Credentials,
        message: "the credentials contain characters that are not allowed in an HTTP header"
            .to_owned(),
    })?;
    value.set_sensitive(true);
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_a_malformed_token_without_quoting_it() {
        for text in ["", "secret", "root@pam=uuid", "root!ci=uuid", "root@pam!ci="] {
            let token = Credentials::Token(Secret::new(text.to_owned()));
            let error = Login::new(token).expect_err("no token").to_string();
            assert_eq!(error, "an API token has the form USER@REALM!TOKENID=UUID");
        }
    }

    #[test]
    fn debug_output_hides_the_token() {
        let auth = Auth::Token(sensitive("PVEAPIToken=hunter2").expect("a header"));
        assert!(!format!("{auth:?} {:?}", auth.headers()).contains("hunter2"));
    }
}
