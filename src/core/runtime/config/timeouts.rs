//! The `timeouts` block of every resource.

use std::time::Duration;

use model::{Attribute, NestedBlock, Path, Problem, Problems, Type, Value};
use planning::config::duration::milliseconds;

use crate::{executor::Limits, session::Session};

/// Operations with their default limits in minutes.
const DEFAULTS: [(&str, u64); 4] = [("create", 15), ("read", 1), ("update", 30), ("delete", 10)];

pub fn block() -> NestedBlock {
    let attributes = DEFAULTS.map(|(name, minutes)| {
        let description = format!(
            "Timeout of the {name} operation, as a duration such as `\"90s\"` or `\"20m\"`. \
             Default: `\"{minutes}m\"`."
        );
        Attribute::optional(name, Type::String, &description)
    });
    NestedBlock::single(
        "timeouts",
        "Overrides the default timeouts.",
        attributes.to_vec(),
    )
}

/// Reports timeouts that are not positive durations.
pub fn validate(config: &Value, diagnostics: &mut Problems) {
    for (name, minutes) in DEFAULTS {
        let Some(text) = config.get("timeouts").get(name).as_str() else {
            continue;
        };
        if milliseconds(text).is_none_or(|limit| limit == 0) {
            let detail = format!("\"{text}\" is not a duration such as \"{minutes}m\" or \"90s\".");
            diagnostics.push(
                Problem::error("Invalid timeout", detail)
                    .at(Path::attribute("timeouts").member(name)),
            );
        }
    }
}

/// The timeout of `operation`, which is `create`, `read`, `update` or `delete`.
pub fn limit(values: &Value, operation: &str) -> Duration {
    let default = DEFAULTS
        .iter()
        .find(|(name, _)| *name == operation)
        .map_or(1, |(_, minutes)| *minutes);
    values
        .get("timeouts")
        .get(operation)
        .as_str()
        .and_then(milliseconds)
        .filter(|limit| *limit > 0)
        .map_or_else(|| Duration::from_secs(default * 60), Duration::from_millis)
}

/// The timeout and the cancellation signal for one run of `operation`.
pub fn limits(session: &Session, values: &Value, operation: &str) -> Limits {
    Limits {
        timeout: limit(values, operation),
        stop: session.stop.subscribe(),
    }
}
