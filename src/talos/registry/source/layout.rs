//! OCI layouts: `index.json` and blobs by digest (image-spec, "Image Layout Specification").

use serde::Deserialize;

use super::{ImageError, store::Store};
use crate::{
    content::Content,
    digest::Digest,
    image::Image,
    manifest::{Body, Descriptor, Index, Manifest},
};

/// The only version of the layout format.
const VERSION: &str = "1.0.0";

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Layout {
    image_layout_version: String,
}

pub(super) fn read(store: &Store) -> Result<Image, ImageError> {
    const INDEX: &str = "index.json";
    const LAYOUT: &str = "oci-layout";
    let layout: Layout = serde_json::from_slice(&store.read_small(LAYOUT)?)
        .map_err(|error| store.invalid_part(LAYOUT, &error))?;
    if layout.image_layout_version != VERSION {
        let reason = format!("version {:?} is not supported", layout.image_layout_version);
        return Err(store.invalid_part(LAYOUT, &reason));
    }
    let index: Index = serde_json::from_slice(&store.read_small(INDEX)?)
        .map_err(|error| store.invalid_part(INDEX, &error))?;
    let root = match index.manifests.as_slice() {
        [] => return Err(store.invalid_part(INDEX, &"it lists no image")),
        [only] => manifest(store, only)?,
        several => Manifest::index(several.to_vec()),
    };
    let mut image = Image::new(root.clone());
    let mut waiting = vec![root];
    while let Some(next) = waiting.pop() {
        match &next.body {
            Body::Image(body) => {
                for descriptor in body.layers.iter().chain([&body.config]) {
                    let content = blob(store, descriptor)?;
                    image.add_blob(descriptor, content);
                }
            }
            Body::Index(index) => {
                for descriptor in &index.manifests {
                    let child = manifest(store, descriptor)?;
                    image.children.insert(0, child.clone());
                    waiting.push(child);
                }
            }
        }
    }
    Ok(image)
}

fn name(digest: Digest) -> String {
    format!("blobs/sha256/{}", digest.hex())
}

fn manifest(store: &Store, descriptor: &Descriptor) -> Result<Manifest, ImageError> {
    let name = name(descriptor.digest);
    let bytes = store.read_small(&name)?;
    let found = Digest::of(&bytes);
    if found != descriptor.digest {
        return Err(ImageError::Corrupted { path: store.path.clone(), name, found });
    }
    Manifest::parse(bytes, Some(&descriptor.media_type))
        .map_err(|source| ImageError::Manifest { path: store.path.clone(), source })
}

/// Locates a blob and checks its size. The registry verifies the digest on upload.
fn blob(store: &Store, descriptor: &Descriptor) -> Result<Content, ImageError> {
    let name = name(descriptor.digest);
    let place = store.locate(&name)?;
    if place.size != descriptor.size {
        let reason = format!("expected {} bytes, found {}", descriptor.size, place.size);
        return Err(store.invalid_part(&name, &reason));
    }
    Ok(place.content())
}
