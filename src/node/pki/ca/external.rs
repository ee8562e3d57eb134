//! An external step-ca: fetches its root, and requests certificates with one-time tokens from the
//! controller.
//!
//! Requests are sent from the host that needs the certificate, which must reach the CA for renewals
//! anyway.

use provisioner::http::{MAX_RESPONSE_BYTES, read};
use reqwest::Client;
use serde::Deserialize;
use serde_json::json;

use super::{
    client::{client, unverified},
    csr,
    response::Signed,
};
use crate::{
    failure::Failed,
    pki::x509,
    proto::{ExternalCa, SignRequest, SignResponse, failure::Kind},
};

/// The response to /root/{sha256}.
#[derive(Deserialize)]
struct Root {
    ca: String,
}

/// Returns the first URL that serves the root with this fingerprint, and that root.
async fn find(urls: &[String], fingerprint: &str) -> Result<(String, String), Failed> {
    let untrusted = unverified()?;
    let mut errors = Vec::new();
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
    let message = format!("no CA with the root {fingerprint} is reachable: {}", errors.join("; "));
    Err(Failed::new(Kind::CaUnavailable, subject, message))
}

/// Fetches an external CA's root by its fingerprint.
pub(crate) async fn root(urls: &[String], fingerprint: &str) -> Result<String, Failed> {
    find(urls, fingerprint).await.map(|(_, root)| root)
}

/// Validates a CSR and has the external CA sign it.
pub(super) async fn sign(request: &SignRequest, ca: &ExternalCa) -> Result<SignResponse, Failed> {
    csr::check(request)?;
    let (url, root_pem) = find(&ca.urls, &ca.root_fingerprint).await?;
    let client = client(&root_pem, None, None)?;
    let body = json!({
        "csr": request.csr_pem,
        "ott": ca.token,
        "notAfter": format!("{}s", request.lifetime_seconds),
    });
    let answer = client.post(format!("{url}/1.0/sign")).json(&body).send();
    let name = &request.common_name;
    let refused = |why: String| {
        let message = format!("the CA at {url} did not sign the certificate for {name}: {why}");
        Failed::new(Kind::CaRefused, name, message)
    };
    let answer = read(answer.await, MAX_RESPONSE_BYTES).await.map_err(refused)?;
    let signed: Signed =
        serde_json::from_str(&answer).map_err(|error| refused(error.to_string()))?;
    Ok(SignResponse { chain_pem: signed.chain_pem(), root_pem })
}

/// Fetches a provisioner's encrypted key, which is public, for a controller that cannot reach the
/// CA.
pub(crate) async fn encrypted_key(
    urls: &[String],
    fingerprint: &str,
    name: &str,
) -> Result<String, Failed> {
    let (url, root_pem) = find(urls, fingerprint).await?;
    let found = provisioner::http::encrypted_key(&client(&root_pem, None, None)?, &url, name).await;
    found.map_err(|why| Failed::new(Kind::CaRefused, name, why))
}

async fn get(client: &Client, url: &str) -> Result<String, String> {
    read(client.get(url).send().await, MAX_RESPONSE_BYTES).await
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
    async fn look_up(name: &str, count: usize) -> Result<String, String> {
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
                let one = |index| {
                    json!({
                        "name": format!("p{index}"), "encryptedKey": "x",
                        "template": "t".repeat(4096)
                    })
                };
                let next = if end < count { end.to_string() } else { String::new() };
                let page = json!({
                    "provisioners": (start..end).map(one).collect::<Vec<_>>(), "nextCursor": next
                });
                let answer = format!("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{page}");
                let _ = stream.write_all(answer.as_bytes());
            }
        });
        let client = client("", None, None).expect("a client");
        provisioner::http::encrypted_key(&client, &url, name).await
    }

    #[tokio::test]
    async fn finds_a_provisioner_on_a_later_page() {
        assert_eq!(look_up("p129", 130).await.as_deref(), Ok("x"));
        let absent = look_up("p130", 130).await.expect_err("no such provisioner");
        assert!(absent.contains("no JWK provisioner with this name"), "{absent}");
    }
}
