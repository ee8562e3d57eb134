//! `cargo lab`: the entry point for the demo, tests, benchmarks and manual experiments.

#![expect(
    clippy::print_stderr,
    reason = "a command line tool says on its standard error what failed"
)]

mod arguments;
mod status;
mod summary;
mod testing;

use std::error::Error;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::ExitCode;

use clap::{Parser, ValueEnum as _};

use arguments::{Action, Arguments, ReleaseStep, Up};
use lab::peers::program::Program;
use lab::peers::provider::{self, Cli, Provider};
use lab::{
    Home, Host, Lab, Spec, bench, containers::lab as labs, demo, peers::archive, peers::upstream,
    prerequisite, progress, release, rootless, runner::preflight,
};

/// Prints a line, and tolerates a reader that has closed the pipe.
macro_rules! say {
    ($($words:tt)*) => {
        let _ = std::io::Write::write_fmt(
            &mut std::io::stdout(),
            format_args!("{}\n", format_args!($($words)*)),
        );
    };
}

pub(crate) use say;

type Outcome = Result<ExitCode, Box<dyn Error>>;

fn main() -> ExitCode {
    progress::start();
    match run(Arguments::parse().action) {
        Ok(code) => code,
        Err(error) => {
            eprintln!("error: {error}");
            let mut cause = error.source();
            while let Some(error) = cause {
                eprintln!("  because: {error}");
                cause = error.source();
            }
            ExitCode::FAILURE
        }
    }
}

fn run(action: Action) -> Outcome {
    let home = Home::open()?;
    if matches!(action, Action::Bench { .. }) {
        rootless::require_root("a benchmark")?;
    }
    if action.needs_hosts() || matches!(action, Action::Test(_)) {
        rootless::enter(&home);
    }
    if action.needs_hosts() {
        preflight::require_hosts(&home)?;
    }
    match action {
        Action::Demo { destroy } => {
            let result = if destroy { demo::destroy(&home) } else { demo::create(&home) };
            progress::show(&format!("\nThe full log is in {}", home.demo_log().display()));
            done(result)
        }
        Action::Bench { runs, quick, parts } => {
            let mut all = bench::Part::value_variants().to_vec();
            all.retain(|part| *part != bench::Part::Sizes);
            let parts = if parts.is_empty() { &all } else { &parts };
            say!("{}", bench::run(&home, runs.into(), parts, quick)?.markdown(quick));
            Ok(ExitCode::SUCCESS)
        }
        Action::Provider => {
            let provider = Provider::ensure(&home)?;
            say!("{}", serde_json::to_string_pretty(&provider)?);
            Ok(ExitCode::SUCCESS)
        }
        Action::Install => {
            let provider = lab::install::command_line_tool(&home)?;
            Err(std::process::Command::new(provider).arg("install").exec().into())
        }
        Action::Release { step } => release_step(&home, step),
        Action::Test(options) => testing::test(&home, &options),
        Action::Soak(options) => testing::soak(&home, &options),
        Action::Tofu { arguments } => cli(&home, Cli::Tofu, &arguments),
        Action::Terraform { arguments } => cli(&home, Cli::Terraform, &arguments),
        Action::Terragrunt { arguments } => cli(&home, Cli::Terragrunt, &arguments),
        Action::Up(options) => up(&home, &options),
        Action::Down { lab, all } => down(&home, &lab, all),
        Action::Programs { names } => programs(&home, &names),
        Action::Status { lab, json } => {
            status::print(&home, lab.as_deref(), json)?;
            Ok(ExitCode::SUCCESS)
        }
        Action::Ssh { target, command } => {
            let lab = Lab::open(&home, &target.lab)?;
            let mut ssh = lab.host(&target.host)?.ssh();
            // The shell is interactive.
            ssh.stdin(std::process::Stdio::inherit());
            Err(ssh.args(command).exec().into())
        }
        Action::Root { target, command } => on(&home, &target, |host| {
            let argv: Vec<&str> = command.iter().map(String::as_str).collect();
            let output = host.root(&argv)?;
            std::io::stdout().write_all(&output.stdout)?;
            std::io::stderr().write_all(&output.stderr)?;
            let code = output.status.code().and_then(|code| u8::try_from(code).ok());
            Ok(code.map_or(ExitCode::FAILURE, ExitCode::from))
        }),
        Action::PowerOff { target } => on(&home, &target, |host| done(host.kill())),
        Action::Boot { target } => on(&home, &target, |host| done(host.boot())),
        Action::Reboot { target } => on(&home, &target, |host| done(host.reboot())),
        Action::Cut { target } => on(&home, &target, |host| done(host.cut_network())),
        Action::Join { target } => on(&home, &target, |host| done(host.join_network())),
        Action::Fill { target, free } => on(&home, &target, |host| done(host.fill_disk(free))),
        Action::Free { target } => on(&home, &target, |host| done(host.free_disk())),
    }
}

