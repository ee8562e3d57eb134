//! Builds that go well, fail in every way, and are cut off.

use std::{fs, os::unix::process::ExitStatusExt};

use prost::Message;
use tokio_stream::StreamExt;
use tonic::{Request, Status};

use super::{
    engine,
    fake_engine::{GOOD, builder, calls, gated, install, install_as, open},
};
use crate::{
    failure::Failed,
    proto::{
        BuildImageRequest, Failure, JournalEntry, OciLayout,
        build_image_event::{Event, Phase},
        failure::Kind,
        node_server::Node,
    },
    server::Service,
    state::journal,
    test_host::TestHost,
};

const BUILDS: &str = "/var/lib/etcd-node/builds";

fn request() -> BuildImageRequest {
    BuildImageRequest {
        image: "ghcr.io/siderolabs/imager:v1.11.5".to_owned(),
        arguments: ["iso", "--platform", "nocloud"].map(str::to_owned).to_vec(),
        output: "nocloud-amd64.iso".to_owned(),
        ..BuildImageRequest::default()
    }
}

fn host() -> TestHost {
    let host = TestHost::new();
    install(&host);
    host
}

fn by<T>(operator: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let operator = operator.parse().expect("plain text");
    request.metadata_mut().insert("x-operator", operator);
    request
}

fn failure(status: &Status) -> Failure {
    assert!(
        !status.details().is_empty(),
        "not the helper's own: {status}"
    );
    Failure::decode(status.details()).expect("a failure")
}

/// All events of a build, and the file or the failure.
async fn build(
    service: &Service,
    request: BuildImageRequest,
) -> (Vec<Event>, Result<Vec<u8>, Failure>) {
    let stream = service.build_image(by("ops", request)).await;
    let mut stream = stream.expect("a stream").into_inner();
    let (mut events, mut file) = (Vec::new(), Vec::new());
    while let Some(next) = stream.next().await {
        match next.map(|event| event.event.expect("an event")) {
            Ok(Event::Chunk(chunk)) => file.extend_from_slice(&chunk),
            Ok(event) => events.push(event),
            Err(status) => return (events, Err(failure(&status))),
        }
    }
    (events, Ok(file))
}

async fn good(host: &TestHost, request: BuildImageRequest) -> Vec<u8> {
    let service = Service::new(host.root().clone());
    let file = build(&service, request).await.1.expect("built");
    is_clean(host);
    file
}

#[track_caller]
fn is_clean(host: &TestHost) {
    assert!(!host.exists("/engine/container"), "a container was left");
    let left = fs::read_dir(host.root().at(BUILDS)).map_or(0, Iterator::count);
    assert_eq!(left, 0, "files were left");
}

