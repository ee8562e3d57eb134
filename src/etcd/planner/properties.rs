//! Property tests of the parsers of durations, addresses, checksum files and etcd's options.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv6Addr, SocketAddr},
};

use property::{check, check_mutations, hex, line, number, one_of, port, word};
use proptest::{collection::vec, prelude::*};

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
    let inputs = vec((number(), one_of(units)), 1..=3);
    check(1000, inputs, |parts| {
        let (mut text, mut sum) = (String::new(), 0);
        for (count, (unit, size)) in parts {
            text.extend([count.to_string().as_str(), unit]);
            sum += u128::from(count) * size;
        }
        // Go's limit is 292 years. Beyond it, a duration may be refused, but is never misread.
        match duration::milliseconds(&text) {
            Some(parsed) => assert_eq!(u128::from(parsed), sum),
            None => assert!(sum > u128::from(i64::MAX.unsigned_abs()) / 1_000_000),
        }
    });
}

#[test]
fn the_canonical_spelling_of_a_duration_keeps_its_length() {
    check_mutations(1000, &["1h30m", "7200s250ms", "1.5 days"], |text| {
        let fits = |total: &u64| *total <= i64::MAX.unsigned_abs() / 1_000_000;
        let Some(milliseconds) = duration::milliseconds(text).filter(fits) else {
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
    let v6 =
        (number(), number()).prop_map(|(high, low)| (u128::from(high) << 64) | u128::from(low));
    let address = prop_oneof![
        any::<[u8; 4]>().prop_map(IpAddr::from),
        v6.prop_map(|bits| IpAddr::from(Ipv6Addr::from(bits))),
    ];
    let inputs = (address, port()).prop_map(SocketAddr::from);
    check(500, inputs, |socket| {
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
    let directory = one_of(["", "./", "/srv/é/", "C:\\a\\"]);
    let inputs = ([hex(64), hex(64)], word(), directory, line(), 0..5_usize, any::<bool>());
    check(500, inputs, |([sha256, other], stem, directory, comment, format, has_crlf)| {
        let name = format!("{stem} (1).tar.gz");
        let path = format!("{directory}{name}");
        let formats = [
            format!("{sha256}  {path}"),
            format!("\\{sha256} *{path}"),
            format!("  {}\t{path} ", sha256.to_uppercase()),
            format!("SHA256 ({path}) = {sha256}"),
            format!("SHA2-256({path})= {sha256}"),
        ];
        let lines =
            [format!("# {comment}"), format!("{other}  {name}.sig"), formats[format].clone()];
        let file = lines.join(if has_crlf { "\r\n\r\n" } else { "\n" });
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
    let directory = (line(), word()).prop_map(|(start, end)| format!("/{start}{end}"));
    let inputs = (directory, number(), any::<bool>());
    check(300, inputs, |(directory, quota, is_joined)| {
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
