//! Launching the helper through a real server: banners, forced commands, missing tools and
//! corruption.

use std::{assert_matches, fs, os::unix::fs::symlink, path::Path, time::Duration};

use futures::future::join_all;
use property::assert_error;

use crate::{
    Architecture, Error, Helper, HelperSource, Pool, Refusal, Secret, SshTarget,
    loopback::{observe, pool, proxy::Proxy, sshd::Sshd, target, target_with, wait_until},
};

async fn refusal(pool: &Pool, target: &SshTarget) -> (Refusal, String) {
    let error = pool.node(target).await.expect_err("a refusal");
    let Error::Start { refusal, output, .. } = error else { panic!("{error:?}") };
    (refusal, output)
}

fn files(cache: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut left = vec![Path::new(cache).to_owned()];
    while let Some(directory) = left.pop() {
        for entry in fs::read_dir(directory).expect("the cache can be read") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                left.push(path);
            } else {
                found.push(path.display().to_string());
            }
        }
    }
    found
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn uploads_the_helper_once_and_stores_it_by_hash() {
    let sshd = Sshd::start().await;
    let target = target(&sshd);
    let node = pool(&sshd).node(&target).await.expect("a helper");
    assert_eq!(node.version(), "sample");
    let architecture = Architecture::from_machine(std::env::consts::ARCH).expect("a known one");
    let helpers = super::helpers();
    let helper = helpers.get(architecture).expect("one for this machine");
    let file = format!("{}/{}/etcd-node", sshd.cache(), helper.sha256());
    assert_eq!(files(&sshd.cache()), [file.as_str()]);
    let before = fs::metadata(&file).expect("the helper").modified().expect("a time");
    pool(&sshd).node(&target).await.expect("the helper again");
    assert_eq!(fs::metadata(&file).expect("the helper").modified().expect("a time"), before);
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn concurrent_callers_share_one_connection() {
    let sshd = Sshd::start().await;
    let pool = pool(&sshd);
    let target = target(&sshd);
    let nodes = join_all((0..20).map(|_| pool.node(&target))).await;
    let calls = nodes.iter().map(|node| observe(node.as_ref().expect("a helper")));
    assert!(join_all(calls).await.iter().all(|operator| operator == "the tests"));
    assert_eq!(sshd.log().matches("Accepted publickey").count(), 1);
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_banner_is_skipped_up_to_its_limit() {
    let forced = |text: &str| {
        let line = format!("ForceCommand {text}; eval \"$SSH_ORIGINAL_COMMAND\"");
        Sshd::with(move |_| line)
    };
    let sshd = forced("echo Welcome; echo Attention >&2; head -c 60000 /dev/zero; printf x").await;
    let node = pool(&sshd).node(&target(&sshd)).await.expect("the banner is below the limit");
    observe(&node).await;
    let sshd = forced("head -c 70000 /dev/zero").await;
    assert_eq!(refusal(&pool(&sshd), &target(&sshd)).await.0, Refusal::TooMuchOutput);
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn distinguishes_a_forced_command_from_a_shell() {
    let sshd = Sshd::with(|_| "ForceCommand echo only backups here".to_owned()).await;
    let (refusal, output) = refusal(&pool(&sshd), &target(&sshd)).await;
    assert_eq!((refusal, output.as_str()), (Refusal::Unknown, "only backups here"));
    assert!(refusal.hint("a", "ops", &output).contains("ForceCommand"));
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn discards_a_corrupted_upload() {
    let sshd = Sshd::start().await;
    let machine = Architecture::from_machine(std::env::consts::ARCH).expect("a known one");
    // An empty gzip stream, and data that is not gzip.
    let empty: &[u8] = &[0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    for content in [empty, b"no gzip"] {
        let helper = Helper::embedded(machine, content, &"0".repeat(64));
        let pool = Pool::with_cache(HelperSource::new(vec![helper]), "tests", &sshd.cache());
        assert_eq!(refusal(&pool, &target(&sshd)).await.0, Refusal::Corrupt);
        assert_eq!(files(&sshd.cache()), [""; 0]);
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn uploads_once_to_a_host_that_keeps_requesting_the_helper() {
    // It takes the nonce from the command line, and counts how often it is answered.
    let sshd = Sshd::with(|path| {
        let script = path.join("greedy");
        let text = format!(
            "nonce=$(printf %s \"$SSH_ORIGINAL_COMMAND\" | grep -oE '[0-9a-f]{{32}}' | head \
             -n1)\nwhile echo ETCD-NODE-NEED $nonce {}; do\nread -r size || exit 1\nhead -c $size \
             >/dev/null\necho sent >>{}\ndone\n",
            std::env::consts::ARCH,
            path.join("sendings").display(),
        );
        fs::write(&script, text).expect("a writable directory");
        format!("ForceCommand sh {}", script.display())
    })
    .await;
    let (refusal, _) = refusal(&pool(&sshd), &target(&sshd)).await;
    assert_eq!(refusal, Refusal::RepeatedUploadRequest);
    let sendings = fs::read_to_string(sshd.path().join("sendings")).expect("one sending");
    assert_eq!(sendings, "sent\n");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn never_sends_the_sudo_password_as_root() {
    // It prompts as sudo would, using the nonce from the command line, and records the answer.
    let sshd = Sshd::with(|path| {
        let script = path.join("curious");
        let text = format!(
            "nonce=$(printf %s \"$SSH_ORIGINAL_COMMAND\" | grep -oE '[0-9a-f]{{32}}' | head \
             -n1)\nprintf %s \"etcd-node-$nonce-password:\" >&2\nhead -n1 >{0}/answer\nmv \
             {0}/answer {0}/answered\n",
            path.display(),
        );
        fs::write(&script, text).expect("a writable directory");
        format!("ForceCommand sh {}", script.display())
    })
    .await;
    let target = target_with(&sshd, |profile| {
        profile.sudo_password = Some(Secret::new("of other hosts".to_owned()));
        profile.timing.start = Duration::from_secs(1);
    });
    assert_error(pool(&sshd).node(&target).await, "Start");
    let answered = sshd.path().join("answered");
    wait_until("the connection ends", async || answered.exists()).await;
    let answer = fs::read_to_string(answered).expect("a file");
    let others = if target.user() == "root" { "" } else { "of other hosts\n" };
    assert_eq!(answer, others);
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn names_a_missing_tool() {
    let sshd = Sshd::with(|path| {
        let bin = path.join("few");
        fs::create_dir(&bin).expect("a writable directory");
        for program in ["env", "sh", "uname", "head", "sha256sum", "mkdir", "chmod", "mv", "rm"] {
            let found = ["/usr/bin", "/bin"].map(|directory| Path::new(directory).join(program));
            let found = found.iter().find(|path| path.exists()).expect("coreutils");
            symlink(found, bin.join(program)).expect("a writable directory");
        }
        symlink(path.join("bin/sudo"), bin.join("sudo")).expect("a writable directory");
        format!("SetEnv PATH={}", bin.display())
    })
    .await;
    let (refusal, output) = refusal(&pool(&sshd), &target(&sshd)).await;
    assert_eq!(refusal, Refusal::ToolMissing);
    assert!(output.contains("gzip"), "{output}");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn reports_a_build_without_helpers() {
    let sshd = Sshd::start().await;
    let pool = Pool::with_cache(HelperSource::default(), "tests", &sshd.cache());
    let error = pool.node(&target(&sshd)).await.expect_err("no helper");
    assert_matches!(&error, Error::NoHelper { available, .. } if available.is_empty());
    assert!(error.hint().contains("ETCD_NODE_PATH"));
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn distinguishes_closed_ports_timeouts_and_unknown_names() {
    let sshd = Sshd::start().await;
    let pool = pool(&sshd);
    let mut closed = target(&sshd);
    closed.port = 1;
    let error = pool.node(&closed).await.expect_err("nothing listens");
    assert_matches!(error, Error::Refused { port: 1, .. });

    let proxy = Proxy::start(sshd.port()).await;
    proxy.stall();
    let hurry = |profile: &mut crate::Profile| profile.timing.connect = Duration::from_millis(300);
    let mut silent = target_with(&sshd, hurry);
    silent.port = proxy.port();
    // Concurrent callers wait together, not one after the other.
    let began = tokio::time::Instant::now();
    for answer in join_all((0..10).map(|_| pool.node(&silent))).await {
        let error = answer.expect_err("nothing answers");
        assert_matches!(error, Error::Timeout { doing: "exchanging keys", .. });
        assert!(error.is_unreachable() && error.is_transient() && error.hint().contains("MTU"));
    }
    assert!(began.elapsed() < Duration::from_millis(2900), "{:?}", began.elapsed());

    let mut nameless = target_with(&sshd, hurry);
    nameless.host = "no-such-host.invalid".to_owned();
    let error = pool.node(&nameless).await.expect_err("no address");
    // Without a name server there is no answer at all.
    assert_matches!(error, Error::Resolve { .. } | Error::Timeout { .. });
    assert!(error.is_unreachable());
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn shortens_the_timeout_after_a_timeout_and_still_reconnects() {
    let sshd = Sshd::start().await;
    let pool = pool(&sshd);
    let proxy = Proxy::start(sshd.port()).await;
    proxy.stall();
    let mut silent = target_with(&sshd, |profile| {
        profile.timing.connect = Duration::from_secs(3);
        profile.known_hosts = vec![crate::KnownHosts::Text {
            name: "text".into(),
            text: format!("* {}", sshd.host_key("ed25519")),
        }];
    });
    silent.port = proxy.port();
    for limit in [3, 2] {
        let error = pool.node(&silent).await.expect_err("nothing answers");
        assert_matches!(error, Error::Timeout { seconds, .. } if seconds == limit);
    }
    proxy.reconnect();
    pool.node(&silent).await.expect("it is back");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_host_that_accepts_the_connection_keeps_the_whole_timeout() {
    let sshd = Sshd::start().await;
    let proxy = Proxy::start(sshd.port()).await;
    proxy.stall();
    let mut slow = target_with(&sshd, |profile| {
        profile.timing.connect = Duration::from_secs(2);
        profile.timing.brief = Some(Duration::from_secs(1));
    });
    slow.port = proxy.port();
    let error = pool(&sshd)
        .reach(&slow, crate::Patience::BriefUnlessRecentlyFailed)
        .await
        .expect_err("nothing answers");
    assert_matches!(error, Error::Timeout { seconds: 2, .. });
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn stop_cancels_pending_connections() {
    let sshd = Sshd::start().await;
    let proxy = Proxy::start(sshd.port()).await;
    proxy.stall();
    let mut target = target(&sshd);
    target.port = proxy.port();
    let pool = pool(&sshd);
    let connecting = tokio::spawn({
        let pool = pool.clone();
        let target = target.clone();
        async move { pool.node(&target).await }
    });
    pool.stop();
    let error = connecting.await.expect("no panic").expect_err("it was stopped");
    assert_matches!(error, Error::Stopped { .. });
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_symlinked_cache_keeps_the_helper_that_timers_use() {
    let sshd = Sshd::start().await;
    let target_directory = sshd.path().join("var-opt");
    for (digit, day) in [("a", 1), ("b", 2), ("c", 3), ("d", 4)] {
        let helper = target_directory.join("cache").join(digit.repeat(64));
        fs::create_dir_all(&helper).expect("a writable directory");
        let modified = std::time::UNIX_EPOCH + Duration::from_hours(24 * day);
        let directory = fs::File::open(&helper).expect("a directory");
        directory.set_modified(modified).expect("our own directory");
    }
    let opt = sshd.path().join("opt");
    symlink(&target_directory, &opt).expect("a writable directory");
    let cache = opt.join("cache");
    symlink(cache.join("a".repeat(64)), opt.join("current")).expect("a writable directory");
    let pool = Pool::with_cache(super::helpers(), "tests", &cache.display().to_string());
    pool.node(&target(&sshd)).await.expect("a helper");
    assert!(opt.join("current").exists());
    assert!(!cache.join("b".repeat(64)).exists());
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_cloud_image_that_disables_the_login_names_the_right_user() {
    // The command that cloud-init binds to root's key (`DISABLE_USER_OPTS` in
    // cloudinit/ssh_util.py).
    let sshd = Sshd::with(|_| {
        format!(
            "ForceCommand echo 'Please login as the user \"debian\" rather than the user \
             \"{}\".';echo;sleep 10;exit 142",
            super::sshd::user()
        )
    })
    .await;
    let began = tokio::time::Instant::now();
    let error = pool(&sshd).node(&target(&sshd)).await.expect_err("refused");
    assert!(error.hint().contains("user = \"debian\""), "{}", error.hint());
    assert!(!error.to_string().contains("killed"), "{error}");
    assert!(!error.is_transient());
    assert!(began.elapsed() < Duration::from_secs(10));
    assert_eq!(sshd.log().matches("Starting session").count(), 1);
}