async fn bad(host: &TestHost, request: BuildImageRequest, kind: Kind) -> Failure {
    let service = Service::new(host.root().clone());
    let failure = build(&service, request).await.1.expect_err("a failure");
    assert_eq!(failure.kind(), kind, "{failure:?}");
    is_clean(host);
    failure
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_tells_how_it_goes_sends_its_file_and_leaves_nothing() {
    let host = host();
    // What the builder sees of the host while it runs.
    let modes = "stat -c %a \"$OUT\" \"${OUT%/*}\" >\"$store/modes\"\n";
    builder(&host, &format!("{modes}{GOOD}"));
    let service = Service::new(host.root().clone());
    let (events, file) = build(&service, request()).await;
    assert_eq!(file.expect("built"), b"hello");
    assert_eq!(
        events,
        [
            Event::Phase(Phase::Pulling.into()),
            Event::Line("aaaaaaaaaaaa: Pulling fs layer".to_owned()),
            Event::Line("bbbbbbbbbbbb: Pulling fs layer".to_owned()),
            Event::Percent(50),
            Event::Line("aaaaaaaaaaaa: Pull complete".to_owned()),
            Event::Percent(100),
            Event::Line("bbbbbbbbbbbb: Pull complete".to_owned()),
            Event::Phase(Phase::Building.into()),
            Event::Line("profile ready: iso --platform nocloud".to_owned()),
            Event::SizeBytes(5),
        ]
    );
    let run = host.read("/engine/calls");
    let run = run.lines().last().expect("a run");
    let (_, out) = run.split_once(" --pull=never -v ").expect("a mount");
    let builds = host.root().at(BUILDS).display().to_string();
    let image = ":/out ghcr.io/siderolabs/imager:v1.11.5 iso --platform nocloud";
    assert!(
        out.starts_with(&builds) && out.ends_with(image),
        "only /out is mounted: {run}"
    );
    assert_eq!(host.read("/engine/modes"), "777\n700\n");
    assert!(
        !host.exists("/var/lib/etcd-node"),
        "nothing else is ours here"
    );

    // The builder's image is there now; so is something of ours.
    let entry = JournalEntry {
        owner: "etcd_cluster/k8s".to_owned(),
        id: "1".to_owned(),
        ..JournalEntry::default()
    };
    journal::write(host.root(), entry).expect("an unfinished creation");
    assert_eq!(good(&host, request()).await, b"hello");
    assert_eq!(calls(&host), ["pull", "run", "run"]);
    let log = host.read("/var/lib/etcd-node/log.jsonl");
    assert!(log.contains("built nocloud-amd64.iso, 5 bytes"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn more_than_a_run_is_given_only_when_asked_for() {
    let host = host();
    host.write("/srv/base/oci-layout", "{}");
    host.write("/sys/fs/selinux/enforce", "1");
    builder(&host, "cat >\"$OUT/nocloud-amd64.iso\"\n");
    let layout = OciLayout {
        name: "base".to_owned(),
        path: "/srv/base".to_owned(),
    };
    let all = BuildImageRequest {
        layouts: vec![layout],
        privileged: true,
        standard_input: b"arch: amd64\n".to_vec(),
        arguments: vec!["-".to_owned()],
        ..request()
    };
    assert_eq!(good(&host, all).await, b"arch: amd64\n");
    let run = host.read("/engine/calls");
    let run = run.lines().last().expect("a run");
    let base = host.root().at("/srv/base");
    let rest = format!(
        ":/out -v {}:/layouts/base:ro -v /dev:/dev --privileged ghcr.io/siderolabs/imager:v1.11.5 -",
        base.display()
    );
    assert!(
        run.contains("--pull=never --interactive --security-opt=label=disable -v "),
        "{run}"
    );
    assert!(run.ends_with(&rest), "{run}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_failure_says_what_failed_and_leaves_nothing() {
    let host = host();
    host.write(
        "/engine/no-pull",
        "Error: initializing source: unauthorized\n",
    );
    let failure = bad(&host, request(), Kind::PullFailed).await;
    assert_eq!(failure.output, ["Error: initializing source: unauthorized"]);
    assert!(failure.hint.contains("podman login"), "{failure:?}");
    host.write(
        "/engine/no-pull",
        "Error: writing blob: no space left on device\n",
    );
    bad(&host, request(), Kind::DiskFull).await;
    fs::remove_file(host.root().at("/engine/no-pull")).expect("a file");

    builder(
        &host,
        "echo one >&2\necho 'Error: no such extension' >&2\n(exit 1)\n",
    );
    let failure = bad(&host, request(), Kind::BuildFailed).await;
    assert_eq!(failure.output, ["one", "Error: no such extension"]);
    assert!(failure.message.contains("status 1"), "{failure:?}");
    builder(
        &host,
        "echo 'write /out/x: no space left on device' >&2\n(exit 1)\n",
    );
    bad(&host, request(), Kind::DiskFull).await;
    builder(&host, "(exit 127)\n");
    bad(&host, request(), Kind::BuildFailed).await;
    builder(&host, "(exit 125)\n");
    bad(&host, request(), Kind::ProgramFailed).await;

    builder(&host, ": >\"$OUT/metal-amd64.iso\"\n: >\"$OUT/cmdline\"\n");
    let failure = bad(&host, request(), Kind::OutputMissing).await;
    assert!(
        failure.message.contains("it made cmdline, metal-amd64.iso"),
        "{failure:?}"
    );
    builder(&host, "ln -s /etc/passwd \"$OUT/nocloud-amd64.iso\"\n");
    bad(&host, request(), Kind::OutputMissing).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_that_is_killed_is_told_apart_from_one_that_fails() {
    let host = host();
    // What an engine reports of its container, and what happens to the engine's own process.
    for text in ["(exit 137)\n", "kill -9 $$\n"] {
        builder(&host, text);
        let failure = bad(&host, request(), Kind::Killed).await;
        assert!(failure.message.contains("signal 9"), "{failure:?}");
    }
    builder(&host, GOOD);
    good(&host, request()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_without_end_is_ended() {
    let host = host();
    gated(&host, GOOD);
    let short = BuildImageRequest {
        timeout_ms: 300,
        ..request()
    };
    let failure = bad(&host, short, Kind::Deadline).await;
    assert_eq!(failure.output, ["ready"]);
    assert!(calls(&host).contains(&"rm".to_owned()));
}

/// Reads events until the builder says that it is ready.
async fn until_ready(stream: &mut super::Stream) {
    while let Some(event) = stream.next().await {
        let event = event.expect("no failure").event;
        if event == Some(Event::Line("ready".to_owned())) {
            return;
        }
    }
    panic!("the builder never began");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_ends_with_its_caller() {
    let host = host();
    gated(&host, GOOD);
    let service = Service::new(host.root().clone());
    let stream = service.build_image(by("ops", request())).await;
    let mut stream = stream.expect("a stream").into_inner();
    until_ready(&mut stream).await;
    let busy = service.busy();
    drop(stream);
    busy.idle().await;
    assert_eq!(calls(&host), ["pull", "run", "kill", "rm"]);
    is_clean(&host);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_dead_helper_left_is_cleared_and_what_runs_is_not() {
    let host = host();
    let gate = gated(&host, GOOD);
    let service = Service::new(host.root().clone());
    let stream = service.build_image(by("ops", request())).await;
    let mut stream = stream.expect("a stream").into_inner();
    until_ready(&mut stream).await;
    let running = host.read("/engine/container");
    // Half a file, and a container that still runs.
    let left = format!("{BUILDS}/0123456789abcdef/nocloud-amd64.iso");
    host.write(&left, "hel");
    let mut orphan = tokio::process::Command::new("cat")
        .stdin(std::process::Stdio::piped())
        .spawn()
        .expect("a process");
    let number = orphan.id().expect("it runs").to_string();
    host.write("/engine/container", &number);

    builder(&host, GOOD);
    let second = Service::new(host.root().clone());
    let file = build(&second, request()).await.1.expect("built");
    assert_eq!(file, b"hello");
    assert_eq!(calls(&host), ["pull", "run", "kill", "rm", "run"]);
    assert_eq!(orphan.wait().await.expect("it ended").signal(), Some(9));
    assert!(!host.exists(&left));

    host.write("/engine/container", &running);
    tokio::task::spawn_blocking(|| open(gate))
        .await
        .expect("no panic");
    let mut pieces = Vec::new();
    while let Some(event) = stream.next().await {
        if let Some(Event::Chunk(chunk)) = event.expect("no failure").event {
            pieces.extend_from_slice(&chunk);
        }
    }
    assert_eq!(pieces, b"hello");
}

fn unusable(host: &TestHost, wanted: &str) -> Failed {
    let failed = engine::probe(host.root(), wanted).expect_err("no engine");
    assert_eq!(failed.0.kind(), Kind::EngineUnavailable, "{failed}");
    assert!(!failed.0.hint.is_empty());
    failed
}

#[tokio::test(flavor = "multi_thread")]
async fn an_engine_is_found_or_the_reason_is_told() {
    let task = tokio::task::spawn_blocking(|| {
        let host = TestHost::new();
        let failed = unusable(&host, "");
        assert_eq!(failed.to_string(), "neither podman nor docker is installed");
        let invalid = engine::probe(host.root(), "lxc").expect_err("no such engine");
        assert_eq!(invalid.0.kind(), Kind::InvalidRequest);

        install_as(&host, "docker");
        // podman under docker's name, as the package podman-docker has it.
        let found = engine::probe(host.root(), "").expect("docker is there");
        assert_eq!(
            (found.engine.as_str(), found.version.as_str()),
            ("docker", "5.4.2")
        );
        assert!(found.path.ends_with("/usr/local/bin/docker") && found.free_bytes > 0);
        assert_eq!(
            unusable(&host, "podman").to_string(),
            "podman is not installed"
        );

        host.write("/engine/version", "Docker version 28.5.2, build 1234567\n");
        for (said, told) in [
            (
                "Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?",
                "its daemon does not run",
            ),
            (
                "permission denied while trying to connect to the Docker daemon socket",
                "may not be used",
            ),
            ("Error: default OCI runtime not found", "does not work"),
        ] {
            host.write("/engine/broken", said);
            for wanted in ["", "docker"] {
                let failed = unusable(&host, wanted);
                assert!(failed.to_string().contains(told), "{failed}");
                assert_eq!(failed.0.output, [said]);
            }
        }
        // A build says the same.
        host
    });
    let host = task.await.expect("no panic");
    bad(&host, request(), Kind::EngineUnavailable).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_that_a_builder_prints_are_not_told() {
    let host = host();
    let text = "echo 'talos.config=https://ops:hunter2@c.example/' >&2\necho 'token: hunter2' >&2\n(exit 1)\n";
    builder(&host, text);
    let service = Service::new(host.root().clone());
    let (events, result) = build(&service, request()).await;
    let told = format!("{events:?} {result:?}");
    assert!(
        told.contains("c.example") && !told.contains("hunter2"),
        "{told}"
    );
}
