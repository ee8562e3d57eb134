//! Benchmarks a 1 GiB image from a real Image Factory to three storages of the mock Proxmox server,
//! all on this machine.

use std::fs;
use std::io::{self, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value as Json, json};

use super::place::Place;
use super::{Error, Figures, Goal, baseline, memory, timed};
use crate::command::{self, command};
use crate::home::{self, Home};
use crate::peers::program::Program;
use crate::peers::provider::Provider;
use crate::runner::workspace;

/// Size of the image, in bytes.
const SIZE: u64 = 1 << 30;
/// `/tmp` may be a tmpfs.
const LARGE_FILES: &str = "/var/tmp";
/// The ID of the empty schematic.
const ID: &str = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// For three copies of the image on a slow disk.
const COPIED_WITHIN: Duration = Duration::from_mins(5);

#[derive(Debug)]
pub(super) struct Servers {
    proxmox: PathBuf,
    factory: PathBuf,
}

impl Servers {
    /// Builds them, and the upstream binaries that they run.
    pub(super) fn ensure() -> Result<Self, Error> {
        for name in ["registry", "image-factory"] {
            for program in Program::named(name)? {
                // The factory finds them in the default home.
                program.ensure(&Home::open()?)?;
            }
        }
        Ok(Self {
            proxmox: workspace::binary("proxmox-server", None)?,
            factory: workspace::binary("factory-server", None)?,
        })
    }
}

/// A running server, which is killed on drop.
struct Server {
    child: Child,
    /// The factory exits when this closes, and stops its child processes.
    input: Option<ChildStdin>,
    ends_with_input: bool,
    output: serde_json::StreamDeserializer<
        'static,
        serde_json::de::IoRead<BufReader<ChildStdout>>,
        Json,
    >,
    binary: PathBuf,
    /// The connection details that it printed.
    about: Json,
}

impl Server {
    fn start(binary: &Path, arguments: &[&str], ends_with_input: bool) -> Result<Self, Error> {
        let failed = |source| Error::File { path: binary.to_owned(), source };
        let mut child = command(&[binary])
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .map_err(failed)?;
        let input = child.stdin.take();
        let output = child.stdout.take().expect("the server's output is piped");
        let output = serde_json::Deserializer::from_reader(BufReader::new(output)).into_iter();
        let mut server = Self {
            child,
            input,
            ends_with_input,
            output,
            binary: binary.to_owned(),
            about: Json::Null,
        };
        server.about = server.answer()?;
        Ok(server)
    }

    fn answer(&mut self) -> Result<Json, Error> {
        let ended = || io::Error::from(io::ErrorKind::UnexpectedEof);
        let printed = self.output.next().ok_or_else(ended);
        let printed = printed.and_then(|printed| printed.map_err(io::Error::from));
        printed.map_err(|source| Error::File { path: self.binary.clone(), source })
    }

    /// Its activity so far.
    fn ask(&mut self) -> Result<Json, Error> {
        let input = self.input.as_mut().expect("it is open as long as the server lives");
        input
            .write_all(b"\n")
            .map_err(|source| Error::File { path: self.binary.clone(), source })?;
        self.answer()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        drop(self.input.take());
        if !self.ends_with_input {
            // It may have exited already.
            let _ = self.child.kill();
        }
        let _ = self.child.wait();
    }
}

/// Measures in a directory that holds several copies of the image for a while.
pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    figures: &mut Figures,
) -> Result<(), Error> {
    let servers = Servers::ensure()?;
    let temporary = tempfile::tempdir_in(LARGE_FILES)
        .map_err(|source| Error::File { path: LARGE_FILES.into(), source })?;
    let directory = temporary.path();
    let storages = directory.join("storages").display().to_string();
    home::make_directory(Path::new(&storages))?;
    let mut proxmox = Server::start(&servers.proxmox, &["0", &storages], false)?;
    let mut factory = Server::start(&servers.factory, &[&SIZE.to_string()], true)?;
    let nothing = baseline::plan_of_nothing(home, provider, directory)?;
    let curl = by_curl(&proxmox.about, &factory.about, directory)?;
    let sent_before = sent(&proxmox.ask()?);

    let variables = variables(&proxmox.about, &factory.about);
    let place = |name| Place::new(home, provider, directory.join(name), "images.tf", &variables);
    let first = place("first")?;
    let (apply, peak) =
        memory::watched(&provider.binary, || first.apply("an image for three storages", &[]));
    let apply = apply?;
    let plan = first.plan("a plan of an image", &[])?;

    let before = builds(&factory.ask()?) + sent(&proxmox.ask()?);
    assert!(before > sent_before, "the apply has sent something");
    place("second")?.apply("the image of a second cluster", &[])?;
    let after = builds(&factory.ask()?) + sent(&proxmox.ask()?);

    let baseline = ("tofu plan of nothing", nothing);
    let what = "Plan without change of an image on 3 nodes";
    figures.seconds(what, Goal::None, plan, Some(baseline));
    let baseline = "curl and sha256sum: fetch it, send it to 3 nodes at once";
    let what = "An image of 1 GiB from the factory to 3 storages";
    figures.seconds(what, Goal::Ratio(1.25), apply, Some((baseline, curl)));
    figures.add(("Resident memory of that", "MiB", peak), Goal::Limit(64.0), None);
    let what = "Builds and uploads for a second cluster on that image";
    figures.add((what, "", f64::from(after - before)), Goal::Limit(0.0), None);
    Ok(())
}

