//! The modules of the planner and the helper are layered: none imports a module that depends on it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use crate::root;

/// A crate's source directory, and a module in it whose children must form layers.
const LAYERED: &[(&str, &str)] = &[
    ("src/core/formats", ""),
    ("src/core/runtime", ""),
    ("src/etcd/resources", ""),
    ("src/node", ""),
    ("src/node", "backup"),
    ("src/node", "client"),
    ("src/node", "ensure"),
    ("src/node", "etcd"),
    ("src/node", "files"),
    ("src/node", "imager"),
    ("src/node", "observe"),
    ("src/node", "pki"),
    ("src/node", "pki::ca"),
    ("src/node", "server"),
    ("src/node", "state"),
    ("src/node", "system"),
    ("src/node", "system::unit"),
    ("src/etcd/planner", ""),
    ("src/core/planning", "config"),
    ("src/etcd/planner", "observation"),
    ("src/etcd/planner", "host"),
    ("src/etcd/planner", "release"),
    ("src/etcd/planner", "pki"),
    ("src/etcd/planner", "lifecycle"),
    ("src/etcd/planner", "etcd_cluster"),
    ("src/etcd/planner", "etcd_cluster::phases"),
    ("src/etcd/planner", "etcd_cluster::phases::transitions"),
    ("src/etcd/planner", "etcd_cluster::state"),
    ("src/etcd/planner", "etcd_step_ca"),
];

/// Test-only modules, which may import anything.
const TESTS: [&str; 5] = ["tests", "properties", "fixture", "test_host", "fake_engine"];

/// Modules, and what each imports.
type Imports = BTreeMap<String, BTreeSet<String>>;

/// Expands a `use` tree: `a::{b, c::d}` becomes `a::b` and `a::c::d`.
fn named(tree: &str) -> Vec<String> {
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

/// The modules that a file imports, as paths from the crate root. `module` is the file's own path.
fn imports(code: &str, module: &[&str]) -> Vec<Vec<String>> {
    let code = code.split("#[cfg(test)]\nmod tests").next();
    let uses = code.unwrap_or_default().split(';').filter_map(|item| {
        let (before, tree) = item.split_once("use ")?;
        let line = before.rsplit('\n').next().unwrap_or_default();
        (line.is_empty() || line.trim_start().starts_with("pub")).then(|| named(tree))
    });
    let absolute = |path: String| {
        let mut from = module.to_vec();
        let mut names = path.split("::").peekable();
        match names.next()? {
            "crate" => from.clear(),
            "self" => {}
            "super" => {
                from.pop();
                while names.next_if_eq(&"super").is_some() {
                    from.pop();
                }
            }
            _ => return None,
        }
        Some(from.into_iter().chain(names).map(str::to_owned).collect())
    };
    uses.flatten().filter_map(absolute).collect()
}

/// Records which children of `parent` the files below a directory import.
fn read(source: &Path, directory: &Path, parent: &str, found: &mut Imports) {
    for entry in fs::read_dir(directory).expect("a directory of sources") {
        let path = entry.expect("an entry").path();
        let inside = path.strip_prefix(source).expect("below the source");
        let mut module: Vec<&str> = inside.iter().filter_map(|name| name.to_str()).collect();
        let last = module.pop().expect("a name").trim_end_matches(".rs");
        if TESTS.contains(&last) {
            continue;
        }
        module.extend((last != "mod").then_some(last));
        if path.is_dir() {
            read(source, &path, parent, found);
        }
        let prefix: Vec<&str> = parent.split_terminator("::").collect();
        let depth = prefix.len();
        let is_inside = module.starts_with(&prefix);
        let is_source = path.extension().is_some_and(|extension| extension == "rs");
        let Some(child) = module.get(depth).filter(|_| is_inside && is_source) else {
            continue;
        };
        let code = fs::read_to_string(&path).expect("a source");
        let others = imports(&code, &module).into_iter().filter(|path| {
            path.iter().take(depth).eq(&prefix)
                && path.get(depth).is_some_and(|other| other != child)
        });
        let others = others.map(|path| path[depth].clone());
        found.entry((*child).to_owned()).or_default().extend(others);
    }
}

/// The modules in import cycles: what remains after repeatedly removing those with no imports or no
/// importers.
fn circles(mut imports: Imports) -> Imports {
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
fn no_module_imports_a_higher_layer() {
    let planted = "use crate::{a as b, c::{self, d}};\npub(crate) use super::e::f;";
    let found = imports(planted, &["x", "y"]);
    let found: Vec<String> = found.iter().map(|path| path.join("::")).collect();
    assert_eq!(found, ["a", "c::self", "c::d", "x::e::f"]);

    for (source, parent) in LAYERED {
        let source = root().join(source);
        let mut imports = Imports::new();
        read(&source, &source, parent, &mut imports);
        assert!(imports.len() > 2, "{imports:?}");
        let left = circles(imports);
        assert!(
            left.is_empty(),
            "{}/{parent}: these import each other. Move what both need into a module below them: {left:#?}",
            source.display()
        );
    }
}
