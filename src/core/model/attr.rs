//! The value of one attribute.

use std::{collections::BTreeMap, ops::Deref};

use crate::value::Refinement;

/// The value of an attribute, a block or an element.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Attr<T> {
    #[default]
    Null,
    /// Known only after apply.
    Unknown(Box<Refinement>),
    Known(T),
}

/// A list, whose elements can be null or unknown too.
pub type List<T> = Attr<Vec<Attr<T>>>;

/// A map, whose elements can be null or unknown too.
pub type Map<T> = Attr<BTreeMap<String, Attr<T>>>;

impl<T> Attr<T> {
    /// An unknown value without refinements.
    pub fn unknown() -> Self {
        Self::Unknown(Box::default())
    }

    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// Whether the value itself is unknown, as opposed to one of its elements.
    pub fn is_unknown(&self) -> bool {
        matches!(self, Self::Unknown(_))
    }

    pub fn known(&self) -> Option<&T> {
        match self {
            Self::Known(value) => Some(value),
            _ => None,
        }
    }

    pub fn known_mut(&mut self) -> Option<&mut T> {
        match self {
            Self::Known(value) => Some(value),
            _ => None,
        }
    }

    pub fn as_deref(&self) -> Option<&T::Target>
    where
        T: Deref,
    {
        self.known().map(Deref::deref)
    }

    /// An attribute of this object. It is null if the object is null, and unknown if the object is
    /// unknown.
    pub fn member<U: Clone>(&self, select: impl FnOnce(&T) -> &Attr<U>) -> Attr<U> {
        match self {
            Self::Null => Attr::Null,
            Self::Unknown(_) => Attr::unknown(),
            Self::Known(object) => select(object).clone(),
        }
    }
}

impl<T: Clone> Attr<T> {
    /// The value, if it is known.
    pub fn cloned(&self) -> Option<T> {
        self.known().cloned()
    }

    /// Returns `Some(Some(value))` if the value is known, `Some(None)` if it is null, and `None` if
    /// it is unknown.
    #[allow(clippy::option_option, reason = "`?` removes the outer one")]
    pub fn decided(&self) -> Option<Option<T>> {
        (!self.is_unknown()).then(|| self.cloned())
    }

    /// The value if it is known, and otherwise the type's default. That of a model has only null
    /// attributes.
    pub fn or_default(&self) -> T
    where
        T: Default,
    {
        self.cloned().unwrap_or_default()
    }
}

impl Attr<bool> {
    pub fn is_true(&self) -> bool {
        *self == Self::Known(true)
    }
}

impl<T> List<T> {
    /// The known elements.
    pub fn elements(&self) -> impl Iterator<Item = &T> {
        self.known().into_iter().flatten().filter_map(Attr::known)
    }

    /// The known elements, each with its index in the list.
    pub fn indexed(&self) -> impl Iterator<Item = (usize, &T)> {
        let all = self.known().into_iter().flatten().enumerate();
        all.filter_map(|(index, element)| Some((index, element.known()?)))
    }

    /// The known elements.
    pub fn to_vec(&self) -> Vec<T>
    where
        T: Clone,
    {
        self.elements().cloned().collect()
    }
}

impl<T> Map<T> {
    /// The element with this key, if the map is known and has one.
    pub fn entry(&self, key: &str) -> Option<&Attr<T>> {
        self.known()?.get(key)
    }

    /// The known elements.
    pub fn entries(&self) -> impl Iterator<Item = (&String, &T)> {
        let all = self.known().into_iter().flatten();
        all.filter_map(|(key, element)| Some((key, element.known()?)))
    }

    /// The known elements.
    pub fn to_map(&self) -> BTreeMap<String, T>
    where
        T: Clone,
    {
        let entries = self.entries();
        entries.map(|(key, element)| (key.clone(), element.clone())).collect()
    }
}

impl<T> From<T> for Attr<T> {
    fn from(value: T) -> Self {
        Self::Known(value)
    }
}

/// `None` becomes null.
impl<T> From<Option<T>> for Attr<T> {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Self::Known)
    }
}

impl From<&str> for Attr<String> {
    fn from(text: &str) -> Self {
        Self::Known(text.to_owned())
    }
}

impl From<Option<&str>> for Attr<String> {
    fn from(text: Option<&str>) -> Self {
        text.map_or(Self::Null, Self::from)
    }
}

impl<T, E: Into<Attr<T>>> FromIterator<E> for List<T> {
    fn from_iter<I: IntoIterator<Item = E>>(elements: I) -> Self {
        Self::Known(elements.into_iter().map(Into::into).collect())
    }
}

impl<T, K: Into<String>, E: Into<Attr<T>>> FromIterator<(K, E)> for Map<T> {
    fn from_iter<I: IntoIterator<Item = (K, E)>>(entries: I) -> Self {
        let entry = |(key, element): (K, E)| (key.into(), element.into());
        Self::Known(entries.into_iter().map(entry).collect())
    }
}
