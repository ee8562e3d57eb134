//! Tests against the real registry.

mod artifacts;
mod copies;
mod files;
mod interruptions;
mod logins;
mod support;
mod tags;
