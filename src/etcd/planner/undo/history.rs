//! What `history` lists.

use std::ops::RangeInclusive;

use formats::duration;

use crate::{
    backup::delta::{RecoveryTarget, Span},
    key::Change,
};

/// A change, and the time of the delta that has it.
pub struct SavedChange {
    pub change: Change,
    /// In Unix seconds. etcd does not record when it was written.
    pub by_s: i64,
}

/// The changes below a prefix.
pub struct History {
    pub period: Period,
    pub span: Span,
    /// Oldest first.
    pub changes: Vec<SavedChange>,
}

/// A period in Unix seconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Period(pub RangeInclusive<i64>);

impl Period {
    /// Each end is a time in RFC 3339 format, or a duration before now.
    pub fn parse(since: &str, until: Option<&str>, now_s: i64) -> Result<Self, String> {
        let parse = |flag: &str, text: &str| {
            if let Some(RecoveryTarget::Time(at_s)) = RecoveryTarget::time(text) {
                return Ok(at_s);
            }
            let ago_s = duration::milliseconds(text).and_then(|ms| i64::try_from(ms / 1000).ok());
            ago_s.map(|ago_s| (now_s - ago_s).max(0)).ok_or_else(|| {
                format!(
                    "{flag} {text:?} is neither a duration, such as 30m or 48h, nor a time, such \
                     as 2026-12-21T14:03:00Z.{}",
                    duration::spelling(text)
                )
            })
        };
        let since_s = parse("--since", since)?;
        let until_s = until.map_or(Ok(now_s), |until| parse("--until", until))?;
        if since_s > until_s {
            return Err("the period ends before it starts. Set --since to an earlier time".into());
        }
        Ok(Self(since_s..=until_s))
    }
}
