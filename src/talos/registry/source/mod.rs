//! Images on this machine: docker archives and OCI layouts.

mod archive;
mod layout;
mod store;

use std::path::{Path, PathBuf};

use crate::{
    error::{Error, ImageError},
    image::Image,
};
use store::Store;

impl Image {
    /// Opens a Docker archive, as written by `docker save` and the Talos imager, or an OCI layout
    /// in a directory or tar file. Layers are streamed once to compute their digests and are not
    /// copied.
    ///
    /// A Docker archive has no registry manifest, so a deterministic OCI manifest is generated for
    /// its unmodified layers. Several images become an index by platform.
    pub async fn open(path: impl Into<PathBuf>) -> Result<Self, Error> {
        let path = path.into();
        let work = move || read(&path);
        let image = tokio::task::spawn_blocking(work).await.expect("reading does not panic")?;
        Ok(image)
    }
}

fn read(path: &Path) -> Result<Image, ImageError> {
    let store = Store::open(path)?;
    // Since version 25, `docker save` writes both formats. The layout has the manifest that Docker
    // itself would push.
    if store.has("oci-layout") && store.has("index.json") {
        layout::read(&store)
    } else if store.has("manifest.json") {
        archive::read(&store)
    } else {
        Err(ImageError::UnknownFormat { path: path.to_owned() })
    }
}
