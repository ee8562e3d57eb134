//! Pushes and copies images. Identical content is adopted, and different content is overwritten
//! only if allowed.

use std::sync::Arc;

use crate::{
    client::Registries,
    content::Content,
    digest::Digest,
    error::Error,
    image::Image,
    manifest::{Body, Manifest, is_same_image},
    progress::{Meter, Progress},
    reference::{Reference, Repository},
    token::Access,
};

/// The result of a push.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pushed {
    /// The digest that the tag now points to. For an adopted image it may differ from the local
    /// digest, if another tool pushed the same content with a different manifest.
    pub digest: Digest,
    pub outcome: Outcome,
}

/// The effect of a push on the tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The tag did not exist.
    Created,
    /// The tag already had the same content.
    Adopted,
    /// The tag was moved away from this digest.
    Replaced(Digest),
}

/// A tag's content compared with the image to push.
enum TagContent {
    Nothing,
    Same(Digest),
    Other(Digest),
}

impl Registries {
    /// Pushes `image` to the tag of `to`, or by digest if `to` has no tag.
    ///
    /// Registries have no conditional write, so the tag is checked before the upload and again just
    /// before it is written. Of two concurrent pushes with different content, the later one detects
    /// the earlier unless both write at the same instant. Blobs are pushed first, so the tag never
    /// points to an incomplete image.
    pub async fn push(
        &self,
        image: &Image,
        to: &Reference,
        overwrite: bool,
        progress: &Progress,
    ) -> Result<Pushed, Error> {
        if let Some(pushed) = self.check_tag(image, to, overwrite).await? {
            return Ok(pushed);
        }
        let repository = to.repository();
        let meter = Arc::new(Meter::new(progress, image.size_bytes()));
        let mount_from = image.mount_from.as_ref();
        for (descriptor, content) in &image.blobs {
            self.push_blob(repository, descriptor, content, mount_from, &meter).await?;
        }
        for child in &image.children {
            self.put(&repository.at(child.digest()), child).await?;
        }
        let tag_content = self.tag_content(image, to).await?;
        let outcome = match tag_content {
            TagContent::Nothing => Outcome::Created,
            TagContent::Same(digest) => {
                return Ok(Pushed { digest, outcome: Outcome::Adopted });
            }
            TagContent::Other(found) if overwrite => Outcome::Replaced(found),
            TagContent::Other(found) => return Err(other_content_error(image, to, found)),
        };
        self.put(to, &image.root).await?;
        Ok(Pushed { digest: image.digest(), outcome })
    }

    /// Returns the result early if the tag's current content already determines it.
    async fn check_tag(
        &self,
        image: &Image,
        to: &Reference,
        overwrite: bool,
    ) -> Result<Option<Pushed>, Error> {
        match self.tag_content(image, to).await? {
            TagContent::Same(digest) => Ok(Some(Pushed { digest, outcome: Outcome::Adopted })),
            TagContent::Other(found) if !overwrite => Err(other_content_error(image, to, found)),
            TagContent::Other(_) | TagContent::Nothing => Ok(None),
        }
    }

    async fn tag_content(&self, image: &Image, to: &Reference) -> Result<TagContent, Error> {
        let expected = image.digest();
        let place = match to.tag() {
            // The tag takes precedence over a digest in the same reference.
            Some(tag) => to.repository().tagged(tag)?,
            None => to.repository().at(expected),
        };
        let Some(found) = self.find_with(&place, Access::Push).await? else {
            return Ok(TagContent::Nothing);
        };
        if found.digest == expected {
            return Ok(TagContent::Same(expected));
        }
        let Some(manifest) = self.read_with(&place, Access::Push).await? else {
            return Ok(TagContent::Nothing);
        };
        let digest = manifest.digest();
        if self.is_same(image, &manifest, to.repository()).await? {
            Ok(TagContent::Same(digest))
        } else {
            Ok(TagContent::Other(digest))
        }
    }

    /// Whether the remote manifest describes the same content as `image`.
    async fn is_same(
        &self,
        image: &Image,
        remote: &Manifest,
        repository: &Repository,
    ) -> Result<bool, Error> {
        match (&image.root.body, &remote.body) {
            (Body::Image(ours), Body::Image(theirs)) => Ok(is_same_image(ours, theirs)),
            (Body::Index(ours), Body::Index(theirs)) => {
                if ours.manifests.len() != theirs.manifests.len() {
                    return Ok(false);
                }
                for (ours, theirs) in ours.manifests.iter().zip(&theirs.manifests) {
                    if ours.platform != theirs.platform {
                        return Ok(false);
                    }
                    if ours.digest == theirs.digest {
                        continue;
                    }
                    let ours = image.children.iter().find(|child| child.digest() == ours.digest);
                    let theirs =
                        self.read_with(&repository.at(theirs.digest), Access::Push).await?;
                    let is_same = match (ours, theirs) {
                        (Some(ours), Some(theirs)) => match (&ours.body, &theirs.body) {
                            (Body::Image(ours), Body::Image(theirs)) => is_same_image(ours, theirs),
                            _ => false,
                        },
                        _ => false,
                    };
                    if !is_same {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            _ => Ok(false),
        }
    }

    /// Copies an image, or an index with all its platforms, between repositories of the same or
    /// different registries. Manifests are copied verbatim, so the digest does not change.
    pub async fn copy(
        &self,
        from: &Reference,
        to: &Reference,
        overwrite: bool,
        progress: &Progress,
    ) -> Result<Pushed, Error> {
        let image = self.remote(from).await?;
        self.push(&image, to, overwrite, progress).await
    }

    /// The image at `from`. Its blobs are downloaded on demand.
    pub(crate) async fn remote(&self, from: &Reference) -> Result<Image, Error> {
        let repository = from.repository();
        let root = self.must_read(from).await?;
        let mut image = Image::new(root.clone());
        image.mount_from = Some(repository.clone());
        let mut waiting = vec![root];
        while let Some(manifest) = waiting.pop() {
            match &manifest.body {
                Body::Image(body) => {
                    for descriptor in body.layers.iter().chain([&body.config]) {
                        let content = Content::Remote(self.clone(), repository.clone());
                        image.add_blob(descriptor, content);
                    }
                }
                Body::Index(index) => {
                    for descriptor in &index.manifests {
                        let child = self.must_read(&repository.at(descriptor.digest)).await?;
                        // Children precede their parent, so that nested indexes are pushed
                        // bottom-up.
                        image.children.insert(0, child.clone());
                        waiting.push(child);
                    }
                }
            }
        }
        Ok(image)
    }

    pub(crate) async fn must_read(&self, reference: &Reference) -> Result<Manifest, Error> {
        let manifest = self.read(reference).await?;
        manifest.ok_or_else(|| Error::NotFound {
            context: crate::error::RequestContext {
                host: reference.repository().host().to_owned(),
                what: format!("read {reference}"),
            },
            message: String::new(),
        })
    }
}

fn other_content_error(image: &Image, to: &Reference, found: Digest) -> Error {
    Error::OtherContent { reference: Box::new(to.clone()), found, expected: image.digest() }
}
