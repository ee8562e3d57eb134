//! Advice that several refusals share.

/// The migration method that works for any cluster, as the end of a sentence.
pub(crate) const BY_SNAPSHOT: &str = "restore a snapshot into a new cluster (see \"Migrate with a \
                                      snapshot\" in the guide \"Take over an existing cluster\")";
