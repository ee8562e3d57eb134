//! Tests of archives from a directory and over HTTP, including server failures.

use std::{
    assert_matches,
    io::{BufRead, BufReader, Write},
    net::TcpListener,
};

use parking_lot::Mutex as Shared;

use super::*;

fn release() -> Release {
    Release {
        project: Project::Etcd,
        version: semver::Version::new(3, 5, 37),
        architecture: Architecture::Amd64,
    }
}

fn mirror(checksums: &str) -> (tempfile::TempDir, Downloads) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let folder = directory.path().join("etcd/v3.5.37");
    std::fs::create_dir_all(&folder).expect("a folder");
    std::fs::write(folder.join("etcd-v3.5.37-linux-amd64.tar.gz"), b"archive").expect("a file");
    std::fs::write(folder.join("SHA256SUMS"), checksums).expect("a file");
    let downloads = Downloads::new(Source::Directory(directory.path().to_owned()), None);
    (directory, downloads)
}

// Matches no real archive.
const SHA256: &str = "42b13dd94d65f96adb0d08e3b0f2b19a46a8f2a4a6e52c6e9e7a8d2a1d0c4c4f";

fn sha256() -> String {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = directory.path().join("archive");
    std::fs::write(&path, b"archive").expect("a file");
    cache::sha256(&path).expect("a readable file")
}

#[tokio::test]
async fn takes_an_archive_from_a_directory_and_checks_it() {
    let (_directory, downloads) =
        mirror(&format!("{}  etcd-v3.5.37-linux-amd64.tar.gz\n", sha256()));
    let archive = downloads.archive(&release(), None).await.expect("an archive");
    assert_eq!(archive.sha256, sha256());
}

#[tokio::test]
async fn rejects_a_checksum_mismatch_and_names_the_checksum_source() {
    let (_directory, downloads) = mirror(&format!("{SHA256}  etcd-v3.5.37-linux-amd64.tar.gz\n"));
    let error = downloads.archive(&release(), None).await.expect_err("other bytes");
    let text = error.to_string();
    assert!(text.contains(SHA256) && text.contains("the release's checksum file"), "{text}");
}

#[tokio::test]
async fn names_the_path_of_a_missing_release() {
    let (_directory, downloads) = mirror("");
    let other = Release { version: semver::Version::new(3, 5, 99), ..release() };
    let error = downloads.offers(&other, None).await.expect_err("no such release");
    assert!(error.to_string().contains("etcd/v3.5.99/etcd-v3.5.99-linux-amd64.tar.gz"));
}

/// The requested paths, each prefixed with its method.
type Requests = Arc<Shared<Vec<String>>>;

/// A web server that serves a status and a body for each path. The last number truncates the body
/// by that many bytes.
fn server(files: Vec<(String, u16, Vec<u8>, usize)>) -> (String, Requests) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("it is bound"));
    let requests = Requests::default();
    let noted = requests.clone();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut lines = BufReader::new(stream.try_clone().expect("a socket")).lines();
            let first = lines.next().and_then(Result::ok).unwrap_or_default();
            while lines.next().is_some_and(|line| line.is_ok_and(|line| !line.is_empty())) {}
            let request = first.trim_suffix(" HTTP/1.1").to_owned();
            let (method, path) = request.split_once(' ').unwrap_or_default();
            let missing = (String::new(), 404, Vec::new(), 0);
            let found = files.iter().find(|(file, ..)| path.ends_with(file));
            let (_, status, body, short) = found.unwrap_or(&missing);
            let head = format!(
                "HTTP/1.1 {status} Said\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
                body.len()
            );
            let body = if method == "HEAD" { &[] } else { &body[..body.len() - short] };
            noted.lock().push(request.clone());
            // Clients may disconnect at any time.
            let _ = stream.write_all(&[head.as_bytes(), body].concat());
        }
    });
    (url, requests)
}

const ARCHIVE: &str = "etcd-v3.5.37-linux-amd64.tar.gz";

