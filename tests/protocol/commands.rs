//! What the provider does for a person who runs it.

use std::{fs, os::unix::fs::MetadataExt, path::Path};

use tests::{Outcome, client::Failure};
use tokio::process::Command;

use crate::{clis::clis, provider::program};

/// Runs a program for somebody who has nothing but a home directory; gives its exit code and both streams.
async fn run(
    program: &Path,
    arguments: &[&str],
    home: &Path,
) -> Result<(Option<i32>, [String; 2]), Failure> {
    let mut command = Command::new(program);
    command
        .args(arguments)
        .current_dir(home)
        .env_clear()
        .envs([lab::command::NO_AWS_METADATA]);
    let output = command.env("HOME", home).output().await?;
    let text =
        [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    Ok((output.status.code(), text))
}

#[tokio::test]
async fn it_installs_itself_where_every_cli_looks() -> Outcome {
    for cli in clis()? {
        let home = tempfile::tempdir()?;
        let (code, [told, errors]) = run(&program()?, &["install"], home.path()).await?;
        assert_eq!(code, Some(0), "{errors}");
        // What it says to write is a configuration.
        let start = told.find("terraform {").ok_or("a block to copy")?;
        fs::write(home.path().join("main.tf"), &told[start..])?;
        let init = run(&cli, &["init"], home.path()).await?;
        assert_eq!(init.0, Some(0), "{init:?}");
        let schema = run(&cli, &["providers", "schema", "-json"], home.path()).await?;
        assert!(schema.1[0].contains("etcd_cluster"), "{schema:?}");
    }
    Ok(())
}

#[tokio::test]
async fn it_says_that_a_configuration_of_the_cli_hides_the_users_providers() -> Outcome {
    let home = tempfile::tempdir()?;
    let direct = "provider_installation {\n  direct {}\n}\n";
    fs::write(home.path().join(".tofurc"), direct)?;
    let (_, [told, _]) = run(&program()?, &["install"], home.path()).await?;
    assert!(
        told.contains(".tofurc") && told.contains("filesystem_mirror"),
        "{told}"
    );
    Ok(())
}

#[tokio::test]
async fn it_names_its_commands_to_whoever_asks_for_another() -> Outcome {
    let home = tempfile::tempdir()?;
    let (code, [_, told]) = run(&program()?, &["instal"], home.path()).await?;
    assert_eq!(code, Some(64), "{told}");
    assert!(told.contains("terraform-provider-etcd install"), "{told}");
    Ok(())
}

#[tokio::test]
async fn shells_complete_its_words() -> Outcome {
    let home = tempfile::tempdir()?;
    for shell in ["bash", "zsh", "fish"] {
        let (code, [script, errors]) =
            run(&program()?, &["completion", shell], home.path()).await?;
        assert_eq!(code, Some(0), "{errors}");
        assert!(script.contains("doctor"), "{script}");
        fs::write(home.path().join(shell), script)?;
    }
    let complete = |words: &str| {
        format!(
            "source ./bash; COMP_WORDS=({words}); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)); _terraform_provider_etcd; \
             echo ${{COMPREPLY[@]}}"
        )
    };
    for (words, completed) in [("x stat", "status"), ("x status --js", "--json")] {
        let told = run(
            Path::new("/bin/bash"),
            &["-c", &complete(words)],
            home.path(),
        )
        .await?;
        assert_eq!(told.1[0].trim(), completed, "{told:?}");
    }
    Ok(())
}

#[tokio::test]
async fn it_fills_a_mirror_that_serves_as_one() -> Outcome {
    let home = tempfile::tempdir()?;
    let lab = lab::Home::open()?;
    let mut source = lab::archive::ensure_defaults(&lab)?;
    for name in ["one", "two"] {
        let output = Command::new(program()?)
            .args(["mirror", name])
            .current_dir(home.path())
            .env("ETCD_DOWNLOAD_MIRROR", &source)
            .envs(lab::archive::sha256sums(&lab).map(|path| ("ETCD_DOWNLOAD_SHA256SUMS", path)))
            .output()
            .await?;
        let told = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{output:?}");
        for file in ["etcd-v3.5.", "step-ca_linux_", "step_linux_"] {
            assert!(told.contains(file), "{told}");
        }
        source = home.path().join(name);
    }
    // Filled anew from itself, and served to others.
    let output = Command::new(program()?)
        .args(["mirror", "two"])
        .current_dir(home.path())
        .env("ETCD_DOWNLOAD_MIRROR", &source)
        .envs(lab::archive::sha256sums(&lab).map(|path| ("ETCD_DOWNLOAD_SHA256SUMS", path)))
        .output()
        .await?;
    assert!(output.status.success(), "{output:?}");
    for entry in fs::read_dir(source.join("etcd"))? {
        for file in fs::read_dir(entry?.path())? {
            let about = file?.metadata()?;
            assert!(about.len() > 0, "it is whole still");
            assert_eq!(about.mode() & 0o777, 0o644);
        }
    }
    for (words, exit, says) in [
        (["three", "new"], 1, "new is no version of etcd"),
        (["3.6", "3.5"], 1, "name the directory to fill"),
        (["three", "--all"], 64, "does not take `--all`"),
        (["three", "--help"], 0, "mirror DIRECTORY [VERSION...]"),
    ] {
        let words = [&["mirror"], &words[..]].concat();
        let (code, told) = run(&program()?, &words, home.path()).await?;
        assert_eq!(code, Some(exit), "{told:?}");
        assert!(told.concat().contains(says), "{told:?}");
        assert!(!home.path().join("three").exists());
    }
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
    fs::write(
        home.path().join("terraform.tfstate"),
        r#"{"version": 4, "resources": []}"#,
    )?;
    std::os::unix::fs::symlink("loop", home.path().join("loop"))?;
    let include = format!("Include /absent {}/loop\n", home.path().display());
    fs::write(home.path().join("config"), include)?;
    // OpenSSH evaluates the file for each host, before any connection.
    for (arguments, named, cause) in [
        (
            &["status", "--ssh-config", "misspelt"][..],
            "misspelt",
            "os error",
        ),
        (
            &["discover", "127.0.0.1", "--ssh-config", "config"],
            "/loop",
            "symbolic links",
        ),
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
    assert!(
        errors.contains("pins") && errors.contains("\"no checksum\""),
        "{errors}"
    );
    Ok(())
}
