//! A step-ca that others run: its root, and signatures by a provisioner whose password is known.
//!
//! It is asked from the host that needs the certificate, which must reach it for renewals anyway. The password is in memory for
//! as long as a request takes.

use reqwest::Client;
use serde::Deserialize;
use serde_json::json;

use super::{
    client::{client, text, unverified},
    password, request,
    sign::{Signed, reason},
    token::{self, Grant, Signer},
};
use crate::{
    failure::{Failed, chain},
    proto::{ForeignCa, SignRequest, SignResponse, failure::Kind},
    secret::Secret,
    x509,
};

/// The answer to /provisioners (`api/api.go` of smallstep/certificates).
#[derive(Deserialize)]
struct Provisioners {
    provisioners: Vec<Provisioner>,
}

#[derive(Deserialize)]
struct Provisioner {
    #[serde(default)]
    name: String,
    #[serde(default, rename = "encryptedKey")]
    encrypted_key: String,
}

/// The answer to /root/{sha256}.
#[derive(Deserialize)]
struct Root {
    ca: String,
}

/// The root with a fingerprint that is known, and the first URL that has it.
async fn find(urls: &[String], fingerprint: &str) -> Result<(String, String), Failed> {
    let (untrusted, mut whys) = (unverified()?, Vec::new());
    for url in urls.iter().map(|url| url.trim_end_matches('/')) {
        let why = match get(&untrusted, &format!("{url}/root/{fingerprint}")).await {
            Ok(answer) => match serde_json::from_str::<Root>(&answer) {
                Ok(root) if x509::fingerprint(&root.ca) == fingerprint => {
                    return Ok((url.to_owned(), root.ca));
                }
                _ => "it shows another root".to_owned(),
            },
            Err(why) => why,
        };
        whys.push(format!("{url}: {why}"));
    }
    let subject = urls.first().map_or("urls", String::as_str);
    let message = format!(
        "no CA with the root {fingerprint} answers: {}",
        whys.join("; ")
    );
    Err(Failed::new(Kind::CaUnavailable, subject, message))
}

/// The root of a CA that others run, by its fingerprint.
pub(crate) async fn root(urls: &[String], fingerprint: &str) -> Result<String, Failed> {
    find(urls, fingerprint).await.map(|(_, root)| root)
}

/// Has a CA of others sign a request, after the same checks of its names.
pub(super) async fn sign(request: &SignRequest, ca: &ForeignCa) -> Result<SignResponse, Failed> {
    let der = request::check(request)?;
    let (url, root_pem) = find(&ca.urls, &ca.root_fingerprint).await?;
    let client = client(&root_pem, None, None)?;
    let provisioner = signer(&client, &url, ca).await?;
    let sans = request.dns_names.iter().chain(&request.ip_addresses);
    let sans: Vec<String> = sans.cloned().collect();
    // The CA takes a token for one of its names, whatever the port is.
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
        let message = format!("the CA at {url} does not sign for {name}: {why}");
        Failed::new(Kind::CaRefused, name, message)
    };
    let answer = read(answer.await).await.map_err(refused)?;
    let signed: Signed =
        serde_json::from_str(&answer).map_err(|error| refused(error.to_string()))?;
    Ok(SignResponse {
        chain_pem: signed.chain_pem(),
        root_pem,
    })
}

/// The key of the provisioner, which the CA gives to any client and the password opens.
async fn signer(client: &Client, url: &str, ca: &ForeignCa) -> Result<Signer, Failed> {
    let name = &ca.provisioner;
    let refused = |why: String| {
        let message = format!("the provisioner {name} of the CA at {url} cannot be used: {why}");
        Failed::new(Kind::CaRefused, name, message)
    };
    let answer = get(client, &format!("{url}/provisioners?limit=100")).await;
    let all: Provisioners = serde_json::from_str(&answer.map_err(refused)?)
        .map_err(|error| refused(error.to_string()))?;
    let mut all = all.provisioners.into_iter();
    let own = all.find(|one| one.name == *name && !one.encrypted_key.is_empty());
    let own = own.ok_or_else(|| {
        refused("there is none of this name that has the type JWK and shows its key".to_owned())
    })?;
    let password = Secret::new(ca.password.clone());
    // Half a million rounds of SHA-256.
    let opened = tokio::task::spawn_blocking(move || {
        let key = password::open(&own.encrypted_key, password.expose())?;
        Signer::read(&key).ok_or("its key is not on the curve P-256")
    });
    let opened = opened.await;
    let opened = opened.map_err(|error| Failed::internal("Sign", error))?;
    opened.map_err(|why| refused(why.to_owned()))
}

async fn get(client: &Client, url: &str) -> Result<String, String> {
    read(client.get(url).send().await).await
}

/// The text of a good answer, or why there is none.
async fn read(answer: reqwest::Result<reqwest::Response>) -> Result<String, String> {
    let answer = answer.map_err(|error| chain(&error.without_url()))?;
    let status = answer.status();
    let text = text(answer).await;
    let text = text.map_err(|error| chain(&error.without_url()))?;
    if status.is_success() {
        Ok(text)
    } else {
        Err(reason(&text).unwrap_or_else(|| status.to_string()))
    }
}
