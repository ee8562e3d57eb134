//! Checks that an image with an overlay can boot its board.

use model::Diagnostics;

use super::{
    config::Config,
    desired::{Desired, Source},
    file::Format,
    platform::Architecture,
};

/// Part of the image name of every official overlay. All of them are for arm64 boards
/// (siderolabs/overlays, `overlays.yaml`).
const OFFICIAL_OVERLAY_IMAGE: &str = "siderolabs/sbc-";

/// Rejects an architecture or a format that the overlay's board cannot boot.
///
/// This applies only to new content. It is not part of [`Desired::read`], so that an existing
/// resource can still be refreshed and destroyed.
pub fn check_overlay(desired: &Desired, diagnostics: &mut Diagnostics) {
    let (name, image) = match &desired.source {
        Source::Factory { schematic, .. } if !schematic.overlay.name.is_empty() => {
            (&schematic.overlay.name, &schematic.overlay.image)
        }
        Source::Imager(inputs) => match &inputs.overlay {
            Some(overlay) => (&overlay.name, &overlay.image),
            None => return,
        },
        Source::Factory { .. } | Source::Copy(_) => return,
    };
    let architecture = desired.variant.architecture;
    if image.contains(OFFICIAL_OVERLAY_IMAGE) && architecture != Architecture::Arm64 {
        diagnostics.error(
            Config::ARCHITECTURE,
            "The overlay requires arm64",
            format!(
                "Overlay {name} is for an arm64 board, which cannot boot an image for \
                 {architecture}. Set architecture = \"arm64\"."
            ),
        );
    }
    // The imager installs an overlay only into disk images and installers (Talos
    // `pkg/imager/out.go`).
    let reason = match desired.format {
        Format::Iso => "An ISO does not contain the firmware and bootloader of an overlay",
        Format::Qcow2 => "A board cannot boot a qcow2 file",
        Format::Raw | Format::None => return,
    };
    diagnostics.error(
        Config::IMAGE_FORMAT,
        "The overlay requires a raw image",
        format!(
            "{reason}. For overlay {name}, set image_format = \"raw\", or \"none\" to build only \
             an installer."
        ),
    );
}

#[cfg(test)]
mod tests {
    use model::Attr;

    use super::*;
    use crate::{
        Config, OverlayConfig,
        fixture::{changed, config, imager_config, read},
    };

    /// The attributes that the check rejects.
    fn rejected(base: Config, architecture: &str, format: &str) -> Vec<String> {
        let desired = read(&changed(base, |config| {
            config.architecture = architecture.into();
            config.image_format = format.into();
            config.common.file_name = Attr::Null;
        }));
        let mut diagnostics = Diagnostics::default();
        check_overlay(&desired, &mut diagnostics);
        diagnostics.0.iter().map(|found| found.path.dotted()).collect()
    }

    #[test]
    fn an_official_overlay_needs_a_raw_image_for_arm64() {
        let board = || Config {
            extensions: Attr::Null,
            schematic: Some(
                "overlay: {image: siderolabs/sbc-raspberrypi, name: rpi_generic}".to_owned(),
            )
            .into(),
            ..config()
        };
        let both = ["architecture", "image_format"];
        assert_eq!(rejected(board(), "amd64", "iso"), both);
        assert_eq!(rejected(board(), "amd64", "raw"), ["architecture"]);
        assert_eq!(rejected(board(), "arm64", "qcow2"), ["image_format"]);
        assert_eq!(rejected(board(), "arm64", "raw").len(), 0);
        assert_eq!(rejected(config(), "amd64", "iso").len(), 0);
    }

    #[test]
    fn a_custom_overlay_may_have_any_architecture() {
        let board = || Config {
            overlay: Attr::Known(OverlayConfig {
                image: "registry.example.org/boards:v1".into(),
                name: "board".into(),
                options: Attr::Null,
            }),
            ..imager_config()
        };
        assert_eq!(rejected(board(), "amd64", "raw").len(), 0);
        assert_eq!(rejected(board(), "amd64", "iso"), ["image_format"]);
    }
}
