//! etcd's configuration file. etcd converts it from YAML 1.1 to JSON (`sigs.k8s.io/yaml`) and
//! decodes that, so keys match in any case, a later key replaces an earlier one, and only the first
//! document counts.

use std::collections::BTreeMap;

use formats::text::normalize;
use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};

/// Limits on nesting, and on nodes and text after alias expansion. Any user of a host can start a
/// process with a crafted file.
const MAX_DEPTH: usize = 32;
const MAX_NODES: usize = 20_000;
const MAX_BYTES: usize = 4 << 20;

/// The name of a block is repeated in the name of each of its options.
const MAX_BLOCK_NAME_BYTES: usize = 1024;

/// The TLS blocks, each with the prefix of its flags.
const BLOCKS: [(&str, &str); 2] =
    [("client-transport-security", ""), ("peer-transport-security", "peer-")];

/// The keys of a TLS block whose flags have the same name. etcd ignores these flags at the top of
/// the file.
const TLS_KEYS: [&str; 7] = [
    "cert-file",
    "key-file",
    "client-cert-file",
    "client-key-file",
    "client-cert-auth",
    "trusted-ca-file",
    "auto-tls",
];

#[derive(Clone)]
enum Node {
    /// Empty for null.
    Scalar(String),
    List(Vec<Self>),
    Map(BTreeMap<String, Self>),
}

/// The options in a file, by flag name.
pub(super) fn read(text: &str) -> Result<BTreeMap<String, String>, String> {
    // go-yaml accepts a tab after a colon, and this parser does not.
    let text = normalize(text).replace(":\t", ": ");
    let mut reader = Reader {
        parser: Parser::new_from_str(&text),
        anchors: BTreeMap::new(),
        nodes: 0,
        bytes: 0,
    };
    let Node::Map(top) = reader.document()? else {
        return Err("it is not a YAML mapping".to_owned());
    };
    let mut options = BTreeMap::new();
    for (name, node) in top {
        match node {
            Node::Map(block) => {
                check_limit(name.len(), MAX_BLOCK_NAME_BYTES, "bytes in a key")?;
                let entries = block.iter();
                options.extend(entries.map(|(key, node)| (flag_name(&name, key), node.text())));
            }
            _ if TLS_KEYS.contains(&name.trim_prefix("peer-")) => {}
            _ => {
                options.insert(name, node.text());
            }
        }
    }
    Ok(options)
}

fn check_limit(found: usize, limit: usize, unit: &str) -> Result<(), String> {
    if found > limit {
        return Err(format!("it reaches {found} {unit}, but the limit is {limit}"));
    }
    Ok(())
}

/// The flag for a nested key. A key without a flag is joined to its block with a dot.
fn flag_name(block: &str, key: &str) -> String {
    match BLOCKS.iter().find(|(name, _)| *name == block) {
        Some((_, prefix)) if TLS_KEYS.contains(&key) => format!("{prefix}{key}"),
        Some(_) if key.starts_with("allowed-") => {
            format!("{}-cert-{key}", block.trim_suffix("-transport-security"))
        }
        _ => format!("{block}.{key}"),
    }
}

impl Node {
    fn text(&self) -> String {
        match self {
            Self::Scalar(text) => text.clone(),
            Self::List(items) => items.iter().map(Self::text).collect::<Vec<_>>().join(","),
            Self::Map(_) => String::new(),
        }
    }
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// Each anchored node, with its number of nodes and the bytes of its scalars.
    anchors: BTreeMap<usize, (Node, usize, usize)>,
    nodes: usize,
    bytes: usize,
}

