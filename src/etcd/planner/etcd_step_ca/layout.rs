//! What a CA keeps on a host (see [`crate::host::layout`]). The helper manages and observes the
//! files in the CA's directory, because they hold its keys.

use super::upgrade::Versions;
use super::{desired::Desired, names, render, sudo};
use crate::{
    host::layout::{Entry, Layout, Rule},
    pki::issuer::root_path,
    release::tools::{STEP, STEP_CA},
    release::{
        archive::Project,
        binaries::{STEP_LINK, binary_directories},
    },
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// step-ca restarts if it runs another binary than the installed one.
    Binaries,
    /// step-ca restarts if it has loaded an edited unit.
    Unit,
    SudoRules,
}

/// `link` is the symlink that the unit starts on the host (see [`names::link`]).
pub fn layout(desired: &Desired, link: &str, versions: &Versions) -> Layout<Part> {
    let instance = desired.instance.as_ref();
    let mut layout = Layout::new(names::owner(&desired.name));
    layout.observe([names::directory(instance), names::configuration(instance)]);

    let binary = STEP_CA.binary(&versions.step_ca);
    layout.add(Part::Binaries, [binary.clone(), STEP.binary(&versions.step)].map(Entry::binary));
    for tool in [STEP_CA, STEP] {
        layout.observe(tool.versions().map(|version| tool.binary(&version)));
    }
    for path in [names::LINK, names::SPARE_LINK] {
        let rule = if path == link { Rule::LinkTo(binary.clone()) } else { Rule::Custom };
        layout.add(Part::Binaries, [Entry::at(path).rule(rule)]);
    }
    layout.add(Part::Binaries, [Entry::at(STEP_LINK).rule(Rule::NotDeleted)]);

    let unit = Entry::file(render::starting(desired, link)).or_stricter(0);
    layout.add(Part::Unit, [Entry::timer_helper(), unit.with_content()]);
    layout.observe([root_path(&desired.name)]);

    match sudo::file(desired) {
        Some(rules) => {
            layout.add(Part::SudoRules, [Entry::timer_helper(), Entry::file(rules).or_stricter(0)]);
        }
        None => layout.add(Part::SudoRules, [Entry::absent(sudo::path(&desired.name))]),
    }

    let directories = binary_directories(Project::StepCa, &versions.step_ca, &versions.step);
    layout.add(Part::Binaries, directories.into_iter().map(Entry::binary_directory));
    layout
}
