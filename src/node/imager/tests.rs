//! Tests of successful, failed and interrupted builds.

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
    assert!(!status.details().is_empty(), "the status has no failure details: {status}");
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

async fn build_ok(host: &TestHost, request: BuildImageRequest) -> Vec<u8> {
    let service = Service::new(host.root().clone());
    let file = build(&service, request).await.1.expect("built");
    assert_clean(host);
    file
}

#[track_caller]
fn assert_clean(host: &TestHost) {
    assert!(!host.exists("/engine/container"), "a container was left");
    let left = fs::read_dir(host.root().at(BUILDS)).map_or(0, Iterator::count);
    assert_eq!(left, 0, "files were left");
}

async fn build_err(host: &TestHost, request: BuildImageRequest, kind: Kind) -> Failure {
    let service = Service::new(host.root().clone());
    let failure = build(&service, request).await.1.expect_err("a failure");
    assert_eq!(failure.kind(), kind, "{failure:?}");
    assert_clean(host);
    failure
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_reports_progress_streams_its_file_and_cleans_up() {
    let host = host();
    // Record the directory modes while the builder runs.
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
    assert!(out.starts_with(&builds) && out.ends_with(image), "only /out is mounted: {run}");
    assert_eq!(host.read("/engine/modes"), "777\n700\n");
    assert!(!host.exists("/var/lib/etcd-node"), "the helper uninstalled itself");

    // Build again, with the image cached and a journal entry that keeps the helper installed.
    let entry = JournalEntry {
        owner: "etcd_cluster/k8s".to_owned(),
        id: "1".to_owned(),
        ..JournalEntry::default()
    };
    journal::write(host.root(), entry).expect("an unfinished creation");
    assert_eq!(build_ok(&host, request()).await, b"hello");
    assert_eq!(calls(&host), ["pull", "run", "run"]);
    let log = host.read("/var/lib/etcd-node/log.jsonl");
    assert!(log.contains("built nocloud-amd64.iso, 5 bytes"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn mounts_and_privileges_are_opt_in() {
    let host = host();
    host.write("/srv/base/oci-layout", "{}");
    host.write("/sys/fs/selinux/enforce", "1");
    builder(&host, "cat >\"$OUT/nocloud-amd64.iso\"\n");
    let layout = OciLayout { name: "base".to_owned(), path: "/srv/base".to_owned() };
    let all = BuildImageRequest {
        layouts: vec![layout],
        privileged: true,
        standard_input: b"arch: amd64\n".to_vec(),
        arguments: vec!["-".to_owned()],
        ..request()
    };
    assert_eq!(build_ok(&host, all).await, b"arch: amd64\n");
    let run = host.read("/engine/calls");
    let run = run.lines().last().expect("a run");
    let base = host.root().at("/srv/base");
    let rest = format!(
        ":/out -v {}:/layouts/base:ro -v /dev:/dev --privileged ghcr.io/siderolabs/imager:v1.11.5 \
         -",
        base.display()
    );
    assert!(run.contains("--pull=never --interactive --security-opt=label=disable -v "), "{run}");
    assert!(run.ends_with(&rest), "{run}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_failure_is_classified_and_cleaned_up() {
    let host = host();
    host.write("/engine/no-pull", "Error: initializing source: unauthorized\n");
    let failure = build_err(&host, request(), Kind::PullFailed).await;
    assert_eq!(failure.output, ["Error: initializing source: unauthorized"]);
    assert!(failure.hint.contains("podman login"), "{failure:?}");
    host.write("/engine/no-pull", "Error: writing blob: no space left on device\n");
    build_err(&host, request(), Kind::DiskFull).await;
    fs::remove_file(host.root().at("/engine/no-pull")).expect("a file");

    builder(&host, "echo one >&2\necho 'Error: no such extension' >&2\n(exit 1)\n");
    let failure = build_err(&host, request(), Kind::BuildFailed).await;
    assert_eq!(failure.output, ["one", "Error: no such extension"]);
    assert!(failure.message.contains("status 1"), "{failure:?}");
    builder(&host, "echo 'write /out/x: no space left on device' >&2\n(exit 1)\n");
    build_err(&host, request(), Kind::DiskFull).await;
    builder(&host, "echo 'Error: error setting selinux xattr for x' >&2\n(exit 1)\n");
    let failure = build_err(&host, request(), Kind::BuildFailed).await;
    assert!(failure.hint.contains("Talos 1.13"), "{failure:?}");
    builder(&host, "(exit 127)\n");
    build_err(&host, request(), Kind::BuildFailed).await;
    builder(&host, "(exit 125)\n");
    build_err(&host, request(), Kind::CommandFailed).await;

    builder(&host, ": >\"$OUT/metal-amd64.iso\"\n: >\"$OUT/cmdline\"\n");
    let failure = build_err(&host, request(), Kind::OutputMissing).await;
    assert!(failure.message.contains("it produced cmdline, metal-amd64.iso"), "{failure:?}");
    builder(&host, "ln -s /etc/passwd \"$OUT/nocloud-amd64.iso\"\n");
    build_err(&host, request(), Kind::OutputMissing).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn distinguishes_a_killed_container_from_a_failed_one() {
    let host = host();
    // First the container is killed, then the engine's own process.
    for text in ["(exit 137)\n", "kill -9 $$\n"] {
        builder(&host, text);
        let failure = build_err(&host, request(), Kind::Killed).await;
        assert!(failure.message.contains("signal 9"), "{failure:?}");
    }
    builder(&host, GOOD);
    build_ok(&host, request()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_times_out() {
    let host = host();
    gated(&host, GOOD);
    let short = BuildImageRequest { timeout_ms: 300, ..request() };
    let failure = build_err(&host, short, Kind::Deadline).await;
    assert_eq!(failure.output, ["ready"]);
    assert!(calls(&host).contains(&"rm".to_owned()));
}

/// Reads events until the builder prints `ready`.
async fn until_ready(stream: &mut super::Stream) {
    while let Some(event) = stream.next().await {
        let event = event.expect("no failure").event;
        if event == Some(Event::Line("ready".to_owned())) {
            return;
        }
    }
    panic!("the builder never started");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_is_cancelled_when_the_caller_disconnects() {
    let host = host();
    gated(&host, GOOD);
    let service = Service::new(host.root().clone());
    let stream = service.build_image(by("ops", request())).await;
    let mut stream = stream.expect("a stream").into_inner();
    until_ready(&mut stream).await;
    let in_flight = service.in_flight();
    drop(stream);
    in_flight.idle().await;
    assert_eq!(calls(&host), ["pull", "run", "kill", "rm"]);
    assert_clean(&host);
}

#[tokio::test(flavor = "multi_thread")]
async fn cleans_up_orphaned_builds_but_not_running_ones() {
    let host = host();
    let gate = gated(&host, GOOD);
    let service = Service::new(host.root().clone());
    let stream = service.build_image(by("ops", request())).await;
    let mut stream = stream.expect("a stream").into_inner();
    until_ready(&mut stream).await;
    let running = host.read("/engine/container");
    // Simulate a partial file and a container that is still running.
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
    tokio::task::spawn_blocking(|| open(gate)).await.expect("no panic");
    let mut chunks = Vec::new();
    while let Some(event) = stream.next().await {
        if let Some(Event::Chunk(chunk)) = event.expect("no failure").event {
            chunks.extend_from_slice(&chunk);
        }
    }
    assert_eq!(chunks, b"hello");
}

fn unusable(host: &TestHost, requested: &str) -> Failed {
    let failed = engine::probe(host.root(), requested).expect_err("no engine");
    assert_eq!(failed.0.kind(), Kind::EngineUnavailable, "{failed}");
    assert_ne!(failed.0.hint, "");
    failed
}

#[tokio::test(flavor = "multi_thread")]
async fn finds_an_engine_or_reports_why_not() {
    let task = tokio::task::spawn_blocking(|| {
        let host = TestHost::new();
        let failed = unusable(&host, "");
        assert_eq!(failed.to_string(), "neither podman nor docker is installed");
        let invalid = engine::probe(host.root(), "lxc").expect_err("no such engine");
        assert_eq!(invalid.0.kind(), Kind::InvalidRequest);

        install_as(&host, "docker");
        // Podman installed as `docker`, as the podman-docker package does.
        let found = engine::probe(host.root(), "").expect("docker is there");
        assert_eq!((found.engine.as_str(), found.version.as_str()), ("docker", "5.4.2"));
        assert!(found.path.ends_with("/usr/local/bin/docker") && found.free_bytes > 0);
        assert_eq!(unusable(&host, "podman").to_string(), "podman is not installed");

        host.write("/engine/version", "Docker version 28.5.2, build 1234567\n");
        for (output, text) in [
            (
                "Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the \
                 docker daemon running?",
                "its daemon is not running",
            ),
            (
                "permission denied while trying to connect to the Docker daemon socket",
                "denied access",
            ),
            ("Error: default OCI runtime not found", "does not work"),
        ] {
            host.write("/engine/broken", output);
            for requested in ["", "docker"] {
                let failed = unusable(&host, requested);
                assert!(failed.to_string().contains(text), "{failed}");
                assert_eq!(failed.0.output, [output]);
            }
        }
        // A build fails with the same error.
        host
    });
    let host = task.await.expect("no panic");
    build_err(&host, request(), Kind::EngineUnavailable).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn redacts_secrets_in_builder_output() {
    let host = host();
    let text = "echo 'talos.config=https://ops:hunter2@c.example/' >&2\necho 'token: hunter2' \
                >&2\n(exit 1)\n";
    builder(&host, text);
    let service = Service::new(host.root().clone());
    let (events, result) = build(&service, request()).await;
    let text = format!("{events:?} {result:?}");
    assert!(text.contains("c.example") && !text.contains("hunter2"), "{text}");
}
