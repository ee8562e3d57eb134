//! Parses YAML into a tree with positions. Aliases and merge keys are expanded. Scalars are left
//! unresolved, because their types must follow go-yaml's rules.

use std::collections::BTreeMap;

use saphyr_parser::{Event, Marker, Parser, ScalarStyle, Span, StrInput, Tag};

use super::{InvalidSchematic, ParseError};

/// The node limit after alias expansion. A real schematic has a few dozen nodes.
const MAX_NODES: usize = 20_000;

/// The nesting limit.
const MAX_DEPTH: usize = 64;

/// The size limit of a document, and of its scalars after alias expansion.
const MAX_BYTES: usize = 4 << 20;

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) at: Position,
    pub(super) kind: NodeKind,
}

/// A 1-based line and column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Position {
    pub(super) line: usize,
    pub(super) column: usize,
}

#[derive(Clone, Debug)]
pub(super) enum NodeKind {
    Scalar {
        text: String,
        /// Whether the scalar is always a string: quoted, in block style, or tagged `!!str`.
        is_text: bool,
    },
    List(Vec<Node>),
    Map(Vec<(Node, Node)>),
}

impl Node {
    pub(super) fn error_here(&self, message: impl Into<String>) -> ParseError {
        self.at.error_here(message)
    }

    /// Whether the node is `~`, `null` or empty.
    pub(super) fn is_null(&self) -> bool {
        matches!(&self.kind, NodeKind::Scalar { text, is_text: false }
            if matches!(text.as_str(), "" | "~" | "null" | "Null" | "NULL"))
    }

    fn is_merge(&self) -> bool {
        matches!(&self.kind, NodeKind::Scalar { text, is_text: false } if text == "<<")
    }

    fn count(&self) -> usize {
        1 + match &self.kind {
            NodeKind::Scalar { .. } => 0,
            NodeKind::List(items) => items.iter().map(Self::count).sum(),
            NodeKind::Map(entries) => {
                entries.iter().map(|(key, value)| key.count() + value.count()).sum()
            }
        }
    }

    fn scalar_bytes(&self) -> usize {
        match &self.kind {
            NodeKind::Scalar { text, .. } => text.len(),
            NodeKind::List(items) => items.iter().map(Self::scalar_bytes).sum(),
            NodeKind::Map(entries) => {
                entries.iter().map(|(key, value)| key.scalar_bytes() + value.scalar_bytes()).sum()
            }
        }
    }
}

impl Position {
    fn check_limit(self, found: usize, limit: usize, unit: &str) -> Result<(), ParseError> {
        if found > limit {
            return Err(self.error_here(format!(
                "the document is too large for a schematic: it reaches {found} {unit}, but the \
                 limit is {limit}"
            )));
        }
        Ok(())
    }

    pub(super) fn error_here(self, message: impl Into<String>) -> ParseError {
        ParseError { line: self.line, column: self.column, message: message.into() }
    }
}

impl From<Marker> for Position {
    fn from(marker: Marker) -> Self {
        Self { line: marker.line().max(1), column: marker.col() + 1 }
    }
}

/// Parses a single document. Returns `None` if the input has none.
pub(super) fn compose(text: &str) -> Result<Option<Node>, InvalidSchematic> {
    Position { line: 1, column: 1 }
        .check_limit(text.len(), MAX_BYTES, "bytes")
        .map_err(|fault| InvalidSchematic(vec![fault]))?;
    // YAML 1.1, which the factory parses, treats these as line breaks. YAML 1.2 does not.
    if let Some((line, column)) =
        position(text, |char| matches!(char, '\u{85}' | '\u{2028}' | '\u{2029}'))
    {
        let fault = Position { line, column }.error_here(
            "unsupported Unicode line separator; write it as an escape in double quotes",
        );
        return Err(InvalidSchematic(vec![fault]));
    }
    let first =
        text.lines().zip(1..).find(|(line, _)| !line.trim().is_empty() && !line.starts_with('#'));
    if let Some((directive, line)) = first.filter(|(line, _)| line.starts_with('%')) {
        let fault = Position { line, column: 1 }.error_here(format!(
            "the directive {directive} is not allowed in a schematic; the factory parses YAML 1.1"
        ));
        return Err(InvalidSchematic(vec![fault]));
    }
    let mut composer = Composer {
        text: text.chars().collect(),
        parser: Parser::new_from_str(text),
        anchors: BTreeMap::new(),
        nodes: 0,
        scalar_bytes: 0,
    };
    composer.document().map_err(|fault| InvalidSchematic(vec![fault]))
}

