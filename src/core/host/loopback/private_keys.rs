//! Private keys in the forms that users have them in, and keys that are selected from an agent.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, process::Stdio};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use property::assert_error;
use tokio::io::{AsyncBufReadExt, BufReader};

use crate::{
    Error, Identity, Secret,
    loopback::{
        pool,
        sshd::{Sshd, command, keygen, run},
        target_with,
    },
};

async fn log_in(sshd: &Sshd, pem: &str, passphrase: Option<&str>) -> Result<(), Error> {
    let target = target_with(sshd, |profile| {
        profile.identities = vec![Identity::Key {
            pem: Secret::new(pem),
            passphrase: passphrase.map(Secret::new),
            certificate: None,
        }];
    });
    pool(sshd).node(&target).await.map(drop)
}

fn mangled(pem: &str) -> [(&'static str, String); 6] {
    [
        ("escaped", pem.replace('\n', "\\n")),
        ("quoted", format!("\"{}\"", pem.replace('\n', "\\r\\n"))),
        ("one line", pem.replace('\n', " ")),
        ("joined", pem.replace('\n', "")),
        ("indented", pem.replace('\n', "\r\n    ")),
        ("base64", STANDARD.encode(pem)),
    ]
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn accepts_keys_that_ci_variables_have_mangled() {
    let sshd = Sshd::start().await;
    let pem = fs::read_to_string(sshd.client_key("ed25519")).expect("a key");
    for (name, text) in mangled(&pem) {
        log_in(&sshd, &text, None).await.expect(name);
    }
    let public =
        fs::read_to_string(sshd.client_key("ed25519").with_extension("pub")).expect("a key");
    for (text, expected) in [
        (&pem[..200], "truncated"),
        (&public, "a public key"),
        ("~/.ssh/id_ed25519", "private_key_file"),
        (" ", "empty"),
        ("hunter2", "not a private key"),
    ] {
        let error = log_in(&sshd, text, None).await.expect_err(expected);
        assert!(error.to_string().contains(expected) && !error.may_be_booting(), "{error}");
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn decrypts_pem_keys_that_openssl_encrypted_with_aes() {
    let sshd = Sshd::start().await;
    // Throwaway keys, from `openssl pkey -traditional -aes256 -passout pass:invented` and its
    // variants.
    fs::write(sshd.path().join("authorized_keys"), include_str!("keys/authorized_keys"))
        .expect("a writable directory");
    for pem in [
        include_str!("keys/rsa-aes256.pem"),
        include_str!("keys/ecdsa-aes192.pem"),
        include_str!("keys/ecdsa-aes128.pem"),
    ] {
        for text in [pem.to_owned(), pem.replace('\n', "")] {
            log_in(&sshd, &text, Some("invented")).await.expect(pem);
        }
        for (passphrase, expected) in
            [(None, "needs a passphrase"), (Some("wrong"), "may be wrong")]
        {
            let error = log_in(&sshd, pem, passphrase).await.expect_err(expected);
            assert!(error.to_string().contains(expected), "{error}");
        }
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn accepts_an_ecdsa_key_whose_scalar_starts_with_a_zero_byte() {
    const PUBLIC: &str = "ecdsa-sha2-nistp256 \
                          AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBE1SlQ33KvymTA9xF47Nb\
                          2GvvHt9xwoPWDR4wkhODceOw6gmfSmaQgt57Dgu4v/i915SawsrpKc3RojicNjj+IY=\n";
    let sshd = Sshd::start().await;
    fs::write(sshd.path().join("authorized_keys"), PUBLIC).expect("a writable directory");
    // The scalar 00 01 … 01 in SEC 1 format, which ssh-keygen converts to its own.
    let der = format!("3031020101042000{}a00a06082a8648ce3d030107", "01".repeat(31));
    let der = STANDARD.encode(hex::decode(der).expect("hexadecimal"));
    let sec1 = format!("-----BEGIN EC PRIVATE KEY-----\n{der}\n-----END EC PRIVATE KEY-----\n");
    let path = sshd.path().join("short");
    let file = path.to_str().expect("UTF-8");
    for (passphrase, cipher) in [
        (None, "aes256-ctr"),
        (Some("invented"), "aes256-ctr"),
        (Some("invented"), "aes256-gcm@openssh.com"),
    ] {
        fs::write(&path, &sec1).expect("a writable directory");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).expect("our own file");
        let new = passphrase.unwrap_or_default();
        run("ssh-keygen", &["-qp", "-a1", "-N", new, "-Z", cipher, "-f", file]);
        let pem = fs::read_to_string(&path).expect("a key");
        assert!(pem.contains("BEGIN OPENSSH PRIVATE KEY"), "{pem}");
        log_in(&sshd, &pem, passphrase).await.expect(&pem);
        if passphrase.is_some() {
            let error = log_in(&sshd, &pem, Some("wrong")).await.expect_err(cipher);
            assert!(error.to_string().contains("may be wrong"), "{error}");
        }
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_key_file_selects_one_of_many_agent_keys() {
    let sshd = Sshd::start().await;
    let socket = sshd.path().join("agent");
    let mut agent = tokio::process::Command::new("ssh-agent")
        .args(["-D", "-a"])
        .arg(&socket)
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .expect("ssh-agent is installed");
    let mut lines = BufReader::new(agent.stdout.take().expect("it is piped")).lines();
    lines.next_line().await.expect("ssh-agent starts");
    let add = |key: &Path| {
        let status = command("ssh-add").env("SSH_AUTH_SOCK", &socket).arg(key).status();
        assert!(status.expect("ssh-add is installed").success());
    };
    for index in 0..7 {
        let key = sshd.path().join(format!("other{index}"));
        keygen("ed25519", &key, "");
        add(&key);
    }
    let log_in = async |file: Option<&Path>, agent: Identity| {
        let file = file.map(|path| Identity::KeyFile {
            path: path.into(),
            passphrase: None,
            certificate_files: Vec::new(),
        });
        let target = target_with(&sshd, |profile| {
            profile.identities = file.into_iter().chain([agent]).collect();
        });
        pool(&sshd).node(&target).await.map(drop)
    };
    let all = || Identity::Agent { socket: socket.clone() };
    let selection = || Identity::AgentSelection { socket: socket.clone() };
    let private = sshd.client_key("ed25519");
    let public = private.with_extension("pub");
    let error = log_in(Some(&public), selection()).await.expect_err("it is not added yet");
    assert!(error.to_string().contains("does not hold this key"), "{error}");

    add(&private);
    assert_error(log_in(None, all()).await, "Login");
    log_in(Some(&public), selection()).await.expect("the public key selects it");
    log_in(Some(&public), all()).await.expect("the selected key goes first");
    run("ssh-keygen", &["-q", "-p", "-N", "invented", "-f", &private.display().to_string()]);
    fs::remove_file(&public).expect("our own file");
    log_in(Some(&private), selection()).await.expect("the encrypted key selects it");
}
