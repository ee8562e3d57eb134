//! A data source that returns its input.

use futures::future::BoxFuture;
use model::{Attribute, Block, Diagnostic, Diagnostics, Schema, Type, Value};
use tf_plugin::provider::DataSource;

use crate::fault;

pub(crate) struct Echo;

impl DataSource for Echo {
    fn type_name(&self) -> &'static str {
        "sample_echo"
    }

    fn schema(&self) -> Schema {
        Schema {
            version: 0,
            block: Block {
                description: "What it is given.".to_owned(),
                attributes: vec![
                    Attribute::optional("given", Type::Dynamic, "Anything."),
                    Attribute::optional("act", Type::String, "What goes wrong."),
                    Attribute::computed("echo", Type::Dynamic, "The same."),
                ],
                blocks: Vec::new(),
            },
        }
    }

    fn validate<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            fault(config, "validate");
            Diagnostics::new()
        })
    }

    fn read(&self, config: Value) -> BoxFuture<'_, (Value, Diagnostics)> {
        Box::pin(async move {
            fault(&config, "read");
            let mut state = config;
            state.set("echo", state.get("given").clone());
            let warning = Diagnostic::warning("Echo", "What it is given, it gives.");
            (state, warning.into())
        })
    }
}
