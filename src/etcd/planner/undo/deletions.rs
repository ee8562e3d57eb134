//! Finds the keys that were deleted in a range of revisions, and their last values.
//!
//! One earlier revision cannot describe a script that deletes keys for a minute while clients
//! write. So the changes are followed from the revision before the range to the present. For
//! `--deleted 20-22`:
//!
//! | Key | Changes | Result |
//! |---|---|---|
//! | `/a` | put at 21, deleted at 22 | the value of 21 |
//! | `/b` | deleted at 19 | stays deleted |
//! | `/c` | deleted at 20, put at 30, deleted at 31 | stays deleted |
//!
//! An unknown change in the range could be a newer value or another deletion, so it is refused.
//! Unknown changes after the range could be those of `/c`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, mem,
    ops::RangeInclusive,
    str::FromStr,
};

use super::Refusal;
use crate::key::{Change, Stored};

/// One revision, or a range with both of its ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Revisions {
    pub first: i64,
    pub last: i64,
}

impl FromStr for Revisions {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        match (first.parse(), last.parse()) {
            // An empty database has revision 1.
            (Ok(first @ 2..), Ok(last)) if first <= last => Ok(Self { first, last }),
            (Ok(2..), Ok(_)) => Err("the range ends before it starts"),
            _ => Err("expected a revision from `history`, such as 88412, or a range, such as \
                      88412-88471"),
        }
    }
}

impl From<RangeInclusive<i64>> for Revisions {
    fn from(range: RangeInclusive<i64>) -> Self {
        Self { first: *range.start(), last: *range.end() }
    }
}

impl fmt::Display for Revisions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self { first, last } if first == last => write!(formatter, "revision {first}"),
            Self { first, last } => write!(formatter, "revisions {first} to {last}"),
        }
    }
}

/// The keys below a prefix, followed through their changes.
pub struct Deletions {
    range: Revisions,
    /// The keys as of `reached`, or of the end of the range.
    existing: BTreeMap<Vec<u8>, Stored>,
    reached: i64,
    /// Whether a deleted key may have been put again by then.
    may_be_recreated: bool,
    deleted: Deleted,
}

/// What a range has deleted.
#[derive(Default)]
pub struct Deleted {
    /// The last value of each key before its deletion.
    pub keys: BTreeMap<Vec<u8>, Stored>,
    /// Those of them that were deleted again after the range.
    pub deleted_later: BTreeSet<Vec<u8>>,
    /// The later revisions in which that could not be checked.
    pub unchecked: Vec<Revisions>,
}

impl Deletions {
    /// `existing` has the keys as of the revision before the range.
    pub fn new(range: Revisions, existing: BTreeMap<Vec<u8>, Stored>) -> Self {
        Self {
            range,
            existing,
            reached: range.first - 1,
            may_be_recreated: false,
            deleted: Deleted::default(),
        }
    }

    /// Applies the `changes` of these revisions, oldest first. Puts after the range need no
    /// values, and may be left out if no gap follows.
    pub fn follow(
        &mut self,
        revisions: RangeInclusive<i64>,
        changes: impl IntoIterator<Item = Change>,
    ) -> Result<(), Refusal> {
        if *revisions.start() > self.reached + 1 {
            let gap = Revisions::from(self.reached + 1..=revisions.start() - 1);
            if gap.first <= self.range.last {
                return Err(Refusal::Gap(gap));
            }
            // One revision cannot both recreate a key and delete it.
            if mem::replace(&mut self.may_be_recreated, true) || gap.first < gap.last {
                self.deleted.unchecked.push(gap);
            }
        }
        for Change { revision, key, stored } in changes {
            if revision > self.range.last {
                if self.deleted.keys.contains_key(&key) {
                    self.may_be_recreated = true;
                    self.deleted.deleted_later.extend(stored.is_none().then_some(key));
                }
            } else if revision > self.reached {
                self.apply(revision, key, stored)?;
            }
        }
        self.reached = self.reached.max(*revisions.end());
        Ok(())
    }

    fn apply(
        &mut self,
        revision: i64,
        key: Vec<u8>,
        stored: Option<Stored>,
    ) -> Result<(), Refusal> {
        if let Some(stored) = stored {
            self.may_be_recreated |= self.deleted.keys.contains_key(&key);
            self.existing.insert(key, stored);
        } else {
            let last = self.existing.remove(&key).ok_or(Refusal::OtherHistory(revision))?;
            self.deleted.keys.insert(key, last);
        }
        Ok(())
    }

    /// The keys that exist after the range, and those that it has deleted.
    pub fn finish(self) -> Result<(BTreeMap<Vec<u8>, Stored>, Deleted), Refusal> {
        if self.reached < self.range.last {
            return Err(Refusal::FutureRevision { current: self.reached });
        }
        Ok((self.existing, self.deleted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(value: &str) -> Stored {
        Stored { value: value.into(), has_lease: false }
    }

    fn change(revision: i64, key: &str, value: Option<&str>) -> Change {
        Change { revision, key: key.into(), stored: value.map(stored) }
    }

    fn deletions() -> Deletions {
        let existing = ["/a", "/c", "/d"].map(|key| (key.into(), stored("old")));
        Deletions::new("20-22".parse().expect("a range"), existing.into())
    }

    #[test]
    fn returns_the_last_values_of_only_the_keys_that_the_range_has_deleted() {
        let mut deletions = deletions();
        let saved = [change(19, "/b", None), change(20, "/c", None), change(21, "/a", Some("new"))];
        deletions.follow(19..=21, saved.clone()).expect("no gap");
        let live = [saved[2].clone(), change(22, "/a", None), change(23, "/d", None)];
        deletions.follow(21..=25, live).expect("no gap");
        deletions.follow(30..=31, [change(31, "/c", None)]).expect("a gap after the range");
        let (_, deleted) = deletions.finish().expect("the whole range");
        let expected = [(b"/a".to_vec(), stored("new")), (b"/c".to_vec(), stored("old"))];
        assert!(deleted.keys == expected.into(), "the keys differ");
        assert_eq!(deleted.deleted_later, [b"/c".to_vec()].into());
        assert_eq!(deleted.unchecked, [Revisions::from(26..=29)]);
    }

    #[test]
    fn refuses_a_gap_in_the_range_and_a_range_that_has_not_ended() {
        assert_eq!(deletions().follow(22..=30, []), Err(Refusal::Gap((20..=21).into())));
        let mut early = deletions();
        early.follow(20..=21, []).expect("no gap");
        assert_eq!(early.finish().err(), Some(Refusal::FutureRevision { current: 21 }));
        let unknown = [change(20, "/unknown", None)];
        assert_eq!(deletions().follow(20..=22, unknown), Err(Refusal::OtherHistory(20)));
    }

    #[test]
    fn one_unknown_revision_matters_only_after_a_key_has_returned() {
        for (key, unchecked) in [("/other", 0), ("/c", 1)] {
            let mut deletions = deletions();
            let saved = [change(20, "/c", None), change(23, key, Some(""))];
            deletions.follow(20..=23, saved).expect("no gap");
            deletions.follow(25..=30, []).expect("a gap after the range");
            assert_eq!(deletions.finish().expect("the whole range").1.unchecked.len(), unchecked);
        }
    }

    #[test]
    fn parses_a_revision_or_a_range() {
        assert_eq!("7".parse(), Ok(Revisions::from(7..=7)));
        for text in ["", "1", "-7", "9-7", "7-", "7..9", "7-8-9"] {
            assert!(text.parse::<Revisions>().is_err(), "{text}");
        }
    }
}
