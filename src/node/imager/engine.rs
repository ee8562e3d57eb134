//! Finds and runs the host's container engine.
//!
//! Docker and Podman accept the same arguments. Their output differs, and is interpreted only here.

use std::{env, fmt, path::PathBuf, time::Duration};

use tokio::time::Instant;

use super::{
    event::Events,
    process::{self, Call, Finished},
    request::BuildSpec,
    workspace::Workspace,
};
use crate::{
    disk_space,
    failure::Failed,
    files::root::Root,
    proto::{ProbeEngineResponse, failure::Kind},
    state::uninstall::BUILDS,
    system::command::{self, PATH},
};

/// In order of preference. Podman comes first because it needs no daemon.
const NAMES: [&str; 2] = ["podman", "docker"];

/// The timeout for queries. An engine responds slowly while a pull locks its store.
const QUERY_TIMEOUT: Duration = Duration::from_mins(1);

/// Exists if `SELinux` is enabled.
const SELINUX: &str = "/sys/fs/selinux/enforce";

/// Variables that configure an engine's registry credentials, daemon and proxy. They are passed
/// through unchanged.
const KEPT_VARIABLES: [&str; 12] = [
    "CONTAINER_HOST",
    "CONTAINERS_CONF",
    "DOCKER_CERT_PATH",
    "DOCKER_CONFIG",
    "DOCKER_HOST",
    "DOCKER_TLS_VERIFY",
    "HTTPS_PROXY",
    "HTTP_PROXY",
    "NO_PROXY",
    "REGISTRY_AUTH_FILE",
    "https_proxy",
    "no_proxy",
];

/// The actual implementation. Podman is often installed as `docker`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Implementation {
    Podman,
    Docker,
}

/// A working container engine.
#[derive(Clone, Debug)]
pub(super) struct Engine {
    /// The name of its binary.
    pub(super) name: &'static str,
    pub(super) version: String,
    pub(super) program: PathBuf,
    has_selinux: bool,
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.name, self.version)
    }
}

/// The outcome of a container run, according to the engine's exit status.
enum Exit {
    Success,
    /// The engine could not start the container (docker-run(1), "Exit Status").
    Engine,
    /// The image's entry point could not be executed.
    EntryPoint,
    Killed(i32),
    Failed(i32),
}

impl Exit {
    fn of(status: std::process::ExitStatus) -> Self {
        use std::os::unix::process::ExitStatusExt;
        match (status.signal(), status.code()) {
            (Some(signal), _) => Self::Killed(signal),
            (None, Some(0)) => Self::Success,
            (None, Some(125)) => Self::Engine,
            (None, Some(126 | 127)) => Self::EntryPoint,
            // Both engines report a signal in the container as 128 plus its number.
            (None, Some(code @ 129..=192)) => Self::Killed(code - 128),
            (None, code) => Self::Failed(code.unwrap_or(-1)),
        }
    }
}

/// Reports the engine that builds would use. Must be called from a blocking thread.
pub(crate) fn probe(root: &Root, requested: &str) -> Result<ProbeEngineResponse, Failed> {
    let engine = find(root, requested)?;
    Ok(ProbeEngineResponse {
        engine: engine.name.to_owned(),
        version: engine.version,
        path: engine.program.display().to_string(),
        free_bytes: disk_space::free_bytes(&root.at(BUILDS)),
    })
}

/// Finds the named engine, or the first usable one if `requested` is empty.
pub(super) fn find(root: &Root, requested: &str) -> Result<Engine, Failed> {
    if requested.is_empty() {
        let mut reasons = Vec::new();
        for name in NAMES {
            match Engine::detect(root, name) {
                Ok(engine) => return Ok(engine),
                Err(failed) => reasons.push(failed),
            }
        }
        return Err(most_useful_error(reasons));
    }
    match NAMES.into_iter().find(|name| *name == requested) {
        Some(name) => Engine::detect(root, name),
        None => {
            Err(Failed::invalid(requested, format!("{requested:?} is neither podman nor docker")))
        }
    }
}

/// Picks the most useful error: that of an engine that is installed but broken.
fn most_useful_error(mut reasons: Vec<Failed>) -> Failed {
    let installed = reasons.iter().position(|failed| !failed.0.output.is_empty());
    match installed {
        Some(at) => reasons.swap_remove(at),
        None => Failed::new(
            Kind::EngineUnavailable,
            NAMES.join(", "),
            "neither podman nor docker is installed",
        )
        .hint(
            "Install podman (`apt-get install podman` or `dnf install podman`), or choose another \
             build host.",
        ),
    }
}

