//! Two CAs that a cluster trusts at once.

use super::names;
use crate::{issuer::Issuer, item::Item, rendered::RenderedFile};

/// What the name of a file with two roots ends with.
pub(super) const BOTH: &str = "-roots.crt";

/// Two CAs that a cluster trusts while it goes from one to the other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overlap {
    /// The one that its certificates came from.
    pub former: Issuer,
    /// The one that they come from at the end.
    pub next: Issuer,
}

impl Overlap {
    /// The file with both roots.
    pub fn path(&self) -> String {
        let (former, next) = (&self.former.name, &self.next.name);
        format!("{}/{former}-{next}{BOTH}", names::TLS)
    }

    /// The same for a host, from the roots in PEM. Clusters on one host that go the same way share it.
    pub fn file(&self, former: &str, next: &str) -> Item {
        Item::File(RenderedFile {
            shared: true,
            ..RenderedFile::public(self.path(), format!("{former}{next}"))
        })
    }
}
