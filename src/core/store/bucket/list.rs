//! Listings of objects.

use aws_sdk_s3::primitives::DateTime;
use formats::backup::Listed;

use super::{Bucket, MAX_LISTED};
use crate::error::Error;

/// The objects under a prefix, with the prefix removed.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    pub(crate) files: Vec<Listed>,
    pub(crate) has_skipped: bool,
}

impl Bucket {
    /// Lists all objects under the prefix `folder`, with the prefix removed.
    pub async fn list(&self, folder: &str) -> Result<Vec<Listed>, Error> {
        Ok(self.list_skipping(folder, |_| None).await?.files)
    }

    /// Like [`Self::list`]. `skip` receives the last path of each page, and may return a path after
    /// which the listing continues.
    pub(crate) async fn list_skipping(
        &self,
        folder: &str,
        skip: impl Fn(&str) -> Option<String>,
    ) -> Result<Listing, Error> {
        self.list_at_most(folder, MAX_LISTED, skip).await
    }

    pub(super) async fn list_at_most(
        &self,
        folder: &str,
        max_objects: usize,
        skip: impl Fn(&str) -> Option<String>,
    ) -> Result<Listing, Error> {
        let mut listing = Listing::default();
        let mut count = 0;
        let mut is_ordered = true;
        let call = self.client.list_objects_v2().bucket(&self.name).prefix(folder);
        let mut pages = call.clone().into_paginator().send();
        while let Some(page) = pages.next().await {
            let page = page.map_err(|error| self.failed("listing", folder, &error))?;
            // An empty page counts too, so that every listing ends.
            count += page.contents().len().max(1);
            if count > max_objects {
                return Err(self.too_many("objects", folder, max_objects));
            }
            let previous = listing.files.len().saturating_sub(1);
            listing.files.extend(page.contents().iter().filter_map(|object| {
                // No backup has such a name, and names are shown in terminals.
                let path = object.key().filter(|key| !key.contains(char::is_control))?;
                Some(Listed {
                    path: path.strip_prefix(folder)?.to_owned(),
                    size: u64::try_from(object.size().unwrap_or_default()).unwrap_or_default(),
                    written_s: object.last_modified().map_or(0, DateTime::secs),
                })
            }));
            // A store that does not sort its keys, or that ignores `start-after`, is listed whole.
            is_ordered &= listing.files[previous..].is_sorted_by(|one, next| one.path < next.path);
            if !is_ordered && listing.has_skipped {
                listing = Listing::default();
                pages = call.clone().into_paginator().send();
            } else if is_ordered
                && page.is_truncated() == Some(true)
                && let Some(last) = listing.files.get(previous + 1..).and_then(<[_]>::last)
                && let Some(after) = skip(&last.path).filter(|after| *after > last.path)
            {
                listing.has_skipped = true;
                pages =
                    call.clone().start_after(format!("{folder}{after}")).into_paginator().send();
            }
        }
        Ok(listing)
    }
}
