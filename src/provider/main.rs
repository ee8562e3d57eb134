//! The plugin that Terraform and OpenTofu start.

use std::process::ExitCode;

/// The provider's source address in the registry.
const ADDRESS: &str = "registry.opentofu.org/etcd-fleet/etcd";

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    let Some(words) = arguments.iter().map(|word| word.to_str()).collect::<Option<Vec<_>>>() else {
        return provider::command::refuse_encoding();
    };
    let serves = match words[..] {
        [] => tf_plugin::is_started_by_core(),
        [word] => matches!(word, "-debug" | "--debug"),
        _ => false,
    };
    if serves {
        tf_plugin::serve(provider::EtcdProvider::new(), ADDRESS)
    } else {
        provider::run_command(&words)
    }
}
