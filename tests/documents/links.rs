//! Links between pages resolve in a clone.

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::root;

/// The Markdown files at or below `path`.
pub(crate) fn pages(path: &Path) -> Vec<PathBuf> {
    if path.is_dir() {
        let entries = fs::read_dir(path).expect("a directory");
        return entries.flat_map(|entry| pages(&entry.expect("an entry").path())).collect();
    }
    let is_page = path.extension().is_some_and(|extension| extension == "md");
    is_page.then(|| path.to_owned()).into_iter().collect()
}

/// The anchor that GitHub and the registries generate for a heading.
fn anchor(heading: &str) -> String {
    let mut name = heading.to_lowercase().replace(' ', "-");
    name.retain(|letter| letter.is_alphanumeric() || "-_".contains(letter));
    name
}

/// Whether `text` has a heading or an explicit anchor with this name.
fn has(text: &str, name: &str) -> bool {
    let mut headings = text.lines().filter(|line| line.starts_with('#'));
    headings.any(|line| anchor(line.trim_start_matches('#').trim()) == name)
        || text.contains(&format!("<a id=\"{name}\">"))
}

fn links(text: &str) -> impl Iterator<Item = &str> {
    let rests = text.split("](").skip(1);
    rests.filter_map(|rest| rest.split(')').next())
}

fn broken(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).expect("a page");
    let is_good = |link: &&str| {
        let (path, name) = link.split_once('#').unwrap_or((link, ""));
        let target = match path {
            "" => page.to_owned(),
            _ => page.parent().expect("a parent directory").join(path),
        };
        (link.contains("://") && !link.contains("/etcd-fleet/"))
            || (target.exists()
                && (name.is_empty() || has(&fs::read_to_string(target).unwrap_or_default(), name)))
    };
    let bad = links(&text).filter(|link| !is_good(link));
    bad.map(|link| format!("{}: {link}", page.display())).collect()
}

pub(crate) fn all_pages() -> Vec<PathBuf> {
    let places = "README.md CHANGELOG.md CONTRIBUTING.md .github docs terragrunt-examples tests";
    let pages: Vec<_> = places.split(' ').flat_map(|place| pages(&root().join(place))).collect();
    assert!(pages.len() > 20, "{pages:?}");
    pages
}

#[test]
fn every_link_resolves() {
    let broken: Vec<_> = all_pages().iter().flat_map(|page| broken(page)).collect();
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
