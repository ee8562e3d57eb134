use expect_test::{Expect, expect};
use model::{Attr, List};

use super::*;
use crate::fixture::{config, lines, read};

fn check(change: impl Fn(&mut Config, &mut FactoryCatalog), expected: &Expect) {
    let names = |names: &[&str]| Fact::Known(names.iter().map(|name| (*name).to_owned()).collect());
    let mut catalog = FactoryCatalog {
        versions: names(&["v1.10.7", "v1.11.5", "v1.12.0"]),
        extensions: Some(names(&["siderolabs/i915", "siderolabs/qemu-guest-agent"])),
        overlays: None,
    };
    let mut config = config();
    change(&mut config, &mut catalog);
    let mut diagnostics = Diagnostics::default();
    check_catalog(&config, &read(&config), &catalog, &mut diagnostics);
    expected.assert_eq(&lines(&diagnostics.0));
}

#[test]
fn accepts_what_the_factory_offers() {
    check(|_, _| {}, &expect![""]);
}

#[test]
fn suggests_a_version_for_an_unknown_one() {
    check(
        |config, _| config.talos_version = "v1.11.6".into(),
        &expect![
            "E talos_version: The factory does not offer Talos v1.11.6: \
             https://factory.talos.dev: the latest available patch release is v1.11.5."
        ],
    );
}

#[test]
fn reports_unknown_and_renamed_extensions() {
    check(
        |config, _| {
            config.extensions = List::from_iter([
                "siderolabs/qemu-guest-agnt",
                "siderolabs/i915-ucode",
                "x/zzzzzzzz",
            ]);
        },
        &expect![[r#"
            E extensions.0: Extension siderolabs/qemu-guest-agnt does not exist for Talos v1.11.5: https://factory.talos.dev offers siderolabs/qemu-guest-agent. Did you mean that?
            W extensions.1: Extension was renamed: The factory treats siderolabs/i915-ucode as an alias of siderolabs/i915. Switching to the new name changes the schematic ID.
            E extensions.2: Extension x/zzzzzzzz does not exist for Talos v1.11.5: https://factory.talos.dev offers 2 extensions, and none has a similar name."#]],
    );
    check(
        |config, _| {
            config.extensions = Attr::Null;
            let yaml = "customization: {systemExtensions: {officialExtensions: [siderolabs/i916]}}";
            config.schematic = yaml.into();
        },
        &expect![
            "E schematic: Extension siderolabs/i916 does not exist for Talos v1.11.5: \
             https://factory.talos.dev offers siderolabs/i915. Did you mean that?"
        ],
    );
}

#[test]
fn reports_unknown_overlays() {
    check(
        |config, catalog| {
            catalog.overlays = Some(Fact::Known(vec!["rpi_generic".to_owned()]));
            config.extensions = Attr::Null;
            config.schematic = "overlay: {image: a, name: rpi_genric}".into();
        },
        &expect![
            "E schematic: Overlay rpi_genric does not exist for Talos v1.11.5: \
             https://factory.talos.dev offers rpi_generic. Did you mean that?"
        ],
    );
}

#[test]
fn only_warns_if_the_factory_is_unreachable() {
    let unreachable = || Fact::Unknown("connection refused".to_owned());
    check(
        |_, catalog| catalog.versions = unreachable(),
        &expect![
            "W talos_version: Cannot verify the Talos version and extensions: \
             https://factory.talos.dev is unreachable: connection refused. An invalid version or \
             extension will fail during apply."
        ],
    );
    check(
        |_, catalog| catalog.extensions = Some(unreachable()),
        &expect![
            "W talos_version: Cannot verify the names of extensions: https://factory.talos.dev is \
             unreachable: connection refused. An invalid name will fail during apply."
        ],
    );
}
