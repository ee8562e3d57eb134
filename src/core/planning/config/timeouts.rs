//! The `timeouts` block of every resource.

use std::{fmt, time::Duration};

use model::{Attr, AttributeName, Diagnostics, Model};

use super::duration::milliseconds;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Create,
    Read,
    Update,
    Delete,
}

/// The block, to be flattened into a resource's model.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Timeouts {
    #[tf(block, may_be_unknown)]
    pub timeouts: Attr<Durations>,
}

/// Overrides the default timeouts.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Durations {
    #[tf(optional, description = Operation::Create.description())]
    pub create: Attr<String>,
    #[tf(optional, description = Operation::Read.description())]
    pub read: Attr<String>,
    #[tf(optional, description = Operation::Update.description())]
    pub update: Attr<String>,
    #[tf(optional, description = Operation::Delete.description())]
    pub delete: Attr<String>,
}

impl Operation {
    /// The attribute, and its default in minutes.
    fn attribute(self) -> (AttributeName, u64) {
        match self {
            Self::Create => (Durations::CREATE, 15),
            Self::Read => (Durations::READ, 1),
            Self::Update => (Durations::UPDATE, 30),
            Self::Delete => (Durations::DELETE, 10),
        }
    }

    fn description(self) -> String {
        let (name, minutes) = self.attribute();
        format!(
            "Timeout of the {name} operation, as a duration such as `\"90s\"` or `\"20m\"`. \
             Default: `\"{minutes}m\"`."
        )
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.attribute().0.fmt(formatter)
    }
}

impl Timeouts {
    fn configured(&self, operation: Operation) -> Option<&str> {
        let durations = self.timeouts.known()?;
        match operation {
            Operation::Create => durations.create.as_deref(),
            Operation::Read => durations.read.as_deref(),
            Operation::Update => durations.update.as_deref(),
            Operation::Delete => durations.delete.as_deref(),
        }
    }

    pub fn limit(&self, operation: Operation) -> Duration {
        let default = Duration::from_mins(operation.attribute().1);
        let configured = self.configured(operation).and_then(positive_duration);
        configured.unwrap_or(default)
    }

    /// Reports timeouts that are not positive durations.
    pub fn check(&self) -> Diagnostics {
        use Operation::{Create, Delete, Read, Update};
        let mut diagnostics = Diagnostics::new();
        for operation in [Create, Read, Update, Delete] {
            let (name, minutes) = operation.attribute();
            if let Some(text) =
                self.configured(operation).filter(|text| positive_duration(text).is_none())
            {
                let cause =
                    format!("\"{text}\" is not a duration such as \"{minutes}m\" or \"90s\".");
                diagnostics.error(Self::TIMEOUTS.member(name), "Invalid timeout", cause);
            }
        }
        diagnostics
    }
}

fn positive_duration(text: &str) -> Option<Duration> {
    let limit = milliseconds(text).filter(|limit| *limit > 0);
    limit.map(Duration::from_millis)
}
