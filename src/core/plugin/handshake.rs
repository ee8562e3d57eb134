//! The go-plugin handshake: magic cookie, protocol version and address.

use std::{
    io::{self, Write},
    ops::RangeInclusive,
    path::{Path, PathBuf},
};

/// Core sets this variable. Without it, the plugin knows that a user started it directly.
const COOKIE_VARIABLE: &str = "TF_PLUGIN_MAGIC_COOKIE";
const COOKIE_VALUE: &str = "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2";

/// Version of `tfplugin5`.
const PROTOCOL: u32 = 5;

/// The longest Unix socket path that all systems accept (`sun_path` has 104 to 108 bytes).
pub(crate) const SOCKET_PATH_LIMIT: usize = 100;

/// The settings that Core passes in the environment.
#[derive(Debug, Default)]
pub(crate) struct Handshake {
    /// Core's certificate in PEM. Without it, TLS is disabled.
    pub(crate) client_certificate: Option<String>,
    /// Whether the client requested gRPC multiplexing.
    pub(crate) multiplex: bool,
    /// The directory for the socket, which clients with a custom plugin runner set.
    pub(crate) socket_directory: Option<PathBuf>,
    /// The port range for the TCP fallback.
    pub(crate) ports: Option<RangeInclusive<u16>>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error(
        "This binary is a provider plugin for Terraform and OpenTofu, and is not meant to be run \
         directly. Add it to `required_providers`, and run `terraform init` or `tofu init`"
    )]
    NotStartedByCore,
    #[error("the client supports plugin protocol {0}, but this provider requires 5")]
    NoCommonVersion(String),
}

/// Whether Terraform or OpenTofu started this process, as opposed to a user.
pub fn is_started_by_core() -> bool {
    std::env::var(COOKIE_VARIABLE).is_ok_and(|cookie| cookie == COOKIE_VALUE)
}

impl Handshake {
    pub(crate) fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, Error> {
        if variable(COOKIE_VARIABLE).as_deref() != Some(COOKIE_VALUE) {
            return Err(Error::NotStartedByCore);
        }
        if let Some(versions) = variable("PLUGIN_PROTOCOL_VERSIONS") {
            let mut parsed = versions.split(',').filter_map(|text| text.trim().parse::<u32>().ok());
            if !parsed.any(|version| version == PROTOCOL) {
                return Err(Error::NoCommonVersion(versions));
            }
        }
        let set = |name: &str| variable(name).filter(|value| !value.is_empty());
        let port = |name: &str| set(name)?.parse::<u16>().ok();
        let ports =
            port("PLUGIN_MIN_PORT").zip(port("PLUGIN_MAX_PORT")).map(|(first, last)| first..=last);
        Ok(Self {
            client_certificate: set("PLUGIN_CLIENT_CERT"),
            multiplex: set("PLUGIN_MULTIPLEX_GRPC").is_some(),
            socket_directory: set("PLUGIN_UNIX_SOCKET_DIR").map(PathBuf::from),
            ports: ports.filter(|ports| !ports.is_empty()),
        })
    }

    /// Prints the handshake line that Core waits for.
    pub(crate) fn announce(&self, address: &Address, certificate: &str) -> io::Result<()> {
        let mut line = format!("1|{PROTOCOL}|{address}|grpc|{certificate}");
        if self.multiplex {
            // Multiplexing is not supported.
            line.push_str("|false");
        }
        line.push('\n');
        let mut out = io::stdout().lock();
        out.write_all(line.as_bytes())?;
        out.flush()
    }
}

#[derive(Debug)]
pub(crate) enum Address {
    Unix(PathBuf),
    /// Loopback TCP, the fallback if no Unix socket can be created.
    Tcp(std::net::SocketAddr),
}

impl Address {
    pub(crate) fn fits(path: &Path) -> bool {
        path.as_os_str().len() <= SOCKET_PATH_LIMIT
    }
}

impl std::fmt::Display for Address {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Unix(path) => write!(formatter, "unix|{}", path.display()),
            Self::Tcp(address) => write!(formatter, "tcp|{address}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    fn environment<'a>(pairs: &'a [(&'a str, &'a str)]) -> impl Fn(&str) -> Option<String> + 'a {
        |name| pairs.iter().find(|pair| pair.0 == name).map(|pair| pair.1.to_owned())
    }

    #[test]
    fn fails_without_the_magic_cookie() {
        let error = Handshake::read(environment(&[])).expect_err("no cookie");
        assert_eq!(error, Error::NotStartedByCore);
    }

    #[test]
    fn selects_protocol_five_in_any_order() {
        for versions in ["5,6", "6,5", "5"] {
            let pairs = [(COOKIE_VARIABLE, COOKIE_VALUE), ("PLUGIN_PROTOCOL_VERSIONS", versions)];
            assert!(Handshake::read(environment(&pairs)).is_ok(), "{versions}");
        }
        let pairs = [(COOKIE_VARIABLE, COOKIE_VALUE), ("PLUGIN_PROTOCOL_VERSIONS", "6")];
        assert_error(Handshake::read(environment(&pairs)), "NoCommonVersion");
    }
}
