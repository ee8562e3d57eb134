//! The provider's log on standard error, which must not contain secrets.

use model::Value;
use tests::{Outcome, client::Trust};

use crate::provider::{ca, ca_with_short_timeout, configure, start};

const SECRETS: [&str; 4] = ["private_key", "passphrase", "password", "sudo_password"];

#[tokio::test]
async fn no_secret_is_in_a_line_a_plan_a_state_or_an_error() -> Outcome {
    let plugin = start(Trust::Mutual)?.env("TF_LOG", "trace").plugin().await?;
    let secrets = SECRETS.map(|name| (name, Value::string(format!("planted-{name}"))));
    configure(&plugin, secrets).await?;
    let (mut lifecycle, config) = ca_with_short_timeout(&plugin).await?;
    let planned = lifecycle.plan(&config).await?;
    let applied = lifecycle.request_apply(&config, &planned).await?;
    lifecycle.stored.state = crate::plan::as_if_applied(&planned.state);
    let observed = lifecycle.request_read().await?;
    let ended = plugin.shutdown().await?;
    let leaks = |text: &str| text.contains("planted");
    let bytes = |bytes: &[u8]| leaks(&String::from_utf8_lossy(bytes));
    assert!(!leaks(&format!("{planned:?}{applied:?}{observed:?}")));
    assert!(![&applied.private, &observed.private].iter().any(|private| bytes(private)));
    for state in [planned.response.planned_state, applied.new_state, observed.new_state] {
        assert!(!bytes(&state.map_or_default(|state| state.msgpack)));
    }
    assert!(ended.log.len() > 3, "each call is logged: {:#?}", ended.log);
    for line in &ended.log {
        assert!(!leaks(line), "{line}");
        let json: serde_json::Value =
            serde_json::from_str(line).map_err(|error| format!("{line}: {error}"))?;
        for name in ["@level", "@message", "@timestamp", "@module"] {
            assert!(json[name].is_string(), "{name} is text in {line}");
        }
    }
    Ok(())
}

#[tokio::test]
async fn logs_nothing_by_default() -> Outcome {
    let plugin = start(Trust::Mutual)?.plugin().await?;
    configure(&plugin, []).await?;
    let (mut lifecycle, config) = ca(&plugin).await?;
    lifecycle.plan(&config).await?;
    assert_eq!(plugin.shutdown().await?.log, Vec::<String>::new());
    Ok(())
}
