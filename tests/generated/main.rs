//! The committed code of `proto/` matches what the compiler generates.
//!
//! `UPDATE_EXPECT=1` regenerates it.

mod texts;

use std::path::{Path, PathBuf};

use tonic_prost_build::{Builder, configure};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("tests lies in the workspace").to_owned()
}

fn check(builder: Builder, protos: &[&str], files: &[(&str, &str)]) {
    let root = root();
    let directory = tempfile::tempdir().expect("a temporary directory");
    let protos: Vec<_> = protos.iter().map(|proto| root.join("proto").join(proto)).collect();
    let descriptors =
        protox::compile(protos, [root.join("proto")]).expect("the definitions are valid");
    builder
        .out_dir(directory.path())
        .type_attribute(".", "#[allow(clippy::all)]")
        .compile_fds(descriptors)
        .expect("a writable directory");
    for (package, committed) in files {
        let generated = std::fs::read_to_string(directory.path().join(format!("{package}.rs")))
            .expect("a generated file");
        compare(&generated, committed);
    }
}

fn compare(generated: &str, committed: &str) {
    let committed = root().join(committed);
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::create_dir_all(committed.parent().expect("a folder")).expect("a folder");
        std::fs::write(&committed, generated).expect("a writable file");
    } else {
        let text = std::fs::read_to_string(&committed).expect("a committed file");
        assert!(
            generated == text,
            "{} is stale: run this test with UPDATE_EXPECT=1 and commit it",
            committed.display()
        );
    }
}

#[test]
fn the_plugin_protocol_is_fresh() {
    check(
        configure(),
        &["tfplugin5.proto", "go-plugin/plugin.proto"],
        &[
            ("tfplugin5", "src/core/plugin/gen/tfplugin5.rs"),
            ("plugin", "src/core/plugin/gen/plugin.rs"),
        ],
    );
}

#[test]
fn the_helper_interface_is_fresh_on_both_ends() {
    let part = |builder, file| check(builder, &["node.proto"], &[("etcd_node.v1", file)]);
    let messages = configure()
        .build_server(false)
        .build_client(false)
        .bytes(".etcd_node.v1.InstallRequest")
        .bytes(".etcd_node.v1.StageSnapshotRequest")
        .bytes(".etcd_node.v1.ReadSnapshotResponse")
        .bytes(".etcd_node.v1.StageLayoutsRequest")
        .bytes(".etcd_node.v1.BuildImageEvent")
        .bytes(".etcd_node.v1.SealCaResponse")
        .bytes(".etcd_node.v1.PlaceCaRequest");
    part(messages, "src/core/messages/gen/node.rs");
    let messages = std::fs::read_to_string(root().join("src/core/messages/gen/node.rs"));
    let texts = texts::code(&messages.expect("the file above"));
    compare(&texts, "src/core/host/gen/texts.rs");
    let end = configure().extern_path(".etcd_node.v1", "::messages");
    let client = end.clone().build_server(false);
    part(client.codec_path("crate::codec::AnswerCodec"), "src/core/host/gen/node.rs");
    part(end.build_client(false), "src/node/gen/node.rs");
}
