//! Input at and beyond the limits of `docs/guides/limits.md`, in a provider whose memory and
//! processor time are capped.

use std::{
    fs::{self, File},
    path::Path,
};

use model::{Type, Value};
use rustix::fs::{CWD, FileType, Mode, mknodat};
use tests::{
    Outcome,
    client::{COOKIE, Failure, List, Plugin, Start, Trust, errors, write},
};
use tf_plugin::tfplugin5 as wire;

use crate::provider::{ca, closed_port, configure, program};

const MIB: u64 = 1 << 20;

/// The provider with 1 GiB of memory and 30 s of processor time, not started yet.
fn capped() -> Result<Start, Failure> {
    let start = Start::new(Path::new("prlimit"), Trust::Mutual)?;
    let home = start.temporary().to_owned();
    Ok(start
        .argument("--data=1073741824")
        .argument("--cpu=30")
        .argument(&program()?.to_string_lossy())
        .env("HOME", home)
        .without("SSH_AUTH_SOCK"))
}

/// Creates a sparse file, and returns its path.
fn zeros(directory: &Path, bytes: u64) -> Result<String, Failure> {
    let path = directory.join(bytes.to_string());
    File::create(&path)?.set_len(bytes)?;
    Ok(path.display().to_string())
}

/// An endless device and a file that is one byte too large, each with the end of its error.
fn too_large(directory: &Path, limit_mib: u64) -> Result<[(String, String); 2], Failure> {
    let size = limit_mib * MIB + 1;
    let exceeds = format!("exceeds the limit of {limit_mib} MiB");
    Ok([
        ("/dev/zero".to_owned(), format!("its size {exceeds}")),
        (zeros(directory, size)?, format!("its size of {size} bytes {exceeds}")),
    ])
}

/// Runs `status`, which finds no cluster in any of these tests, and returns what it printed.
async fn status(arguments: &[&str]) -> Result<String, Failure> {
    let start = capped()?.without(COOKIE.0).argument("status");
    let start = arguments.iter().fold(start, |start, argument| start.argument(argument));
    let output = start.output().await?;
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    Ok(String::from_utf8([output.stdout, output.stderr].concat())?)
}

#[tokio::test]
async fn a_state_that_is_too_large_or_never_written_is_refused() -> Outcome {
    let directory = tempfile::tempdir()?;
    let pipe = directory.path().join("pipe");
    mknodat(CWD, &pipe, FileType::Fifo, Mode::RWXU, 0)?;
    let never_written = (
        pipe.display().to_string(),
        "it is a pipe or device that no process opened for writing within 5 s".to_owned(),
    );
    let inputs = too_large(directory.path(), 256)?.into_iter();
    for (path, why) in inputs.chain([never_written]) {
        let printed = status(&["--state", &path]).await?;
        assert!(printed.contains(&format!("{path}: {why}")), "{printed}");
    }
    Ok(())
}

