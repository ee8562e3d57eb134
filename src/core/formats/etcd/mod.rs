//! Members and clusters: their files, identity and health.

pub mod alarm;
pub mod configuration;
pub mod divergence;
pub mod etcd_request;
pub mod health;
pub mod identity;
pub mod key;
pub mod member;
pub mod quorum;
pub mod usage;
