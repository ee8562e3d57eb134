//! A data source that returns its input.

use async_trait::async_trait;
use model::{Attribute, Block, Problem, Problems, Schema, Type, Value};
use tf_plugin::provider::DataSource;

use crate::fault;

pub(crate) struct Echo;

#[async_trait]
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

    async fn validate(&self, config: &Value) -> Problems {
        fault(config, "validate");
        Problems::new()
    }

    async fn read(&self, config: Value) -> (Value, Problems) {
        fault(&config, "read");
        let mut state = config;
        state.set("echo", state.get("given").clone());
        let warning = Problem::warning("Echo", "What it is given, it gives.");
        (state, warning.into())
    }
}
