//! Manifests by tag and by digest: looking, reading, putting.

use reqwest::{
    Method, StatusCode,
    header::{ACCEPT, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderValue},
};

use crate::{
    client::{Call, Registries},
    digest::Digest,
    error::Error,
    manifest::{Manifest, media_type},
    reference::Reference,
    response,
    token::Access,
};

/// Largest manifest that is read; registries accept 4 MiB everywhere (distribution-spec, "Pushing Manifests").
const LARGEST_MANIFEST: usize = 8 * 1024 * 1024;

/// What a tag holds, as far as one read tells.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Digest of the manifest.
    pub digest: Digest,
    /// Type of the manifest.
    pub media_type: Option<String>,
    /// Size of the manifest itself, not of the image.
    pub size_bytes: Option<u64>,
}

impl Registries {
    /// What the reference holds; nothing if it is not there. Anything else than these two is an error.
    pub async fn find(&self, reference: &Reference) -> Result<Option<Found>, Error> {
        self.find_with(reference, Access::Pull).await
    }

    pub(crate) async fn find_with(
        &self,
        reference: &Reference,
        access: Access,
    ) -> Result<Option<Found>, Error> {
        let call = self.manifest_call(Method::HEAD, reference, access, "look at")?;
        let response = self.send(&call).await?;
        match response.status() {
            StatusCode::OK => {}
            StatusCode::NOT_FOUND => return Ok(None),
            _ => return Err(self.unwanted(&call, response).await),
        }
        let text = |name: &reqwest::header::HeaderName| {
            let value = response.headers().get(name)?;
            value.to_str().ok().map(str::to_owned)
        };
        if let Some(digest) = digest_of(response.headers()) {
            if let Some(wanted) = reference.digest().filter(|wanted| *wanted != digest) {
                return Err(Error::DigestMismatch {
                    context: call.context(),
                    wanted,
                    found: digest.to_string(),
                });
            }
            return Ok(Some(Found {
                digest,
                media_type: text(&CONTENT_TYPE),
                size_bytes: text(&CONTENT_LENGTH).and_then(|size| size.parse().ok()),
            }));
        }
        // Not every registry says the digest; then the manifest itself does.
        let manifest = self.read_with(reference, access).await?;
        Ok(manifest.map(|manifest| Found {
            digest: manifest.digest(),
            size_bytes: Some(manifest.bytes.len() as u64),
            media_type: Some(manifest.media_type),
        }))
    }

    /// The manifest; nothing if it is not there.
    pub async fn read(&self, reference: &Reference) -> Result<Option<Manifest>, Error> {
        self.read_with(reference, Access::Pull).await
    }

    pub(crate) async fn read_with(
        &self,
        reference: &Reference,
        access: Access,
    ) -> Result<Option<Manifest>, Error> {
        let call = self.manifest_call(Method::GET, reference, access, "read")?;
        let mut failures = 0;
        loop {
            let mut response = self.send(&call).await?;
            match response.status() {
                StatusCode::OK => {}
                StatusCode::NOT_FOUND => return Ok(None),
                _ => return Err(self.unwanted(&call, response).await),
            }
            let headers = response.headers().clone();
            let timeout = self.settings().timeout;
            let body = async {
                let mut bytes = Vec::new();
                while let Some(piece) = response.chunk().await? {
                    bytes.extend_from_slice(&piece);
                    if bytes.len() > LARGEST_MANIFEST {
                        return Ok(None);
                    }
                }
                Ok(Some(bytes))
            };
            let bytes = match tokio::time::timeout(timeout, body).await {
                Err(_) => Err(Error::Silent {
                    context: call.context(),
                    seconds: timeout.as_secs(),
                }),
                Ok(Err(source)) => Err(Error::Unreachable {
                    context: call.context(),
                    source,
                }),
                Ok(Ok(None)) => Err(Error::Protocol {
                    context: call.context(),
                    what: format!("the manifest has over {LARGEST_MANIFEST} bytes"),
                }),
                Ok(Ok(Some(bytes))) => Ok(bytes),
            };
            match bytes {
                Ok(bytes) => return checked(&call, reference, &headers, bytes).map(Some),
                Err(error) => self.wait(&mut failures, None, error).await?,
            }
        }
    }

    /// Puts the manifest under the reference's tag, or under its digest if there is none. What the tag held is lost.
    pub(crate) async fn put(
        &self,
        reference: &Reference,
        manifest: &Manifest,
    ) -> Result<(), Error> {
        let digest = manifest.digest();
        let name = match reference.tag() {
            Some(tag) => tag.to_owned(),
            None => digest.to_string(),
        };
        let repository = reference.repository();
        let url = self.url(repository, &format!("manifests/{name}"))?;
        let what = format!("write {reference}");
        let mut call = Call::new(Method::PUT, url, repository, Access::Push, what);
        let media_type =
            HeaderValue::from_str(&manifest.media_type).map_err(|_| Error::Protocol {
                context: call.context(),
                what: "the manifest's type does not fit a header".to_owned(),
            })?;
        call.headers.insert(CONTENT_TYPE, media_type);
        call.body = manifest.bytes.clone().into();
        let response = self.send(&call).await?;
        if response.status().is_success() {
            return match digest_of(response.headers()) {
                Some(found) if found != digest => Err(Error::DigestMismatch {
                    context: call.context(),
                    wanted: digest,
                    found: found.to_string(),
                }),
                _ => Ok(()),
            };
        }
        let status = response.status();
        let retry_after = response::retry_after(response.headers());
        let refusal = response::refusal(response).await;
        if reference.tag().is_some() && status.is_client_error() && refusal.is_immutable(status) {
            return Err(Error::Immutable {
                reference: Box::new(reference.clone()),
                message: refusal.message,
            });
        }
        let who = self.who(&call).await;
        let context = call.context();
        Err(response::of_refusal(
            status,
            retry_after,
            refusal,
            context,
            who,
        ))
    }

    fn manifest_call<'a>(
        &self,
        method: Method,
        reference: &'a Reference,
        access: Access,
        verb: &str,
    ) -> Result<Call<'a>, Error> {
        let repository = reference.repository();
        let url = self.url(repository, &format!("manifests/{}", reference.reading()))?;
        let what = format!("{verb} {reference}");
        let mut call = Call::new(method, url, repository, access, what);
        let accepted = HeaderValue::from_static(media_type::ACCEPTED);
        call.headers.insert(ACCEPT, accepted);
        Ok(call)
    }
}

fn checked(
    call: &Call<'_>,
    reference: &Reference,
    headers: &HeaderMap,
    bytes: Vec<u8>,
) -> Result<Manifest, Error> {
    let found = Digest::of(&bytes);
    let wanted = reference.digest().or_else(|| digest_of(headers));
    if let Some(wanted) = wanted.filter(|wanted| *wanted != found) {
        return Err(Error::DigestMismatch {
            context: call.context(),
            wanted,
            found: found.to_string(),
        });
    }
    let declared = headers
        .get(CONTENT_TYPE)
        .and_then(|value| value.to_str().ok());
    Manifest::parse(bytes, declared).map_err(|source| Error::Manifest {
        context: call.context(),
        source,
    })
}

fn digest_of(headers: &HeaderMap) -> Option<Digest> {
    let value = headers.get("docker-content-digest")?.to_str().ok()?;
    value.trim().parse().ok()
}
