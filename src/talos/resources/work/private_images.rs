//! Delivers private images to the build host.
//!
//! The imager runs in a container without a login or a private CA, so it cannot pull an extension
//! that was just pushed to a private registry. The controller has both. It pulls each such image
//! into an OCI layout, and sends the layouts along with the build. No credential leaves it.
//!
//! An image that the controller cannot pull is left to the imager, which may have a route to it.

use std::{io::Seek as _, path::Path};

use runtime::progress::Progress;
use talos_planner::{ImagerInputs, ImagerOutput};

use super::{ArtifactWork, listener};
use crate::{builder::Layouts, cache, error::ArtifactError, observe::reference};

pub(super) struct PrivateImages {
    pub(super) layouts: Option<Layouts>,
    /// A sentence for each image that is left to the imager, with the reason.
    pub(super) undelivered: Vec<String>,
}

impl ArtifactWork<'_> {
    /// Pulls the private images of one run into temporary files in `directory`.
    pub(super) async fn private_images(
        &self,
        inputs: &ImagerInputs,
        output: ImagerOutput,
        directory: &Path,
    ) -> Result<PrivateImages, ArtifactError> {
        let failed = |source| cache::Error::File { path: directory.to_owned(), source };
        let layouts = tempfile::tempdir_in(directory).map_err(failed)?;
        let (mut images, mut undelivered) = (Vec::new(), Vec::new());
        for (name, image) in inputs.private_images(output) {
            match self.pull(image, inputs, &layouts.path().join(&name)).await {
                Ok(()) => images.push((name, image.to_owned())),
                Err(error) => {
                    let why = error.observation_error();
                    tracing::warn!(image, why, "leaving the image to the imager");
                    undelivered.push(format!(
                        "The imager had to pull {image} without a login, because this machine \
                         could not: {why}."
                    ));
                }
            }
        }
        if images.is_empty() {
            return Ok(PrivateImages { layouts: None, undelivered });
        }
        let mut archive = tar::Builder::new(tempfile::tempfile_in(directory).map_err(failed)?);
        // The container may run as another user, so the modes must not depend on the umask.
        archive.mode(tar::HeaderMode::Deterministic);
        let names: Vec<String> = images.iter().map(|(name, _)| name.clone()).collect();
        let packed = tokio::task::spawn_blocking(move || {
            for name in names {
                archive.append_dir_all(&name, layouts.path().join(&name))?;
            }
            let mut file = archive.into_inner()?;
            file.rewind().map(|()| file)
        });
        let archive = packed.await.expect("packing does not panic").map_err(failed)?.into();
        Ok(PrivateImages { layouts: Some(Layouts { images, archive }), undelivered })
    }

    async fn pull(
        &self,
        image: &str,
        inputs: &ImagerInputs,
        to: &Path,
    ) -> Result<(), ArtifactError> {
        let (registries, architecture) = (self.context.services.registries()?, inputs.architecture);
        let found = registries.for_platform(&reference(image)?, architecture.as_str()).await?;
        let found = found.ok_or_else(|| ArtifactError::Refused {
            reason: format!("it has no image for linux/{architecture}"),
            hint: "build it for that architecture".to_owned(),
            place: None,
        })?;
        let progress = listener(Progress::bytes(format!("pulling {image}")));
        Ok(registries.write_layout(&found, to, &progress).await?)
    }
}
