//! Attribute paths for diagnostics.

use std::fmt;

use crate::tfplugin5::{AttributePath, attribute_path};

/// The path to a value, relative to the resource's block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Path(Vec<Segment>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Segment {
    Attribute(String),
    Key(String),
    Index(i64),
}

impl Path {
    /// A top-level attribute or block.
    pub fn attribute(name: impl Into<String>) -> Self {
        Self(vec![Segment::Attribute(name.into())])
    }

    /// Appends an attribute of an object or block.
    #[must_use]
    pub fn member(mut self, name: impl Into<String>) -> Self {
        self.0.push(Segment::Attribute(name.into()));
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
    pub fn index(mut self, index: i64) -> Self {
        self.0.push(Segment::Index(index));
        self
    }

    pub(crate) fn to_wire(&self) -> AttributePath {
        use attribute_path::{Step, step::Selector};
        // Core looks up a final key in the source, and crashes if it is written there as an
        // unquoted number (`tfdiags.hclRangeFromIndexStepAndAttribute`, OpenTofu 1.12). Point to
        // the whole map instead.
        let segments = match &self.0[..] {
            [map @ .., Segment::Key(key)] if key.parse::<f64>().is_ok() => map,
            all => all,
        };
        let steps = segments.iter().map(|segment| Step {
            selector: Some(match segment {
                Segment::Attribute(name) => Selector::AttributeName(name.clone()),
                Segment::Key(key) => Selector::ElementKeyString(key.clone()),
                Segment::Index(index) => Selector::ElementKeyInt(*index),
            }),
        });
        AttributePath {
            steps: steps.collect(),
        }
    }
}

impl fmt::Display for Path {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, segment) in self.0.iter().enumerate() {
            match segment {
                Segment::Attribute(name) if position == 0 => formatter.write_str(name)?,
                Segment::Attribute(name) => write!(formatter, ".{name}")?,
                Segment::Key(key) => write!(formatter, "[\"{key}\"]")?,
                Segment::Index(index) => write!(formatter, "[{index}]")?,
            }
        }
        Ok(())
    }
}
