//! Describes one API request.

use reqwest::Method;

use crate::{api::refusal::Subject, encode};

/// A request without a streamed body.
#[derive(Debug)]
pub(crate) struct Call<'a> {
    /// The operation as a verb phrase for errors, such as "list storage local on node pve01".
    pub(crate) operation: String,
    /// The node whose endpoint is preferred. `None` uses the cluster's endpoint.
    pub(crate) node: Option<&'a str>,
    pub(crate) method: Method,
    /// The encoded path below `/api2/json`, with a leading slash.
    pub(crate) path: String,
    /// Body of a POST.
    pub(crate) form: Option<String>,
    pub(crate) subject: Subject<'a>,
}

impl<'a> Call<'a> {
    /// A GET request. `segments` must not be encoded yet.
    pub(crate) fn get(operation: impl Into<String>, segments: &[&str]) -> Self {
        Self::new(Method::GET, operation, segments)
    }

    pub(crate) fn new(method: Method, operation: impl Into<String>, segments: &[&str]) -> Self {
        Self {
            operation: operation.into(),
            node: None,
            method,
            path: path(segments),
            form: None,
            subject: Subject::default(),
        }
    }

    pub(crate) fn of_node(mut self, node: &'a str) -> Self {
        self.node = Some(node);
        self
    }

    pub(crate) fn subject(mut self, subject: Subject<'a>) -> Self {
        self.subject = subject;
        self.of_node(subject.node)
    }

    pub(crate) fn query(mut self, fields: &[(&str, &str)]) -> Self {
        self.path = format!("{}?{}", self.path, encode::form(fields));
        self
    }

    pub(crate) fn form(mut self, fields: &[(&str, &str)]) -> Self {
        self.form = Some(encode::form(fields));
        self
    }
}

/// Encodes and joins path segments. Empty ones are skipped, because Proxmox treats a double slash
/// as a different path.
pub(crate) fn path(segments: &[&str]) -> String {
    let mut path = String::new();
    for segment in segments.iter().filter(|segment| !segment.is_empty()) {
        path.push('/');
        path.push_str(&encode::percent(segment));
    }
    path
}
