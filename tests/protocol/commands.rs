//! The CLI commands of the provider binary.

use std::{fs, os::unix::fs::MetadataExt, path::Path};

use tests::{Outcome, client::Failure};
use tokio::process::Command;

use crate::{clis::clis, provider::program};

/// Runs a binary with only `HOME` set. Returns its exit code, standard output and standard error.
async fn run(
    program: &Path,
    arguments: &[&str],
    home: &Path,
) -> Result<(Option<i32>, [String; 2]), Failure> {
    let mut command = Command::new(program);
    command.args(arguments).current_dir(home).env_clear().envs([lab::command::NO_AWS_METADATA]);
    let output = command.env("HOME", home).output().await?;
    let text =
        [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    Ok((output.status.code(), text))
}

#[tokio::test]
async fn install_makes_the_provider_available_to_every_cli() -> Outcome {
    for cli in clis()? {
        let home = tempfile::tempdir()?;
        let (code, [printed, errors]) = run(&program()?, &["install"], home.path()).await?;
        assert_eq!(code, Some(0), "{errors}");
        // The printed snippet must be a valid configuration.
        let start = printed.find("terraform {").ok_or("a block to copy")?;
        fs::write(home.path().join("main.tf"), &printed[start..])?;
        let init = run(&cli, &["init"], home.path()).await?;
        assert_eq!(init.0, Some(0), "{init:?}");
        let schema = run(&cli, &["providers", "schema", "-json"], home.path()).await?;
        assert!(schema.1[0].contains("etcd_cluster"), "{schema:?}");
    }
    Ok(())
}

#[tokio::test]
async fn install_fills_a_mirror_and_prints_its_configuration() -> Outcome {
    for cli in clis()? {
        let home = tempfile::tempdir()?;
        let arguments = ["install", "--directory", "a \"mirror\""];
        let (code, [printed, errors]) = run(&program()?, &arguments, home.path()).await?;
        assert_eq!(code, Some(0), "{errors}");
        assert!(!home.path().join(".terraform.d").exists());
        for (first_line, file) in
            [("terraform {", "main.tf"), ("provider_installation {", ".terraformrc")]
        {
            let block = printed.split("\n\n").find(|block| block.starts_with(first_line));
            fs::write(home.path().join(file), block.ok_or("a block to copy")?)?;
        }
        let init = run(&cli, &["init"], home.path()).await?;
        assert_eq!(init.0, Some(0), "{init:?}");
    }
    Ok(())
}

#[tokio::test]
async fn install_warns_when_the_cli_configuration_hides_the_plugin_directory() -> Outcome {
    let home = tempfile::tempdir()?;
    let direct = "provider_installation {\n  direct {}\n}\n";
    fs::write(home.path().join(".tofurc"), direct)?;
    let (_, [printed, _]) = run(&program()?, &["install"], home.path()).await?;
    assert!(printed.contains(".tofurc") && printed.contains("filesystem_mirror"), "{printed}");
    Ok(())
}

#[tokio::test]
async fn suggests_a_command_for_a_misspelled_one() -> Outcome {
    let home = tempfile::tempdir()?;
    let (code, [_, printed]) = run(&program()?, &["instal"], home.path()).await?;
    assert_eq!(code, Some(64), "{printed}");
    assert!(printed.contains("'install'"), "{printed}");
    Ok(())
}

/// Scripts depend on these spellings and exit codes, which are those of 0.2.1.
#[tokio::test]
async fn released_spellings_keep_their_exit_codes() -> Outcome {
    let home = tempfile::tempdir()?;
    let state = r#"{"version": 4, "resources": []}"#;
    fs::write(home.path().join("empty"), state)?;
    for (line, exit_code, expected) in [
        ("", 1, "doctor"),
        ("help", 0, "doctor"),
        ("-help", 0, "doctor"),
        ("version", 0, "terraform-provider-etcd 0."),
        ("-version", 0, "terraform-provider-etcd 0."),
        ("status --unknown -h", 0, "--known-hosts"),
        ("status -state empty -json", 3, "\"seen_at\""),
        ("status -state=empty,,empty --html --json --json", 3, "\"seen_at\""),
        ("status --state empty --user a --user -b --html", 3, "<html"),
        ("status --state", 64, "--state"),
        ("status --json=1", 64, "--json"),
        ("status --unknown", 64, "--unknown"),
        ("status --state empty --timeout 0", 3, "--timeout"),
        ("doctor", 3, "CLUSTER"),
        ("doctor a b", 3, "CLUSTER"),
        ("discover", 3, "HOST"),
        ("mirror", 1, "DIRECTORY"),
        ("completion", 1, "completion"),
        ("completion csh", 1, "fish"),
        ("install surplus", 64, "surplus"),
    ] {
        let arguments: Vec<&str> = line.split_whitespace().collect();
        let (code, printed) = run(&program()?, &arguments, home.path()).await?;
        assert_eq!(code, Some(exit_code), "{line}: {printed:?}");
        assert!(printed.concat().contains(expected), "{line}: {printed:?}");
    }
    Ok(())
}

#[tokio::test]
async fn an_argument_that_is_not_text_is_refused() -> Outcome {
    let home = tempfile::tempdir()?;
    let line = format!("{} history $'/odd/\\xff'", program()?.display());
    let (code, [_, errors]) = run(Path::new("/bin/bash"), &["-c", &line], home.path()).await?;
    assert_eq!(code, Some(64), "{errors}");
    assert!(errors.contains("is not UTF-8"), "{errors}");
    Ok(())
}

#[tokio::test]
async fn completion_scripts_complete_commands_flags_and_clusters() -> Outcome {
    let home = tempfile::tempdir()?;
    for shell in ["bash", "zsh", "fish"] {
        let (code, [script, errors]) =
            run(&program()?, &["completion", shell], home.path()).await?;
        assert_eq!(code, Some(0), "{errors}");
        assert!(script.contains("terraform-provider-etcd"), "{script}");
        fs::write(home.path().join(shell), script)?;
    }
    let resource: serde_json::Value =
        include_str!("../fixtures/state/etcd_cluster-0.7.0.json").parse()?;
    let resource = serde_json::json!({
        "mode": "managed", "type": "etcd_cluster", "name": "demo", "instances": [resource]
    });
    let state = serde_json::json!({ "version": 4, "resources": [resource] });
    fs::write(home.path().join("terraform.tfstate"), state.to_string())?;
    std::os::unix::fs::symlink(program()?, home.path().join("terraform-provider-etcd"))?;
    let complete = |words: &str| {
        format!(
            "PATH=$PWD:$PATH; source ./bash; COMP_WORDS=({words}); \
             COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)); \
             function=$(complete -p terraform-provider-etcd | grep -o '_clap[^ ]*'); \
             $function terraform-provider-etcd ${{COMP_WORDS[-1]}} ${{COMP_WORDS[-2]}}; echo \
             ${{COMPREPLY[@]}}"
        )
    };
    for (words, completed) in [
        ("terraform-provider-etcd stat", "status"),
        ("terraform-provider-etcd status --js", "--json"),
        ("terraform-provider-etcd usage de", "demo"),
    ] {
        let printed = run(Path::new("/bin/bash"), &["-c", &complete(words)], home.path()).await?;
        assert_eq!(printed.1[0].trim(), completed, "{printed:?}");
    }
    Ok(())
}

#[tokio::test]
async fn mirror_writes_a_directory_that_works_as_a_download_mirror() -> Outcome {
    let home = tempfile::tempdir()?;
    let lab = lab::Home::open()?;
    let mut source = lab::peers::archive::ensure_defaults(&lab)?;
    for name in ["one", "two"] {
        let output = Command::new(program()?)
            .args(["mirror", name])
            .current_dir(home.path())
            .env("ETCD_DOWNLOAD_MIRROR", &source)
            .envs(
                lab::peers::archive::sha256sums(&lab)
                    .map(|path| ("ETCD_DOWNLOAD_SHA256SUMS", path)),
            )
            .output()
            .await?;
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{output:?}");
        for file in ["etcd-v3.7.", "step-ca_linux_", "step_linux_"] {
            assert!(printed.contains(file), "{printed}");
        }
        source = home.path().join(name);
    }
    // A mirror can be refreshed from itself, and its files are world-readable.
    let output = Command::new(program()?)
        .args(["mirror", "two"])
        .current_dir(home.path())
        .env("ETCD_DOWNLOAD_MIRROR", &source)
        .envs(lab::peers::archive::sha256sums(&lab).map(|path| ("ETCD_DOWNLOAD_SHA256SUMS", path)))
        .output()
        .await?;
    assert!(output.status.success(), "{output:?}");
    for entry in fs::read_dir(source.join("etcd"))? {
        for file in fs::read_dir(entry?.path())? {
            let about = file?.metadata()?;
            assert!(about.len() > 0, "a file was truncated");
            assert_eq!(about.mode() & 0o777, 0o644);
        }
    }
    for (words, exit, expected) in [
        (["three", "new"], 1, "new is not an etcd version"),
        (["3.6", "3.5"], 1, "specify the mirror directory"),
        (["three", "--all"], 64, "unexpected argument '--all'"),
        (["three", "--help"], 0, "<DIRECTORY> [VERSION]..."),
    ] {
        let words = [&["mirror"], &words[..]].concat();
        let (code, printed) = run(&program()?, &words, home.path()).await?;
        assert_eq!(code, Some(exit), "{printed:?}");
        assert!(printed.concat().contains(expected), "{printed:?}");
        assert!(!home.path().join("three").exists());
    }
    Ok(())
}

#[tokio::test]
async fn mirror_lists_the_archives_of_all_architectures_in_one_checksum_file() -> Outcome {
    // The SHA-256 of an empty file.
    const EMPTY: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    let home = tempfile::tempdir()?;
    let mut pins = Vec::new();
    for architecture in ["amd64", "arm64"] {
        for (folder, prefix) in [
            ("etcd/v3.5.37", "etcd-v3.5.37-linux-"),
            ("step-ca/v0.31.0", "step-ca_linux_0.31.0_"),
            ("step/v0.31.1", "step_linux_0.31.1_"),
        ] {
            let (folder, name) =
                (home.path().join(folder), format!("{prefix}{architecture}.tar.gz"));
            fs::create_dir_all(&folder)?;
            fs::write(folder.join(&name), "")?;
            pins.push(format!("{EMPTY}  {name}\n"));
        }
    }
    fs::write(home.path().join("pins"), pins.concat())?;
    let (amd64, arm64) = (pins[0].as_str(), pins[3].as_str());
    for (options, expected) in [
        (&[][..], vec![amd64]),
        (&["--arch", "arm64"][..], vec![amd64, arm64]),
        (&["--arch", "amd64,arm64"][..], vec![amd64, arm64]),
    ] {
        let output = Command::new(program()?)
            .args(["mirror", "out", "3.5.37"])
            .args(options)
            .current_dir(home.path())
            .env("ETCD_DOWNLOAD_MIRROR", home.path())
            .env("ETCD_DOWNLOAD_SHA256SUMS", "pins")
            .output()
            .await?;
        assert!(output.status.success(), "{output:?}");
        let checksums = fs::read_to_string(home.path().join("out/etcd/v3.5.37/SHA256SUMS"))?;
        assert_eq!(checksums, expected.concat(), "{options:?}");
    }
    let step = "out/step/v0.31.1/step_linux_0.31.1_arm64.tar.gz";
    assert!(home.path().join(step).is_file());
    Ok(())
}

#[tokio::test]
async fn status_reads_a_state_that_powershell_redirected() -> Outcome {
    let home = tempfile::tempdir()?;
    let state = "{\"version\": 4, \"resources\": []}\r\n";
    let path = home.path().join("terraform.tfstate");
    fs::write(&path, state)?;
    let plain = run(&program()?, &["status"], home.path()).await?;
    let marked = format!("\u{feff}{state}");
    let utf16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(&path, utf16)?;
    assert_eq!(run(&program()?, &["status"], home.path()).await?, plain);
    Ok(())
}

#[tokio::test]
async fn commands_name_an_ssh_config_that_they_cannot_read() -> Outcome {
    let home = tempfile::tempdir()?;
    fs::write(home.path().join("terraform.tfstate"), r#"{"version": 4, "resources": []}"#)?;
    std::os::unix::fs::symlink("loop", home.path().join("loop"))?;
    let include = format!("Include /absent {}/loop\n", home.path().display());
    fs::write(home.path().join("config"), include)?;
    // OpenSSH evaluates the file for each host, before any connection.
    for (arguments, named, cause) in [
        (&["status", "--ssh-config", "misspelt"][..], "misspelt", "os error"),
        (&["discover", "127.0.0.1", "--ssh-config", "config"], "/loop", "symbolic links"),
    ] {
        let (_, [_, errors]) = run(&program()?, arguments, home.path()).await?;
        assert!(errors.contains(named) && errors.contains(cause), "{errors}");
    }
    Ok(())
}

#[tokio::test]
async fn mirror_reads_checksums_as_editors_save_them_and_names_a_bad_file() -> Outcome {
    let home = tempfile::tempdir()?;
    let line = format!("\u{feff}{}  etcd.tar.gz\r\n", "0".repeat(64));
    fs::write(home.path().join("pins"), line + "no checksum\r\n")?;
    let output = Command::new(program()?)
        .args(["mirror", "out"])
        .current_dir(home.path())
        .env("ETCD_DOWNLOAD_MIRROR", home.path())
        .env("ETCD_DOWNLOAD_SHA256SUMS", "pins")
        .output()
        .await?;
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.contains("pins") && errors.contains("\"no checksum\""), "{errors}");
    Ok(())
}
