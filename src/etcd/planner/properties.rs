//! Property tests of the parsers of durations, addresses, checksum files and etcd's options.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

use property::{Generator, check, check_mutations};

use crate::{
    config::{address, duration},
    etcd_cluster::takeover::options_of,
    observation::facts::Process,
    options::found::canonical,
    release::{
        checksums::{
            Archives, {self},
        },
        version,
    },
};

#[test]
fn a_duration_is_the_sum_of_its_parts_unless_that_overflows() {
    let units: [(&str, u128); 4] = [("ms", 1), ("s", 1000), ("m", 60_000), ("h", 3_600_000)];
    let generate = |random: &mut Generator| {
        random.list(1..=3, |random| (random.number(), random.pick(&units)))
    };
    check(1000, generate, |parts| {
        let (mut text, mut sum) = (String::new(), 0);
        for (count, (unit, size)) in parts {
            text.extend([count.to_string().as_str(), unit]);
            sum += u128::from(count) * size;
        }
        assert_eq!(duration::milliseconds(&text), u64::try_from(sum).ok());
    });
}

#[test]
fn the_canonical_spelling_of_a_duration_keeps_its_length() {
    check_mutations(1000, &["1h30m", "7200s250ms"], |text| {
        let Some(milliseconds) = duration::milliseconds(text) else {
            return false;
        };
        let spelled = canonical("grpc-keepalive-interval", text);
        assert_eq!(duration::milliseconds(&spelled), Some(milliseconds));
        let plain = format!("{milliseconds}ms");
        assert_eq!(canonical("grpc-keepalive-interval", &plain), spelled);
        true
    });
}

#[test]
fn an_address_with_a_port_round_trips() {
    let generate = |random: &mut Generator| {
        let bits = (u128::from(random.number()) << 64) | u128::from(random.number());
        let octets = [(); 4].map(|()| random.byte());
        let addresses: [IpAddr; 2] = [Ipv4Addr::from(octets).into(), Ipv6Addr::from(bits).into()];
        SocketAddr::new(random.pick(&addresses), random.port())
    };
    check(500, generate, |socket| {
        let host = socket.ip().to_string();
        assert!(address::is_name(&host));
        let written = address::host_port(&host, socket.port());
        assert_eq!(written.parse::<SocketAddr>(), Ok(socket));
    });
}

#[test]
fn an_accepted_host_name_cannot_break_a_url_or_a_list() {
    let samples = ["db_1.etcd-a.example", "10.0.1.10", "fd00::1"];
    check_mutations(2000, &samples, |host| {
        let is_name = address::is_name(host);
        let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:".contains(&byte);
        if is_name {
            assert!(host.bytes().all(is_safe) && !host.is_empty() && !host.starts_with('-'));
        }
        is_name
    });
}

#[test]
fn a_version_round_trips() {
    check_mutations(1000, &["v3.5.21", "3.6", " 3.7.1-rc.0+a"], |text| {
        let Some(parsed) = version::plain(text) else {
            return false;
        };
        assert_eq!(version::plain(&parsed.to_string()), Some(parsed));
        true
    });
}

#[test]
fn every_format_of_a_checksum_file_lists_the_same_checksum() {
    let generate = |random: &mut Generator| {
        let (sha256, name) = (random.hex(64), format!("{} (1).tar.gz", random.word()));
        let path = format!("{}{name}", random.pick(&["", "./", "/srv/é/", "C:\\a\\"]));
        let lines = [
            format!("{sha256}  {path}"),
            format!("\\{sha256} *{path}"),
            format!("  {}\t{path} ", sha256.to_uppercase()),
            format!("SHA256 ({path}) = {sha256}"),
            format!("SHA2-256({path})= {sha256}"),
        ];
        let other = format!("{}  {name}.sig", random.hex(64));
        let lines = [format!("# {}", random.line()), other, random.pick(&lines)];
        (lines.join(random.pick(&["\n", "\r\n\r\n"])), name, sha256)
    };
    check(500, generate, |(file, name, sha256)| {
        assert!(Archives::trusting(&file).is_ok());
        assert_eq!(checksums::listed(&file, &name), Some(sha256));
    });
}

#[test]
fn a_damaged_checksum_file_yields_only_a_whole_checksum_that_it_contains() {
    let digits = "0123456789abcdef".repeat(4);
    let plain = format!("# etcd\n{digits} *dist/etcd.tar.gz\n");
    let tagged = format!("SHA256 (etcd.tar.gz) = {digits}\n");
    check_mutations(2000, &[&plain, &tagged], |file| {
        let Some(sha256) = checksums::listed(file, "etcd.tar.gz") else {
            return false;
        };
        assert!(sha256.len() == 64 && file.to_ascii_lowercase().contains(&sha256));
        true
    });
}

#[test]
fn flags_variables_and_yaml_give_the_same_options() {
    let generate = |random: &mut Generator| {
        let directory = format!("/{}{}", random.line(), random.word());
        (directory, random.number(), random.flag())
    };
    check(300, generate, |(directory, quota, is_joined)| {
        let options = [("data-dir", directory.clone()), ("quota-backend-bytes", quota.to_string())];
        let [mut by_flags, mut by_variables, mut by_file] = [(); 3].map(|()| Process::default());
        by_flags.arguments.push("etcd".to_owned());
        for (name, value) in &options {
            by_flags.arguments.extend(if is_joined {
                vec![format!("--{name}={value}")]
            } else {
                vec![format!("-{name}"), value.clone()]
            });
            let variable = format!("ETCD_{}", name.to_uppercase().replace('-', "_"));
            by_variables.environment.insert(variable, value.clone());
        }
        by_file.configuration = format!(
            "\u{feff}data-dir: '{}'\r\nquota-backend-bytes: {quota:#x} # bytes\r\n",
            directory.replace('\'', "''")
        );
        let expected = BTreeMap::from(options.map(|(name, value)| (name.to_owned(), value)));
        for process in [by_flags, by_variables, by_file] {
            assert_eq!(options_of(&process), expected, "{process:?}");
        }
    });
}

#[test]
fn a_damaged_configuration_file_yields_only_printable_options() {
    let sample = "name: \"a\\tb\"\nquota-backend-bytes: 8e9\ngrpc-keepalive-interval: \
                  7200000000000\ncipher-suites: [a, 'b']\nclient-transport-security: &tls\n  \
                  cert-file: /a.crt\n  auto-tls: no\npeer-transport-security:\n  <<: *tls\n  \
                  allowed-cn: >\n    peer\n";
    check_mutations(1000, &[sample], |text| {
        let options = options_of(&Process { configuration: text.to_owned(), ..Process::default() });
        for (name, value) in &options {
            assert!(!name.contains(char::is_control) && !value.contains(char::is_control));
        }
        !options.is_empty()
    });
}
