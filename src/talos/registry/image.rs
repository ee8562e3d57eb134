//! An image with its manifests and the sources of its blobs.

use std::collections::BTreeMap;

use crate::{
    content::Content,
    digest::Digest,
    manifest::{Body, Descriptor, Manifest},
    reference::Repository,
};

/// An image, an index of images, or an artifact, ready to be pushed.
#[derive(Clone, Debug)]
pub struct Image {
    /// The manifest that a tag points to.
    pub(crate) root: Manifest,
    /// The manifests below an index, each listed after its own children.
    pub(crate) children: Vec<Manifest>,
    /// The blobs of all manifests, without duplicates.
    pub(crate) blobs: Vec<(Descriptor, Content)>,
    /// A repository that already has the blobs, from which they may be mounted.
    pub(crate) mount_from: Option<Repository>,
}

impl Image {
    pub(crate) fn new(root: Manifest) -> Self {
        Self { root, children: Vec::new(), blobs: Vec::new(), mount_from: None }
    }

    /// Adds a blob unless it is already listed.
    pub(crate) fn add_blob(&mut self, descriptor: &Descriptor, content: Content) {
        let is_there = |(known, _): &(Descriptor, Content)| known.digest == descriptor.digest;
        if !self.blobs.iter().any(is_there) {
            self.blobs.push((descriptor.clone(), content));
        }
    }

    /// Adds annotations to the root manifest. This changes the digest but not the content.
    #[must_use]
    pub fn with_annotations(mut self, annotations: BTreeMap<String, String>) -> Self {
        self.root = match self.root.body {
            Body::Image(mut body) => {
                body.annotations.extend(annotations);
                Manifest::image(body)
            }
            Body::Index(mut body) => {
                body.annotations.extend(annotations);
                Manifest::from_index(body)
            }
        };
        self
    }

    /// The digest of the root manifest.
    pub fn digest(&self) -> Digest {
        self.root.digest()
    }

    /// The root manifest.
    pub fn manifest(&self) -> &Manifest {
        &self.root
    }

    /// The total size of all blobs.
    pub fn size_bytes(&self) -> u64 {
        self.blobs.iter().map(|(descriptor, _)| descriptor.size).sum()
    }
}