fn position(text: &str, expected: impl Fn(char) -> bool) -> Option<(usize, usize)> {
    text.split('\n').enumerate().find_map(|(line, content)| {
        let column = content.chars().position(&expected)?;
        Some((line + 1, column + 1))
    })
}

struct Composer<'a> {
    text: Vec<char>,
    parser: Parser<'a, StrInput<'a>>,
    anchors: BTreeMap<usize, Node>,
    nodes: usize,
    scalar_bytes: usize,
}

impl<'a> Composer<'a> {
    fn next(&mut self) -> Result<(Event<'a>, Span), ParseError> {
        match self.parser.next_event() {
            Some(Ok(found)) => Ok(found),
            Some(Err(error)) => Err(Position::from(*error.marker()).error_here(error.info())),
            None => Ok((Event::StreamEnd, Span::default())),
        }
    }

    /// Rejects `\/`, which YAML 1.2 added for JSON compatibility and YAML 1.1 lacks.
    fn check_escapes(&self, span: Span) -> Result<(), ParseError> {
        let source = &self.text[..span.end.index().min(self.text.len())];
        let mut source = source.iter().skip(span.start.index());
        while let Some(char) = source.next() {
            if *char == '\\' && source.next() == Some(&'/') {
                return Err(Position::from(span.start)
                    .error_here("the factory does not support the escape \\/; write / instead"));
            }
        }
        Ok(())
    }

    fn document(&mut self) -> Result<Option<Node>, ParseError> {
        let mut found = None;
        loop {
            let (event, span) = self.next()?;
            match event {
                Event::StreamEnd => return Ok(found),
                Event::StreamStart | Event::DocumentEnd | Event::Nothing => {}
                Event::DocumentStart(_) if found.is_some() => {
                    return Err(Position::from(span.start).error_here(
                        "unexpected second document; the factory reads only the first",
                    ));
                }
                Event::DocumentStart(_) => {
                    let (event, span) = self.next()?;
                    found = Some(self.node(event, span, 0)?);
                }
                _ => {
                    return Err(
                        Position::from(span.start).error_here("content outside of a document")
                    );
                }
            }
        }
    }

