//! The numbers in `docs/guides/limits.md` are the constants of the code.

use std::fs;

use crate::root;

/// On each line: how a row of the page starts, a file below `src`, and a constant in it.
const CONSTANTS: &str = "\
Members of a cluster | etcd/planner/etcd_cluster/spec/validation.rs | MAX_MEMBERS
Elements of a list | core/plugin/rpc/length.rs | MAX_ELEMENTS
Size of a schematic | talos/planner/schematic/node.rs | MAX_BYTES
YAML nodes of a schematic | talos/planner/schematic/node.rs | MAX_NODES
Nesting of a schematic | talos/planner/schematic/node.rs | MAX_DEPTH
Nesting of any other | core/plugin/msgpack/mod.rs | DEPTH_LIMIT
A message from | core/plugin/server.rs | MESSAGE_LIMIT
An SSH key | core/input/lib.rs | SMALL_FILE_BYTES
`known_hosts` | core/input/lib.rs | TEXT_FILE_BYTES
A state | core/input/lib.rs | STATE_BYTES
Time until a pipe has | core/input/lib.rs | OPEN_SECONDS
Time until a pipe ends | core/input/lib.rs | READ_SECONDS
A key, | core/input/lib.rs | SMALL_FILE_BYTES
The ledger | core/input/lib.rs | TEXT_FILE_BYTES
Text of an unmanaged | etcd/planner/etcd_cluster/takeover/options/yaml.rs | MAX_BYTES
YAML nodes of that | etcd/planner/etcd_cluster/takeover/options/yaml.rs | MAX_NODES
Nesting of that | etcd/planner/etcd_cluster/takeover/options/yaml.rs | MAX_DEPTH
A snapshot | etcd/resources/backup/snapshot.rs | MAX_BYTES
The manifest of a backup | core/store/catalogue.rs | MAX_MANIFEST_BYTES
The users and roles | core/host/codec.rs | MAX_RESPONSE_BYTES
The `.sha256` file | etcd/resources/restore/etcd_ansible.rs | MAX_CHECKSUM_FILE_BYTES
An etcd-ansible backup | etcd/resources/restore/backup.rs | MAX_ENVELOPE_BYTES
Objects in | core/store/bucket.rs | MAX_LISTED
A release archive | etcd/resources/download/cache.rs | MAX_ARCHIVE_MIB
A release archive, unpacked | node/install/archive.rs | LIMIT_MIB
A Talos image | talos/resources/cache.rs | IMAGE_LIMIT_BYTES
A request to the helper | core/host/node.rs | MESSAGE_LIMIT
A response of the helper | core/host/codec.rs | MAX_RESPONSE_BYTES
A certificate response | core/provisioner/http.rs | MAX_RESPONSE_BYTES
A checksum file | etcd/resources/download/source.rs | MAX_TEXT_MIB
A manifest from | talos/registry/tag.rs | MAX_MANIFEST_BYTES
Metadata from | talos/resources/factory.rs | MAX_RESPONSE_BYTES
A response of Proxmox | talos/proxmox/api/answer.rs | MAX_RESPONSE_BYTES";

fn number(text: &str) -> u64 {
    let digits = text.replace(['_', ','], "");
    digits.parse().unwrap_or_else(|_| panic!("{text:?} is not a number"))
}

/// The value of a constant that is a number, a product or a shift. Sizes are in bytes.
fn constant(file: &str, name: &str) -> u64 {
    let code = fs::read_to_string(root().join("src").join(file));
    let code = code.unwrap_or_else(|error| panic!("{file}: {error}"));
    let expression = code
        .split_once(&format!("const {name}: "))
        .and_then(|(_, rest)| rest.split_once(';')?.0.split_once(" = "));
    let (_, expression) = expression.unwrap_or_else(|| panic!("{file} has no {name}"));
    let (product, shift) = expression.split_once(" << ").unwrap_or((expression, "0"));
    let unit = if name.ends_with("_MIB") { 1 << 20 } else { 1 };
    (product.split(" * ").map(number).product::<u64>() * unit) << number(shift)
}

/// The value of a cell such as `64 MiB`.
fn stated(cell: &str) -> u64 {
    let (digits, unit) = cell.split_once(' ').unwrap_or((cell, ""));
    let shift = match unit {
        "KiB" => 10,
        "MiB" => 20,
        "GiB" => 30,
        _ => 0,
    };
    number(digits) << shift
}

#[test]
fn every_stated_limit_is_the_constant_of_the_code() {
    let page = fs::read_to_string(root().join("docs/guides/limits.md")).expect("the page");
    let rows: Vec<(&str, &str)> = page
        .lines()
        .filter_map(|line| line.strip_circumfix("| ", " |")?.split_once(" | "))
        .filter(|(_, limit)| *limit != "Limit")
        .collect();
    assert_eq!(rows.len(), CONSTANTS.lines().count());
    for ((input, limit), line) in rows.into_iter().zip(CONSTANTS.lines()) {
        let fields: Vec<&str> = line.split(" | ").collect();
        assert!(input.starts_with(fields[0]), "{input} is not {line}");
        assert_eq!(stated(limit), constant(fields[1], fields[2]), "{line}");
    }
}
