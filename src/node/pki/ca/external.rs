//! An external step-ca: fetches its root, and signs with a password-protected provisioner.
//!
//! Requests are sent from the host that needs the certificate, which must reach the CA for renewals
//! anyway. The password is held in memory only during the request.

use reqwest::{Client, Url};
use serde::Deserialize;
use serde_json::json;

use super::{
    client::{MAX_RESPONSE_BYTES, client, text_up_to, unverified},
    csr, jwe,
    response::{Signed, reason},
    token::{self, Grant, Signer},
};
use crate::{
    failure::{Failed, chain},
    pki::x509,
    proto::{ExternalCa, SignRequest, SignResponse, failure::Kind},
    secret::Secret,
};

/// step-ca's default page size. Each provisioner includes its certificate templates.
const PAGE_LENGTH: &str = "20";
/// The maximum size of one page.
const PAGE_BYTES: usize = 4 << 20;
/// Guards against an endless list.
const MAX_PAGES: usize = 500;

/// The response to /provisioners (`api/api.go` in smallstep/certificates).
#[derive(Deserialize)]
struct Provisioners {
    provisioners: Vec<Provisioner>,
    /// Empty on the last page.
    #[serde(default, rename = "nextCursor")]
    next_cursor: String,
}

#[derive(Deserialize)]
struct Provisioner {
    #[serde(default)]
    name: String,
    #[serde(default, rename = "encryptedKey")]
    encrypted_key: String,
}

/// The response to /root/{sha256}.
#[derive(Deserialize)]
struct Root {
    ca: String,
}

/// Returns the first URL that serves the root with this fingerprint, and that root.
async fn find(urls: &[String], fingerprint: &str) -> Result<(String, String), Failed> {
    let (untrusted, mut errors) = (unverified()?, Vec::new());
    for url in urls.iter().map(|url| url.trim_end_matches('/')) {
        let why = match get(&untrusted, &format!("{url}/root/{fingerprint}")).await {
            Ok(answer) => match serde_json::from_str::<Root>(&answer) {
                Ok(root) if x509::fingerprint(&root.ca) == fingerprint => {
                    return Ok((url.to_owned(), root.ca));
                }
                _ => "it has a different root".to_owned(),
            },
            Err(why) => why,
        };
        errors.push(format!("{url}: {why}"));
    }
    let subject = urls.first().map_or("urls", String::as_str);
    let message = format!(
        "no CA with the root {fingerprint} is reachable: {}",
        errors.join("; ")
    );
    Err(Failed::new(Kind::CaUnavailable, subject, message))
}

/// Fetches an external CA's root by its fingerprint.
pub(crate) async fn root(urls: &[String], fingerprint: &str) -> Result<String, Failed> {
    find(urls, fingerprint).await.map(|(_, root)| root)
}

/// Validates a CSR and has the external CA sign it.
pub(super) async fn sign(request: &SignRequest, ca: &ExternalCa) -> Result<SignResponse, Failed> {
    let der = csr::check(request)?;
    let (url, root_pem) = find(&ca.urls, &ca.root_fingerprint).await?;
    let client = client(&root_pem, None, None)?;
    let provisioner = signer(&client, &url, ca).await?;
    let sans = request.dns_names.iter().chain(&request.ip_addresses);
    let sans: Vec<String> = sans.cloned().collect();
    // The CA accepts a token for any of its names, regardless of the port.
    let grant = Grant {
        provisioner: &ca.provisioner,
        audience: &format!("{url}/1.0/sign"),
        root_fingerprint: &ca.root_fingerprint,
        subject: &request.common_name,
        sans: &sans,
        request: &der,
    };
    let body = json!({
        "csr": request.csr_pem,
        "ott": token::mint(Some(&provisioner), &grant)?,
        "notAfter": format!("{}s", request.lifetime_seconds),
    });
    let answer = client.post(format!("{url}/1.0/sign")).json(&body).send();
    let name = &request.common_name;
    let refused = |why: String| {
        let message = format!("the CA at {url} did not sign the certificate for {name}: {why}");
        Failed::new(Kind::CaRefused, name, message)
    };
    let answer = read(answer.await, MAX_RESPONSE_BYTES)
        .await
        .map_err(refused)?;
    let signed: Signed =
        serde_json::from_str(&answer).map_err(|error| refused(error.to_string()))?;
    Ok(SignResponse {
        chain_pem: signed.chain_pem(),
        root_pem,
    })
}

