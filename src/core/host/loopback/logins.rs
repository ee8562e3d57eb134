//! Authentication against a real server, directly and through jump hosts.

use std::{assert_matches, fs, process::Stdio};

use property::assert_error;
use tokio::io::{AsyncBufReadExt, BufReader};

use crate::{
    Bastion, Error, HostKeyError, Identity, KnownHosts, Secret,
    loopback::{
        observe, pool, profile,
        proxy::Proxy,
        sshd::{self, KINDS, Sshd, command, keygen, run},
        target, target_with, wait_until,
    },
};

/// The hint for a login that failed on the controller.
const NOT_OFFERED: &str = "no credential reached the server";

fn file(path: std::path::PathBuf) -> Identity {
    Identity::KeyFile { path, passphrase: None, certificate_files: Vec::new() }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn logs_in_with_each_key_type_from_a_file_or_a_value() {
    let sshd = Sshd::start().await;
    for kind in KINDS {
        let path = sshd.client_key(kind);
        let pem = Secret::new(fs::read_to_string(&path).expect("a key"));
        let by_value = Identity::Key { pem, passphrase: None, certificate: None };
        for identity in [file(path), by_value] {
            let target = target_with(&sshd, |profile| profile.identities = vec![identity]);
            let node =
                pool(&sshd).node(&target).await.unwrap_or_else(|error| panic!("{kind}: {error}"));
            assert_eq!(observe(&node).await, "the tests");
        }
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_key_with_a_passphrase_needs_the_right_one() {
    let sshd = Sshd::start().await;
    let path = sshd.path().join("locked");
    let line = keygen("ed25519", &path, "open sesame");
    fs::write(sshd.path().join("authorized_keys"), line).expect("a writable directory");
    let with = |passphrase: Option<&str>| {
        target_with(&sshd, |profile| {
            profile.identities = vec![Identity::KeyFile {
                path: path.clone(),
                passphrase: passphrase.map(|text| Secret::new(text.to_owned())),
                certificate_files: Vec::new(),
            }];
        })
    };
    pool(&sshd).node(&with(Some("open sesame"))).await.expect("the passphrase is right");
    for (passphrase, expected) in [(None, "needs a passphrase"), (Some("no"), "may be wrong")] {
        let error =
            pool(&sshd).node(&with(passphrase)).await.expect_err("the key cannot be decrypted");
        assert!(error.to_string().contains(expected), "{error}");
        assert!(error.hint().contains(NOT_OFFERED), "{}", error.hint());
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_certificate_is_accepted_where_its_bare_key_is_not() {
    let sshd =
        Sshd::with(|path| format!("TrustedUserCAKeys {}", path.join("authority.pub").display()))
            .await;
    fs::write(sshd.path().join("authorized_keys"), "").expect("a writable directory");
    let authority = sshd.path().join("authority");
    keygen("ed25519", &authority, "");
    for kind in KINDS {
        let path = sshd.client_key(kind);
        let target = target_with(&sshd, |profile| {
            profile.identities = vec![file(path.clone())];
        });
        assert_error(pool(&sshd).node(&target).await, "Login");
        let public = path.with_extension("pub");
        let authority = authority.to_str().expect("UTF-8");
        let public = public.to_str().expect("UTF-8");
        run("ssh-keygen", &["-q", "-s", authority, "-I", "test", "-n", &sshd::user(), public]);
        pool(&sshd).node(&target).await.unwrap_or_else(|error| panic!("{kind}: {error}"));
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn an_unusable_certificate_does_not_hide_its_key() {
    let sshd = Sshd::start().await;
    let target = target_with(&sshd, |profile| {
        let certificate_files = vec![sshd.path().join("absent"), sshd.known_hosts()];
        let path = sshd.client_key("ed25519");
        profile.identities = vec![Identity::KeyFile { path, passphrase: None, certificate_files }];
    });
    pool(&sshd).node(&target).await.expect("the bare key is authorized");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn logs_in_with_each_key_type_from_an_agent() {
    let sshd = Sshd::start().await;
    let socket = sshd.path().join("agent");
    let mut agent = tokio::process::Command::new("ssh-agent")
        .args(["-D", "-a"])
        .arg(&socket)
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .expect("ssh-agent is installed");
    // It prints its variables when it listens.
    let stdout = agent.stdout.take().expect("it is piped");
    BufReader::new(stdout).lines().next_line().await.expect("ssh-agent starts");
    let identities = vec![Identity::Agent { socket: socket.clone() }];
    let target = target_with(&sshd, |profile| profile.identities = identities);
    let error = pool(&sshd).node(&target).await.expect_err("the agent is empty");
    assert!(error.to_string().contains("it holds no key"), "{error}");
    for kind in KINDS {
        let add = |arguments: &[&str]| {
            let status = command("ssh-add").env("SSH_AUTH_SOCK", &socket).args(arguments).status();
            assert!(status.expect("ssh-add is installed").success());
        };
        add(&["-q", sshd.client_key(kind).to_str().expect("UTF-8")]);
        pool(&sshd).node(&target).await.unwrap_or_else(|error| panic!("{kind}: {error}"));
        add(&["-q", "-D"]);
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_rejected_login_lists_its_attempts_without_secrets() {
    let sshd = Sshd::with(|_| "PasswordAuthentication yes".to_owned()).await;
    let unauthorized = sshd.path().join("unauthorized");
    keygen("ed25519", &unauthorized, "");
    let target = target_with(&sshd, |profile| {
        profile.identities = vec![
            Identity::Password(Secret::new("hunter2")),
            file(sshd.path().join("absent")),
            file(unauthorized.clone()),
            Identity::Agent { socket: sshd.path().join("no-agent") },
        ];
    });
    let error = pool(&sshd).node(&target).await.expect_err("every login is rejected");
    let Error::Login { tried, accepted, .. } = &error else { panic!("{error:?}") };
    let shown = tried.join("\n");
    for expected in
        ["absent: No such file", "unauthorized: rejected", "no-agent", "password: rejected"]
    {
        assert!(shown.contains(expected), "{expected}: {shown}");
    }
    assert_eq!(accepted[..], ["publickey", "password"]);
    assert!(!error.hint().contains(NOT_OFFERED), "{}", error.hint());
    assert!(!format!("{error:?} {error} {} {target:?}", error.hint()).contains("hunter2"));
}

fn bastion(sshd: &Sshd) -> Bastion {
    let profile = profile(sshd);
    Bastion {
        host: "127.0.0.1".to_owned(),
        port: sshd.port(),
        user: profile.user,
        identities: profile.identities,
        known_hosts: profile.known_hosts,
        host_key_alias: None,
        host_key: None,
        bastion: None,
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_host_is_reached_through_two_bastions() {
    let outer = Sshd::start().await;
    let inner = Sshd::start().await;
    let last = Sshd::start().await;
    let target = target_with(&last, |profile| {
        let outer = Some(Box::new(bastion(&outer)));
        profile.bastion = Some(Bastion { bastion: outer, ..bastion(&inner) });
    });
    let node = pool(&last).node(&target).await.expect("a connection through both bastions");
    observe(&node).await;
    for sshd in [outer, inner, last] {
        assert!(sshd.log().contains("Accepted publickey"), "{}", sshd.log());
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_failing_bastion_is_named() {
    let hop = Sshd::start().await;
    let last = Sshd::start().await;
    let through = |change: fn(&mut Bastion)| {
        target_with(&last, |profile| {
            let mut hop = bastion(&hop);
            change(&mut hop);
            profile.bastion = Some(hop);
        })
    };
    let untrusted = through(|hop| {
        hop.host = "localhost".into();
        hop.known_hosts = vec![KnownHosts::Text { name: "none".into(), text: String::new() }];
    });
    let error = pool(&last).node(&untrusted).await.expect_err("the bastion is not trusted");
    let Error::Bastion { bastion, host, source } = &error else { panic!("{error:?}") };
    assert_eq!((bastion.as_str(), host.as_str()), ("localhost", "127.0.0.1"));
    assert_matches!(
        &**source,
        Error::HostKey(key) if matches!(**key, HostKeyError::Unknown { .. })
    );

    let mut nowhere = through(|_| {});
    nowhere.port = 1;
    let error = pool(&last).node(&nowhere).await.expect_err("nothing listens there");
    assert_matches!(&error, Error::Forward { bastion, port: 1, .. } if bastion == "127.0.0.1");
    assert!(error.is_unreachable());

    let closed = Sshd::with(|_| "AllowTcpForwarding no".to_owned()).await;
    let mut target = target(&last);
    let mut profile = (*target.profile).clone();
    profile.bastion = Some(self::bastion(&closed));
    target.profile = profile.into();
    let error = pool(&last).node(&target).await.expect_err("forwarding is forbidden");
    assert_matches!(&error, Error::Forward { why, .. } if why.contains("forbidden"));
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn prefers_nist_curves_to_group_exchange() {
    let sshd = Sshd::with(|_| {
        "LogLevel DEBUG1\nKexAlgorithms diffie-hellman-group-exchange-sha256,ecdh-sha2-nistp256"
            .to_owned()
    })
    .await;
    let connected = pool(&sshd).node(&target(&sshd)).await;
    let log = sshd.log();
    assert!(log.contains("kex: algorithm: ecdh-sha2-nistp256"), "{log}");
    connected.expect("a helper");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn reads_private_keys_as_editors_save_them() {
    let sshd = Sshd::start().await;
    let pem = fs::read_to_string(sshd.client_key("ed25519")).expect("a key");
    let utf16 = format!("\u{feff}{pem}");
    for (name, bytes) in [
        ("bom", format!("\u{feff}{}", pem.replace('\n', "\r\n")).into_bytes()),
        ("spaces", pem.replace('\n', " \n  ").into_bytes()),
        ("latin1", [pem.as_bytes(), b"# M\xfcller\n"].concat()),
        ("utf16", utf16.encode_utf16().flat_map(u16::to_le_bytes).collect()),
    ] {
        let path = sshd.path().join(name);
        fs::write(&path, bytes).expect("a writable directory");
        let target = target_with(&sshd, |profile| profile.identities = vec![file(path)]);
        pool(&sshd).node(&target).await.expect(name);
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn names_an_unsupported_key_encryption_instead_of_blaming_the_passphrase() {
    let sshd = Sshd::start().await;
    let pem = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: \
               DES-EDE3-CBC,0011223344556677\n\nAAAA\n-----END RSA PRIVATE KEY-----\n";
    let target = target_with(&sshd, |profile| {
        profile.identities = vec![Identity::Key {
            pem: Secret::new(pem.to_owned()),
            passphrase: Some(Secret::new("right".to_owned())),
            certificate: None,
        }];
    });
    let error = pool(&sshd).node(&target).await.expect_err("no usable key");
    assert!(error.to_string().contains("ssh-keygen -p"), "{error}");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn hosts_share_one_login_to_their_bastion_until_it_is_cut() {
    let hop = Sshd::start().await;
    let hosts = [Sshd::start().await, Sshd::start().await];
    let proxy = Proxy::start(hop.port()).await;
    let host_key = hop.host_key("ed25519").parse().ok();
    let shared = Bastion { port: proxy.port(), host_key, ..bastion(&hop) };
    let targets = hosts
        .each_ref()
        .map(|host| target_with(host, |profile| profile.bastion = Some(shared.clone())));
    let pool = pool(&hosts[0]);
    for logins in [1, 2] {
        let (one, other) = tokio::join!(pool.node(&targets[0]), pool.node(&targets[1]));
        let one = one.expect("a connection");
        let other = other.expect("a connection");
        assert_eq!(observe(&one).await, observe(&other).await);
        assert_eq!(hop.log().matches("Accepted publickey").count(), logins);
        proxy.cut();
        wait_until("both are cut", async || !one.is_alive().await && !other.is_alive().await).await;
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_failed_login_quotes_the_banner_as_plain_text() {
    let sshd = Sshd::with(|directory| {
        let file = directory.join("banner");
        fs::write(&file, "Approve\x1bat\nhttps://login.test/?token=1\n").expect("a file");
        format!("Banner {}", file.display())
    })
    .await;
    let target = target_with(&sshd, |profile| profile.identities.clear());
    let error = pool(&sshd).node(&target).await.expect_err("there is no key").to_string();
    assert!(error.ends_with("banner is \"Approve at / https://login.test/?token=1\""), "{error}");
}
