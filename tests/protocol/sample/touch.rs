//! An action that writes a file, which shows whether the action received its secret.

use std::{fs, sync::Arc};

use futures::future::BoxFuture;
use model::{Attribute, AttributeName, Block, Diagnostic, Diagnostics, Schema, Type, Value};
use tf_plugin::provider::{Action, Progress};

use crate::{Shared, fault};

pub(crate) struct Touch(pub(crate) Arc<Shared>);

impl Action for Touch {
    fn type_name(&self) -> &'static str {
        "sample_touch"
    }

    fn schema(&self) -> Schema {
        let act = "What goes wrong: `panic in plan`, `panic in invoke`, `wait for stop`.";
        let secret = Attribute::optional("secret", Type::String, "A secret.");
        Schema {
            version: 0,
            block: Block {
                description: "Writes a file.".to_owned(),
                attributes: vec![
                    Attribute::required("name", Type::String, "The file."),
                    secret.sensitive().write_only(),
                    Attribute::optional("act", Type::String, act),
                ],
                blocks: Vec::new(),
            },
        }
    }

    fn validate<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            match config.get("name").as_str() {
                Some("") => Diagnostic::error("No name", "It is empty.")
                    .at(AttributeName::new("name"))
                    .into(),
                _ => Diagnostics::new(),
            }
        })
    }

    fn plan<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            fault(config, "plan");
            let name = config.get("name").as_str().unwrap_or("an unknown file");
            Diagnostic::warning("A file is written", format!("It is {name}.")).into()
        })
    }

    fn invoke<'a>(&'a self, config: Value, progress: &'a Progress) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let name = config.get("name").as_str().unwrap_or_default();
            progress.report(format!("writing {name}"));
            fault(&config, "invoke");
            if config.get("act").as_str() == Some("wait for stop") {
                let mut stopped = self.0.stopped.subscribe();
                // The sender is not dropped while the provider lives.
                let _ = stopped.wait_for(|stopped| *stopped).await;
                return Diagnostic::error("Canceled", "Nothing was written.").into();
            }
            let path = self.0.directory().unwrap_or_default().join(name);
            let text = format!("has a secret: {}", !config.get("secret").is_null());
            match fs::write(path, text) {
                Ok(()) => progress.report("written"),
                Err(error) => return Diagnostic::error("Cannot write", error.to_string()).into(),
            }
            Diagnostics::new()
        })
    }
}
