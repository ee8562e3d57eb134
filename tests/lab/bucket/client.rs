//! Reaches a bucket with curl, independently of the provider.

use std::path::Path;

use super::{BUCKET, Error};
use crate::command::{self, command};

/// A client for the one bucket of any S3 server.
#[derive(Debug, Clone)]
pub struct Client {
    pub endpoint: String,
    /// The access key ID and the secret access key.
    pub access_key: (&'static str, &'static str),
}

impl Client {
    /// The bucket's name.
    pub fn name(&self) -> &'static str {
        BUCKET
    }

    /// Sends a signed request for the bucket with curl, and returns the response's body. `target`
    /// is empty, `/key` or `?query`. Older versions of curl sign a query as it is written, so its
    /// parameters must be sorted and encoded, each with an `=`. `options` are further arguments.
    pub fn request(&self, method: &str, target: &str, options: &[&str]) -> Result<String, Error> {
        let (key, secret) = self.access_key;
        let mut curl = command(&["curl", "--silent", "--show-error", "--fail-with-body"]);
        curl.args(["--noproxy", "*", "--max-time", "300", "--request", method]);
        curl.args(["--aws-sigv4", "aws:amz:us-east-1:s3"]);
        curl.args(["--user", &format!("{key}:{secret}")]);
        curl.args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]);
        curl.args(options);
        curl.arg(format!("{}/{BUCKET}{target}", self.endpoint));
        Ok(command::output(&mut curl)?)
    }

    /// The keys of the first 1,000 objects.
    pub fn keys(&self) -> Result<Vec<String>, Error> {
        let listing = self.request("GET", "?list-type=2", &[])?;
        let keys = listing.split("<Key>").skip(1);
        let keys = keys.filter_map(|rest| rest.split_once("</Key>"));
        Ok(keys.map(|(key, _)| key.to_owned()).collect())
    }

    /// Copies an object into a file.
    pub fn download(&self, key: &str, file: &Path) -> Result<(), Error> {
        let options = ["--output", &file.to_string_lossy()];
        self.request("GET", &format!("/{key}"), &options).map(drop)
    }

    /// Stores a file as an object.
    pub fn upload(&self, key: &str, file: &Path) -> Result<(), Error> {
        let options = ["--upload-file", &file.to_string_lossy()];
        self.request("PUT", &format!("/{key}"), &options).map(drop)
    }
}
