//! Known, unknown, changed, revoked, pinned and certified host keys of a real server.

use std::{assert_matches, fs, sync::Arc};

use crate::{
    Error, HostKey, HostKeyError, KnownHosts, SshTarget,
    loopback::{
        observe, pool,
        sshd::{KINDS, Sshd, keygen, run},
        target, target_with,
    },
};

fn knowing(sshd: &Sshd, text: String) -> SshTarget {
    target_with(sshd, |profile| {
        profile.known_hosts = vec![KnownHosts::Text { name: "known_hosts".into(), text }];
    })
}

async fn refused(sshd: &Sshd, target: &SshTarget) -> Arc<HostKeyError> {
    let error = pool(sshd).node(target).await.expect_err("a refused host key");
    assert!(!error.is_transient() && !error.is_unreachable(), "{error:?}");
    let Error::HostKey(error) = error else { panic!("{error:?}") };
    assert!(!sshd.log().contains("Accepted"), "no login is attempted on an untrusted host");
    error
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn names_escaped_line_breaks_that_hide_the_key() {
    let sshd = Sshd::start().await;
    let unknown = refused(&sshd, &knowing(&sshd, String::new())).await;
    let HostKeyError::Unknown { line, .. } = &*unknown else { panic!("{unknown:?}") };
    for text in [format!("{line}\\n"), format!("# a comment\\r\\n{line}\\r\\n")] {
        let error = refused(&sshd, &knowing(&sshd, text)).await.to_string();
        assert!(error.contains("known_hosts, line 1 has the characters \\n in place"), "{error}");
    }
    let in_comment = knowing(&sshd, format!("{line} DOMAIN\\name"));
    pool(&sshd).node(&in_comment).await.expect("a comment may have these characters");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn the_hint_names_a_known_hosts_file_that_cannot_be_read() {
    let sshd = Sshd::start().await;
    let directory = sshd.path().join("directory");
    fs::create_dir(&directory).expect("a writable directory");
    let target = target_with(&sshd, |profile| {
        profile.known_hosts = vec![KnownHosts::File(directory.clone())];
    });
    let error = pool(&sshd).node(&target).await.expect_err("not a file");
    let expected = format!("make sure that {} is a readable file", directory.display());
    assert!(error.hint().contains(&expected), "{}", error.hint());
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn rejects_an_unknown_key_and_prints_its_known_hosts_line() {
    let sshd = Sshd::start().await;
    let target = target_with(&sshd, |profile| {
        profile.known_hosts = vec![KnownHosts::File(sshd.path().join("absent"))];
    });
    let error = refused(&sshd, &target).await;
    let HostKeyError::Unknown { host, fingerprint, line, kind, .. } = &*error else {
        panic!("{error:?}")
    };
    assert_eq!((host.as_str(), kind.as_str()), (sshd.name().as_str(), "ssh-ed25519"));
    assert!(fingerprint.starts_with("SHA256:") && error.to_string().contains(fingerprint));
    assert!(error.hint().contains(line) && error.hint().contains("absent"), "{}", error.hint());
    assert_eq!(*line, format!("{} {}", sshd.name(), sshd.host_key("ed25519")));
    pool(&sshd).node(&knowing(&sshd, line.clone())).await.expect("the line makes it known");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn any_one_known_type_of_key_is_enough() {
    let sshd = Sshd::start().await;
    for kind in KINDS {
        let known = format!("{} {}\n", sshd.name(), sshd.host_key(kind));
        pool(&sshd)
            .node(&knowing(&sshd, known))
            .await
            .unwrap_or_else(|error| panic!("{kind}: {error}"));
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_changed_key_is_refused_with_its_line() {
    let sshd = Sshd::start().await;
    let other = keygen("ed25519", &sshd.path().join("other"), "");
    let known = format!("# first\n{} {other}\n", sshd.name());
    let error = refused(&sshd, &knowing(&sshd, known)).await;
    let HostKeyError::Changed { place, line, .. } = &*error else { panic!("{error:?}") };
    assert_eq!((place.source.as_str(), place.line), ("known_hosts", 2));
    assert!(line.contains(&sshd.host_key("ed25519")));
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_revoked_key_is_refused_though_it_is_known() {
    let sshd = Sshd::start().await;
    let key = sshd.host_key("ed25519");
    let known = format!("{} {key}\n@revoked * {key}\n", sshd.name());
    let error = refused(&sshd, &knowing(&sshd, known)).await;
    assert_matches!(&*error, HostKeyError::Revoked { place, .. } if place.line == 2);
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn each_kind_of_revocation_also_refuses_a_pinned_key() {
    let sshd = Sshd::start().await;
    let path = |name: &str| sshd.path().join(name);
    let other = keygen("ed25519", &path("other"), "");
    let own = sshd.host_key("ed25519");
    let sources = |name: &str, key: &str| {
        let [marked, list, krl] =
            ["marked", "list", "krl"].map(|end| path(&format!("{name}.{end}")));
        fs::write(&marked, format!("@revoked * {key}\n")).expect("a writable directory");
        fs::write(&list, format!("# lost\r\n{key} laptop\r\n")).expect("a writable directory");
        let [from, to] = [&list, &krl].map(|file| file.to_str().expect("UTF-8"));
        run("ssh-keygen", &["-k", "-f", to, from]);
        [
            KnownHosts::RevocationsIn(marked),
            KnownHosts::RevokedKeys(list),
            KnownHosts::RevokedKeys(krl),
        ]
    };
    let pinned = |source| SshTarget {
        host_key: Some(own.parse().expect("a host key")),
        ..target_with(&sshd, |profile| profile.known_hosts = vec![source])
    };
    for source in sources("own", &own) {
        let error = refused(&sshd, &pinned(source)).await;
        assert_matches!(&*error, HostKeyError::Revoked { .. });
    }
    let error = refused(&sshd, &pinned(KnownHosts::RevokedKeys(path("absent")))).await;
    assert_matches!(&*error, HostKeyError::RevocationsUnreadable { .. });
    for source in sources("other", other.trim()) {
        pool(&sshd).node(&pinned(source)).await.expect("another key is revoked");
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn names_hashed_by_ssh_keygen_are_found() {
    let sshd = Sshd::start().await;
    let file = sshd.known_hosts();
    run("ssh-keygen", &["-H", "-f", file.to_str().expect("UTF-8")]);
    let text = fs::read_to_string(&file).expect("known hosts");
    assert!(text.starts_with("|1|") && !text.contains("127.0.0.1"), "{text}");
    pool(&sshd).node(&target(&sshd)).await.expect("a known host");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_pinned_key_or_fingerprint_of_any_type_is_enough() {
    let sshd = Sshd::start().await;
    for kind in KINDS {
        let key: HostKey = sshd.host_key(kind).parse().expect("a key");
        let HostKey::Key(public) = &key else { panic!("{key:?}") };
        let fingerprint = crate::host_key::fingerprint(public).parse().expect("a fingerprint");
        for pinned in [key, fingerprint] {
            let mut target = knowing(&sshd, String::new());
            target.host_key = Some(pinned.clone());
            let node = pool(&sshd).node(&target).await;
            node.unwrap_or_else(|error| panic!("{pinned}: {error}"));
        }
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_pin_wins_over_known_hosts() {
    let sshd = Sshd::start().await;
    let other = keygen("ed25519", &sshd.path().join("other"), "");
    let HostKey::Key(public) = other.parse::<HostKey>().expect("a key") else { panic!("{other}") };
    let fingerprint = crate::host_key::fingerprint(&public);
    for pinned in [other, fingerprint] {
        let mut target = target(&sshd);
        target.host_key = Some(pinned.parse().expect("a pin"));
        let error = refused(&sshd, &target).await;
        let HostKeyError::NotPinned { kind, key, .. } = &*error else { panic!("{error:?}") };
        assert_eq!(
            (kind.as_str(), key),
            ("ssh-ed25519", &sshd.host_key("ed25519")),
            "the first shown"
        );
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_certificate_of_a_trusted_authority_is_enough_if_it_is_for_the_host() {
    let sshd = Sshd::with(|path| {
        format!("HostCertificate {}", path.join("host_ed25519-cert.pub").display())
    })
    .await;
    let authority = sshd.path().join("authority");
    let line = keygen("ed25519", &authority, "");
    let known = || knowing(&sshd, format!("@cert-authority [127.0.0.1]:* {line}\n"));
    let sign = |principals: &str, validity: &str, more: &[&str]| {
        let key = sshd.path().join("host_ed25519.pub");
        let authority = authority.to_str().expect("UTF-8");
        let key = key.to_str().expect("UTF-8");
        let mut arguments =
            vec!["-q", "-s", authority, "-I", "test", "-n", principals, "-V", validity];
        arguments.extend(more);
        arguments.push(key);
        run("ssh-keygen", &arguments);
    };
    // The server restarts for each connection, and reads its certificate at every start.
    let why = async || {
        let error = refused(&sshd, &known()).await;
        let HostKeyError::Certificate { why, .. } = &*error else { panic!("{error:?}") };
        why.clone()
    };
    sign("other.example", "+1d", &["-h"]);
    assert!(why().await.contains("other.example"));
    sign("127.0.0.1", "20200101:20200201", &["-h"]);
    assert!(why().await.contains("not valid now"));
    sign("other.example,127.0.0.1", "+1d", &["-h"]);
    let node = pool(&sshd).node(&known()).await.expect("a certified host");
    observe(&node).await;
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn reads_known_hosts_as_editors_save_them() {
    let sshd = Sshd::start().await;
    let key = sshd.host_key("ed25519");
    let line = format!("{} {key}\r\n", sshd.name());
    let revoking = format!("\u{feff}@revoked * {key}\n{line}");
    let error = refused(&sshd, &knowing(&sshd, revoking)).await;
    assert_matches!(&*error, HostKeyError::Revoked { .. });
    let marked = format!("\u{feff}{line}");
    for (name, bytes) in [
        ("tabs", line.replace(' ', " \t").into_bytes()),
        ("bom", marked.clone().into_bytes()),
        ("latin1", [b"# M\xfcller\n", line.as_bytes()].concat()),
        ("utf16", marked.encode_utf16().flat_map(u16::to_le_bytes).collect()),
    ] {
        fs::write(sshd.known_hosts(), bytes).expect("a writable directory");
        pool(&sshd).node(&target(&sshd)).await.expect(name);
    }
}
