//! The troubleshooting guide quotes only messages that the product can print, and messages cite
//! only guides that exist.

use std::{fs, path::Path};

use crate::{links::pages, root};

/// Files and directories that only tests compile.
const TEST_ONLY: [&str; 4] = ["tests", "fixture", "loopback", "target"];

/// For each line of product code below `path` that has a string, the text after its first quote.
fn strings(path: &Path) -> Vec<String> {
    if path.file_stem().is_some_and(|stem| TEST_ONLY.iter().any(|name| stem == *name)) {
        return Vec::new();
    }
    if let Ok(entries) = fs::read_dir(path) {
        return entries.flat_map(|entry| strings(&entry.expect("an entry").path())).collect();
    }
    if path.extension().is_none_or(|extension| extension != "rs") {
        return Vec::new();
    }
    let code = fs::read_to_string(path).expect("a source file");
    let product = code.split("#[cfg(test)]\nmod tests {").next();
    // A backslash at the end of a line continues a string on the next one.
    let continued = product.unwrap_or_default().split("\\\n");
    let joined: String = continued.map(str::trim_start).collect();
    joined
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"))
        .filter_map(|line| Some(line.split_once('"')?.1.to_owned()))
        .collect()
}

/// Whether `text` contains `quote`, in which `…` matches anything.
fn contains_quote(text: &str, quote: &str) -> bool {
    quote.split('…').try_fold(text, |rest, part| Some(rest.split_once(part.trim())?.1)).is_some()
}

#[test]
fn every_quoted_message_occurs_in_the_source() {
    let page = root().join("docs/guides/troubleshooting.md");
    let page = fs::read_to_string(page).expect("the guide");
    let first_cells =
        page.lines().filter_map(|line| Some(line.strip_prefix("| ")?.split_once(" | ")?.0));
    let mut quotes: Vec<&str> =
        first_cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect();
    assert!(quotes.len() >= 15, "too few messages: {quotes:?}");

    let strings = strings(&root().join("src"));
    quotes.retain(|quote| !strings.iter().any(|text| contains_quote(text, quote)));
    assert!(quotes.is_empty(), "not in any string of src: {quotes:?}");
}

#[test]
fn every_guide_and_heading_that_a_message_cites_exists() {
    let guides = pages(&root().join("docs/guides"));
    let guides: Vec<String> =
        guides.iter().map(|page| fs::read_to_string(page).expect("a guide")).collect();
    let mut count = 0;
    for text in strings(&root().join("src")) {
        let Some((before, rest)) = text.split_once("the guide \\\"") else {
            continue;
        };
        let title = rest.split("\\\"").next().unwrap_or_default();
        let title = format!("page_title: \"{title}\"");
        let guide = guides.iter().find(|guide| guide.contains(&title));
        let guide = guide.unwrap_or_else(|| panic!("no such guide: {text}"));
        let heading =
            before.strip_suffix("\\\" in ").and_then(|before| before.rsplit("\\\"").next());
        assert!(
            heading.is_none_or(|heading| guide.contains(&format!("# {heading}\n"))),
            "no such heading: {text}"
        );
        count += 1;
    }
    assert!(count >= 8, "only {count} messages cite a guide");
}
