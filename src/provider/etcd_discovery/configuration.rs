//! Configuration for what hosts have: resources with import blocks, as `tofu fmt` would lay them out.

use std::fmt::Write as _;

use tf_plugin::{Attribute, Mode, Value};

use crate::recorded::{Recorded, hosts_in, schema};

/// Resources and import blocks for all of these, each after those that it refers to.
pub(super) fn configuration(found: &[Recorded]) -> String {
    let blocks = found.iter().map(|one| block(one, found));
    blocks.collect::<Vec<_>>().join("\n")
}

fn block(one: &Recorded, found: &[Recorded]) -> String {
    let address = format!("{}.{}", one.kind, label(one, found));
    let schema = schema(&one.kind).unwrap_or_default();
    let mut body = Body::default();
    for attribute in &schema.block.attributes {
        let value = one.values.get(attribute.name);
        if !is_written(attribute) || value.is_null() {
            continue;
        }
        let text = reference(attribute.name, value, found);
        body.attribute(attribute.name, text.unwrap_or_else(|| literal(value, 1)));
    }
    for nested in &schema.block.blocks {
        let values = one.values.get(nested.name);
        let mut inner = Body::default();
        for attribute in &nested.block.attributes {
            let value = values.get(attribute.name);
            if is_written(attribute) && !value.is_null() {
                inner.attribute(attribute.name, literal(value, 2));
            }
        }
        if !inner.lines.is_empty() {
            body.block(nested.name, &inner);
        }
    }
    let import = if one.id.is_empty() {
        String::new()
    } else {
        format!(
            "import {{\n  to = {address}\n  id = {}\n}}\n\n",
            quoted(&one.import_id())
        )
    };
    format!(
        "{import}resource \"{}\" \"{}\" {{\n{}}}\n",
        one.kind,
        label(one, found),
        body.text(1)
    )
}

/// Its name in a configuration, where no name begins with a digit. Namesakes on other hosts are numbered: no name has `_`.
fn label(one: &Recorded, found: &[Recorded]) -> String {
    let is_digit = one.name.starts_with(|letter: char| letter.is_ascii_digit());
    let label = format!("{}{}", if is_digit { "_" } else { "" }, one.name);
    let mut namesakes = found
        .iter()
        .filter(|other| other.kind == one.kind && other.name == one.name);
    match namesakes.position(|other| other.id == one.id && other.hosts == one.hosts) {
        Some(0) | None => label,
        Some(index) => format!("{label}_{}", index + 1),
    }
}

fn is_written(attribute: &Attribute) -> bool {
    attribute.mode != Mode::Computed && !attribute.write_only
}

/// The attribute of another resource that this value comes from.
fn reference(name: &str, value: &Value, found: &[Recorded]) -> Option<String> {
    let (kind, is_it): (_, fn(&Recorded, &Value) -> bool) = match name {
        "issuer" => ("etcd_step_ca", |one, value| {
            let is_there = hosts_in(value).iter().any(|host| one.hosts.contains(host));
            is_there && value.get("name").as_str() == Some(&*one.name)
        }),
        "cluster" => ("etcd_cluster", |one, value| {
            value.get("id").as_str() == Some(&*one.id)
        }),
        _ => return None,
    };
    let one = found
        .iter()
        .find(|one| one.kind == kind && is_it(one, value))?;
    Some(format!("{kind}.{}.{name}", label(one, found)))
}

/// Lines of a block.
#[derive(Default)]
pub(super) struct Body {
    lines: Vec<Line>,
}

enum Line {
    Attribute(String, String),
    Block(String, String),
}

impl Body {
    pub(super) fn attribute(&mut self, name: &str, text: String) {
        self.lines.push(Line::Attribute(name.to_owned(), text));
    }

    pub(super) fn block(&mut self, name: &str, inner: &Self) {
        let text = inner.text(2);
        self.lines.push(Line::Block(name.to_owned(), text));
    }

