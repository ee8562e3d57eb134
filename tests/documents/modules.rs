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

/// The sources of a resource. A module sets its own cluster or CA.
const REFERENCES: [&str; 3] = ["cluster", "issuer", "talos"];

/// Another notation for the blocks of `etcd_rbac`, which the module generates.
const RBAC_MAPS: [&str; 4] = ["roles", "users", "passwords", "password_versions"];

/// The variables through which a Terragrunt unit passes the others.
const OF_THE_TREE: [&str; 2] = ["settings", "is_new"];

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
        lines
            .filter_map(|line| line.strip_prefix("variable ")?.split('"').nth(1))
            .filter(|name| !self.variable(name).contains("\"Removed: "))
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

    /// Checks that a variable is compared with this part of the schema, which lacks `except`.
    fn expect_validation(&self, variable: &str, block: &str, except: &[&str]) {
        let call =
            format!("argument_errors({{ {variable} = var.{variable} }}, local.blocks) == \"\"");
        assert!(
            self.variable(variable).contains(&call),
            "{} does not validate {variable}",
            self.name
        );
        let mut entries = self.between("\n  blocks = {", "\n  }").lines();
        let entry = entries.find(|line| line.starts_with(&format!("    {variable} ")));
        let expected = except.iter().copied().chain([block]).collect();
        assert_eq!(entry.map(quoted), Some(expected), "{variable} of {}", self.name);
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
            let lists = self.between("\n  secrets = {", "\n  }").split(']');
            let start = variable.trim_suffix("_secrets");
            let accepted: String =
                lists.filter(|list| list.trim_start().starts_with(start)).collect();
            assert!(
                accepted.contains(&format!("\"{key}\"")),
                "{variable} of {} refuses {key}",
                self.name
            );
        }
    }

    /// Checks the block at `path` of a resource whose arguments are in `variable`.
    fn expect_block(&self, resource: &str, variable: &str, path: &str, block: &Block) {
        let source = join(variable, path);
        let is_reference = |attribute: &Attribute| {
            !variable.is_empty() && path.is_empty() && REFERENCES.contains(&attribute.name)
        };
        let (arguments, mut keys, mut except) =
            (self.arguments(resource), BTreeSet::new(), Vec::new());
        for attribute in &block.attributes {
            let is_alias = source == "rbac" && RBAC_MAPS.contains(&attribute.name);
            if attribute.mode == Mode::Computed || is_reference(attribute) || is_alias {
                if attribute.mode != Mode::Computed && !attribute.write_only {
                    except.push(attribute.name);
                }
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
            if source.is_empty() && matches!(attribute.ty, Type::Object(_)) {
                self.expect_validation(key, &join(resource, key), &[]);
            }
            keys.insert(key);
        }
        for nested in &block.blocks {
            if REFERENCES.contains(&nested.name) {
                except.push(nested.name);
                continue;
            }
            keys.insert(nested.name);
            self.expect_block(resource, variable, &join(path, nested.name), &nested.block);
        }
        match source.as_str() {
            "" => {
                let variables: BTreeSet<_> = self.variables().collect();
                let missing: Vec<_> = keys.difference(&variables).collect();
                assert!(missing.is_empty(), "{} lacks {missing:?}", self.name);
            }
            _ if source.contains('.') => {}
            _ => self.expect_validation(&source, &join(resource, path), &except),
        }
    }
}

fn quoted(text: &str) -> BTreeSet<&str> {
    text.split('"').skip(1).step_by(2).collect()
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
        module.expect_block(name, variable, "", &block);
    }
}

#[test]
fn the_module_for_talos_passes_on_every_attribute_that_it_supports() {
    let (talos, etcd) = (Module::read("talos-backup"), Module::read("etcd-cluster"));
    let unsupported = quoted(talos.between("unsupported = [", "]"));
    let secrets = quoted(talos.between("secrets = [", "]"));
    let arguments = talos.arguments("etcd_backup_schedule");
    for (path, expression) in etcd.arguments("etcd_backup_schedule") {
        let is_argument = expression.contains("try(") || expression.contains("_secrets");
        if is_argument && !unsupported.iter().any(|name| path.contains(name)) {
            assert!(arguments.contains_key(&path), "{path} is dropped");
            assert_eq!(secrets.contains(path.as_str()), expression.contains("_secrets"), "{path}");
        }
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
    let is_offered = |name: &&str| {
        *name != "name" && !OF_THE_TREE.contains(name) && !one.variable(name).contains("Deprecated")
    };
    for name in one.variables().filter(is_offered) {
        assert!(wave.text.contains(&format!("\n  {name} ")), "{name} is dropped");
        assert!(many.text.contains(&format!("\"{name}\"")), "{name} is refused");
    }
}

#[test]
fn every_variable_is_a_setting_or_a_secret() {
    let settings = Module::read("settings/etcd");
    let lists = settings.between("\n  names = {", "\n  }");
    let names = |kind: &str| {
        let list = lists.split(']').find(|list| list.trim_start().starts_with(kind));
        quoted(list.expect("a list"))
    };
    for (name, kind) in [("etcd-cluster", "cluster"), ("etcd-ca", "ca")] {
        let module = Module::read(name);
        let variables = module.variables().filter(|name| !OF_THE_TREE.contains(name));
        let (secret, public): (BTreeSet<_>, _) =
            variables.partition(|name| module.variable(name).contains("ephemeral"));
        assert!(secret.is_subset(&names("secret")), "{secret:?}");
        assert_eq!(public, &names(kind) - &["ca_unit"].into());
        // The unit passes the issuer, and the other two are renamed.
        for name in &public - &["issuer", "hosts", "protected"].into() {
            let uses = [format!("local.{kind}.{name}"), format!("local.settings, \"{name}\"")];
            assert!(uses.iter().any(|text| module.text.contains(text)), "{name} is ignored");
        }
    }
}
