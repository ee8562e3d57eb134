//! Property tests of the parsers of files in `/proc` and `/etc`.

use std::net::{IpAddr, Ipv6Addr};

use property::{check, check_mutations, number, text};
use proptest::{collection::vec, prelude::*};

use super::{host, processes};

#[test]
fn a_command_line_round_trips() {
    let inputs = vec(text().prop_map(|text| text.replace('\0', "")), 1..=5);
    check(1000, inputs, |arguments| {
        let file = arguments.join("\0") + "\0";
        assert_eq!(processes::words(file.as_bytes()), arguments);
    });
}

#[test]
fn a_damaged_environment_yields_only_options_and_no_password_variable() {
    let sample = "ETCD_NAME=a=b\0PATH=/bin\0ETCD_ROOT_PASSWORD=x\0";
    check_mutations(1000, &[sample], |file| {
        let variables = processes::environment(file.as_bytes());
        for (name, value) in &variables {
            assert!(name.starts_with("ETCD_") && !name.contains("PASSWORD"));
            assert!(file.contains(&format!("{name}={value}")));
        }
        !variables.is_empty()
    });
}

#[test]
fn addresses_round_trip_through_the_tables_of_the_kernel() {
    check(500, number(), |suffix| {
        let address = Ipv6Addr::from((0xfd00_u128 << 112) | u128::from(suffix));
        let interfaces = format!("{:032x} 02 40 00 80 eth0\n", u128::from(address));
        assert_eq!(host::addresses("", &interfaces), [address.to_string()]);
    });
}

#[test]
fn a_damaged_hosts_file_yields_only_loopback_addresses() {
    let sample = "127.0.1.1\tDB1.example db1 # a comment\n::1 both\n10.0.1.10 both\n";
    check_mutations(1000, &[sample], |file| {
        let names = host::loopback_names(file);
        for (name, address) in &names {
            assert!(!name.contains('#') && file.to_ascii_lowercase().contains(name));
            assert!(address.parse::<IpAddr>().expect("an address").is_loopback());
        }
        !names.is_empty()
    });
}
