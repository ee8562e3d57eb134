//! The tests that the docs cite exist.

use std::{fs, path::Path};

use crate::root;

/// The concatenated Rust sources below a directory.
fn sources(path: &Path) -> String {
    match fs::read_dir(path) {
        Ok(entries) => entries.map(|entry| sources(&entry.expect("an entry").path())).collect(),
        Err(_) if path.extension().is_some_and(|extension| extension == "rs") => {
            fs::read_to_string(path).expect("a source")
        }
        Err(_) => String::new(),
    }
}

#[test]
fn every_test_that_a_table_names_exists() {
    let code = sources(&root().join("src")) + &sources(&root().join("tests"));
    for page in ["docs/reliability.md", "docs/real-cases.md"] {
        let text = fs::read_to_string(root().join(page)).expect("a page");
        let rows = text.lines().filter_map(|line| line.strip_suffix("` |"));
        let cells = rows.filter_map(|row| row.rsplit_once("| `"));
        let mut names: Vec<&str> = cells.flat_map(|(_, last)| last.split("`, `")).collect();
        assert!(names.len() > 20, "{page}: {names:?}");
        names.retain(|name| !code.contains(&format!("fn {name}(")));
        assert!(names.is_empty(), "{page}: {names:?}");
    }
}
