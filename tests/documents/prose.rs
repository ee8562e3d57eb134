//! The prose of every page is wrapped at one width, so that its diffs are readable. Tables, code
//! blocks and code spans are never broken.

use std::fs;

use crate::{check, links::all_pages};

const COLUMNS: usize = 120;

/// Whether this word would start another block at the start of a line.
fn is_marker(word: &str) -> bool {
    let is_number = word.strip_suffix(['.', ')']).is_some_and(|text| text.parse::<u32>().is_ok());
    is_number || ["-", "*", "+", ">"].contains(&word)
}

fn is_verbatim(text: &str) -> bool {
    text.is_empty() || text.starts_with(['#', '|', '<'])
}

/// Fills one paragraph, list item or quotation, which is on one line.
fn fill(paragraph: &str) -> String {
    let mut words = Vec::<String>::new();
    for word in paragraph.trim().split(' ') {
        let is_bound = is_marker(word) || is_verbatim(word);
        match words.last_mut() {
            Some(last) if is_bound || is_marker(last) || last.matches('`').count() % 2 == 1 => {
                last.extend([" ", word]);
            }
            _ => words.push(word.to_owned()),
        }
    }
    let indentation = &paragraph[..paragraph.len() - paragraph.trim_start().len()];
    let hanging = match paragraph.split_whitespace().next() {
        Some(">") => "> ".to_owned(),
        Some(marker) if is_marker(marker) => " ".repeat(marker.len() + 1),
        _ => String::new(),
    };
    let mut lines = Vec::<String>::new();
    for word in words {
        match lines.last_mut() {
            None => lines.push(format!("{indentation}{word}")),
            Some(line) if line.chars().chain(word.chars()).count() < COLUMNS => {
                line.extend([" ", &word]);
            }
            Some(_) => lines.push(format!("{indentation}{hanging}{word}")),
        }
    }
    lines.join("\n")
}

/// The text that a line adds to the paragraph above it.
fn continuation<'a>(line: &'a str, paragraph: &str) -> Option<&'a str> {
    let is_quoted = paragraph.trim_start().starts_with('>');
    let line = line.trim();
    let text = line.strip_prefix("> ").filter(|_| is_quoted).unwrap_or(line);
    let starts_block = is_verbatim(text) || text.starts_with("```");
    (!starts_block && !is_marker(text.split(' ').next()?)).then_some(text)
}

pub(crate) fn wrap(page: &str) -> String {
    let (mut wrapped, mut lines, mut is_fenced) = (String::new(), page.lines().peekable(), false);
    while let Some(line) = lines.next() {
        let is_fence = line.trim_start().starts_with("```") || line == "---";
        is_fenced ^= is_fence;
        let mut text = line.to_owned();
        if !is_fence && !is_fenced && !is_verbatim(line.trim()) {
            while let Some(more) = lines.peek().and_then(|next| continuation(next, line)) {
                text.extend([" ", more]);
                lines.next();
            }
            text = fill(&text);
        }
        wrapped.extend([&text, "\n"]);
    }
    wrapped
}

#[test]
fn wrapping_keeps_the_structure() {
    let long = "x".repeat(COLUMNS - 6);
    let fixed = format!("---\na\nb\n---\n| {long} {long} |\n```\na\nb\n```\n");
    let page = format!("{fixed}a\nb\n- {long} `a b`\n1. {long} a 2. b\n\n> {long}\nquoted\n");
    let expected =
        format!("{fixed}a b\n- {long}\n  `a b`\n1. {long}\n   a 2. b\n\n> {long}\n> quoted\n");
    assert_eq!(wrap(&page), expected);
    assert_eq!(wrap(&expected), expected);
}

#[test]
fn every_page_is_wrapped() {
    for page in all_pages() {
        let text = fs::read_to_string(&page).expect("a page");
        // Another test wraps a generated page, possibly at this moment.
        if !text.contains("\n<!-- ") {
            check(&page.to_string_lossy(), &text);
        }
    }
}
