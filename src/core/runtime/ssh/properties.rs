//! Property tests of the parser of `ssh -G` output.

use property::{check, check_mutations, one_of, port};
use proptest::{collection::vec, option, prelude::*};

use super::openssh::{HostConfig, Query};

fn query(host: &str, user: Option<String>, port: Option<u16>) -> Query {
    Query { host: host.to_owned(), user, port, default_user: None, ignores_route: false }
}

#[test]
fn jump_hosts_are_split_into_the_parts_they_were_built_from() {
    let host = one_of(["bastion.example", "10.0.0.1", "fd00::1"]);
    let hop = (host, option::of("[a-z]{1,8}@corp"), option::of(port()))
        .prop_map(|(host, user, port)| query(host, user, port));
    let spell = |hop: &Query| {
        let user = hop.user.as_ref().map(|user| format!("{user}@"));
        let address = match hop.port {
            Some(port) if hop.host.contains(':') => format!("[{}]:{port}", hop.host),
            Some(port) => format!("{}:{port}", hop.host),
            None => hop.host.clone(),
        };
        format!("{}{address}", user.unwrap_or_default())
    };
    check(500, vec(hop, 1..=3), |hops| {
        let spelled: Vec<String> = hops.iter().map(spell).collect();
        let output = format!("proxyjump {}\r\n", spelled.join(","));
        let config = HostConfig::parse(&output, &query("db1", None, None), &|_| Ok(String::new()));
        assert_eq!(config.map(|config| config.jump_hosts), Ok(hops));
    });
}

#[test]
fn damaged_output_is_read_or_rejected_with_the_name_of_the_host() {
    let sample = "user ops\nhostname 10.0.1.10\nport 2222\nconnecttimeout 10\nidentityfile \
                  ~/.ssh/%h-%p-%r\nidentityagent none\ncertificatefile \
                  /a/%n%%.pub\nuserknownhostsfile /a/known hosts ~/b\nproxyjump \
                  ssh://a@[fd00::1]:22,b\nproxycommand tunnel %n %h:%p 100%%\n";
    check_mutations(1000, &[sample], |output| {
        match HostConfig::parse(output, &query("db1", None, None), &|_| Ok(String::new())) {
            Ok(config) => {
                assert!(config.host_name == "db1" || output.contains(&config.host_name));
                assert!(config.port == 22 || output.contains(&config.port.to_string()));
                assert!(config.connect_timeout.is_none_or(|limit| !limit.is_zero()));
                true
            }
            Err(error) => {
                assert!(error.contains(" of db1 "), "{error}");
                false
            }
        }
    });
}
