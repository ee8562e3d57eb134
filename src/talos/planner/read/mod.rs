//! Validates a configuration and converts it to the desired state.

mod content;
mod copy;
mod destinations;
mod imager;
mod known;
mod nulls;

use crate::{
    config::Config,
    desired::{Desired, Source, Tagged},
    file::Format,
    reference,
    release::KubernetesVersion,
    warnings,
};

pub use content::FactoryInputs;
use content::{factory, variant};
use destinations::{check_destinations, check_repository, file_name, installer, targets};
use imager::imager;
use model::{AttributeName, Diagnostics, Model};
use planning::config::suggestion::nearest;

impl Desired {
    /// Validates the configuration of an artifact. Returns `None` if it is not fully known, or if
    /// `diagnostics` has errors.
    pub fn read(
        config: &Config,
        inputs: &FactoryInputs,
        diagnostics: &mut Diagnostics,
    ) -> Option<Self> {
        if !config.unknown_inputs().is_empty() {
            known::check_artifact(config, diagnostics);
            return None;
        }
        nulls::check_artifact(config, diagnostics);
        if diagnostics.has_errors() {
            return None;
        }
        let common = &config.common;
        let variant = variant(config, diagnostics);
        let kubernetes = kubernetes(config.kubernetes_version.as_deref(), diagnostics);
        let mode = mode(config, diagnostics);
        let format = format(config.image_format.as_deref().unwrap_or("iso"), diagnostics);
        let source = match (mode, &variant) {
            (Some("imager"), Some(variant)) => {
                imager(config, variant, diagnostics).map(Source::Imager)
            }
            (Some(_), _) => factory(config, inputs, diagnostics),
            (None, _) => None,
        };
        let targets = targets(&common.proxmox, diagnostics);
        let variant = variant?;
        let format = format?;
        let short = source.as_ref().map_or_default(short_id);
        let file_name = file_name(common.file_name.as_deref(), format, diagnostics)
            .unwrap_or_else(|| variant.file_name(&short, format));
        let installer = match config.installer.known() {
            None => None,
            Some(config) => Some(installer(config, &variant, &short, diagnostics)?),
        };
        let artifact = config.artifact_repository.as_deref().and_then(|repository| {
            check_repository(repository, diagnostics);
            let id = source.as_ref()?.id();
            Some(Tagged {
                repository: repository.to_owned(),
                tag: reference::artifact_tag(&variant, &id, format),
            })
        });
        let desired = Self {
            file_name: if format == Format::None { String::new() } else { file_name },
            variant,
            kubernetes,
            source: source?,
            format,
            local_file: common.local_file.cloned(),
            artifact,
            installer,
            targets: targets?,
            overwrite: common.overwrite.is_true(),
            keep_previous: common.keeps_previous(),
        };
        check_destinations(&desired, diagnostics);
        warnings::config(config, &desired, diagnostics);
        (!diagnostics.has_errors()).then_some(desired)
    }
}

/// Checks that `text` is one of `known`. The error suggests the closest match.
fn one_of<'a>(
    attribute: AttributeName,
    text: &str,
    known: &[&'a str],
    diagnostics: &mut Diagnostics,
) -> Option<&'a str> {
    let found = known.iter().copied().find(|known| *known == text);
    if found.is_none() {
        let near = nearest(text, known.iter().copied())
            .map_or_default(|near| format!(" Did you mean \"{near}\"?"));
        diagnostics.error(
            attribute,
            format!("Invalid {attribute}"),
            format!("\"{text}\" is not one of {}.{near}", known.join(", ")),
        );
    }
    found
}

fn mode(config: &Config, diagnostics: &mut Diagnostics) -> Option<&'static str> {
    let text = config.mode.as_deref().unwrap_or("factory");
    one_of(Config::MODE, text, &["factory", "imager"], diagnostics)
}

fn kubernetes(text: Option<&str>, diagnostics: &mut Diagnostics) -> Option<KubernetesVersion> {
    KubernetesVersion::parse(text?)
        .map_err(|error| {
            diagnostics.error(Config::KUBERNETES_VERSION, "Invalid version", format!("{error}."));
        })
        .ok()
}

fn format(text: &str, diagnostics: &mut Diagnostics) -> Option<Format> {
    let words = Format::ALL.map(Format::as_str);
    one_of(Config::IMAGE_FORMAT, text, &words, diagnostics).and_then(Format::parse)
}

fn short_id(source: &Source) -> String {
    match source {
        Source::Factory { id, .. } => id.short().to_owned(),
        Source::Imager(inputs) => inputs.id()[..8].to_owned(),
        Source::Copy(handle) => handle.artifact_id.or_default().chars().take(8).collect(),
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