/// Downloads the provisioner's encrypted key, which is public, and decrypts it with the password.
async fn signer(client: &Client, url: &str, ca: &ExternalCa) -> Result<Signer, Failed> {
    let name = &ca.provisioner;
    let refused = |why: String| {
        let message = format!("the provisioner {name} of the CA at {url} cannot be used: {why}");
        Failed::new(Kind::CaRefused, name, message)
    };
    let own = find_provisioner(client, url, name).await.map_err(refused)?;
    let own = own.ok_or_else(|| {
        refused(
            "the CA has no JWK provisioner with this name that publishes its encrypted key"
                .to_owned(),
        )
    })?;
    let password = Secret::new(ca.password.clone());
    // Key derivation takes about half a million rounds of SHA-256.
    let opened = tokio::task::spawn_blocking(move || {
        let key = jwe::open(&own.encrypted_key, password.expose())?;
        Signer::read(&key).ok_or("its key is not a P-256 key")
    });
    let opened = opened.await;
    let opened = opened.map_err(|error| Failed::internal("Sign", error))?;
    opened.map_err(|why| refused(why.to_owned()))
}

/// Searches all pages for the named provisioner with an encrypted key.
async fn find_provisioner(
    client: &Client,
    url: &str,
    name: &str,
) -> Result<Option<Provisioner>, String> {
    let mut cursor = String::new();
    for _ in 0..MAX_PAGES {
        let query = [("limit", PAGE_LENGTH), ("cursor", cursor.as_str())];
        let page = Url::parse_with_params(&format!("{url}/provisioners"), query)
            .map_err(|error| error.to_string())?;
        let page = read(client.get(page).send().await, PAGE_BYTES).await?;
        let page: Provisioners = serde_json::from_str(&page)
            .map_err(|error| format!("the list of provisioners cannot be parsed: {error}"))?;
        let mut listed = page.provisioners.into_iter();
        let found = listed.find(|one| one.name == name && !one.encrypted_key.is_empty());
        if found.is_some() || page.next_cursor.is_empty() {
            return Ok(found);
        }
        cursor = page.next_cursor;
    }
    Err(format!(
        "it is not on the first {MAX_PAGES} pages of the list of provisioners"
    ))
}

async fn get(client: &Client, url: &str) -> Result<String, String> {
    read(client.get(url).send().await, MAX_RESPONSE_BYTES).await
}

/// Returns the body of a successful response, or the error.
async fn read(
    answer: reqwest::Result<reqwest::Response>,
    limit_bytes: usize,
) -> Result<String, String> {
    let answer = answer.map_err(|error| chain(&error.without_url()))?;
    let status = answer.status();
    // An error body ends up in messages and logs, so keep it short.
    let limit_bytes = if status.is_success() {
        limit_bytes
    } else {
        MAX_RESPONSE_BYTES
    };
    let text = text_up_to(answer, limit_bytes).await;
    let text = text.map_err(|error| chain(&error.without_url()))?;
    if status.is_success() {
        Ok(text)
    } else {
        Err(reason(&text).unwrap_or_else(|| status.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use std::{
        io::{Read, Write},
        net::{Ipv4Addr, TcpListener},
    };

    use super::*;

    /// Looks up a provisioner on a CA that has `count` of them, each with a 4 KiB template.
    /// Pagination follows `Collection.Find` in authority/provisioner/collection.go of
    /// smallstep/certificates.
    async fn look_up(name: &str, count: usize) -> String {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.expect("a client");
                let mut request = [0; 4096];
                let length = stream.read(&mut request).expect("a request");
                let request = String::from_utf8_lossy(&request[..length]);
                let parameter = |name: &str| -> Option<usize> {
                    let mut words = request.split(['?', '&', ' ']);
                    words.find_map(|word| word.strip_prefix(name)?.parse().ok())
                };
                let start = parameter("cursor=").unwrap_or(0);
                let end = count.min(start + parameter("limit=").unwrap_or(20).min(100));
                let one = |index| json!({"name": format!("p{index}"), "encryptedKey": "x", "template": "t".repeat(4096)});
                let next = if end < count {
                    end.to_string()
                } else {
                    String::new()
                };
                let page = json!({"provisioners": (start..end).map(one).collect::<Vec<_>>(), "nextCursor": next});
                let answer = format!("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{page}");
                let _ = stream.write_all(answer.as_bytes());
            }
        });
        let ca = ExternalCa {
            provisioner: name.to_owned(),
            ..ExternalCa::default()
        };
        let client = client("", None, None).expect("a client");
        let failed = signer(&client, &url, &ca).await.err();
        failed.expect("no provisioner has a real key").to_string()
    }

    #[tokio::test]
    async fn finds_a_provisioner_on_a_later_page() {
        // The provisioner is found, but its key is not a valid JWE.
        let found = look_up("p129", 130).await;
        assert!(found.contains("its encrypted key is malformed"), "{found}");
        let absent = look_up("p130", 130).await;
        assert!(
            absent.contains("no JWK provisioner with this name"),
            "{absent}"
        );
    }
}