    fn node(&mut self, event: Event<'a>, span: Span, depth: usize) -> Result<Node, ParseError> {
        let at = Position::from(span.start);
        self.nodes += 1;
        at.check_limit(self.nodes, MAX_NODES, "nodes")?;
        at.check_limit(depth, MAX_DEPTH, "levels of nesting")?;
        let (anchor, kind) = match event {
            Event::Alias(anchor) => {
                let Some(node) = self.anchors.get(&anchor).cloned() else {
                    return Err(at.error_here("an anchor must not contain itself"));
                };
                self.nodes += node.count();
                self.scalar_bytes += node.scalar_bytes();
                at.check_limit(self.nodes, MAX_NODES, "nodes")?;
                at.check_limit(self.scalar_bytes, MAX_BYTES, "bytes after alias expansion")?;
                return Ok(Node { at, ..node });
            }
            Event::Scalar(text, style, anchor, tag) => {
                let is_text = style != ScalarStyle::Plain || is_string(tag.as_deref(), at)?;
                let text = text.into_owned();
                self.scalar_bytes += text.len();
                if style == ScalarStyle::Plain {
                    check_plain_start(&text, at)?;
                } else if style == ScalarStyle::DoubleQuoted {
                    self.check_escapes(span)?;
                }
                (anchor, NodeKind::Scalar { text, is_text })
            }
            Event::SequenceStart(anchor, tag) => {
                check_collection_tag(tag.as_deref(), "seq", at)?;
                let mut items = Vec::new();
                loop {
                    let (event, span) = self.next()?;
                    if event == Event::SequenceEnd {
                        break;
                    }
                    items.push(self.node(event, span, depth + 1)?);
                }
                (anchor, NodeKind::List(items))
            }
            Event::MappingStart(anchor, tag) => {
                check_collection_tag(tag.as_deref(), "map", at)?;
                let mut entries = Vec::new();
                loop {
                    let (event, span) = self.next()?;
                    if event == Event::MappingEnd {
                        break;
                    }
                    let key = self.node(event, span, depth + 1)?;
                    let (event, span) = self.next()?;
                    entries.push((key, self.node(event, span, depth + 1)?));
                }
                (anchor, NodeKind::Map(expand_merge_keys(reject_duplicate_keys(entries)?)?))
            }
            _ => return Err(at.error_here("unexpected end of document")),
        };
        let node = Node { at, kind };
        if anchor != 0 {
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }
}

/// Rejects a plain scalar that starts with a YAML indicator, which some parsers accept in some
/// positions.
fn check_plain_start(text: &str, at: Position) -> Result<(), ParseError> {
    match text.chars().next() {
        Some(sign) if ",[]{}#&*!|>'\"%@`".contains(sign) => {
            Err(at.error_here(format!("a string that starts with {sign} must be quoted")))
        }
        _ => Ok(()),
    }
}

/// Whether the tag is `!!str`, the only scalar tag that is allowed.
fn is_string(tag: Option<&Tag>, at: Position) -> Result<bool, ParseError> {
    match tag {
        None => Ok(false),
        Some(tag) if tag.is_yaml_core_schema() && tag.suffix == "str" => Ok(true),
        Some(tag) => Err(at.error_here(format!("the tag {tag} is not allowed in a schematic"))),
    }
}

fn check_collection_tag(tag: Option<&Tag>, own: &str, at: Position) -> Result<(), ParseError> {
    match tag {
        Some(tag) if !(tag.is_yaml_core_schema() && tag.suffix == own) => {
            Err(at.error_here(format!("the tag {tag} is not allowed in a schematic")))
        }
        _ => Ok(()),
    }
}

/// Rejects duplicate keys.
fn reject_duplicate_keys(entries: Vec<(Node, Node)>) -> Result<Vec<(Node, Node)>, ParseError> {
    let mut actual: BTreeMap<&str, usize> = BTreeMap::new();
    for (key, _) in &entries {
        let NodeKind::Scalar { text, .. } = &key.kind else {
            return Err(key.error_here("a key must not be a list or a mapping"));
        };
        if let Some(line) = actual.insert(text, key.at.line) {
            return Err(key.error_here(format!("key {text} is already defined in line {line}")));
        }
    }
    Ok(entries)
}

/// Expands `<<`. The mapping's own entries take precedence, then each merged mapping in order.
fn expand_merge_keys(entries: Vec<(Node, Node)>) -> Result<Vec<(Node, Node)>, ParseError> {
    let (merges, mut own): (Vec<_>, Vec<_>) =
        entries.into_iter().partition(|(key, _)| key.is_merge());
    let sources = merges.into_iter().flat_map(|(_, value)| match value.kind {
        NodeKind::List(items) => items,
        _ => vec![value],
    });
    for source in sources {
        let at = source.at;
        let NodeKind::Map(more) = source.kind else {
            return Err(at.error_here("the value of << must be a mapping or a list of mappings"));
        };
        for (key, value) in more {
            let is_new = own.iter().all(|(known, _)| !same_key(known, &key));
            if is_new {
                own.push((key, value));
            }
        }
    }
    Ok(own)
}

fn same_key(left: &Node, right: &Node) -> bool {
    matches!((&left.kind, &right.kind),
        (NodeKind::Scalar { text: left, .. }, NodeKind::Scalar { text: right, .. })
            if left == right)
}