impl Engine {
    fn detect(root: &Root, name: &'static str) -> Result<Self, Failed> {
        let Some(program) = locate(root, name) else {
            return Err(Failed::new(
                Kind::EngineUnavailable,
                name,
                format!("{name} is not installed"),
            )
            .hint(format!("Install {name}, or choose the engine that is installed.")));
        };
        let mut engine =
            Self { name, version: String::new(), program, has_selinux: root.at(SELINUX).is_file() };
        let version_text =
            engine.query(&["--version"]).map_err(|failed| engine.unusable(&failed))?;
        let implementation = if version_text.to_lowercase().contains("podman") {
            Implementation::Podman
        } else {
            Implementation::Docker
        };
        let words: &[&str] = match implementation {
            // This opens the store, as a run would.
            Implementation::Podman => &["info", "--format", "{{.Version.Version}}"],
            // This contacts the daemon.
            Implementation::Docker => &["version", "--format", "{{.Server.Version}}"],
        };
        let version = engine.query(words).map_err(|failed| engine.unusable(&failed))?;
        version.trim().clone_into(&mut engine.version);
        Ok(engine)
    }

    /// Explains why an installed engine is unusable, with a hint.
    fn unusable(&self, failed: &Failed) -> Failed {
        let name = self.name;
        let output = failed.0.output.join("\n");
        let lower = output.to_lowercase();
        let is = |words: &[&str]| words.iter().any(|word| lower.contains(word));
        let (why, hint) = if is(&["permission denied", "operation not permitted"]) {
            (
                "denied access to this user",
                "Give the SSH user passwordless sudo, or log in as root.".to_owned(),
            )
        } else if is(&[
            "cannot connect to the docker daemon",
            "daemon running",
            "connection refused",
        ]) {
            (
                "is installed, but its daemon is not running",
                format!("Start it on the build host: `systemctl enable --now {name}`."),
            )
        } else if failed.0.kind() == Kind::Deadline {
            ("is not responding", format!("Check why `{name} info` hangs on the build host."))
        } else {
            (
                "is installed, but does not work",
                format!("Check the output of `{name} info` on the build host."),
            )
        };
        let mut reason = Failed::new(
            Kind::EngineUnavailable,
            self.program.display().to_string(),
            format!("{name} {why}"),
        )
        .hint(hint)
        .output(&output);
        if reason.0.output.is_empty() {
            reason = reason.output(&failed.0.message);
        }
        reason
    }

    fn query(&self, words: &[&str]) -> Result<String, Failed> {
        let program = self.program.display().to_string();
        let environment = environment();
        let environment: Vec<_> =
            environment.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        command::run_with(&program, words, &environment, QUERY_TIMEOUT)
    }

    pub(super) fn has_image(&self, image: &str) -> Result<bool, Failed> {
        self.has(["image", "inspect", "--format", "{{.Id}}", image])
    }

    /// Runs an `inspect` command, and returns whether the object in its last argument exists.
    fn has(&self, words: [&str; 5]) -> Result<bool, Failed> {
        match self.query(&words) {
            Ok(_) => Ok(true),
            Err(failed) if is_not_found(&failed, words[4]) => Ok(false),
            Err(failed) => Err(failed),
        }
    }

    /// Pulls an image with the engine's own registry credentials.
    pub(super) fn pull(
        &self,
        image: &str,
        deadline: Instant,
        events: &Events,
    ) -> Result<(), Failed> {
        let words = ["pull".to_owned(), image.to_owned()];
        let ran = self.run(&words, &[], true, deadline, events)?;
        let failed =
            |kind, message: String| Err(Failed::new(kind, image, message).output(&ran.text()));
        let Some(status) = ran.status else {
            return failed(Kind::Deadline, format!("pulling {image} timed out"));
        };
        match Exit::of(status) {
            Exit::Success => Ok(()),
            Exit::Killed(signal) => {
                failed(Kind::Killed, format!("pulling {image} was killed by signal {signal}"))
            }
            _ if is_out_of_space(&ran) => failed(
                Kind::DiskFull,
                format!("{} ran out of disk space while pulling {image}", self.name),
            )
            .map_err(|failed| {
                failed.hint("Free up space on the file system of the engine's image store.")
            }),
            _ => failed(Kind::PullFailed, format!("{} cannot pull {image}", self.name)).map_err(
                |failed| {
                    failed.hint(format!(
                        "Check the image reference, that the build host can reach the registry, \
                         and that it is logged in (`{} login`).",
                        self.name
                    ))
                },
            ),
        }
    }

