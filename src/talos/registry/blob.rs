//! Blob downloads and uploads (distribution-spec, "Pulling blobs" and "Pushing a blob").

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use reqwest::{
    Method, Response, StatusCode, Url,
    header::{CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, HeaderValue, LOCATION, RANGE},
};
use tokio::io::{AsyncWrite, AsyncWriteExt};

use crate::{
    client::{Call, Registries},
    content::{BodyErrorSlot, Content},
    digest::Hasher,
    endpoint::is_same_server,
    error::{Error, RequestContext},
    manifest::Descriptor,
    progress::{Meter, Progress},
    reference::Repository,
    response,
    token::Access,
};

/// How many times per timeout period an upload's progress is checked.
const STALL_CHECKS_PER_TIMEOUT: u32 = 20;

/// A blob download in progress.
pub(crate) struct BlobDownload {
    response: Response,
    pub(crate) context: RequestContext,
    /// Bytes to discard, because a server without range support sends the blob from the start.
    skip: u64,
}

impl BlobDownload {
    /// The next chunk, or `None` at the end.
    pub(crate) async fn chunk(
        &mut self,
        context: &RequestContext,
        timeout: Duration,
    ) -> Result<Option<Bytes>, Error> {
        loop {
            let chunk = tokio::time::timeout(timeout, self.response.chunk())
                .await
                .map_err(|_| Error::TimedOut {
                    context: context.clone(),
                    seconds: timeout.as_secs(),
                })?
                .map_err(|source| Error::Unreachable {
                    context: context.clone(),
                    source: source.without_url(),
                })?;
            let Some(mut chunk) = chunk else {
                return Ok(None);
            };
            if self.skip == 0 {
                return Ok(Some(chunk));
            }
            let cut = usize::try_from(self.skip).map_or(chunk.len(), |skip| skip.min(chunk.len()));
            self.skip -= cut as u64;
            let rest = chunk.split_off(cut);
            if !rest.is_empty() {
                return Ok(Some(rest));
            }
        }
    }
}

impl Registries {
    /// Whether the repository holds the blob.
    pub(crate) async fn has_blob(
        &self,
        repository: &Repository,
        descriptor: &Descriptor,
        access: Access,
    ) -> Result<bool, Error> {
        let url = self.url(repository, &format!("blobs/{}", descriptor.digest))?;
        let what = format!("check for {repository}@{}", descriptor.digest);
        let call = Call::new(Method::HEAD, url, repository, access, what);
        let response = self.send(&call).await?;
        match response.status() {
            StatusCode::OK => Ok(true),
            StatusCode::NOT_FOUND => Ok(false),
            _ => Err(self.unexpected_status(&call, response).await),
        }
    }

    /// Starts to download a blob at `offset`.
    pub(crate) async fn open(
        &self,
        repository: &Repository,
        descriptor: &Descriptor,
        offset: u64,
    ) -> Result<BlobDownload, Error> {
        let url = self.url(repository, &format!("blobs/{}", descriptor.digest))?;
        let what = format!("read {repository}@{}", descriptor.digest);
        let mut call = Call::new(Method::GET, url, repository, Access::Pull, what);
        if offset > 0 {
            let range = format!("bytes={offset}-");
            let range = HeaderValue::from_str(&range).expect("digits fit a header");
            call.headers.insert(RANGE, range);
        }
        let response = self.send(&call).await?;
        let context = call.context();
        let skip = match response.status() {
            StatusCode::OK => offset,
            StatusCode::PARTIAL_CONTENT => 0,
            _ => return Err(self.unexpected_status(&call, response).await),
        };
        Ok(BlobDownload { response, context, skip })
    }

