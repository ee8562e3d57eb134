//! A mock of one S3 bucket, following the API reference. It supports only path-style URLs.

use std::{collections::BTreeMap, fmt::Write as _};

use aws_lc_rs::digest::{SHA256, digest};
use base64::{Engine, prelude::BASE64_STANDARD};
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

use crate::http::{Reply, Request};

/// The most keys in one response of `ListObjectsV2`.
const PAGE_KEYS: usize = 1000;

/// The bucket's objects and unfinished uploads.
#[derive(Clone, Debug, Default)]
pub struct Objects {
    pub whole: BTreeMap<String, Vec<u8>>,
    /// The store's clock in Unix seconds, if it is not this machine's.
    pub now_s: Option<i64>,
    /// When each object was uploaded. One that a test has inserted counts as new.
    written_s: BTreeMap<String, i64>,
    uploads: BTreeMap<String, BTreeMap<usize, Vec<u8>>>,
    uploads_started: usize,
}

/// The name of a request's operation in the API reference.
pub(crate) fn operation(request: &Request) -> &'static str {
    let has = |name| request.query.contains_key(name);
    match request.method.as_str() {
        "GET" if has("list-type") => "ListObjectsV2",
        "GET" if has("versions") => "ListObjectVersions",
        "GET" => "GetObject",
        "PUT" if has("uploadId") => "UploadPart",
        "PUT" => "PutObject",
        "POST" if has("uploads") => "CreateMultipartUpload",
        "POST" if has("uploadId") => "CompleteMultipartUpload",
        "POST" if has("delete") => "DeleteObjects",
        "DELETE" if has("uploadId") => "AbortMultipartUpload",
        "DELETE" => "DeleteObject",
        _ => "?",
    }
}

pub(crate) fn checksum(bytes: &[u8]) -> String {
    BASE64_STANDARD.encode(digest(&SHA256, bytes))
}

/// An error response in S3's format.
pub(crate) fn error(status: u16, code: &str) -> Reply {
    let text =
        format!("<Error><Code>{code}</Code><Message>It was asked to fail.</Message></Error>");
    Reply::new(status, text)
}

impl Objects {
    /// Stores an object, as an upload does.
    pub fn put(&mut self, key: String, content: Vec<u8>) {
        self.written_s.insert(key.clone(), self.clock_s());
        self.whole.insert(key, content);
    }

    fn clock_s(&self) -> i64 {
        self.now_s.unwrap_or_else(|| OffsetDateTime::now_utc().unix_timestamp())
    }

    fn last_modified(&self, key: &str) -> String {
        let at_s = self.written_s.get(key).copied().unwrap_or_else(|| self.clock_s());
        let at = OffsetDateTime::from_unix_timestamp(at_s).expect("a recent time");
        at.format(&Rfc3339).expect("a year of four digits")
    }

    pub fn answer(&mut self, request: Request) -> Reply {
        let path = &request.path[1..];
        let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
        let key = key.to_owned();
        let query = |name: &str| request.query.get(name).cloned().unwrap_or_default();
        let upload = query("uploadId");
        let is_new = !request.headers.contains_key("if-none-match");
        match operation(&request) {
            "ListObjectsV2" => {
                let after = query("continuation-token").max(query("start-after"));
                Reply::new(200, self.list(bucket, &query("prefix"), &after, false))
            }
            "ListObjectVersions" => Reply::new(200, self.list(bucket, &query("prefix"), "", true)),
            "GetObject" => match self.whole.get(&key) {
                Some(bytes) => Reply::new(200, bytes.clone()),
                None => error(404, "NoSuchKey"),
            },
            "PutObject" | "CompleteMultipartUpload" if !is_new && self.whole.contains_key(&key) => {
                error(412, "PreconditionFailed")
            }
            "PutObject" => {
                let confirmed = checksum(&request.body);
                self.put(key, request.body);
                Reply::new(200, "").with("x-amz-checksum-sha256", confirmed)
            }
            "CreateMultipartUpload" => {
                self.uploads_started += 1;
                let id = self.uploads_started.to_string();
                self.uploads.insert(id.clone(), BTreeMap::new());
                let result = format!(
                    "<InitiateMultipartUploadResult><UploadId>{id}</UploadId></\
                     InitiateMultipartUploadResult>"
                );
                Reply::new(200, result)
            }
            "UploadPart" => {
                let number = query("partNumber").parse().unwrap_or_default();
                let confirmed = checksum(&request.body);
                // A part that was stalled may arrive after the upload was aborted.
                let Some(parts) = self.uploads.get_mut(&upload) else {
                    return error(404, "NoSuchUpload");
                };
                parts.insert(number, request.body);
                Reply::new(200, "")
                    .with("etag", format!("\"{number}\""))
                    .with("x-amz-checksum-sha256", confirmed)
            }
            "CompleteMultipartUpload" => {
                let parts = self.uploads.remove(&upload).unwrap_or_default();
                let digests: Vec<u8> = parts
                    .values()
                    .flat_map(|part| digest(&SHA256, part).as_ref().to_vec())
                    .collect();
                let confirmed = format!("{}-{}", checksum(&digests), parts.len());
                self.put(key, parts.into_values().flatten().collect());
                let result = format!(
                    "<CompleteMultipartUploadResult><ChecksumSHA256>{confirmed}</ChecksumSHA256></\
                     CompleteMultipartUploadResult>"
                );
                Reply::new(200, result)
            }
            "AbortMultipartUpload" => {
                self.uploads.remove(&upload);
                Reply::new(204, "")
            }
            "DeleteObjects" => {
                let body = String::from_utf8_lossy(&request.body).into_owned();
                let keys = body.split("<Key>").skip(1);
                for key in keys.filter_map(|rest| rest.split("</Key>").next()) {
                    self.whole.remove(key);
                }
                Reply::new(200, "<DeleteResult></DeleteResult>")
            }
            // Stricter than Amazon S3, which answers 204 for a missing object too.
            "DeleteObject" => match self.whole.remove(&key) {
                Some(_) => Reply::new(204, ""),
                None => error(404, "NoSuchKey"),
            },
            _ => error(501, "NotImplemented"),
        }
    }

    /// Unfinished multipart uploads.
    pub(crate) fn unfinished(&self) -> usize {
        self.uploads.len()
    }

    /// The bucket is not versioned, so each object has the single version `null`.
    fn list(&self, bucket: &str, prefix: &str, after: &str, has_versions: bool) -> String {
        let (result, entry, version) = if has_versions {
            (
                "ListVersionsResult",
                "Version",
                "<VersionId>null</VersionId><IsLatest>true</IsLatest>",
            )
        } else {
            ("ListBucketResult", "Contents", "")
        };
        let mut page: Vec<_> = self
            .whole
            .iter()
            .filter(|(key, _)| key.starts_with(prefix) && key.as_str() > after)
            .collect();
        let is_truncated = !has_versions && page.len() > PAGE_KEYS;
        let mut text =
            format!("<{result}><Name>{bucket}</Name><IsTruncated>{is_truncated}</IsTruncated>");
        if is_truncated {
            page.truncate(PAGE_KEYS);
            let (last, _) = page[PAGE_KEYS - 1];
            let _ = write!(text, "<NextContinuationToken>{last}</NextContinuationToken>");
        }
        for (key, bytes) in page {
            let _ = write!(
                text,
                "<{entry}><Key>{key}</Key>{version}<LastModified>{}</LastModified><Size>{}</Size></\
                 {entry}>",
                self.last_modified(key),
                bytes.len()
            );
        }
        format!("{text}</{result}>")
    }
}
