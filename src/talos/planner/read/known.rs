//! Validates the known values of a configuration that also has unknown ones.

use model::{Diagnostics, Model as _};

use super::{
    content::{FactoryInputs, factory, kernel_args, meta, variant},
    destinations::{check_repository, file_name, installer, local_file, targets},
    format,
    imager::imager,
    kubernetes, mode, nulls,
};
use crate::{
    config::{Common, Config, CopyConfig},
    file::{self, Format},
    platform::Architecture,
    reference::Variant,
    release::TalosVersion,
};

pub(super) fn check_artifact(config: &Config, diagnostics: &mut Diagnostics) {
    let mut found = Diagnostics::new();
    nulls::check_artifact(config, &mut found);
    let variant = variant(config, &mut found).unwrap_or_else(any_variant);
    kubernetes(config.kubernetes_version.as_deref(), &mut found);
    match mode(config, &mut found) {
        Some("imager") => drop(imager(config, &variant, &mut found)),
        Some(_) if !config.mode.is_unknown() => {
            factory(config, &FactoryInputs::default(), &mut found);
        }
        _ => {}
    }
    kernel_args(config, &mut found);
    meta(config, &mut found);
    let format = format(config.image_format.as_deref().unwrap_or("iso"), &mut found);
    let format = if config.image_format.is_unknown() { None } else { format };
    check_common(&config.common, format, &mut found);
    if let Some(block) = config.installer.known() {
        installer(block, &variant, "", &mut found);
    }
    if let Some(repository) = config.artifact_repository.known() {
        check_repository(repository, &mut found);
    }
    diagnostics.extend_known(found, &config.to_value());
}

pub(super) fn check_copy(config: &CopyConfig, diagnostics: &mut Diagnostics) {
    let mut found = Diagnostics::new();
    nulls::check_nodes(&config.common, &mut found);
    check_common(&config.common, None, &mut found);
    diagnostics.extend_known(found, &config.to_value());
}

/// Without a `format`, a file name must suit one of them.
fn check_common(common: &Common, format: Option<Format>, found: &mut Diagnostics) {
    targets(&common.proxmox, found);
    if let Some(path) = common.local_file.known() {
        local_file(path, found);
    }
    if let Some(name) = common.file_name.as_deref() {
        let suits = |format: &Format| file::name_error(name, *format).is_none();
        let format = format.or_else(|| Format::ALL.into_iter().find(suits));
        file_name(Some(name), format.unwrap_or(Format::Iso), found);
    }
}

/// Supplies the defaults of attributes that are not set, which are not validated here.
fn any_variant() -> Variant {
    Variant {
        version: TalosVersion::parse("v1.11.0").expect("a version"),
        platform: "nocloud".to_owned(),
        architecture: Architecture::default(),
        secure_boot: false,
    }
}
