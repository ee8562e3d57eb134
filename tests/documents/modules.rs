//! The etcd modules of the Terragrunt examples accept every argument of their resources at every
//! depth, and nothing else. These tests rely on the layout of `tofu fmt`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use model::{Attribute, Block, Mode, Type};

use crate::{resources, root};

/// Module, resource, and the variable that holds its arguments. Without one, each argument is a
/// variable.
const RESOURCES: [(&str, &str, &str); 10] = [
    ("etcd-ca", "etcd_step_ca", ""),
    ("etcd-ca", "etcd_backup_schedule", "backup"),
    ("etcd-ca", "etcd_backup_key", "backup_key"),
    ("etcd-cluster", "etcd_cluster", ""),
    ("etcd-cluster", "etcd_backup_schedule", "backup"),
    ("etcd-cluster", "etcd_backup_key", "backup_key"),
    ("etcd-cluster", "etcd_rbac", "rbac"),
    ("etcd-cluster", "etcd_client_certificate", "client_certificates"),
    ("etcd-cluster", "etcd_signed_certificate", "signed_certificates"),
    ("etcd-cluster", "etcd_snapshot", "snapshot"),
];

/// References to the module's cluster or CA, which the module sets itself.
const REFERENCES: [&str; 2] = ["cluster", "issuer"];

/// Another notation for the blocks of `etcd_rbac`, which the module generates.
const RBAC_MAPS: [&str; 4] = ["roles", "users", "passwords", "password_versions"];

/// The concatenated files of a module.
struct Module {
    name: &'static str,
    text: String,
}

impl Module {
    fn read(name: &'static str) -> Self {
        let directory = root().join("terragrunt-examples/modules").join(name);
        let files = fs::read_dir(directory).expect("a module");
        let text = files
            .map(|file| file.expect("a file").path())
            .filter(|path| path.extension().is_some_and(|extension| extension == "tf"))
            .map(|path| fs::read_to_string(path).expect("a file"))
            .collect();
        Self { name, text }
    }

    /// The text from the first `start` to the next `end`.
    fn between(&self, start: &str, end: &str) -> &str {
        let (_, rest) =
            self.text.split_once(start).unwrap_or_else(|| panic!("{} lacks {start}", self.name));
        rest.split(end).next().unwrap_or_default()
    }

    fn variable(&self, name: &str) -> &str {
        self.between(&format!("variable \"{name}\" {{"), "\n}\n")
    }

    fn variables(&self) -> impl Iterator<Item = &str> {
        let lines = self.text.lines();
        lines.filter_map(|line| line.strip_prefix("variable ")?.split('"').nth(1))
    }

    /// The expressions of a resource, by the path of their argument.
    fn arguments(&self, resource: &str) -> BTreeMap<String, &str> {
        let body = self.between(&format!("resource \"{resource}\" \"this\" {{"), "\n}\n");
        let (mut blocks, mut arguments) = (Vec::<&str>::new(), BTreeMap::new());
        for line in body.lines().filter(|line| !line.is_empty()) {
            let indentation = line.len() - line.trim_start().len();
            // The content of a dynamic block is indented twice.
            blocks.truncate(indentation / 4);
            if let Some(rest) = line.trim_start().strip_prefix("dynamic ") {
                blocks.extend(rest.split('"').nth(1));
            } else if let Some((name, expression)) = line.split_once(" = ") {
                arguments.insert(join(&blocks.join("."), name.trim()), expression);
            }
        }
        arguments
    }

    /// Checks that a validation restricts the object at `path` to exactly these keys.
    fn expect_keys(&self, path: &str, expected: &BTreeSet<&str>) {
        let list = self.between(&format!("\n    \"{path}\" "), "]");
        let listed: BTreeSet<_> = list.split('"').skip(1).step_by(2).collect();
        assert_eq!(&listed, expected, "keys of {path} in {}", self.name);
        let variable = self.variable(path.split('.').next().unwrap_or_default());
        assert!(
            variable.contains(&format!("local.keys[\"{path}\"])) == 0")),
            "{} does not validate {path}",
            self.name
        );
    }

    /// Checks the keys of an attribute that is an object, or a list of objects.
    fn expect_members(&self, path: &str, ty: &Type) {
        match ty {
            Type::List(element) => self.expect_members(path, element),
            Type::Object(object) => {
                self.expect_keys(path, &object.members.keys().map(String::as_str).collect());
                for (name, member) in &object.members {
                    self.expect_members(&join(path, name), member);
                }
            }
            _ => {}
        }
    }

