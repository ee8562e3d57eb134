//! Where a member serves its metrics.

use model::Diagnostics;

use super::config::Config;
use crate::config::{address, node::Node};

/// The addresses that the metrics port listens on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MetricsAddress {
    /// Only the loopback address.
    #[default]
    Loopback,
    /// The node's address and the loopback address.
    Node,
    /// All addresses of the host.
    All,
}

impl MetricsAddress {
    pub(crate) fn read(text: Option<&str>, has_port: bool, diagnostics: &mut Diagnostics) -> Self {
        let Some(text) = text else {
            return Self::default();
        };
        if !has_port {
            diagnostics.error(
                Config::METRICS_ADDRESS,
                "metrics_address requires metrics_port",
                "Metrics are served only if a port is set. Set metrics_port, for example to 2381.",
            );
        }
        match text {
            "loopback" => Self::Loopback,
            "node" => Self::Node,
            "all" => Self::All,
            _ => {
                diagnostics.error(
                    Config::METRICS_ADDRESS,
                    "Invalid metrics address",
                    format!(
                        "\"{text}\" is not valid. Use \"loopback\", \"node\" (the address of each \
                         node) or \"all\" (0.0.0.0 or ::)."
                    ),
                );
                Self::default()
            }
        }
    }

    /// The comma-separated value of `listen-metrics-urls`.
    pub(crate) fn urls(self, node: &Node, port: u16) -> String {
        let loopback = address::loopback(node.address).to_string();
        let addresses = match self {
            Self::Loopback => vec![loopback],
            Self::Node => vec![node.address.to_string(), loopback],
            Self::All if node.address.is_ipv4() => vec!["0.0.0.0".to_owned()],
            Self::All => vec!["::".to_owned()],
        };
        let urls =
            addresses.iter().map(|address| format!("http://{}", address::host_port(address, port)));
        urls.collect::<Vec<_>>().join(",")
    }
}

#[cfg(test)]
mod tests {
    use crate::etcd_cluster::{
        fixture::{config, key, read, validate},
        render::files::effective,
        spec::config::Config,
    };

    fn metrics(address: &str) -> Config {
        Config { metrics_port: 2381.into(), metrics_address: address.into(), ..config(1) }
    }

    #[test]
    fn metrics_listen_on_the_configured_addresses() {
        for (address, urls) in [
            ("loopback", "http://127.0.0.1:2381"),
            ("node", "http://10.0.1.11:2381,http://127.0.0.1:2381"),
            ("all", "http://0.0.0.0:2381"),
        ] {
            let desired = read(&metrics(address));
            let options = effective(&desired, &key("1"), &desired.nodes[&key("1")]);
            assert_eq!(options["listen-metrics-urls"], format!("\"{urls}\""));
        }
    }

    #[test]
    fn refuses_an_address_without_a_port_and_unknown_values() {
        let reported = |config: &Config| validate(config).remove(0).summary;
        let alone = Config { metrics_port: model::Attr::Null, ..metrics("node") };
        assert_eq!(reported(&alone), "metrics_address requires metrics_port");
        assert_eq!(reported(&metrics("0.0.0.0")), "Invalid metrics address");
    }
}