fn release_step(home: &Home, step: Option<ReleaseStep>) -> Outcome {
    let path = match step {
        None => release::pack_native(home)?,
        Some(ReleaseStep::Prepare { version }) => return done(release::prepare(&version)),
        Some(ReleaseStep::Helper { arch }) => release::build_helper(home, arch)?,
        Some(ReleaseStep::Provider { arch }) => release::build_provider(home, arch)?,
        Some(ReleaseStep::Pack { sign, .. }) => release::pack_parts(home, sign.as_deref())?,
    };
    say!("{}", path.display());
    Ok(ExitCode::SUCCESS)
}

fn on(home: &Home, target: &arguments::LabHost, act: impl FnOnce(&Host) -> Outcome) -> Outcome {
    act(Lab::open(home, &target.lab)?.host(&target.host)?)
}

fn done<E: Error + 'static>(result: Result<(), E>) -> Outcome {
    result?;
    Ok(ExitCode::SUCCESS)
}

fn up(home: &Home, options: &Up) -> Outcome {
    prerequisite::for_hosts(home)?;
    let hosts = options.specs();
    let lab = Lab::up(home, &Spec { name: options.lab.clone(), hosts, is_ephemeral: false })?;
    status::print(home, Some(lab.name()), options.json)?;
    if !options.json {
        let name = lab.name();
        say!("\nLog in:        cargo lab ssh --lab {name} 1");
        say!("SSH settings:  cargo lab status --lab {name} --json");
        say!("Mirror:        {}", home.archives().display());
        if let Some(path) = archive::sha256sums(home) {
            say!("sha256sums:    {}", path.display());
        }
        say!("Remove:        cargo lab down --lab {name}");
    }
    Ok(ExitCode::SUCCESS)
}

fn down(home: &Home, lab: &str, all: bool) -> Outcome {
    labs::sweep(home)?;
    let labs = if all { Lab::all(home)? } else { vec![Lab::open(home, lab)?] };
    for lab in labs {
        let name = lab.name().to_owned();
        lab.down()?;
        progress::log(&format!("lab {name} is removed"));
    }
    Ok(ExitCode::SUCCESS)
}

/// Replaces this process with the CLI, in the current directory.
fn cli(home: &Home, cli: Cli, arguments: &[String]) -> Outcome {
    // `init` may download, and reaches no host.
    let is_init = arguments.iter().any(|argument| argument == "init");
    if !is_init && labs::any_persists(home)? {
        rootless::enter(home);
        if let Some(reason) = rootless::refusal() {
            return Err(reason.into());
        }
    }
    let provider = demo::Source::choose(home).provider(home)?;
    let directory = std::env::current_dir()?;
    let changed = arguments.iter().find_map(|argument| argument.strip_prefix("-chdir="));
    let module = changed.map_or_else(|| directory.clone(), |inner| directory.join(inner));
    // Terragrunt runs `init` automatically for any command.
    if cli == Cli::Terragrunt || (is_init && upstream::is_used(&module)?) {
        upstream::ensure(home)?;
    }
    if is_init && cli == Cli::Terragrunt {
        provider::forget_locks_below(&directory)?;
    } else if is_init {
        provider::forget_lock(&module)?;
    }
    let mut command = if cli == Cli::Terragrunt {
        provider.command(home, cli, &directory)?
    } else {
        provider.command_of(home, &cli.interactive_binary(home)?, &directory)
    };
    command.args(arguments).stdin(std::process::Stdio::inherit());
    rootless::enter_network()?;
    Err(command.exec().into())
}

/// Builds the named binaries, or all of them and their archives, and prints their paths.
fn programs(home: &Home, names: &[String]) -> Outcome {
    let mut chosen = Vec::new();
    for name in names {
        chosen.extend(Program::named(name)?);
    }
    if names.is_empty() {
        chosen = Program::all()?;
    }
    for program in chosen {
        say!("{}", program.ensure(home)?.display());
    }
    if names.is_empty() {
        say!("{}", archive::ensure_all(home)?.display());
    }
    Ok(ExitCode::SUCCESS)
}
