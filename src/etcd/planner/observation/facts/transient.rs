//! Facts that the private state does not store.
//!
//! An apply plans on fresh facts, and a plan on those that its refresh has stored. If a field that
//! is not stored came back as 0 or as an empty list, a plan would take that for an observation: a
//! running member at revision 0 looks older than every backup.

/// A value that only a fresh observation can have. Every field of the facts with `#[serde(skip)]`
/// has this type, so that its reader must decide what holds without it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Transient<T> {
    /// The facts were loaded from private state, or the observation did not ask for it.
    #[default]
    Unknown,
    Observed(T),
}

impl<T> Transient<T> {
    pub fn observed(&self) -> Option<&T> {
        match self {
            Self::Observed(value) => Some(value),
            Self::Unknown => None,
        }
    }

    /// Whether it was observed, and has this value.
    pub fn is(&self, value: &T) -> bool
    where
        T: PartialEq,
    {
        self.observed() == Some(value)
    }

    /// The value, for a further observation that adds to it.
    pub fn to_mut(&mut self) -> &mut T
    where
        T: Default,
    {
        if let Self::Unknown = self {
            *self = Self::Observed(T::default());
        }
        match self {
            Self::Observed(value) => value,
            Self::Unknown => unreachable!("it has just been set"),
        }
    }

    pub fn from_option(value: Option<T>) -> Self {
        value.map_or(Self::Unknown, Self::Observed)
    }
}

impl<T> From<T> for Transient<T> {
    fn from(value: T) -> Self {
        Self::Observed(value)
    }
}