    /// Streams a blob to `writer` and verifies its digest. An interrupted download is resumed.
    /// After an error, the written data must not be used.
    pub async fn pull_blob(
        &self,
        repository: &Repository,
        descriptor: &Descriptor,
        writer: &mut (impl AsyncWrite + Unpin + Send),
        progress: &Progress,
    ) -> Result<(), Error> {
        let meter = Meter::new(progress, descriptor.size);
        let mut hasher = Hasher::new();
        let mut received = 0;
        let mut failures = 0;
        let context = loop {
            let before = received;
            let mut opened = self.open(repository, descriptor, received).await?;
            let context = opened.context.clone();
            let result: Result<(), Error> = async {
                while let Some(chunk) = opened.chunk(&context, self.settings().timeout).await? {
                    received += chunk.len() as u64;
                    if received > descriptor.size {
                        return Err(mismatch(
                            &context,
                            descriptor,
                            "more bytes than its size".to_owned(),
                        ));
                    }
                    hasher.update(&chunk);
                    writer
                        .write_all(&chunk)
                        .await
                        .map_err(|source| Error::Write { context: context.clone(), source })?;
                    meter.add(chunk.len() as u64);
                }
                Ok(())
            }
            .await;
            match result {
                Ok(()) => break context,
                Err(error) => {
                    if received > before {
                        failures = 0;
                    }
                    self.back_off_if_transient(&mut failures, None, error).await?;
                }
            }
        };
        writer.flush().await.map_err(|source| Error::Write { context: context.clone(), source })?;
        let found = hasher.finish();
        if received != descriptor.size || found != descriptor.digest {
            return Err(mismatch(&context, descriptor, found.to_string()));
        }
        Ok(())
    }

    /// Ensures that the repository has the blob. A missing blob is mounted from `mount_from` if
    /// that is in the same registry, and uploaded otherwise. An interrupted upload is resumed if
    /// the registry supports it, and restarted if not.
    pub(crate) async fn push_blob(
        &self,
        repository: &Repository,
        descriptor: &Descriptor,
        content: &Content,
        mount_from: Option<&Repository>,
        meter: &Arc<Meter>,
    ) -> Result<(), Error> {
        let mut failures = 0;
        loop {
            meter.set(0);
            if self.has_blob(repository, descriptor, Access::Push).await? {
                break;
            }
            let Some(location) = self.start_upload(repository, descriptor, mount_from).await?
            else {
                break;
            };
            let mut upload =
                Upload { registries: self, repository, descriptor, content, meter, location };
            match upload.run(&mut failures).await {
                Ok(()) => break,
                Err(Recovery::RetryLater(error)) => {
                    upload.cancel().await;
                    self.back_off(&mut failures, None, error).await?;
                }
                Err(Recovery::RestartNow) => upload.cancel().await,
                Err(Recovery::GiveUp(error)) => {
                    upload.cancel().await;
                    return Err(error);
                }
            }
        }
        meter.finish(descriptor.size);
        Ok(())
    }

    /// Starts an upload. Returns `None` if the registry mounted the blob instead.
    async fn start_upload(
        &self,
        repository: &Repository,
        descriptor: &Descriptor,
        mount_from: Option<&Repository>,
    ) -> Result<Option<Url>, Error> {
        let mount_from = mount_from.filter(|mount_from| mount_from.host() == repository.host());
        let url = |mount_from: Option<&Repository>| -> Result<Url, Error> {
            let mut url = self.url(repository, "blobs/uploads/")?;
            if let Some(mount_from) = mount_from {
                url.query_pairs_mut()
                    .append_pair("mount", &descriptor.digest.to_string())
                    .append_pair("from", mount_from.name());
            }
            Ok(url)
        };
        let what = format!("start uploading {} to {repository}", descriptor.digest);
        let mut call = Call::new(Method::POST, url(mount_from)?, repository, Access::Push, what);
        call.mount_source = mount_from;
        let mut result = self.send(&call).await;
        let is_refused = match &result {
            Ok(response) => response.status().is_client_error(),
            Err(error) => matches!(error, Error::Unauthorised { .. } | Error::Denied { .. }),
        };
        // Some registries reject a mount that they cannot perform, although they should start an
        // upload.
        if mount_from.is_some() && is_refused {
            call.url = url(None)?;
            call.mount_source = None;
            result = self.send(&call).await;
        }
        let response = result?;
        match response.status() {
            StatusCode::CREATED => Ok(None),
            StatusCode::ACCEPTED => location(&call, &response).map(Some),
            _ => Err(self.unexpected_status(&call, response).await),
        }
    }
}