impl<'a> Reader<'a> {
    fn next(&mut self) -> Result<Event<'a>, String> {
        match self.parser.next_event() {
            Some(Ok((event, _))) => Ok(event),
            Some(Err(error)) => Err(format!("line {}: {}", error.marker().line(), error.info())),
            None => Ok(Event::StreamEnd),
        }
    }

    fn document(&mut self) -> Result<Node, String> {
        loop {
            match self.next()? {
                Event::StreamStart | Event::DocumentStart(_) => {}
                Event::StreamEnd => return Ok(Node::Map(BTreeMap::new())),
                event => return self.node(event, 0),
            }
        }
    }

    fn node(&mut self, event: Event<'a>, depth: usize) -> Result<Node, String> {
        let nodes_before = self.nodes;
        let bytes_before = self.bytes;
        self.nodes += 1;
        check_limit(self.nodes, MAX_NODES, "nodes")?;
        check_limit(depth, MAX_DEPTH, "levels of nesting")?;
        let (anchor, node) = match event {
            Event::Alias(anchor) => {
                let (node, nodes, bytes) =
                    self.anchors.get(&anchor).ok_or("an anchor contains itself")?;
                self.nodes += nodes;
                self.bytes += bytes;
                check_limit(self.bytes, MAX_BYTES, "bytes after alias expansion")?;
                (0, node.clone())
            }
            Event::Scalar(text, style, anchor, tag) => {
                self.bytes += text.len();
                let is_typed = tag.map_or(style == ScalarStyle::Plain, |tag| tag.suffix != "str");
                let resolved = is_typed.then(|| resolve(&text)).flatten();
                (anchor, Node::Scalar(resolved.unwrap_or_else(|| text.into_owned())))
            }
            Event::SequenceStart(anchor, _) => {
                let nodes = self.children(&Event::SequenceEnd, depth)?;
                (anchor, Node::List(nodes))
            }
            Event::MappingStart(anchor, _) => {
                let nodes = self.children(&Event::MappingEnd, depth)?;
                (anchor, mapping(nodes))
            }
            _ => return Err("it ends unexpectedly".to_owned()),
        };
        if anchor != 0 {
            let nodes = self.nodes - nodes_before;
            let bytes = self.bytes - bytes_before;
            self.anchors.insert(anchor, (node.clone(), nodes, bytes));
        }
        Ok(node)
    }

    fn children(&mut self, end: &Event<'a>, depth: usize) -> Result<Vec<Node>, String> {
        let mut nodes = Vec::new();
        loop {
            let event = self.next()?;
            if event == *end {
                return Ok(nodes);
            }
            nodes.push(self.node(event, depth + 1)?);
        }
    }
}

/// A mapping from alternating keys and values. In go-yaml v2, a merge (`<<`) also replaces the keys
/// before it.
fn mapping(nodes: Vec<Node>) -> Node {
    let mut entries = BTreeMap::new();
    let mut nodes = nodes.into_iter();
    while let Some((key, value)) = nodes.next().zip(nodes.next()) {
        match (key.text().to_lowercase().as_str(), value) {
            ("<<", Node::Map(merged)) => entries.extend(merged),
            ("<<", Node::List(sources)) => {
                for source in sources.into_iter().rev() {
                    if let Node::Map(merged) = source {
                        entries.extend(merged);
                    }
                }
            }
            (key, value) => {
                entries.insert(key.to_owned(), value);
            }
        }
    }
    Node::Map(entries)
}

/// The null, boolean or number that a plain scalar is in YAML 1.1. `None` for a string.
fn resolve(text: &str) -> Option<String> {
    let word = match text {
        "~" | "null" | "Null" | "NULL" => "",
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" | "True" | "TRUE" => "true",
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" | "False" | "FALSE" => "false",
        _ => return number(text),
    };
    Some(word.to_owned())
}

fn number(text: &str) -> Option<String> {
    let unsigned = text.trim_prefix('+');
    if !unsigned.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    let digits = unsigned.replace('_', "").to_lowercase();
    let prefixes = [("0x", 16), ("0b", 2), ("0o", 8), ("0", 8), ("", 10)];
    let integer = prefixes
        .into_iter()
        .find_map(|(prefix, radix)| u64::from_str_radix(digits.strip_prefix(prefix)?, radix).ok());
    // JSON has no exponent for a float such as 8e9, so etcd accepts it as an integer.
    let float = || Some(digits.parse::<f64>().ok()?.to_string());
    integer.map(|integer| integer.to_string()).or_else(float)
}
