//! Checks the documentation against the code: generated pages, examples, links, layers and
//! dependencies.
//!
//! `UPDATE_EXPECT=1 cargo test -p tests --test documents` regenerates the pages.

mod cli;
mod dependencies;
mod groups;
mod installation;
mod layers;
mod limits;
mod links;
mod module_pages;
mod modules;
mod named;
mod prose;
mod trees;
mod troubleshooting;
mod versions;
mod width;

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use model::Schema;
use provider::EtcdProvider;
use tests::frozen;
use tf_plugin::{
    docs::{Page, function_page, page, undescribed},
    provider::{Provider, Resource},
};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn example(path: &str) -> String {
    let path = root().join("examples").join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The examples of a resource, the basic one first: `resource.tf`, `resource_<use>.tf`.
fn examples(resource: &str) -> Vec<String> {
    let directory = root().join("examples/resources").join(resource);
    let entries = fs::read_dir(directory).expect("examples");
    let mut paths: Vec<_> = entries.map(|entry| entry.expect("an example").path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "tf"));
    paths.sort();
    let read = |path| fs::read_to_string(path).expect("an example");
    paths.into_iter().map(read).collect()
}

/// Compares a committed page with the generated text, or rewrites it under `UPDATE_EXPECT`.
fn check(path: &str, text: &str) {
    let place = root().join("docs").join(path);
    let is_page = place.extension().is_some_and(|extension| extension == "md");
    let text = if is_page { prose::wrap(text) } else { text.to_owned() };
    let committed = fs::read_to_string(&place).unwrap_or_default();
    if committed != text && std::env::var_os("UPDATE_EXPECT").is_some() {
        fs::create_dir_all(place.parent().expect("below docs")).expect("a directory");
        return fs::write(&place, text).expect("a page");
    }
    assert!(
        committed == text,
        "{path} is stale or not wrapped: run this test with UPDATE_EXPECT=1 and commit it"
    );
}

/// The group of a page in the registry's navigation.
fn subcategory(name: &str) -> &'static str {
    match name {
        "argument_errors" | "etcd_cluster" | "etcd_compact" | "etcd_defragment"
        | "etcd_discovery" | "etcd_rbac" | "etcd_restart" | "etcd_status" => "Clusters",
        "etcd_client_certificate"
        | "etcd_reissue_certificates"
        | "etcd_signed_certificate"
        | "etcd_step_ca" => "Certificates",
        "etcd_backup_key"
        | "etcd_backup_schedule"
        | "etcd_backups"
        | "etcd_secrets_backup"
        | "etcd_snapshot" => "Backups",
        "schematic_id" | "talos_artifact" | "talos_artifact_copy" => "Talos",
        _ => panic!("{name} has no subcategory"),
    }
}

fn resources() -> Vec<Arc<dyn Resource>> {
    EtcdProvider::new().resources()
}

#[test]
fn the_provider_has_its_page() {
    let about = Page {
        name: "etcd",
        kind: "Provider",
        subcategory: "",
        examples: &[example("provider/provider.tf")],
        import: "",
        groups: &[],
    };
    check("index.md", &page(&about, &EtcdProvider::new().schema()));
}

const NOT_IMPORTABLE: [&str; 3] =
    ["etcd_secrets_backup", "etcd_signed_certificate", "etcd_snapshot"];

#[test]
fn every_resource_has_its_page_and_example() {
    for resource in resources() {
        let name = resource.type_name();
        let import = root().join(format!("examples/resources/{name}/import.sh"));
        let import = fs::read_to_string(import).unwrap_or_default();
        assert_eq!(import.is_empty(), NOT_IMPORTABLE.contains(&name), "import.sh of {name}");
        let about = Page {
            name,
            kind: "Resource",
            subcategory: subcategory(name),
            examples: &examples(name),
            import: &import,
            groups: groups::of(name),
        };
        let short = name.trim_prefix("etcd_");
        check(&format!("resources/{short}.md"), &page(&about, &resource.schema()));
    }
}

#[test]
fn every_data_source_and_ephemeral_resource_has_its_page_and_example() {
    let provider = EtcdProvider::new();
    for (kind, stem, sources) in [
        ("Data Source", "data-source", provider.data_sources()),
        ("Ephemeral Resource", "ephemeral-resource", provider.ephemeral_resources()),
    ] {
        for source in sources {
            let name = source.type_name();
            let about = Page {
                name,
                kind,
                subcategory: subcategory(name),
                examples: &[example(&format!("{stem}s/{name}/{stem}.tf"))],
                import: "",
                groups: &[],
            };
            let short = name.trim_prefix("etcd_");
            check(&format!("{stem}s/{short}.md"), &page(&about, &source.schema()));
        }
    }
}