    /// Runs the builder until it exits.
    pub(super) fn build(
        &self,
        spec: &BuildSpec,
        workspace: &Workspace,
        deadline: Instant,
        events: &Events,
    ) -> Result<(), Failed> {
        let arguments = self.build_arguments(spec, workspace);
        let ran = self.run(&arguments, &spec.input, false, deadline, events)?;
        let image = &spec.image;
        let failed = |kind, message: String| Failed::new(kind, image, message).output(&ran.text());
        let Some(status) = ran.status else {
            let minutes = spec.limit.as_secs().div_ceil(60);
            return Err(failed(
                Kind::Deadline,
                format!("the build with {image} timed out after {minutes} minutes"),
            )
            .hint(
                "The last lines of output show what it was doing. Use `timeouts` to allow more \
                 time.",
            ));
        };
        Err(match Exit::of(status) {
            Exit::Success => return Ok(()),
            Exit::Killed(signal) => failed(
                Kind::Killed,
                format!("the build with {image} was killed by signal {signal}"),
            )
            .hint(
                "Signal 9 often comes from the OOM killer; check `dmesg` on the build host. Apply \
                 again to rebuild.",
            ),
            _ if is_out_of_space(&ran) => {
                failed(Kind::DiskFull, format!("the build with {image} ran out of disk space"))
                    .hint(format!(
                        "Free up space on the file systems of {BUILDS} and of {}.",
                        self.name
                    ))
            }
            _ if mentions(&ran, "error setting selinux xattr") => failed(
                Kind::BuildFailed,
                format!("{image} cannot unpack an image whose files have SELinux labels"),
            )
            .hint(
                "Only the imager of Talos 1.12 sets these labels, which an unprivileged container \
                 may not do. Rebuild the extension without security.selinux attributes, or use \
                 Talos 1.13 or later.",
            ),
            Exit::Engine => failed(
                Kind::CommandFailed,
                format!("{self} could not start a container from {image}"),
            )
            .hint(format!(
                "Check whether `{} run --rm {image} --help` works on the build host.",
                self.name
            )),
            Exit::EntryPoint => failed(
                Kind::BuildFailed,
                format!("the entry point of {image} cannot be executed on this host"),
            )
            .hint("Check that the image is an imager for the build host's architecture."),
            Exit::Failed(code) => failed(
                Kind::BuildFailed,
                format!("the build with {image} exited with status {code}"),
            ),
        })
    }

    /// The arguments for a container that can access only /out and the layouts.
    fn build_arguments(&self, spec: &BuildSpec, workspace: &Workspace) -> Vec<String> {
        let mut words = vec![
            "run".to_owned(),
            "--rm".to_owned(),
            "--name".to_owned(),
            workspace.container.clone(),
            // The image was pulled separately, to distinguish pull failures from build failures.
            "--pull=never".to_owned(),
        ];
        if !spec.input.is_empty() {
            words.push("--interactive".to_owned());
        }
        if self.has_selinux {
            // Avoid relabeling unmanaged directories such as the layouts.
            words.push("--security-opt=label=disable".to_owned());
        }
        let mut mount = |value: String| words.extend(["-v".to_owned(), value]);
        mount(format!("{}:/out", workspace.directory.display()));
        for layout in &spec.layouts {
            let path = layout.path.display();
            let name = &layout.name;
            mount(format!("{path}:/layouts/{name}:ro"));
        }
        if spec.privileged {
            mount("/dev:/dev".to_owned());
            words.push("--privileged".to_owned());
        }
        words.push(spec.image.clone());
        words.extend(spec.arguments.iter().cloned());
        words
    }

    /// Kills and removes a container, if it exists.
    pub(super) fn remove_container(&self, name: &str) -> Result<(), Failed> {
        let exists = || self.has(["container", "inspect", "--format", "{{.Id}}", name]);
        if !exists()? {
            return Ok(());
        }
        // Kill it first, because `rm` waits for a graceful stop (10 s in Podman). The kill fails if
        // the container has already exited.
        let _ = self.query(&["kill", name]);
        let removed = self.query(&["rm", "--force", name]);
        match exists() {
            Ok(false) => Ok(()),
            _ => Err(removed.err().unwrap_or_else(|| {
                Failed::new(
                    Kind::CommandFailed,
                    name,
                    format!("{self} could not remove the container {name}"),
                )
            })),
        }
    }

    fn run(
        &self,
        arguments: &[String],
        input: &[u8],
        captures_stdout: bool,
        deadline: Instant,
        events: &Events,
    ) -> Result<Finished, Failed> {
        let mut environment = environment();
        environment.push(("PATH".to_owned(), PATH.to_owned()));
        environment.push(("LC_ALL".to_owned(), "C".to_owned()));
        let call = Call {
            program: &self.program,
            arguments,
            environment: &environment,
            input,
            captures_stdout,
            deadline,
            events,
        };
        process::run(&call).map_err(|error| Failed::io("running", &self.program, &error))
    }
}

fn locate(root: &Root, name: &str) -> Option<PathBuf> {
    PATH.split(':')
        .map(|directory| root.at(&format!("{directory}/{name}")))
        .find(|path| path.is_file())
}

fn environment() -> Vec<(String, String)> {
    let kept =
        KEPT_VARIABLES.iter().filter_map(|name| Some(((*name).to_owned(), env::var(name).ok()?)));
    // Root's registry credentials are in /root, whatever HOME sudo has set.
    std::iter::once(("HOME".to_owned(), "/root".to_owned())).chain(kept).collect()
}

/// Whether the error says that `name`, rather than something else, does not exist.
fn is_not_found(failed: &Failed, name: &str) -> bool {
    let name = name.to_lowercase();
    failed.0.kind() == Kind::CommandFailed
        && failed.0.output.iter().any(|line| {
            let line = line.to_lowercase();
            line.contains(&name)
                && ["no such", "not known", "not found"].iter().any(|words| line.contains(words))
        })
}

fn is_out_of_space(ran: &Finished) -> bool {
    mentions(ran, "no space left on device")
}

/// Whether the last lines of output contain `words`, which are in lowercase.
fn mentions(ran: &Finished, words: &str) -> bool {
    ran.last.iter().any(|line| line.to_lowercase().contains(words))
}
