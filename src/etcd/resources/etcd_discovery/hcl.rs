//! Writes HCL in the canonical layout of the `fmt` command.

use std::fmt::Write as _;

use model::Value;
use planner::config::hcl::quoted;

/// The attributes and nested blocks inside a block.
#[derive(Default)]
pub(super) struct Body {
    lines: Vec<Line>,
}

enum Line {
    Attribute(String, String),
    Block(String, String),
}

impl Body {
    pub(super) fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    pub(super) fn attribute(&mut self, name: &str, text: String) {
        self.lines.push(Line::Attribute(name.to_owned(), text));
    }

    pub(super) fn block(&mut self, name: &str, inner: &Self) {
        let text = inner.text(2);
        self.lines.push(Line::Block(name.to_owned(), text));
    }

    /// Single-line attributes come first, aligned at the equals sign. Blank lines separate
    /// multi-line items.
    pub(super) fn text(&self, depth: usize) -> String {
        let indent = "  ".repeat(depth);
        let is_short =
            |line: &&Line| matches!(line, Line::Attribute(_, text) if !text.contains('\n'));
        let (short, long): (Vec<&Line>, Vec<&Line>) = self.lines.iter().partition(is_short);
        let mut parts = Vec::new();
        let names = short.iter().map(|line| match line {
            Line::Attribute(name, _) | Line::Block(name, _) => name.len(),
        });
        let width = names.max().unwrap_or_default();
        let mut text = String::new();
        for line in &short {
            if let Line::Attribute(name, value) = line {
                let _ = writeln!(text, "{indent}{name:<width$} = {value}");
            }
        }
        parts.extend((!text.is_empty()).then_some(text));
        for line in long {
            parts.push(match line {
                Line::Attribute(name, value) => format!("{indent}{name} = {value}\n"),
                Line::Block(name, inner) => format!("{indent}{name} {{\n{inner}{indent}}}\n"),
            });
        }
        parts.join("\n")
    }
}

/// Renders a value as an expression. A map of objects has one line for each entry.
pub(super) fn literal(value: &Value, depth: usize) -> String {
    match value.plain() {
        Value::Bool(flag) => flag.to_string(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => quoted(text),
        Value::List(elements) => {
            let elements = elements.iter().map(|element| literal(element, depth));
            format!("[{}]", elements.collect::<Vec<_>>().join(", "))
        }
        Value::Map(members) => {
            let members: Vec<_> = members.iter().filter(|(_, value)| !value.is_null()).collect();
            let is_nested = members.iter().any(|(_, value)| value.as_map().is_some());
            let key = |name: &String| {
                if is_nested || !is_identifier(name) { quoted(name) } else { name.clone() }
            };
            if !is_nested {
                let members = members
                    .iter()
                    .map(|(name, value)| format!("{} = {}", key(name), literal(value, depth)));
                return format!("{{ {} }}", members.collect::<Vec<_>>().join(", "));
            }
            let width = members.iter().map(|(name, _)| key(name).len()).max();
            let inside = "  ".repeat(depth + 1);
            let outside = "  ".repeat(depth);
            let mut text = String::from("{\n");
            for (name, value) in members {
                let name = key(name);
                let value = literal(value, depth + 1);
                let _ = writeln!(text, "{inside}{name:<0$} = {value}", width.unwrap_or_default());
            }
            text + &outside + "}"
        }
        Value::Null | Value::Unknown(_) | Value::Dynamic(_) => "null".to_owned(),
    }
}

fn is_identifier(text: &str) -> bool {
    let is_inner = |character: char| character.is_ascii_alphanumeric() || character == '_';
    text.starts_with(|character: char| character.is_ascii_alphabetic())
        && text.chars().all(is_inner)
}