    /// Checks that an expression reads a secret from an ephemeral variable that accepts it.
    fn expect_secret(&self, path: &str, expression: &str) {
        let (_, rest) = expression.split_once("var.").expect("a variable");
        let variable = rest.split(',').next().unwrap_or_default();
        let declaration = self.variable(variable);
        assert!(
            declaration.contains("ephemeral   = true"),
            "{variable} of {} is not ephemeral",
            self.name
        );
        if let Some(key) = rest.split('"').nth(1) {
            assert!(path.ends_with(key), "{path} is set to {expression}");
            let accepted = self.between(&format!("\n    \"{variable}\" "), "]");
            assert!(
                accepted.contains(&format!("\"{key}\"")),
                "{variable} of {} refuses {key}",
                self.name
            );
        }
    }

    /// Checks the block at `path` of a resource whose arguments are in `variable`.
    fn expect_block(
        &self,
        arguments: &BTreeMap<String, &str>,
        variable: &str,
        path: &str,
        block: &Block,
    ) {
        let source = join(variable, path);
        let is_reference = |attribute: &Attribute| {
            !variable.is_empty() && path.is_empty() && REFERENCES.contains(&attribute.name)
        };
        let mut keys = BTreeSet::new();
        for attribute in &block.attributes {
            let is_alias = source == "rbac" && RBAC_MAPS.contains(&attribute.name);
            if attribute.mode == Mode::Computed || is_reference(attribute) || is_alias {
                continue;
            }
            let place = join(path, attribute.name);
            let expression = arguments
                .get(&place)
                .unwrap_or_else(|| panic!("{} drops {}", self.name, join(variable, &place)));
            if attribute.write_only {
                self.expect_secret(&place, expression);
                continue;
            }
            // No variable may be named version.
            let key = match (source.as_str(), attribute.name) {
                ("", "version") => "etcd_version",
                (_, name) => name,
            };
            assert!(
                expression.contains(&format!(".{key}"))
                    || expression.contains(&format!("\"{key}\"")),
                "{place} in {} is set to {expression}",
                self.name
            );
            self.expect_members(&join(&source, key), &attribute.ty);
            keys.insert(key);
        }
        for nested in &block.blocks {
            keys.insert(nested.name);
            self.expect_block(arguments, variable, &join(path, nested.name), &nested.block);
        }
        match source.as_str() {
            "" => {
                let variables: BTreeSet<_> = self.variables().collect();
                let missing: Vec<_> = keys.difference(&variables).collect();
                assert!(missing.is_empty(), "{} lacks {missing:?}", self.name);
            }
            "timeouts" => {
                let validation = self.variable("timeouts");
                let is_listed = |key: &&str| validation.contains(&format!("\"{key}\""));
                assert!(keys.iter().all(is_listed), "{validation}");
            }
            _ => self.expect_keys(&source, &keys),
        }
    }
}

fn join(parent: &str, name: &str) -> String {
    format!("{parent}.{name}").trim_matches('.').to_owned()
}

#[test]
fn a_module_passes_on_every_attribute() {
    for (module, name, variable) in RESOURCES {
        let module = Module::read(module);
        let mut found = resources().into_iter();
        let resource = found.find(|resource| resource.type_name() == name);
        let block = resource.expect("a resource").schema().block;
        module.expect_block(&module.arguments(name), variable, "", &block);
    }
}

#[test]
fn no_variable_has_a_type_that_drops_unknown_keys() {
    for name in ["etcd-ca", "etcd-cluster", "etcd-clusters"] {
        assert!(!Module::read(name).text.contains("object("), "{name}");
    }
}

#[test]
fn the_module_for_many_clusters_passes_on_every_variable() {
    let one = Module::read("etcd-cluster");
    let (many, wave) = (Module::read("etcd-clusters"), Module::read("etcd-clusters/wave"));
    let is_offered = |name: &&str| *name != "name" && !one.variable(name).contains("Deprecated");
    for name in one.variables().filter(is_offered) {
        assert!(wave.text.contains(&format!("\n  {name} ")), "{name} is dropped");
        assert!(many.text.contains(&format!("\"{name}\"")), "{name} is refused");
    }
}
