//! Property tests of the parsers of files in `/proc` and `/etc`.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use property::{Generator, check, check_mutations};

use super::{host, processes};
use crate::system::port;

fn ipv6(random: &mut Generator) -> Ipv6Addr {
    Ipv6Addr::from((0xfd00_u128 << 112) | u128::from(random.number()))
}

#[test]
fn a_command_line_round_trips() {
    let generate =
        |random: &mut Generator| random.list(1..=5, |random| random.text().replace('\0', ""));
    check(1000, generate, |arguments| {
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
    let generate = |random: &mut Generator| (ipv6(random), random.port());
    check(500, generate, |(address, number)| {
        let interfaces = format!("{:032x} 02 40 00 80 eth0\n", u128::from(address));
        assert_eq!(host::addresses("", &interfaces), [address.to_string()]);

        let octets = address.octets();
        let (words, _) = octets.as_chunks::<4>();
        let digits = |word: &[u8; 4]| format!("{:08X}", u32::from_ne_bytes(*word));
        let local = words.iter().map(digits).collect::<Vec<_>>().concat();
        let table = format!("header\n 0: {local}:{number:04X} 0:0 0A 0:0 0:0 0 0 0 4711 1\n");
        let socket = SocketAddr::from((address, number));
        let found: Vec<_> = port::listeners(&table).collect();
        assert_eq!(found, [(socket, "socket:[4711]".to_owned())]);
    });
}

#[test]
fn a_damaged_socket_table_yields_only_listeners() {
    let sample = "sl\n0: 0100007F:094B 0:0 0A 0:0 0:0 0 0 0 4711\n1: 0100007F:094C 0:0 01 0:0 0:0 \
                  0 0 0 4712\n";
    check_mutations(2000, &[sample], |table| {
        let found = port::listeners(table).count();
        assert!(found <= table.matches("0A").count());
        found > 0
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
