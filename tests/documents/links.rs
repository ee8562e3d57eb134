//! Links between pages lead to pages and headings that are there.

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::root;

/// Markdown files that people read, below a file or directory.
fn pages(path: &Path) -> Vec<PathBuf> {
    if path.is_dir() {
        let entries = fs::read_dir(path).expect("a directory");
        return entries
            .flat_map(|entry| pages(&entry.expect("an entry").path()))
            .collect();
    }
    let is_page = path.extension().is_some_and(|extension| extension == "md");
    is_page.then(|| path.to_owned()).into_iter().collect()
}

/// What a heading is called in a link, as GitHub and the registries have it.
fn anchor(heading: &str) -> String {
    let mut name = heading.to_lowercase().replace(' ', "-");
    name.retain(|letter| letter.is_alphanumeric() || "-_".contains(letter));
    name
}

/// Whether `text` has this heading, or a place of this name.
fn has(text: &str, name: &str) -> bool {
    let mut headings = text.lines().filter(|line| line.starts_with('#'));
    headings.any(|line| anchor(line.trim_start_matches('#').trim()) == name)
        || text.contains(&format!("<a id=\"{name}\">"))
}

/// Links of a page that lead nowhere.
fn broken(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).expect("a page");
    let links = text
        .split("](")
        .skip(1)
        .filter_map(|rest| rest.split(')').next());
    let is_good = |link: &&str| {
        let (path, name) = link.split_once('#').unwrap_or((link, ""));
        let target = match path {
            "" => page.to_owned(),
            _ => page
                .parent()
                .expect("a page lies in a directory")
                .join(path),
        };
        link.contains("://")
            || (target.exists()
                && (name.is_empty() || has(&fs::read_to_string(target).unwrap_or_default(), name)))
    };
    let bad = links.filter(|link| !is_good(link));
    bad.map(|link| format!("{}: {link}", page.display()))
        .collect()
}

#[test]
fn every_link_leads_somewhere() {
    let places = [
        "README.md",
        "CHANGELOG.md",
        "CONTRIBUTING.md",
        ".github",
        "docs",
        "terragrunt-examples",
    ];
    let pages: Vec<_> = places
        .iter()
        .flat_map(|place| pages(&root().join(place)))
        .collect();
    assert!(pages.len() > 20, "{pages:?}");
    let broken: Vec<_> = pages.iter().flat_map(|page| broken(page)).collect();
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
