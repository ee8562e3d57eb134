//! What differs between `talos_artifact` and `talos_artifact_copy`.

use model::{Attr, Diagnostics, Model, field::Field};
use talos_planner::{Common, Config, CopyConfig, Desired, FactoryInputs, Handle, Observed};

/// The model of either resource type.
pub(crate) trait ResourceType: Model {
    const TYPE_NAME: &'static str;

    fn common(&self) -> &Common;

    fn common_mut(&mut self) -> &mut Common;

    /// `None` if the configuration is invalid or not fully known.
    fn desired(&self, inputs: &FactoryInputs, diagnostics: &mut Diagnostics) -> Option<Desired>;

    /// Whether this state was imported and not applied yet. Every applied state has a Talos
    /// version.
    fn is_imported_only(&self) -> bool;

    /// Sets the outputs that depend on the resource type, after the others.
    fn set_own_outputs(&mut self, desired: &Desired, observed: &Observed);

    /// `None` for a copy.
    fn artifact(&self) -> Option<&Config> {
        None
    }

    /// The `image` output, if the resource has one and it is known.
    fn image_mut(&mut self) -> Option<&mut Handle> {
        None
    }

    /// Whether part of a copy's source is unknown until apply.
    fn has_unknown_source(&self) -> bool {
        false
    }
}

impl ResourceType for Config {
    const TYPE_NAME: &'static str = "talos_artifact";

    fn common(&self) -> &Common {
        &self.common
    }

    fn common_mut(&mut self) -> &mut Common {
        &mut self.common
    }

    fn desired(&self, inputs: &FactoryInputs, diagnostics: &mut Diagnostics) -> Option<Desired> {
        Desired::read(self, inputs, diagnostics)
    }

    fn is_imported_only(&self) -> bool {
        self.talos_version.is_null()
    }

    fn set_own_outputs(&mut self, desired: &Desired, observed: &Observed) {
        let common = &mut self.common;
        common.installer_image = desired.installer_image().into();
        common.installer_image_digest = observed.recorded.installer_digest(desired).into();
        self.schematic_id = desired.schematic_id().map(ToString::to_string).into();
        let oci = desired.artifact.as_ref().map(|place| {
            let recorded = observed.recorded.tag(place);
            let recorded = recorded.filter(|tag| tag.content == desired.content());
            recorded.map_or_else(
                || place.to_string(),
                |tag| format!("{}@{}", place.repository, tag.digest),
            )
        });
        self.image = Attr::Known(Handle {
            artifact_id: common.talos_image_id.clone(),
            talos_version: desired.variant.version.to_string().into(),
            kubernetes_version: desired.kubernetes.as_ref().map(ToString::to_string).into(),
            platform: desired.variant.platform.as_str().into(),
            architecture: desired.variant.architecture.as_str().into(),
            format: desired.format.as_str().into(),
            file_name: common.talos_image_file_name.clone(),
            url: desired.image_url().into(),
            oci: oci.into(),
            path: common.local_file.clone(),
            sha256: common.sha256.clone(),
            size_bytes: common.size_bytes.clone(),
            installer_image: common.installer_image.clone(),
            installer_image_digest: common.installer_image_digest.clone(),
        });
    }

    fn artifact(&self) -> Option<&Config> {
        Some(self)
    }

    fn image_mut(&mut self) -> Option<&mut Handle> {
        self.image.known_mut()
    }
}

impl ResourceType for CopyConfig {
    const TYPE_NAME: &'static str = "talos_artifact_copy";

    fn common(&self) -> &Common {
        &self.common
    }

    fn common_mut(&mut self) -> &mut Common {
        &mut self.common
    }

    fn desired(&self, _inputs: &FactoryInputs, diagnostics: &mut Diagnostics) -> Option<Desired> {
        Desired::read_copy(self, diagnostics)
    }

    fn is_imported_only(&self) -> bool {
        self.talos_version.is_null()
    }

    /// A copy passes on the values of its source, including unknown ones.
    fn set_own_outputs(&mut self, desired: &Desired, _observed: &Observed) {
        self.talos_version = desired.variant.version.to_string().into();
        self.kubernetes_version = desired.kubernetes.as_ref().map(ToString::to_string).into();
        let source = self.source.or_default();
        let common = &mut self.common;
        common.installer_image = source.installer_image;
        common.installer_image_digest = source.installer_image_digest;
        if !source.sha256.is_null() {
            common.sha256 = source.sha256;
            common.size_bytes = source.size_bytes;
        }
    }

    fn has_unknown_source(&self) -> bool {
        !self.source.is_wholly_known()
    }
}
