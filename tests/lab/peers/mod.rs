//! The binaries that tests run: upstream programs, their archives, and the provider.

pub mod archive;
pub mod cli;
pub mod mirror;
pub mod prebuilt;
pub mod program;
pub mod provider;
pub mod upstream;
