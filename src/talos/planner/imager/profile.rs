//! The imager profile, which is the only way to pass images from directories on the build host.

use serde_json::{Map, Value, json};

use super::{ImagerInputs, ImagerOutput};

/// Prefix that marks an image reference as the path of an OCI image layout.
pub(crate) const LAYOUT_PREFIX: &str = "oci:";

/// The directory in the container below which layouts are mounted.
const LAYOUT_MOUNT_DIRECTORY: &str = "/layouts";

/// An OCI image layout on the build host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImagerLayout {
    /// Matches `[a-z0-9-]+`. The layout is mounted at `/layouts/NAME`.
    pub name: String,
    /// Absolute path on the build host.
    pub path: String,
}

/// Explains why an `oci:` reference is invalid. `None` if it is valid or has no such prefix.
pub(crate) fn layout_error(image: &str) -> Option<String> {
    let path = image.strip_prefix(LAYOUT_PREFIX)?;
    let is_plain = path.starts_with('/')
        && !path.contains([':', ',', '\0'])
        && !path.split('/').any(|part| part == "..");
    (!is_plain).then(|| {
        "The oci: prefix must be followed by the absolute path of a directory on the build host, \
         without \"..\", colons or commas."
            .to_owned()
    })
}

/// Its images are public, so the imager pulls them itself.
const OFFICIAL_REPOSITORIES: &str = "ghcr.io/siderolabs/";

impl ImagerInputs {
    /// The images of one run that may need the controller's login or CA, each with a name for its
    /// layout. The imager has neither.
    pub fn private_images(&self, output: ImagerOutput) -> Vec<(String, &str)> {
        let mut images = self.named_images(output);
        images.retain(|(_, image)| {
            !image.starts_with(LAYOUT_PREFIX) && !image.starts_with(OFFICIAL_REPOSITORIES)
        });
        images
    }

    /// The same inputs for one run, with a layout on the build host in place of an image.
    #[must_use]
    pub fn with_layout(mut self, image: &str, path: &str) -> Self {
        let overlay = self.overlay.iter_mut().map(|overlay| &mut overlay.image);
        let all = self.extension_images.iter_mut().chain([&mut self.base_installer]).chain(overlay);
        for own in all.filter(|own| *own == image) {
            *own = format!("{LAYOUT_PREFIX}{path}");
        }
        self
    }

    /// Layouts that one run reads.
    pub(super) fn layouts(&self, output: ImagerOutput) -> Vec<ImagerLayout> {
        let images = self.named_images(output).into_iter();
        images
            .filter_map(|(name, image)| {
                let path = image.strip_prefix(LAYOUT_PREFIX)?.to_owned();
                Some(ImagerLayout { name, path })
            })
            .collect()
    }

    /// The images that one run reads, each with the name that its layout would get.
    fn named_images(&self, output: ImagerOutput) -> Vec<(String, &str)> {
        let mut images = Vec::new();
        if output == ImagerOutput::Installer {
            images.push(("base-installer".to_owned(), self.base_installer.as_str()));
        }
        for (index, image) in self.extension_images.iter().enumerate() {
            images.push((format!("extension-{index}"), image));
        }
        if let Some(overlay) = &self.overlay {
            images.push(("overlay".to_owned(), &overlay.image));
        }
        images
    }

    /// The equivalent of the flags as a profile (Talos `pkg/imager/profile`). Omitted fields come
    /// from the base profile. The imager reads YAML, of which JSON is a subset.
    pub(super) fn profile(&self, output: ImagerOutput, platform: &str) -> String {
        let assets: Vec<(String, Value)> = self
            .named_images(output)
            .into_iter()
            .map(|(name, image)| {
                let path = format!("{LAYOUT_MOUNT_DIRECTORY}/{name}");
                let asset = if !image.starts_with(LAYOUT_PREFIX) {
                    json!({"imageRef": image})
                } else if name == "base-installer" {
                    // The imager reads the layout, but names its output by the reference
                    // (`outInstaller`).
                    let reference = super::default_base_installer(&self.version);
                    json!({"imageRef": reference, "ociPath": path})
                } else {
                    json!({"ociPath": path})
                };
                (name, asset)
            })
            .collect();
        let asset = |expected: &str| {
            let found = assets.iter().find(|(name, _)| name == expected);
            found.map(|(_, asset)| asset.clone())
        };
        let extensions: Vec<&Value> = assets
            .iter()
            .filter(|(name, _)| name.starts_with("extension-"))
            .map(|(_, asset)| asset)
            .collect();
        let mut input = Map::new();
        let mut set = |name: &str, value: Option<Value>| {
            if let Some(value) = value {
                input.insert(name.to_owned(), value);
            }
        };
        set("baseInstaller", asset("base-installer"));
        set("overlayInstaller", asset("overlay"));
        set("systemExtensions", (!extensions.is_empty()).then(|| json!(extensions)));
        let mut customization = Map::new();
        if self.passes_kernel_args(output) && !self.kernel_args.is_empty() {
            customization.insert("extraKernelArgs".to_owned(), json!(self.kernel_args));
        }
        if output != ImagerOutput::Installer && !self.meta.is_empty() {
            let meta = self.meta.iter();
            let meta: Vec<Value> =
                meta.map(|(key, value)| json!({"key": key, "value": value})).collect();
            customization.insert("metaContents".to_owned(), json!(meta));
        }
        let mut profile = json!({
            "baseProfileName": self.base_profile(output, platform),
            "arch": self.architecture.as_str(),
            "platform": platform,
            "customization": customization,
            "input": input,
        });
        if let (Some(overlay), Some(image)) = (&self.overlay, asset("overlay")) {
            let options: Map<String, Value> =
                overlay.options.iter().map(|(name, value)| (name.clone(), json!(value))).collect();
            profile["overlay"] = json!({"name": overlay.name, "image": image});
            if !options.is_empty() {
                profile["overlay"]["options"] = Value::Object(options);
            }
        }
        profile.to_string()
    }
}