#[test]
fn every_list_resource_has_its_page_and_example() {
    for list in EtcdProvider::new().list_resources() {
        let name = list.type_name();
        let path = format!("list-resources/{name}/list-resource.tfquery.hcl");
        let about = Page {
            name,
            kind: "List Resource",
            subcategory: subcategory(name),
            examples: &[example(&path)],
            import: "",
            groups: &[],
        };
        let short = name.trim_prefix("etcd_");
        check(&format!("list-resources/{short}.md"), &page(&about, &list.schema()));
    }
}

#[test]
fn every_action_has_its_page_and_example() {
    for action in EtcdProvider::new().actions() {
        let name = action.type_name();
        let about = Page {
            name,
            kind: "Action",
            subcategory: subcategory(name),
            examples: &[example(&format!("actions/{name}/action.tf"))],
            import: "",
            groups: &[],
        };
        let short = name.trim_prefix("etcd_");
        check(&format!("actions/{short}.md"), &page(&about, &action.schema()));
    }
}

#[test]
fn every_function_has_its_page_and_example() {
    for function in EtcdProvider::new().functions() {
        let signature = function.signature();
        let hcl = example(&format!("functions/{}/function.tf", signature.name));
        check(
            &format!("functions/{}.md", signature.name),
            &function_page("etcd", subcategory(signature.name), &signature, &hcl),
        );
    }
}

#[test]
fn every_etcd_option_is_documented() {
    check("guides/etcd-options.md", &planner::options::page());
}

#[test]
fn alerts_and_dashboard_are_files() {
    check("monitoring/alerts.yaml", &presentation::monitoring::alerts());
    check("guides/problems.md", &presentation::monitoring::problems());
    check("monitoring/dashboard.json", &presentation::monitoring::dashboard());
}

#[test]
fn every_schema_is_valid_and_described() {
    let mut schemas: Vec<(String, Schema)> =
        resources().iter().map(|one| (one.type_name().to_owned(), one.schema())).collect();
    schemas.push(("provider".to_owned(), EtcdProvider::new().schema()));
    let sources = EtcdProvider::new().data_sources().into_iter();
    let sources = sources.chain(EtcdProvider::new().ephemeral_resources());
    schemas.extend(sources.map(|one| (one.type_name().to_owned(), one.schema())));
    let lists = EtcdProvider::new().list_resources().into_iter();
    schemas.extend(lists.map(|one| (format!("list.{}", one.type_name()), one.schema())));
    let actions = EtcdProvider::new().actions().into_iter();
    schemas.extend(actions.map(|one| (format!("action.{}", one.type_name()), one.schema())));
    let mut missing = Vec::new();
    for (name, schema) in schemas {
        assert_eq!(schema.problems(), Vec::<String>::new(), "{name}");
        missing.extend(undescribed(&schema.block, &name));
    }
    assert!(missing.is_empty(), "not described: {missing:#?}");
}

/// Releases that froze four resource types and no backup.
const PARTLY_FROZEN: [&str; 3] = ["0.1.0", "0.2.0", "0.2.1"];

/// The kinds of fixtures that later releases added, each with the first release that has it.
const LATER_KINDS: [(&str, &str); 4] = [
    ("deltas", "0.3.0"),
    ("revocation", "0.3.0"),
    ("records", "0.6.0"),
    ("talos-records", "0.6.0"),
];

#[test]
fn every_release_has_frozen_fixtures() {
    let changelog = fs::read_to_string(root().join("CHANGELOG.md")).expect("the changelog");
    let sections = changelog.lines().filter_map(|line| line.strip_prefix("## "));
    let versions: Vec<_> = sections.filter_map(|line| Some(line.split_once(" - ")?.0)).collect();
    let fixtures = root().join("tests/fixtures");
    let parse = |version| semver::Version::parse(version).expect("a version");
    // The run that writes a release's fixtures does so after this test. The gate checks them.
    for version in versions.iter().filter(|one| frozen::release().as_deref() != Some(one)) {
        let mut types =
            vec!["etcd_cluster", "etcd_step_ca", "talos_artifact", "talos_artifact_copy"];
        let mut files = vec![format!("ledger/{version}.json")];
        if !PARTLY_FROZEN.contains(version) {
            files.push(format!("backup/{version}/identity.txt"));
        }
        let interface = fixtures.join(format!("interfaces/{version}.txt"));
        let items = fs::read_to_string(interface).unwrap_or_default();
        assert!(!items.is_empty() || *version != versions[0], "{version} lacks its interfaces");
        let resources = items.lines().filter_map(|line| line.strip_prefix("resource "));
        types.extend(resources.filter(|item| !item.contains('.')));
        let kinds = LATER_KINDS.iter().filter(|(_, since)| parse(version) >= parse(since));
        files.extend(kinds.map(|(kind, _)| format!("{kind}/{version}")));
        files.extend(types.iter().map(|name| format!("state/{name}-{version}.json")));
        for file in files {
            let path = fixtures.join(file);
            assert!(
                path.exists(),
                "{} is missing: freeze {version} as docs/releasing.md describes",
                path.display()
            );
        }
    }
}
