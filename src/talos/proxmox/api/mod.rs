//! Requests to the API, and its responses.

pub(crate) mod answer;
pub(crate) mod body;
pub(crate) mod call;
pub(crate) mod client;
pub(crate) mod pace;
pub(crate) mod refusal;