fn sent(printed: &Json) -> u32 {
    printed["sent"].as_u64().and_then(|sent| u32::try_from(sent).ok()).unwrap_or_default()
}

fn builds(printed: &Json) -> u32 {
    let builds = printed["builds"].as_array().map_or(0, Vec::len);
    u32::try_from(builds).unwrap_or_default()
}

fn text<'a>(about: &'a Json, name: &str) -> &'a str {
    about[name].as_str().unwrap_or_default()
}

fn nodes(proxmox: &Json) -> Vec<&Json> {
    proxmox["nodes"].as_array().into_iter().flatten().collect()
}

/// The input variables of `images.tf`.
fn variables(proxmox: &Json, factory: &Json) -> Json {
    let nodes = nodes(proxmox);
    let endpoints =
        nodes.iter().map(|node| (text(node, "node").to_owned(), node["endpoint"].clone()));
    json!({
        "endpoint": nodes[0]["endpoint"],
        "node_endpoints": endpoints.collect::<serde_json::Map<_, _>>(),
        "fingerprints": nodes.iter().map(|node| &node["fingerprint"]).collect::<Vec<_>>(),
        "api_token": proxmox["api_token"],
        "factory": factory["url"],
    })
}

/// Times the manual procedure in seconds: download the image, compute its checksum, upload it to
/// all nodes in parallel, and wait for the tasks.
fn by_curl(proxmox: &Json, factory: &Json, directory: &Path) -> Result<f64, Error> {
    let what = "an image by curl";
    let failed = |source| Error::Measure { what, source };
    // The factory builds once, on the first request, which is not measured.
    let url = format!("{}/image/{ID}/v1.11.5/nocloud-amd64.iso", text(factory, "url"));
    let curl = |arguments: &[&str]| {
        let mut curl = command(&["curl", "-sSf", "-k", "--noproxy", "*"]);
        curl.args(arguments);
        command::output(&mut curl).map_err(failed)
    };
    let schematics = format!("{}/schematics", text(factory, "url"));
    curl(&["--data-binary", "customization: {}\n", &schematics])?;
    curl(&["-I", &url])?;
    let path = directory.join("baseline.iso").display().to_string();
    let login = format!("Authorization: PVEAPIToken={}", text(proxmox, "api_token"));
    let to_node = |node: &Json, checksum: &str| -> Result<(), Error> {
        let base = format!("{}/api2/json/nodes/{}", text(node, "endpoint"), text(node, "node"));
        let printed = curl(&[
            "-H",
            &login,
            "-F",
            "content=iso",
            "-F",
            "checksum-algorithm=sha256",
            "-F",
            &format!("checksum={checksum}"),
            "-F",
            &format!("filename=@{path};filename=baseline.iso"),
            &format!("{base}/storage/local/upload"),
        ])?;
        let printed: Json = serde_json::from_str(&printed).unwrap_or_default();
        let task = format!("{base}/tasks/{}/status", text(&printed, "data"));
        let end = Instant::now() + COPIED_WITHIN;
        while Instant::now() < end {
            let printed: Json =
                serde_json::from_str(&curl(&["-H", &login, &task])?).unwrap_or_default();
            if printed["data"]["status"] == "stopped" {
                return Ok(());
            }
            thread::sleep(POLL_INTERVAL);
        }
        Err(Error::TooLong { what, deadline: COPIED_WITHIN })
    };
    let seconds = timed(|| {
        curl(&["-o", &path, &url])?;
        let printed = command::output(command(&["sha256sum"]).arg(&path)).map_err(failed)?;
        let checksum = printed.split_whitespace().next().unwrap_or_default();
        thread::scope(|scope| {
            let sent: Vec<_> = nodes(proxmox)
                .into_iter()
                .map(|node| scope.spawn(|| to_node(node, checksum)))
                .collect();
            sent.into_iter().try_for_each(|sent| sent.join().expect("sending does not panic"))
        })
    })?;
    fs::remove_file(&path).map_err(|source| Error::File { path: path.into(), source })?;
    Ok(seconds)
}
