//! A list resource that returns the things named in its configuration.

use futures::future::BoxFuture;
use model::{Attribute, Block, Diagnostic, Diagnostics, Path, Schema, Type, Value};
use tf_plugin::provider::{ListResource, Listed};

use crate::fault;

pub(crate) struct Things;

impl ListResource for Things {
    fn type_name(&self) -> &'static str {
        "sample_thing"
    }

    fn schema(&self) -> Schema {
        let act = "What goes wrong: `panic in list`, `warn`.";
        Schema {
            version: 0,
            block: Block {
                description: "Lists things.".to_owned(),
                attributes: vec![
                    Attribute::required("names", Type::list(Type::String), "What to return."),
                    Attribute::optional("act", Type::String, act),
                ],
                blocks: Vec::new(),
            },
        }
    }

    fn validate<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            match config.get("names").as_list() {
                Some([]) => Diagnostic::error("No names", "The list is empty.").into(),
                _ => Diagnostics::new(),
            }
        })
    }

    fn list(&self, config: Value) -> BoxFuture<'_, (Vec<Listed>, Diagnostics)> {
        Box::pin(async move {
            fault(&config, "list");
            let mut diagnostics = Diagnostics::new();
            if config.get("act").as_str() == Some("warn") {
                diagnostics.warning(Path::NONE, "Skipped", "One thing is unreadable.");
            }
            let listed = |name: &Value| Listed {
                display_name: name.as_str().unwrap_or_default().to_owned(),
                identity: Value::object([("name", name.clone())]),
                state: Value::object([("name", name.clone()), ("secret", Value::string("hidden"))]),
            };
            let names = config.get("names").as_list().unwrap_or_default();
            (names.iter().map(listed).collect(), diagnostics)
        })
    }
}
