//! Builds images with the real podman, streams them, and checks the cleanup.

use lab::Release;
use tonic::{Status, Streaming};

use crate::{
    builder::{GATE, IMAGE, SIZE, containers, hold, up},
    harness::{Harness, Node, failure, refused, until},
    proto::{
        BuildImageEvent, BuildImageRequest, Failure, OciLayout, ProbeEngineRequest,
        build_image_event::{Event, Phase},
        failure::Kind,
    },
};

const PROFILE: &[u8] = br#"{"baseProfileName":"iso","platform":"nocloud","arch":"amd64",
    "input":{"systemExtensions":[{"ociPath":"/layouts/gate"}]}}"#;

/// The limit on the helper's peak resident size while it streams a build.
const MEMORY_KIB: u64 = 64 << 10;

fn request() -> BuildImageRequest {
    BuildImageRequest {
        image: IMAGE.to_owned(),
        arguments: ["iso", "--platform", "nocloud"].map(str::to_owned).to_vec(),
        output: "nocloud-amd64.iso".to_owned(),
        ..BuildImageRequest::default()
    }
}

/// A build that waits at the gate.
fn gated() -> BuildImageRequest {
    let layout = OciLayout { name: "gate".to_owned(), path: GATE.to_owned() };
    BuildImageRequest { layouts: vec![layout], ..request() }
}

/// Starts a gated build, and waits until it reaches the gate.
async fn half_way(node: &mut Node) -> Streaming<BuildImageEvent> {
    let stream = node.build_image(gated()).await;
    let mut stream = stream.expect("a stream").into_inner();
    while let Some(event) = stream.message().await.expect("no failure") {
        if event.event == Some(Event::Percent(50)) {
            return stream;
        }
    }
    panic!("the build never reached the gate");
}

/// Reads a build to its end. Returns its events and the size of its file.
async fn end(mut stream: Streaming<BuildImageEvent>) -> Result<(Vec<Event>, u64), Status> {
    let (mut events, mut bytes) = (Vec::new(), 0);
    while let Some(event) = stream.message().await? {
        match event.event.expect("an event") {
            Event::Chunk(chunk) => bytes += chunk.len() as u64,
            event => events.push(event),
        }
    }
    Ok((events, bytes))
}

#[expect(clippy::result_large_err, reason = "the tests inspect the failure")]
async fn build(node: &mut Node, request: BuildImageRequest) -> Result<(Vec<Event>, u64), Failure> {
    let stream = node.build_image(request).await.expect("a stream");
    let ended = end(stream.into_inner()).await;
    ended.map_err(|status| failure(&status))
}

fn assert_clean(harness: &Harness) {
    assert!(containers(harness).is_empty(), "a container was left");
    harness.root(&["test", "!", "-e", "/var/lib/etcd-node"]);
}

async fn fails(harness: &mut Harness, request: BuildImageRequest, kind: Kind) -> Failure {
    let failed = build(&mut harness.node, request).await.expect_err("a failure");
    assert_eq!(failed.kind(), kind, "{failed:?}");
    assert_clean(harness);
    failed
}

/// Each podman release words the error for a missing image or container differently.
async fn assert_missing_image_fails(harness: &mut Harness) {
    let absent =
        BuildImageRequest { image: "registry.internal/stand-in/imager:v9".to_owned(), ..request() };
    let failed = fails(harness, absent, Kind::PullFailed).await;
    assert!(failed.output.join(" ").contains("registry.internal"), "{failed:?}");
}

