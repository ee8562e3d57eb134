//! The helper binaries that this build embeds.

use std::path::Path;

use host::{Architecture, Helper, HelperError, HelperSource};

/// Names a helper for development. It replaces the embedded helper of its architecture.
const VARIABLE: &str = "ETCD_NODE_PATH";

const EMBEDDED: &[(Architecture, &[u8], &str)] = include!(concat!(env!("OUT_DIR"), "/helpers.rs"));

/// The embedded helpers, preceded by the one that the environment names.
pub(crate) fn source() -> Result<HelperSource, HelperError> {
    let path = std::env::var_os(VARIABLE).filter(|path| !path.is_empty());
    let named = path.map(|path| Helper::read(Path::new(&path))).transpose()?;
    let embedded = EMBEDDED
        .iter()
        .map(|(architecture, gzip, sha256)| Helper::embedded(*architecture, gzip, sha256));
    Ok(HelperSource::new(named.into_iter().chain(embedded).collect()))
}
