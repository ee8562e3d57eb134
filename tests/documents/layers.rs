//! Sibling modules form layers, in every folder of every crate: none imports a sibling that depends
//! on it. The items of a parent module belong to no child, so importing them forms no cycle.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use crate::root;

/// Test-only modules, which may import anything.
const TESTS: [&str; 5] = ["tests", "properties", "fixture", "test_host", "fake_engine"];

/// Sibling modules, and the siblings that each imports.
type Imports = BTreeMap<String, BTreeSet<String>>;

/// Expands a `use` tree: `a::{b, c::d}` becomes `a::b` and `a::c::d`.
fn expand(tree: &str) -> Vec<String> {
    let (mut found, mut open, mut path) = (Vec::new(), Vec::new(), String::new());
    for letter in format!("{tree},").chars() {
        match letter {
            '{' => open.push(path.clone()),
            ',' | '}' => {
                let name = path.split(" as ").next().unwrap_or_default();
                found.push(name.split_whitespace().collect::<String>());
                if letter == '}' {
                    open.pop();
                }
                path = open.last().cloned().unwrap_or_default();
            }
            _ => path.push(letter),
        }
    }
    found.retain(|path| !path.is_empty() && !path.ends_with("::"));
    found
}

/// A file without its comment lines and its test module.
fn production_code(file: &str) -> String {
    let lines = file.lines();
    let code = lines
        .take_while(|line| !line.ends_with("mod tests {"))
        .filter(|line| !line.trim_start().starts_with("//"));
    code.collect::<Vec<_>>().join("\n")
}

/// The path or `use` tree at the start of the code.
fn leading_tree(code: &str) -> &str {
    let end = code.find(|letter| !is_in_path(letter));
    let (path, rest) = code.split_at(end.unwrap_or(code.len()));
    if path.ends_with("::") && rest.starts_with('{') {
        code.split(';').next().unwrap_or_default()
    } else {
        path.trim_end_matches(':')
    }
}

fn is_in_path(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_' || letter == ':'
}

/// What a file names in its own crate, in a `use` or inline, as paths from the crate root. `module`
/// is the file's own path.
fn imports(file: &str, module: &[String]) -> Vec<Vec<String>> {
    let code = production_code(file);
    let starts = code
        .match_indices("crate::")
        .chain(code.match_indices("super::"))
        .map(|(start, _)| code.split_at(start))
        .filter(|(before, _)| !before.ends_with(is_in_path) && !before.ends_with("pub(in "));
    let absolute = |path: String| {
        let mut found = module.to_vec();
        for name in path.split("::") {
            match name {
                "crate" => found.clear(),
                "super" => drop(found.pop()),
                _ => found.push(name.to_owned()),
            }
        }
        found
    };
    let paths = starts.flat_map(|(_, rest)| expand(leading_tree(rest)));
    paths.map(absolute).collect()
}

/// Records the imports between siblings in the files below a directory, by the siblings' folder.
/// `source` and `parent` are the directory's crate, and its module path in that crate.
fn read(
    directory: &Path,
    source: &Path,
    parent: &[String],
    folders: &mut BTreeMap<PathBuf, Imports>,
) {
    let is_crate = directory.join("Cargo.toml").exists();
    let (source, parent) = if is_crate { (directory, [].as_slice()) } else { (source, parent) };
    for entry in fs::read_dir(directory).expect("a directory of sources") {
        let path = entry.expect("an entry").path();
        let name = path.file_stem().expect("a name").to_string_lossy();
        if name == "target" || TESTS.contains(&name.as_ref()) {
            continue;
        }
        let mut module = parent.to_vec();
        module.extend((name != "mod").then(|| name.into_owned()));
        if path.is_dir() {
            read(&path, source, &module, folders);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let file = fs::read_to_string(&path).expect("a source");
            for import in imports(&file, &module) {
                // The two paths part at a pair of siblings.
                let mut pairs = module.iter().zip(&import).enumerate();
                if let Some((depth, (from, to))) = pairs.find(|(_, (from, to))| from != to) {
                    let folder = source.join(module[..depth].join("/"));
                    let siblings = folders.entry(folder).or_default();
                    siblings.entry(from.clone()).or_default().insert(to.clone());
                }
            }
        }
    }
}

/// The modules in import cycles: what remains after repeatedly removing those with no imports or no
/// importers.
fn in_cycles(mut imports: Imports) -> Imports {
    loop {
        let rest: BTreeSet<String> = imports.keys().cloned().collect();
        let imported: BTreeSet<String> = imports.values().flatten().cloned().collect();
        imports.retain(|module, others| {
            others.retain(|other| rest.contains(other));
            !others.is_empty() && imported.contains(module)
        });
        if imports.len() == rest.len() {
            return imports;
        }
    }
}

#[test]
fn finds_use_trees_and_inline_paths() {
    let file = "\
use crate::{a as b, c::{self, d}};
pub(crate) use super::e::f;
/// See [`crate::comment`].
pub(in crate::x) fn g() { super::super::h::i::<u8>(other_crate::j) }
#[cfg(test)]
mod tests {
    use crate::k;
}";
    let found = imports(file, &["x".to_owned(), "y".to_owned()]);
    let found: Vec<String> = found.iter().map(|path| path.join("::")).collect();
    assert_eq!(found, ["a", "c::self", "c::d", "x::e::f", "h::i"]);
}

#[test]
fn reports_only_the_modules_of_a_cycle() {
    let imports = [("a", "b"), ("b", "c"), ("c", "b"), ("d", "e")];
    let imports = imports.map(|(from, to)| (from.to_owned(), BTreeSet::from([to.to_owned()])));
    let found: Vec<String> = in_cycles(imports.into()).into_keys().collect();
    assert_eq!(found, ["b", "c"]);
}

#[test]
fn no_module_imports_a_higher_layer() {
    let sources = root().join("src");
    let mut folders = BTreeMap::new();
    read(&sources, &sources, &[], &mut folders);
    assert!(folders.len() > 50, "{folders:?}");

    let cycles: Vec<String> = folders
        .into_iter()
        .map(|(folder, imports)| (folder, in_cycles(imports)))
        .filter(|(_, cycle)| !cycle.is_empty())
        .map(|(folder, cycle)| format!("{}: {cycle:?}", folder.display()))
        .collect();
    assert!(
        cycles.is_empty(),
        "These modules import each other. Move what they share into a module below them.\n{}",
        cycles.join("\n")
    );
}
