//! The inputs and outputs in each module's README are generated from its `.tf` files.
//!
//! Another test keeps those files formatted, so indentation identifies blocks and attributes.

use std::{
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
};

use crate::{check, root};

/// The text above this line is written by hand.
const MARKER: &str = "<!-- The rest of this page is generated from the module's .tf files. -->\n";

/// A `variable` or `output` block.
struct Block<'a> {
    name: &'a str,
    lines: Vec<&'a str>,
}

impl<'a> Block<'a> {
    fn all(code: &'a str, kind: &str) -> Vec<Self> {
        let start = format!("{kind} \"");
        let mut blocks = Vec::new();
        let mut lines = code.lines();
        while let Some(line) = lines.next() {
            if let Some(rest) = line.strip_prefix(&start) {
                blocks.push(Self {
                    name: rest.split_once('"').expect("a label").0,
                    lines: lines.by_ref().take_while(|line| *line != "}").collect(),
                });
            }
        }
        blocks
    }

    /// The first line of an attribute's expression.
    fn attribute(&self, name: &str) -> Option<&'a str> {
        self.lines.iter().copied().find_map(|line| {
            let (key, value) = line.strip_prefix("  ")?.split_once('=')?;
            (key.trim_end() == name).then_some(value.trim())
        })
    }

    fn description(&self) -> String {
        let mut text = self
            .attribute("description")
            .and_then(|quoted| quoted.strip_circumfix('"', '"'))
            .unwrap_or_else(|| panic!("{} needs a description on one line", self.name))
            .replace("\\\"", "\"");
        // Markdown would interpret these characters.
        for special in ['|', '<', '*', '~'] {
            text = text.replace(special, &format!("\\{special}"));
        }
        for (flag, note) in [("ephemeral", " Ephemeral."), ("sensitive", " Sensitive.")] {
            if self.attribute(flag) == Some("true") {
                text += note;
            }
        }
        text
    }
}

fn sorted_entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).expect("a directory");
    let mut paths: Vec<_> = entries.map(|entry| entry.expect("an entry").path()).collect();
    paths.sort();
    paths
}

fn tables(code: &str) -> String {
    let mut inputs = Block::all(code, "variable");
    inputs.sort_by_key(|input| {
        let is_deprecated = input.description().starts_with("Deprecated");
        (is_deprecated, input.attribute("default").is_some())
    });
    let mut text = "\n## Inputs\n\n| Name | Default | Description |\n|---|---|---|\n".to_owned();
    for input in inputs {
        let default = match input.attribute("default") {
            None => "required".to_owned(),
            Some(value) if value.ends_with(['{', '[', '(']) => "see the source".to_owned(),
            Some(value) => format!("`{value}`"),
        };
        let _ = writeln!(text, "| `{}` | {default} | {} |", input.name, input.description());
    }
    for (index, output) in Block::all(code, "output").iter().enumerate() {
        if index == 0 {
            text += "\n## Outputs\n\n| Name | Description |\n|---|---|\n";
        }
        let _ = writeln!(text, "| `{}` | {} |", output.name, output.description());
    }
    text
}

#[test]
fn every_module_has_a_readme_with_its_inputs_and_outputs() {
    let modules = sorted_entries(&root().join("terragrunt-examples/modules"));
    assert!(modules.len() > 10, "{modules:?}");
    for module in modules {
        let name = module.file_name().expect("a name").to_string_lossy();
        let page = fs::read_to_string(module.join("README.md")).unwrap_or_default();
        let (introduction, _) = page
            .split_once(MARKER)
            .unwrap_or_else(|| panic!("{name} needs a README.md with the line {MARKER}"));
        let code: String = sorted_entries(&module)
            .into_iter()
            .filter(|path| path.extension().is_some_and(|extension| extension == "tf"))
            .map(|path| fs::read_to_string(path).expect("a file"))
            .collect();
        check(
            &format!("../terragrunt-examples/modules/{name}/README.md"),
            &format!("{introduction}{MARKER}{}", tables(&code)),
        );
    }
}