/// The URL at which an upload continues. It may be relative and carries the registry's own state,
/// so it is resolved but not otherwise changed.
fn location(call: &Call<'_>, response: &Response) -> Result<Url, Error> {
    let wrong = |what: &str| Error::Protocol { context: call.context(), what: what.to_owned() };
    let location = response
        .headers()
        .get(LOCATION)
        .and_then(|value| value.to_str().ok())
        .ok_or_else(|| wrong("the upload response has no Location header"))?;
    let base = response.url();
    let mut url =
        base.join(location).map_err(|_| wrong("the upload Location is not a valid URL"))?;
    if base.scheme() == "https" && url.scheme() == "http" {
        // The registry is behind a TLS proxy that it does not know about.
        let mut secure = url.clone();
        let is_same = secure.set_scheme("https").is_ok() && is_same_server(&secure, base);
        if !is_same {
            return Err(wrong("the upload Location downgrades from HTTPS to HTTP"));
        }
        url = secure;
    }
    Ok(url)
}

fn mismatch(context: &RequestContext, descriptor: &Descriptor, found: String) -> Error {
    Error::DigestMismatch { context: context.clone(), expected: descriptor.digest, found }
}

/// How to proceed after a failed upload.
enum Recovery {
    /// Restart after a backoff, if retries are left.
    RetryLater(Error),
    /// Restart immediately.
    RestartNow,
    /// Give up.
    GiveUp(Error),
}

/// Whether the registry expects a different offset, or has forgotten the upload.
fn is_offset_rejected(error: &Error) -> bool {
    matches!(error, Error::Refused { status: 416, .. } | Error::NotFound { .. })
}

/// An upload in progress.
struct Upload<'a> {
    registries: &'a Registries,
    repository: &'a Repository,
    descriptor: &'a Descriptor,
    content: &'a Content,
    meter: &'a Arc<Meter>,
    location: Url,
}

