//! Against the real registry: what it accepts, refuses and keeps.

mod artifacts;
mod copies;
mod files;
mod interruptions;
mod logins;
mod support;
mod tags;
