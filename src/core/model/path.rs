//! The attribute at which a diagnostic points.

use std::fmt;

/// How often a nested block may appear.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nesting {
    /// At most once.
    Single,
    /// Any number of times, in order.
    List,
    /// Any number of times, each with a unique label.
    Map,
}

/// The name of an attribute or block. Models define one for each field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttributeName {
    name: &'static str,
    /// The first attribute, if this is a single block.
    first: Option<&'static str>,
}

/// The path to a value, relative to the resource's block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Path(Vec<Segment>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Segment {
    Attribute(AttributeName),
    /// An attribute that the plugin found in a value, without a model.
    Name(String),
    Key(String),
    Index(usize),
}

impl AttributeName {
    /// Only for schemas that are not derived from a struct.
    pub const fn new(name: &'static str) -> Self {
        Self { name, first: None }
    }

    #[doc(hidden)]
    pub const fn block(name: &'static str, nesting: Nesting, first: &'static str) -> Self {
        let first = match nesting {
            Nesting::Single => Some(first),
            Nesting::List | Nesting::Map => None,
        };
        Self { name, first }
    }

    pub const fn as_str(self) -> &'static str {
        self.name
    }

    /// See [`Path::member`].
    pub fn member(self, inner: impl Into<Path>) -> Path {
        Path::from(self).member(inner)
    }

    pub fn key(self, key: impl Into<String>) -> Path {
        Path::from(self).key(key)
    }

    pub fn index(self, index: usize) -> Path {
        Path::from(self).index(index)
    }
}

impl Path {
    /// The resource as a whole.
    pub const NONE: Self = Self(Vec::new());

    /// Appends an attribute of an object or block, or a path inside one.
    #[must_use]
    pub fn member(mut self, inner: impl Into<Self>) -> Self {
        self.0.extend(inner.into().0);
        self
    }

    /// Appends a map key.
    #[must_use]
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.0.push(Segment::Key(key.into()));
        self
    }

    /// Appends a list index.
    #[must_use]
    pub fn index(mut self, index: usize) -> Self {
        self.0.push(Segment::Index(index));
        self
    }

    pub fn segments(&self) -> &[Segment] {
        &self.0
    }

    /// Whether this is the attribute `name`, or inside it.
    pub fn is_in(&self, name: AttributeName) -> bool {
        matches!(self.0.first(), Some(Segment::Attribute(first)) if first.name == name.name)
    }

    /// The names, keys and indexes, separated by dots.
    pub fn dotted(&self) -> String {
        let text = |segment: &Segment| match segment {
            Segment::Attribute(name) => name.to_string(),
            Segment::Name(text) | Segment::Key(text) => text.clone(),
            Segment::Index(index) => index.to_string(),
        };
        self.0.iter().map(text).collect::<Vec<_>>().join(".")
    }

    /// The nearest path whose line Core can find: that of an attribute, also in a block, or of an
    /// entry of a map. With a deeper path, or with that of a block, Core points at the whole
    /// resource.
    #[must_use]
    pub fn nearest_in_source(mut self) -> Self {
        let is_key = |segment: &Segment| matches!(segment, Segment::Key(_));
        if let Some(position) = self.0.iter().position(is_key) {
            self.0.truncate(position + 1);
        }
        match self.0.last() {
            Some(Segment::Attribute(AttributeName { first: Some(first), .. })) => {
                let first = AttributeName::new(first);
                self.member(first)
            }
            _ => self,
        }
    }
}

impl From<Segment> for Path {
    fn from(segment: Segment) -> Self {
        Self(vec![segment])
    }
}

impl From<AttributeName> for Path {
    fn from(name: AttributeName) -> Self {
        Self(vec![Segment::Attribute(name)])
    }
}

impl fmt::Display for AttributeName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name)
    }
}

impl fmt::Display for Path {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, segment) in self.0.iter().enumerate() {
            match segment {
                Segment::Attribute(name) if position == 0 => name.fmt(formatter)?,
                Segment::Attribute(name) => write!(formatter, ".{name}")?,
                Segment::Name(name) => name.fmt(formatter)?,
                Segment::Key(key) => write!(formatter, "[\"{key}\"]")?,
                Segment::Index(index) => write!(formatter, "[{index}]")?,
            }
        }
        Ok(())
    }
}