    /// Equals signs of lines that follow each other stand below each other, and what takes several lines stands apart.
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

/// A value as an expression. Maps of objects take a line for each.
pub(super) fn literal(value: &Value, depth: usize) -> String {
    match value.plain() {
        Value::Bool(truth) => truth.to_string(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => quoted(text),
        Value::List(elements) => {
            let elements = elements.iter().map(|element| literal(element, depth));
            format!("[{}]", elements.collect::<Vec<_>>().join(", "))
        }
        Value::Map(members) => {
            let members: Vec<_> = members
                .iter()
                .filter(|(_, value)| !value.is_null())
                .collect();
            let has_parts = members.iter().any(|(_, value)| value.as_map().is_some());
            let key = |name: &String| {
                if has_parts || !is_word(name) {
                    quoted(name)
                } else {
                    name.clone()
                }
            };
            if !has_parts {
                let members = members
                    .iter()
                    .map(|(name, value)| format!("{} = {}", key(name), literal(value, depth)));
                return format!("{{ {} }}", members.collect::<Vec<_>>().join(", "));
            }
            let width = members.iter().map(|(name, _)| key(name).len()).max();
            let (inside, outside) = ("  ".repeat(depth + 1), "  ".repeat(depth));
            let mut text = String::from("{\n");
            for (name, value) in members {
                let (name, value) = (key(name), literal(value, depth + 1));
                let _ = writeln!(
                    text,
                    "{inside}{name:<0$} = {value}",
                    width.unwrap_or_default()
                );
            }
            text + &outside + "}"
        }
        Value::Null | Value::Unknown(_) | Value::Dynamic(_) => "null".to_owned(),
    }
}

fn is_word(text: &str) -> bool {
    let is_inner = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    text.starts_with(|letter: char| letter.is_ascii_alphabetic()) && text.chars().all(is_inner)
}

/// A text in quotes, in which nothing is a template: it comes from a host.
pub(super) fn quoted(text: &str) -> String {
    let mut safe = String::from("\"");
    let mut letters = text
        .chars()
        .filter(|letter| !letter.is_control() || "\n\t".contains(*letter))
        .peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '"' => safe.push_str("\\\""),
            '\\' => safe.push_str("\\\\"),
            '\n' => safe.push_str("\\n"),
            '\t' => safe.push_str("\\t"),
            '$' | '%' if letters.peek() == Some(&'{') => safe.extend([letter, letter]),

            letter => safe.push(letter),
        }
    }
    safe + "\""
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recorded(kind: &str, name: &str, values: Value) -> Recorded {
        Recorded {
            kind: kind.to_owned(),
            name: name.to_owned(),
            id: "0123".to_owned(),
            hosts: vec!["10.0.1.10".to_owned(), "10.0.1.11".to_owned()],
            values,
        }
    }

    #[test]
    fn a_cluster_refers_to_its_ca() {
        let nodes = |keys: &[&str]| {
            let host = |key: &&str| {
                let host = format!("10.0.1.1{key}");
                (
                    (*key).to_owned(),
                    Value::object([("host", Value::string(host))]),
                )
            };
            Value::object(keys.iter().map(host))
        };
        let ca = Value::object([
            ("name", Value::string("main")),
            ("nodes", nodes(&["0"])),
            ("active_node", Value::string("0")),
        ]);
        let cluster = Value::object([
            ("name", Value::string("3-a")),
            ("version", Value::string("3.5.35")),
            ("issuer", ca.clone()),
            ("nodes", nodes(&["0", "1"])),
            (
                "extra_options",
                Value::object([("log-level", Value::string("${x}"))]),
            ),
        ]);
        let found = [
            recorded("etcd_step_ca", "main", ca),
            recorded("etcd_cluster", "3-a", cluster),
        ];
        let wanted = r#"import {
  to = etcd_step_ca.main
  id = "main@10.0.1.10,10.0.1.11"
}

resource "etcd_step_ca" "main" {
  name        = "main"
  active_node = "0"

  nodes = {
    "0" = { host = "10.0.1.10" }
  }
}

import {
  to = etcd_cluster._3-a
  id = "3-a@10.0.1.10,10.0.1.11"
}

resource "etcd_cluster" "_3-a" {
  name          = "3-a"
  version       = "3.5.35"
  issuer        = etcd_step_ca.main.issuer
  extra_options = { "log-level" = "$${x}" }

  nodes = {
    "0" = { host = "10.0.1.10" }
    "1" = { host = "10.0.1.11" }
  }
}
"#;
        assert_eq!(configuration(&found), wanted);
    }

    #[test]
    fn what_a_host_answers_is_never_a_template() {
        assert_eq!(quoted("a\"${b}%{c}$\\\u{1b}"), r#""a\"$${b}%%{c}$\\""#);
    }

    #[test]
    fn namesakes_get_labels_of_their_own_and_refer_to_their_own_ca() {
        let found = ["a", "b"].map(|host| {
            let node = Value::object([("host", Value::string(host))]);
            let ca = Value::object([
                ("name", Value::string("main")),
                ("nodes", Value::object([("1", node)])),
            ]);
            let cluster = Value::object([("issuer", ca.clone())]);
            [
                recorded("etcd_step_ca", "main", ca),
                recorded("etcd_cluster", "k8s", cluster),
            ]
            .map(|one| Recorded {
                hosts: vec![host.to_owned()],
                ..one
            })
        });
        let text = configuration(&found.concat());
        for part in [
            "\"k8s\" {\n  issuer = etcd_step_ca.main.issuer",
            "\"k8s_2\" {\n  issuer = etcd_step_ca.main_2.issuer",
            "to = etcd_cluster.k8s_2\n  id = \"k8s@b\"",
        ] {
            assert!(text.contains(part), "{text}");
        }
    }

    #[test]
    fn a_control_character_hides_no_template() {
        assert_eq!(quoted("$\u{1}{file(a)}"), "\"$${file(a)}\"");
    }
}
