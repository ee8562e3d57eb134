//! Differences between the desired and the observed state, each with the steps that fix it or the
//! reason why it cannot be fixed. Drift, plan and status all derive from this list, so they agree.

mod cleanup;
mod file;
mod image_source;
mod local;
mod tag;

use model::{Diagnostic, Path};
use planning::fact::Fact;

use super::{
    config::Config,
    desired::{Desired, Source},
    file::Bytes,
    observed::Observed,
    recorded::Recorded,
    step::Step,
};

pub use cleanup::{MODIFIED_FILE, forget_unreachable};
pub(super) use cleanup::{modified_file, removal_step};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Finding {
    /// Describes a change made outside the provider. `None` for work that the configuration
    /// requests.
    pub(super) drift: Option<String>,
    pub(super) steps: Vec<Step>,
    /// An unreachable service that the apply needs.
    pub(super) waits: Option<Wait>,
    /// Describes an unreachable service that the apply does not need.
    pub(super) outage: Option<String>,
    /// Whether that outage shows in `status`. A storage outage does; a factory or registry outage
    /// does not.
    pub(super) affects_status: bool,
    /// An error that the user must resolve.
    pub(super) refusal: Option<Diagnostic>,
    /// A warning about the steps.
    pub(super) warning: Option<Diagnostic>,
}

impl Finding {
    fn step(step: Step) -> Self {
        Self { steps: vec![step], ..Self::default() }
    }

    fn waits(place: impl Into<Path>, sentence: String) -> Self {
        Wait::new(place, sentence).into()
    }

    fn outage(sentence: String) -> Self {
        Self { outage: Some(sentence), ..Self::default() }
    }

    /// Marks an outage of a storage that VMs boot from.
    fn affecting_status(self) -> Self {
        Self { affects_status: true, ..self }
    }

    fn error(place: impl Into<Path>, summary: &str, detail: String) -> Self {
        Self { refusal: Some(diagnostic(true, place, summary, detail)), ..Self::default() }
    }

    fn with_drift(self, drift: String) -> Self {
        Self { drift: Some(drift), ..self }
    }
}

/// An unreachable service that blocks the apply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    pub place: Path,
    /// A lowercase sentence fragment.
    pub reason: String,
}

impl Wait {
    fn new(place: impl Into<Path>, reason: String) -> Self {
        Self { place: place.into(), reason }
    }
}

impl From<Wait> for Finding {
    fn from(wait: Wait) -> Self {
        Self { waits: Some(wait), ..Self::default() }
    }
}

/// Describes a destination that holds a different build than the other destinations.
fn describe_other_build(place: &str, has: &Bytes, expected: Option<&Bytes>) -> String {
    let short = |bytes: &Bytes| bytes.sha256.get(..12).unwrap_or(&bytes.sha256).to_owned();
    format!(
        "{place} is a different build of the image (SHA-256 {}… instead of {}…)",
        short(has),
        expected.map_or_default(short)
    )
}

fn diagnostic(is_error: bool, place: impl Into<Path>, summary: &str, detail: String) -> Diagnostic {
    let new = if is_error { Diagnostic::error } else { Diagnostic::warning };
    new(summary, detail).at(place)
}

/// All findings, in the order in which they are fixed.
pub(super) fn findings(desired: &Desired, observed: &Observed) -> Vec<Finding> {
    let mut found = Vec::new();
    found.extend(schematic(desired, observed));
    if desired.has_image() {
        found.extend(tag::artifact(desired, observed));
        for (index, target) in desired.targets.iter().enumerate() {
            file::files(desired, observed, index, target, &mut found);
        }
        found.extend(local::local_file(desired, observed));
    }
    found.extend(tag::installer(desired, observed));
    found.extend(tag::factory_installer(desired, observed));
    image_source::obtain_image(desired, observed, &mut found);
    found.extend(local::missing_source(desired, observed, &found));
    cleanup::obsolete_files(desired, observed, &mut found);
    found
}

fn schematic(desired: &Desired, observed: &Observed) -> Option<Finding> {
    let Source::Factory { url, id, .. } = &desired.source else {
        return None;
    };
    let Recorded { schematic, schematic_factory, .. } = &observed.recorded;
    let recorded_factory = schematic_factory.as_deref();
    let was_registered = schematic.as_deref() == Some(id.as_str())
        && recorded_factory.is_none_or(|factory| factory == url.as_str());
    let ensure = Finding::step(Step::EnsureSchematic {
        factory: url.as_str().to_owned(),
        id: id.to_string(),
    });
    match observed.schematic(url, id) {
        Some(Fact::Unknown(reason)) => {
            let sentence = format!("the Image Factory {} is unreachable: {reason}", url.as_str());
            Some(if was_registered {
                Finding::outage(sentence)
            } else {
                Finding::waits(Config::FACTORY_URL, sentence)
            })
        }
        Some(Fact::Known(false)) if was_registered => Some(ensure.with_drift(format!(
            "the Image Factory {} no longer has schematic {id}",
            url.as_str()
        ))),
        _ if was_registered => None,
        // If the factory already has the schematic, the step only records it.
        _ => Some(ensure),
    }
}