#[tokio::test]
async fn an_ssh_configuration_is_read_up_to_the_limit() -> Outcome {
    let directory = tempfile::tempdir()?;
    let state = directory.path().join("empty.tfstate");
    fs::write(&state, r#"{"version":4,"resources":[]}"#)?;
    let state = state.display().to_string();
    for (path, why) in too_large(directory.path(), 64)? {
        let printed = status(&["--state", &state, "--ssh-config", &path]).await?;
        assert!(printed.contains(&format!("{path} failed: {why}")), "{printed}");
    }
    for path in [zeros(directory.path(), 64 * MIB)?, "/dev/null".to_owned()] {
        let printed = status(&["--state", &state, "--ssh-config", &path]).await?;
        assert!(printed.contains("no cluster or CA was found"), "{printed}");
    }
    Ok(())
}

#[tokio::test]
async fn checksums_and_known_hosts_beyond_the_limit_are_refused() -> Outcome {
    let directory = tempfile::tempdir()?;
    for (path, why) in too_large(directory.path(), 64)? {
        let start = capped()?.env("ETCD_DOWNLOAD_SHA256SUMS", &path);
        let plugin = start.plugin().await?;
        let refused = configure(&plugin, []).await.err().ok_or("an error")?;
        let refused = refused.to_string();
        assert!(refused.contains(&format!("{path}: {why}")), "{refused}");
        plugin.shutdown().await?;

        let plugin = capped()?.plugin().await?;
        let known_hosts = ("known_hosts_file", Value::string(&path));
        configure(&plugin, [known_hosts, ("port", closed_port()?)]).await?;
        let config = Value::object([("hosts", Value::strings(["127.0.0.1"]))]);
        let list = List::new(&plugin, "etcd_cluster").await?;
        let events = list.events(&config).await?;
        let refused = errors(&events.first().ok_or("an event")?.diagnostic).concat();
        assert!(refused.contains(&format!("{path} failed: {why}")), "{refused}");
        plugin.shutdown().await?;
    }
    Ok(())
}

/// The errors of a CA whose only node has this many `server_sans`.
async fn validate_names(plugin: &Plugin, count: usize) -> Result<Vec<String>, Failure> {
    let (mut lifecycle, mut config) = ca(plugin).await?;
    let names = (0..count).map(|index| format!("n{index}.example"));
    let node = Value::object([
        ("host", Value::string("10.0.1.10")),
        ("server_sans", Value::strings(names)),
    ]);
    let ty = Type::object([("host", Type::String), ("server_sans", Type::list(Type::String))]);
    let nodes = (Type::map(ty), Value::object([("1", node)]));
    config.set("nodes", Value::Dynamic(Box::new(nodes)));
    Ok(errors(&lifecycle.validate(&config).await?))
}

#[tokio::test]
async fn a_nested_list_is_accepted_up_to_the_limit() -> Outcome {
    let plugin = capped()?.plugin().await?;
    assert_eq!(validate_names(&plugin, 10_000).await?, [""; 0]);
    let refused = validate_names(&plugin, 10_001).await?.concat();
    assert!(
        refused.starts_with(".nodes: Too many elements")
            && refused.contains("10001 elements, but the limit is 10000"),
        "{refused}"
    );
    plugin.shutdown().await?;
    Ok(())
}

/// The error of `schematic_id`; empty if it succeeds.
async fn schematic_error(plugin: &Plugin, yaml: &str) -> Result<String, Failure> {
    let request = wire::call_function::Request {
        name: "schematic_id".to_owned(),
        arguments: vec![write(&Value::string(yaml), &Type::String)],
    };
    let response = plugin.calls()?.call_function(request).await?.into_inner();
    Ok(response.error.map_or_default(|error| error.text))
}

#[tokio::test]
async fn a_schematic_is_accepted_up_to_the_limits() -> Outcome {
    // The keys have 28 bytes, so the scalars have 4 MiB with 63 aliases and a first argument of 36
    // bytes.
    let arguments = |first_bytes: usize, aliases: usize| {
        format!(
            "customization:\n  extraKernelArgs: [{}, &a {}{}]\n",
            "x".repeat(first_bytes),
            "x".repeat(65_535),
            ", *a".repeat(aliases)
        )
    };
    let plugin = capped()?.plugin().await?;
    assert_eq!(schematic_error(&plugin, &arguments(36, 63)).await?, "");
    for (yaml, why) in [
        (arguments(37, 63), "4194305 bytes after alias expansion, but the limit is 4194304"),
        (arguments(1, 19_000), "bytes after alias expansion, but the limit is 4194304"),
        ("#".repeat((4 << 20) + 1), "4194305 bytes, but the limit is 4194304"),
        ("- x\n".repeat(20_000), "20001 nodes, but the limit is 20000"),
        ("- ".repeat(100_000), "65 levels of nesting, but the limit is 64"),
    ] {
        let refused = schematic_error(&plugin, &yaml).await?;
        assert!(refused.contains(why), "{why}: {refused}");
    }
    plugin.shutdown().await?;
    Ok(())
}