/// The server's files for an archive with this response.
fn release_of(status: u16, short: usize) -> Vec<(String, u16, Vec<u8>, usize)> {
    let sums = format!("{}  {ARCHIVE}\n", sha256()).into_bytes();
    vec![
        ("SHA256SUMS".to_owned(), 200, sums, 0),
        (ARCHIVE.to_owned(), status, b"archive".to_vec(), short),
    ]
}

fn expected() -> ExpectedChecksum {
    ExpectedChecksum { sha256: sha256(), origin: "the table" }
}

fn by_http(url: &str, cache: &Path) -> Downloads {
    Downloads::new(Source::parse(&format!("{url}/")), Some(cache.to_owned()))
}

fn archive_requests(requests: &Requests) -> usize {
    let requests = requests.lock();
    requests.iter().filter(|request| request.ends_with(ARCHIVE)).count()
}

#[tokio::test]
async fn fetches_once_and_caches_for_all_processes() {
    let cache = tempfile::tempdir().expect("a temporary directory");
    let (url, requests) = server(release_of(200, 0));
    for _ in 0..2 {
        let process = by_http(&url, cache.path());
        let (release, expected) = (release(), expected());
        let both = futures::join!(
            process.archive(&release, Some(&expected)),
            process.archive(&release, Some(&expected))
        );
        for archive in [both.0, both.1] {
            let archive = archive.expect("an archive");
            assert_eq!(archive.sha256, sha256());
            assert_eq!(std::fs::read(archive.path).expect("a file"), b"archive");
        }
    }
    assert_eq!(archive_requests(&requests), 1);
    // A corrupt cache entry is downloaded again.
    let path = cache.path().join(sha256()).join(ARCHIVE);
    std::fs::write(&path, b"damaged").expect("a file");
    let damaged = by_http(&url, cache.path());
    let archive = damaged.archive(&release(), Some(&expected())).await;
    assert_eq!(archive.expect("an archive").sha256, sha256());
    assert_eq!(archive_requests(&requests), 2);
}

#[tokio::test]
async fn reports_mirror_failures_and_leaves_no_files() {
    for (status, short, message, attempts) in [
        (404, 0, "does not exist", 1),
        (403, 0, "returned status 403", 1),
        (429, 0, "returned status 429", 4),
        (503, 0, "returned status 503", 4),
        (200, 3, "failed", 4),
    ] {
        let cache = tempfile::tempdir().expect("a temporary directory");
        let (url, requests) = server(release_of(status, short));
        let error = by_http(&url, cache.path())
            .archive(&release(), Some(&expected()))
            .await
            .expect_err("a fault");
        let text = error.to_string();
        assert!(text.contains(message) && text.contains(&url), "{text}");
        assert_eq!(archive_requests(&requests), attempts, "{text}");
        assert!(!error.hint().is_empty(), "{text}");
        let path = cache.path().join(sha256()).join(ARCHIVE);
        assert!(!path.exists(), "{text}");
    }
    let (_directory, downloads) = mirror(&format!("{SHA256}  other\n"));
    let error = downloads.archive(&release(), None).await;
    let text = error.expect_err("no checksum").to_string();
    assert!(text.contains(&format!("has no line for {ARCHIVE}")), "{text}");
}

#[tokio::test]
async fn a_plan_checks_availability_without_fetching() {
    let cache = tempfile::tempdir().expect("a temporary directory");
    let (url, requests) = server(release_of(200, 0));
    let downloads = by_http(&url, cache.path());
    let offered = downloads.offers(&release(), Some(&expected())).await;
    offered.expect("it is there");
    let requests = requests.lock().clone();
    assert_eq!(requests, [format!("HEAD /etcd/v3.5.37/{ARCHIVE}")]);
}

#[tokio::test]
async fn waits_for_a_download_by_another_process() {
    let cache = tempfile::tempdir().expect("a temporary directory");
    let (url, requests) = server(release_of(200, 0));
    let slot = cache::LockedArchive::lock(cache.path(), &sha256(), ARCHIVE).await;
    let slot = slot.expect("a lock");
    let downloads = by_http(&url, cache.path());
    let (release, expected) = (release(), expected());
    let mut fetch = Box::pin(downloads.archive(&release, Some(&expected)));
    assert!(futures::poll!(&mut fetch).is_pending());
    std::fs::write(slot.path(), b"archive").expect("a file");
    drop(slot);
    let archive = fetch.await.expect("an archive");
    assert_eq!(archive.sha256, sha256());
    assert_eq!(archive_requests(&requests), 0, "the other one fetched it");
}