impl Upload<'_> {
    /// Uploads as Docker does: one PATCH with all data, then a PUT with the digest. Every registry
    /// supports this sequence.
    async fn run(&mut self, failures: &mut u32) -> Result<(), Recovery> {
        let mut offset = 0;
        while let Err(error) = self.send_from(offset).await {
            let is_offset_rejected = offset > 0 && is_offset_rejected(&error);
            if !is_offset_rejected && !error.is_transient() {
                return Err(Recovery::GiveUp(error));
            }
            let text = error.to_string();
            // Wait before querying the offset, because the registry may still be writing received
            // data.
            let waited = self.registries.back_off(failures, None, error).await;
            waited.map_err(Recovery::GiveUp)?;
            let Some(uploaded) = self.uploaded_bytes().await else {
                tracing::debug!(
                    host = self.repository.host(),
                    error = text,
                    "restarting the upload"
                );
                return Err(Recovery::RestartNow);
            };
            if uploaded > offset {
                *failures = 0;
            }
            offset = uploaded;
            self.meter.set(offset);
        }
        self.finish().await.map_err(|error| {
            if error.is_transient() { Recovery::RetryLater(error) } else { Recovery::GiveUp(error) }
        })
    }

    fn call(&self, method: Method, what: &str) -> Call<'_> {
        Call::new(
            method,
            self.location.clone(),
            self.repository,
            Access::Push,
            format!("{what} {} to {}", self.descriptor.digest, self.repository),
        )
    }

    /// Sends the data from `offset` to the end.
    async fn send_from(&mut self, offset: u64) -> Result<(), Error> {
        let size = self.descriptor.size;
        let mut call = self.call(Method::PATCH, "upload");
        let number = |number: u64| HeaderValue::from(number);
        let stream = HeaderValue::from_static("application/octet-stream");
        call.headers.insert(CONTENT_TYPE, stream);
        call.headers.insert(CONTENT_LENGTH, number(size - offset));
        if offset > 0 {
            let range = format!("{offset}-{}", size.saturating_sub(1));
            let range = HeaderValue::from_str(&range).expect("digits fit a header");
            call.headers.insert(CONTENT_RANGE, range);
        }
        let mut response = self.stream(&call, offset).await?;
        // The token may have expired since the upload was started.
        if response.status() == StatusCode::UNAUTHORIZED {
            self.registries.authenticate(&call, response).await?;
            self.meter.set(offset);
            response = self.stream(&call, offset).await?;
        }
        match response.status() {
            StatusCode::ACCEPTED | StatusCode::CREATED | StatusCode::NO_CONTENT => {
                let location = location(&call, &response)?;
                self.location = location;
                Ok(())
            }
            _ => Err(self.registries.unexpected_status(&call, response).await),
        }
    }

    /// Sends a request once, with the data from `offset` as its body.
    async fn stream(&self, call: &Call<'_>, offset: u64) -> Result<Response, Error> {
        let slot = BodyErrorSlot::default();
        let meter = self.meter.clone();
        let body = self.content.body(self.descriptor, offset, meter, slot.clone()).await?;
        let sent = self.registries.send_once(call, Some(body));
        let result = self.watch(call, sent).await;
        let unreadable = slot.lock().take();
        unreadable.map_or(result, Err)
    }

    /// Waits for the response, and times out only if the upload stalls.
    async fn watch(
        &self,
        call: &Call<'_>,
        sent: impl Future<Output = Result<Response, Error>>,
    ) -> Result<Response, Error> {
        let timeout = self.registries.settings().timeout;
        let mut sent = Box::pin(sent);
        let mut done = self.meter.done();
        let mut idle_checks = 0;
        loop {
            if let Ok(result) =
                tokio::time::timeout(timeout / STALL_CHECKS_PER_TIMEOUT, &mut sent).await
            {
                return result;
            }
            idle_checks += 1;
            if self.meter.done() != done {
                done = self.meter.done();
                idle_checks = 0;
            }
            if idle_checks >= STALL_CHECKS_PER_TIMEOUT {
                return Err(Error::TimedOut {
                    context: call.context(),
                    seconds: timeout.as_secs(),
                });
            }
        }
    }

    /// How many bytes of an interrupted upload the registry has. `None` if it does not report that.
    async fn uploaded_bytes(&mut self) -> Option<u64> {
        let call = self.call(Method::GET, "resume uploading");
        let response = self.registries.send(&call).await.ok()?;
        if response.status() != StatusCode::NO_CONTENT {
            return None;
        }
        let range = response.headers().get(RANGE)?.to_str().ok()?;
        // `0-0` is ambiguous: it can mean zero bytes or one.
        let uploaded = uploaded_bytes(range)?;
        let location = location(&call, &response).ok()?;
        self.location = location;
        (uploaded <= self.descriptor.size).then_some(uploaded)
    }

    async fn finish(&self) -> Result<(), Error> {
        let mut call = self.call(Method::PUT, "upload");
        call.url.query_pairs_mut().append_pair("digest", &self.descriptor.digest.to_string());
        let response = self.registries.send(&call).await?;
        if response.status().is_success() {
            return Ok(());
        }
        let status = response.status();
        let retry_after = response::retry_after(response.headers());
        let error_body = response::read_error_body(response).await;
        if error_body.has("DIGEST_INVALID") || error_body.has("SIZE_INVALID") {
            return Err(mismatch(&call.context(), self.descriptor, error_body.message));
        }
        let who = self.registries.describe_credentials(&call).await;
        let context = call.context();
        Err(response::from_body(status, retry_after, error_body, context, who))
    }

    /// Cancels the upload. If that fails too, the registry eventually garbage-collects it.
    async fn cancel(&self) {
        let call = self.call(Method::DELETE, "cancel uploading");
        let cancelled = self.registries.send_once(&call, None).await;
        tracing::debug!(
            host = self.repository.host(),
            is_cancelled = cancelled.is_ok_and(|response| response.status().is_success()),
            "cancelled an upload"
        );
    }
}

/// The length of the range `0-<last byte>`. `None` if it is invalid or ambiguous.
pub(crate) fn uploaded_bytes(range: &str) -> Option<u64> {
    let range = range.trim_prefix("bytes=");
    let last: u64 = range.strip_prefix("0-")?.trim().parse().ok()?;
    if last > 0 { last.checked_add(1) } else { None }
}

#[cfg(test)]
mod tests {
    use super::uploaded_bytes;

    #[test]
    fn parses_the_uploaded_range() {
        assert_eq!(uploaded_bytes("0-99"), Some(100));
        assert_eq!(uploaded_bytes("bytes=0-1"), Some(2));
        for unclear in ["0-0", "1-2", "", "0-", "x", "0-18446744073709551615"] {
            assert_eq!(uploaded_bytes(unclear), None, "{unclear}");
        }
    }
}
