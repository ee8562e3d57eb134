//! Identifies a call in the audit log and in errors.

use tonic::Request;

use super::summary::Summary;
use crate::{failure::Failed, files::root::Root, state::audit_log};

/// A call as the audit log records it.
#[derive(Clone)]
pub(super) struct Call {
    pub(super) name: &'static str,
    pub(super) operator: String,
    pub(super) owner: String,
    subject: String,
}

impl Call {
    pub(super) fn new<T>(name: &'static str, request: &Request<T>) -> Self {
        let operator = request
            .metadata()
            .get("x-operator")
            .and_then(|value| value.to_str().ok())
            .unwrap_or("unknown")
            .to_owned();
        Self { name, operator, owner: String::new(), subject: String::new() }
    }

    pub(super) fn of(self, owner: &str, subject: &str) -> Self {
        Self { owner: owner.to_owned(), subject: subject.to_owned(), ..self }
    }

    pub(super) fn log<T: Summary>(&self, root: &Root, result: &Result<T, Failed>) {
        let outcome = match result {
            Ok(response) => response.summary(),
            Err(failed) => Some(format!("failed: {failed}")),
        };
        if let Some(outcome) = outcome {
            let Self { name, operator, owner, subject } = self;
            audit_log::add(
                root,
                &audit_log::Line { operator, call: name, owner, subject, outcome: &outcome },
            );
        }
    }
}

pub(super) fn panicked(call: &str, error: tokio::task::JoinError) -> Failed {
    let what = error.try_into_panic().map_or_else(
        |error| error.to_string(),
        |payload| {
            let text = payload
                .downcast_ref::<&str>()
                .map(|text| (*text).to_owned())
                .or_else(|| payload.downcast_ref::<String>().cloned());
            text.unwrap_or_else(|| "no panic message".to_owned())
        },
    );
    Failed::internal(call, format!("the helper panicked in {call}: {what}"))
        .hint("This is a bug. Please report it with this message.")
}
