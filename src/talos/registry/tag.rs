//! Resolves, reads and writes manifests by tag or digest.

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

/// The size limit of a manifest. All registries accept at least 4 MiB (distribution-spec, "Pushing
/// Manifests").
const MAX_MANIFEST_BYTES: usize = 8 * 1024 * 1024;

/// The metadata of a manifest, from a HEAD request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    pub digest: Digest,
    pub media_type: Option<String>,
    /// Size of the manifest itself, not of the image.
    pub size_bytes: Option<u64>,
}

impl Registries {
    /// Resolves a reference. Returns `None` only if the registry reports that it does not exist.
    pub async fn find(&self, reference: &Reference) -> Result<Option<Found>, Error> {
        self.find_with(reference, Access::Pull).await
    }

    pub(crate) async fn find_with(
        &self,
        reference: &Reference,
        access: Access,
    ) -> Result<Option<Found>, Error> {
        let call = self.manifest_call(Method::HEAD, reference, access, "look up")?;
        let response = self.send(&call).await?;
        match response.status() {
            StatusCode::OK => {}
            StatusCode::NOT_FOUND => return Ok(None),
            _ => return Err(self.unexpected_status(&call, response).await),
        }
        let text = |name: &reqwest::header::HeaderName| {
            let value = response.headers().get(name)?;
            value.to_str().ok().map(str::to_owned)
        };
        if let Some(digest) = digest_of(response.headers()) {
            if let Some(expected) = reference.digest().filter(|expected| *expected != digest) {
                return Err(Error::DigestMismatch {
                    context: call.context(),
                    expected,
                    found: digest.to_string(),
                });
            }
            return Ok(Some(Found {
                digest,
                media_type: text(&CONTENT_TYPE),
                size_bytes: text(&CONTENT_LENGTH).and_then(|size| size.parse().ok()),
            }));
        }
        // Not every registry sends the digest header, so fall back to hashing the manifest.
        let manifest = self.read_with(reference, access).await?;
        Ok(manifest.map(|manifest| Found {
            digest: manifest.digest(),
            size_bytes: Some(manifest.bytes.len() as u64),
            media_type: Some(manifest.media_type),
        }))
    }

    /// Reads a manifest. Returns `None` if it does not exist.
    pub async fn read(&self, reference: &Reference) -> Result<Option<Manifest>, Error> {
        self.read_with(reference, Access::Pull).await
    }

    /// Like [`Self::read`], for a reference that is about to be pushed. Some registries, such as
    /// Quay, deny pull access to a repository that does not exist, and create it when push access
    /// is requested.
    pub async fn read_destination(&self, reference: &Reference) -> Result<Option<Manifest>, Error> {
        match self.read(reference).await {
            Err(Error::Unauthorised { .. } | Error::Denied { .. }) => {
                self.read_with(reference, Access::Push).await
            }
            read => read,
        }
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
                _ => return Err(self.unexpected_status(&call, response).await),
            }
            let headers = response.headers().clone();
            let timeout = self.settings().timeout;
            let body = async {
                let mut bytes = Vec::new();
                while let Some(chunk) = response.chunk().await? {
                    bytes.extend_from_slice(&chunk);
                    if bytes.len() > MAX_MANIFEST_BYTES {
                        return Ok(None);
                    }
                }
                Ok(Some(bytes))
            };
            let bytes = match tokio::time::timeout(timeout, body).await {
                Err(_) => {
                    Err(Error::TimedOut { context: call.context(), seconds: timeout.as_secs() })
                }
                Ok(Err(source)) => Err(Error::Unreachable { context: call.context(), source }),
                Ok(Ok(None)) => Err(Error::Protocol {
                    context: call.context(),
                    what: format!("the manifest is larger than {MAX_MANIFEST_BYTES} bytes"),
                }),
                Ok(Ok(Some(bytes))) => Ok(bytes),
            };
            match bytes {
                Ok(bytes) => return parse_verified(&call, reference, &headers, bytes).map(Some),
                Err(error) => self.back_off_if_transient(&mut failures, None, error).await?,
            }
        }
    }

    /// Writes the manifest to the reference's tag, overwriting it, or by digest if there is no tag.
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
                what: "the manifest's media type is not a valid header value".to_owned(),
            })?;
        call.headers.insert(CONTENT_TYPE, media_type);
        call.body = manifest.bytes.clone().into();
        let response = self.send(&call).await?;
        if response.status().is_success() {
            return match digest_of(response.headers()) {
                Some(found) if found != digest => Err(Error::DigestMismatch {
                    context: call.context(),
                    expected: digest,
                    found: found.to_string(),
                }),
                _ => Ok(()),
            };
        }
        let status = response.status();
        let retry_after = response::retry_after(response.headers());
        let error_body = response::read_error_body(response).await;
        if reference.tag().is_some() && status.is_client_error() && error_body.is_immutable(status)
        {
            return Err(Error::Immutable {
                reference: Box::new(reference.clone()),
                message: error_body.message,
            });
        }
        let who = self.describe_credentials(&call).await;
        let context = call.context();
        Err(response::from_body(status, retry_after, error_body, context, who))
    }

    fn manifest_call<'a>(
        &self,
        method: Method,
        reference: &'a Reference,
        access: Access,
        verb: &str,
    ) -> Result<Call<'a>, Error> {
        let repository = reference.repository();
        let url = self.url(repository, &format!("manifests/{}", reference.manifest_name()))?;
        let what = format!("{verb} {reference}");
        let mut call = Call::new(method, url, repository, access, what);
        let accepted = HeaderValue::from_static(media_type::ACCEPTED);
        call.headers.insert(ACCEPT, accepted);
        Ok(call)
    }
}

fn parse_verified(
    call: &Call<'_>,
    reference: &Reference,
    headers: &HeaderMap,
    bytes: Vec<u8>,
) -> Result<Manifest, Error> {
    let found = Digest::of(&bytes);
    let expected = reference.digest().or_else(|| digest_of(headers));
    if let Some(expected) = expected.filter(|expected| *expected != found) {
        return Err(Error::DigestMismatch {
            context: call.context(),
            expected,
            found: found.to_string(),
        });
    }
    let declared = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    Manifest::parse(bytes, declared)
        .map_err(|source| Error::Manifest { context: call.context(), source })
}

fn digest_of(headers: &HeaderMap) -> Option<Digest> {
    let value = headers.get("docker-content-digest")?.to_str().ok()?;
    value.trim().parse().ok()
}