#[tokio::test]
async fn a_known_checksum_overrides_the_mirrors_checksum_file() {
    let (url, requests) = server(release_of(200, 0));
    let cache = tempfile::tempdir().expect("a temporary directory");
    let known = ExpectedChecksum { sha256: SHA256.to_owned(), origin: "the table" };
    let downloads = by_http(&url, cache.path());
    let error = downloads.archive(&release(), Some(&known)).await;
    let text = error.expect_err("a poisoned archive").to_string();
    assert!(text.contains(SHA256) && text.contains("the table"), "{text}");
    // No other source has its checksum, and an attacker on the network could replace both files.
    let requests = || requests.lock().len();
    let before = requests();
    for error in [
        downloads.archive(&release(), None).await.map(|_| ()),
        downloads.offers(&release(), None).await,
    ] {
        let error = error.expect_err("over plain HTTP");
        assert_matches!(error, Error::Unverified { .. }, "{error}");
    }
    assert_eq!(requests(), before, "nothing was fetched");
    let secure = Source::parse("https://mirror.example/etcd");
    assert!(secure.check_transport(&release()).is_ok());
}

#[tokio::test]
async fn aborts_a_download_that_exceeds_the_size_limit() {
    let endless = vec![0; (256 << 20) + 1];
    let (url, _) = server(vec![(ARCHIVE.to_owned(), 200, endless, 0)]);
    let cache = tempfile::tempdir().expect("a temporary directory");
    let downloads = by_http(&url, cache.path());
    let error = downloads.archive(&release(), Some(&expected())).await;
    let text = error.expect_err("too large").to_string();
    assert!(text.contains("more than 256 MiB"), "{text}");
}

#[test]
fn hosts_download_only_on_request_and_only_from_a_url() {
    let url = |mirror: &str, delivery: &str| {
        let delivery = delivery.parse().expect("a delivery");
        let downloads = Downloads::new(Source::parse(mirror), None).with_delivery(delivery);
        downloads.direct_url(&release())
    };
    assert_eq!(
        url("https://mirror.example/", "direct").as_deref(),
        Some("https://mirror.example/etcd/v3.5.37/etcd-v3.5.37-linux-amd64.tar.gz")
    );
    assert_eq!(url("/srv/mirror", "direct"), None);
    assert_eq!(url("https://mirror.example", "relay"), None);
    assert_eq!(url("https://mirror.example", "upload"), None);
    assert!("Direct".parse::<Delivery>().is_err());
}

#[test]
fn by_default_hosts_learn_only_of_a_remote_source_without_credentials() {
    let is_offered = |source, delivery| {
        Downloads::new(source, None).with_delivery(delivery).fallback_url(&release()).is_some()
    };
    assert!(is_offered(Source::Upstream, Delivery::default()));
    assert!(is_offered(
        Source::parse("http://10.0.1.2:8080/artifactory/generic-local"),
        Delivery::default()
    ));
    assert!(!is_offered(Source::Upstream, Delivery::Upload));
    for mirror in [
        "/srv/mirror",
        "https://ops:secret@mirror.example",
        "https://token@mirror.example",
        "https://:token@mirror.example",
        "https://mirror.example/?token=a",
        "https://mirror.example/qXmTzRkPwLbNvCyH/etcd",
        "https://mirror.example/t/5f0c1d7e-3b9a-4e62-a8d4-91c07be2f6a3",
        "http://127.0.0.2:8080",
        "http://[::1]:8080",
        "http://0.0.0.0:8080",
        "http://LOCALHOST:8080",
    ] {
        assert!(!is_offered(Source::parse(mirror), Delivery::default()), "{mirror}");
    }
}