#[tokio::test]
async fn builds_and_streams_an_image() {
    let mut harness = up("imaging", Release::Bullseye).await;
    assert_missing_image_fails(&mut harness).await;
    let probed = harness.node.probe_engine(ProbeEngineRequest::default()).await;
    let probed = probed.expect("podman is there").into_inner();
    assert_eq!((probed.engine.as_str(), probed.path.as_str()), ("podman", "/usr/bin/podman"));
    let output = harness.root(&["podman", "--version"]);
    assert_eq!(output, format!("podman version {}", probed.version));

    let (events, bytes) = build(&mut harness.node, request()).await.expect("built");
    assert_eq!(bytes, SIZE);
    assert_eq!(events.first(), Some(&Event::Phase(Phase::Building.into())));
    assert_eq!(events.last(), Some(&Event::SizeBytes(SIZE)));
    let line = |text: &str| Event::Line(text.to_owned());
    assert!(events.contains(&line("platform: nocloud")), "{events:?}");
    let mounts = events.iter().find_map(|event| match event {
        Event::Line(text) => text.strip_prefix("mounts: "),
        _ => None,
    });
    let mounts: Vec<&str> = mounts.expect("it says its mounts").split(' ').collect();
    assert!(mounts.contains(&"/out"), "{mounts:?}");
    assert!(!mounts.iter().any(|path| path.contains("docker") || path.starts_with("/layouts")));
    assert_clean(&harness);
    let status = harness.root(&["sh", "-c", "cat /proc/$(pidof etcd-node)/status"]);
    let peak = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))
        .and_then(|rest| rest.trim().strip_suffix(" kB"))
        .and_then(|number| number.parse::<u64>().ok())
        .expect("the status has VmHWM");
    assert!(peak < MEMORY_KIB, "{peak} KiB");
    harness.down();
}

mod soak {
    use super::*;

    #[tokio::test]
    async fn reports_engine_and_builder_failures() {
        let mut harness = up("refusing", Release::Trixie).await;
        let arguments = |words: &[&str]| BuildImageRequest {
            arguments: words.iter().map(|word| (*word).to_owned()).collect(),
            ..request()
        };
        let failed = fails(
            &mut harness,
            arguments(&["iso", "--system-extension-image", "ghcr.io/absent/frr:v1"]),
            Kind::BuildFailed,
        )
        .await;
        // podman 5 first prints a warning about cgroup v1.
        assert_eq!(
            failed.output.last().map(String::as_str),
            Some("Error: error pulling ghcr.io/absent/frr:v1: no route to host")
        );
        let failed = fails(&mut harness, arguments(&["iso"]), Kind::OutputMissing).await;
        assert!(failed.message.ends_with("it produced metal-amd64.iso"), "{failed:?}");
        assert_missing_image_fails(&mut harness).await;

        // The same build, with a profile on standard input and a layout.
        let profile = BuildImageRequest {
            arguments: vec!["-".to_owned()],
            standard_input: PROFILE.to_vec(),
            ..gated()
        };
        let (_, bytes) = build(&mut harness.node, profile).await.expect("built");
        assert_eq!(bytes, SIZE);
        let missing = ProbeEngineRequest { engine: "docker".to_owned() };
        refused(Kind::EngineUnavailable, harness.node.probe_engine(missing).await);
        harness.down();
    }

    #[tokio::test]
    async fn an_interrupted_build_is_cleaned_up() {
        let mut harness = up("cutting", Release::Bookworm).await;
        assert_missing_image_fails(&mut harness).await;
        hold(&harness, true);

        // The connection drops.
        let stream = half_way(&mut harness.node).await;
        harness.reconnect().await;
        drop(stream);
        until("the build has ended", async || containers(&harness).is_empty().then_some(())).await;

        // The container is killed.
        let stream = half_way(&mut harness.node).await;
        harness.root(&["podman", "kill", "--all"]);
        let failed = failure(&end(stream).await.expect_err("killed"));
        assert_eq!(failed.kind(), Kind::Killed, "{failed:?}");
        assert_clean(&harness);

        // The helper is killed. Its container keeps running until the next build removes it.
        let stream = half_way(&mut harness.node).await;
        harness.root(&["sh", "-c", "kill -9 $(pidof etcd-node)"]);
        assert!(end(stream).await.is_err());
        harness.reconnect().await;
        let before = containers(&harness);
        assert_eq!(before.len(), 1);
        let stream = half_way(&mut harness.node).await;
        let after = containers(&harness);
        assert!(after.len() == 1 && after != before, "{before:?} {after:?}");

        // The host loses power.
        harness.power_cycle().await;
        drop(stream);
        hold(&harness, false);
        let (_, bytes) = build(&mut harness.node, gated()).await.expect("built");
        assert_eq!(bytes, SIZE);
        assert_clean(&harness);
        harness.down();
    }
}
