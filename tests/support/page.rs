//! Extracts instructions from the docs, for tests that follow them verbatim.

use std::{error::Error, fs, path::Path};

/// The section of a page of the repository with this heading, to the next heading of the same or a
/// higher level.
pub fn section(page: &str, heading: &str) -> Result<String, Box<dyn Error>> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(page);
    let text = fs::read_to_string(path)?;
    let start = format!("\n{heading}");
    let (_, rest) =
        text.split_once(&start).ok_or_else(|| format!("{page} has no heading {heading:?}"))?;
    let level = heading.find(' ').unwrap_or_default();
    // A page has one title, so any other line with a single `#` is a comment in a block of code.
    let ends =
        (level.min(2)..=level).filter_map(|level| rest.find(&format!("\n{} ", "#".repeat(level))));
    Ok(rest[..ends.min().unwrap_or(rest.len())].to_owned())
}

/// The blocks of code in this language in a section of a page, without the indentation that they
/// have in a list.
pub fn code(page: &str, heading: &str, language: &str) -> Result<Vec<String>, Box<dyn Error>> {
    Ok(blocks(&section(page, heading)?, language))
}

/// Like [`code`], for the quickstart's cluster `demo` in place of the guides' `k8s`.
pub fn demo_code(page: &str, heading: &str, language: &str) -> Result<Vec<String>, Box<dyn Error>> {
    Ok(blocks(&section(page, heading)?.replace("k8s", "demo"), language))
}

/// Compares a section's block of text with a command's output, or rewrites it under
/// `UPDATE_EXPECT`.
pub fn expect_text(page: &str, heading: &str, output: &str) -> Result<(), Box<dyn Error>> {
    let section = section(page, heading)?;
    let shown = blocks(&section, "text").concat();
    if std::env::var_os("UPDATE_EXPECT").is_none() {
        assert!(shown == output, "run this test with UPDATE_EXPECT=1, for {page} lacks:\n{output}");
        return Ok(());
    }
    let updated = section.replace(&format!("```text\n{shown}"), &format!("```text\n{output}"));
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(page);
    Ok(fs::write(&path, fs::read_to_string(&path)?.replace(&section, &updated))?)
}

/// The blocks of code in this language in a text.
pub fn blocks(text: &str, language: &str) -> Vec<String> {
    let mut blocks = Vec::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        let indentation = line.len() - line.trim_start().len();
        if line.trim() == format!("```{language}") {
            let inside = lines.by_ref().take_while(|line| line.trim() != "```");
            let bare =
                inside.map(|line| format!("{}\n", line.get(indentation..).unwrap_or_default()));
            blocks.push(bare.collect());
        }
    }
    blocks
}
