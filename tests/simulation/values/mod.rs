//! Each kind of value means the same in every attribute, however people and their tools write it.
//! The attributes come from the schemas, so a new one fails here until `kinds.rs` lists it.

mod kinds;
mod places;
mod unknown;

use kinds::Kind;
use model::Diagnostics;
use places::{Place, RECIPIENT};

fn places_of(kinds: &[Kind]) -> Vec<Place> {
    let mut places = Place::all();
    places.retain(|place| kinds::of(&place.path).is_some_and(|kind| kinds.contains(&kind)));
    assert!(!places.is_empty(), "no argument is one of {kinds:?}");
    places
}

fn text(diagnostics: &Diagnostics) -> String {
    let lines = diagnostics.iter().map(|found| format!("{}: {}", found.summary, found.detail()));
    lines.collect::<Vec<_>>().join("\n")
}

/// Each variant is a text, and a part of its diagnostic that `clean` does not cause. An empty part
/// means that it gives what `clean` gives. `|` separates parts of which any is right.
async fn expect(kinds: &[Kind], clean: &str, variants: &[(&str, &str)]) {
    let mut wrong = Vec::new();
    for place in places_of(kinds) {
        let usual = text(&place.report(None, clean).await);
        for (variant, parts) in variants {
            let found = text(&place.report(None, variant).await);
            let is_right = |part: &str| match part {
                "" => found == usual,
                part => found.matches(part).count() > usual.matches(part).count(),
            };
            if !parts.split('|').any(is_right) {
                wrong.push(format!("{} = {variant:?}: {found:?}", place.path));
            }
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
fn every_argument_has_a_kind() {
    let paths = Place::all().into_iter().map(|place| place.path);
    assert_eq!(paths.filter(|path| kinds::of(path).is_none()).collect::<Vec<_>>(), [""; 0]);
}

#[tokio::test]
async fn hosts() {
    let plain = ["192.0.2.10\n", "\u{feff}192.0.2.10\r\n", " 192.0.2.10 ", "[2001:db8::10]"];
    expect(&[Kind::Host, Kind::JumpHost], "192.0.2.10", &plain.map(|text| (text, ""))).await;
    expect(&[Kind::CertificateName], "192.0.2.10", &plain.map(|text| (text, "Write \""))).await;
    let names = [Kind::Host, Kind::CertificateName];
    expect(&names, "192.0.2.10", &[("a.example.", "final dot")]).await;
    let variants = [
        ("192.0.2.300", "0 to 255"),
        ("root@192.0.2.10", "Write \"192.0.2.10\", without the user."),
        ("192.0.2.10:22", "Write \"192.0.2.10\", without the port."),
        ("[2001:db8::10]:22", "Write \"2001:db8::10\", without the port."),
        ("192.0.2.10/24", "Write \"192.0.2.10\", without the prefix length."),
        ("ssh://root@a.example:22", "Write \"a.example\", without the scheme"),
    ];
    expect(&[Kind::Host, Kind::JumpHost, Kind::CertificateName], "192.0.2.10", &variants).await;
}

#[tokio::test]
async fn durations() {
    let variants = ["1d", "1 day", "23.5h 30min", "24h\n"].map(|text| (text, ""));
    expect(&[Kind::Duration], "24h", &variants).await;
    expect(&[Kind::Duration], "10m", &[("10M", "10M|interval")]).await;
}

#[tokio::test]
async fn paths() {
    let variants =
        ["/srv/etcd/", "/srv//etcd", "/srv/etcd\n"].map(|text| (text, "Write \"/srv/etcd\"."));
    expect(&[Kind::MemberDirectory], "/srv/etcd", &variants).await;
}

#[tokio::test]
async fn urls() {
    let variants = [
        ("https://a.example:9000\n", "|whitespace|not a client URL"),
        ("https://a.example:9000/", "|not a client URL"),
        ("https://a.example:90000", "invalid port|not a client URL|Invalid proxy URL"),
        ("https://192.0.2.300:9000", "invalid IPv4 address|Invalid proxy URL"),
    ];
    expect(&[Kind::Url, Kind::BucketUrl], "https://a.example:9000", &variants).await;
}

#[tokio::test]
async fn no_part_of_a_password_in_a_url_is_printed() {
    for place in places_of(&[Kind::BucketUrl]) {
        let found = text(&place.report(None, "https://ci:s3cret?x@a.example").await);
        assert!(found.contains("Invalid URL") && !found.contains("s3cret"), "{found}");
    }
}

#[tokio::test]
async fn buckets() {
    let variants = [
        ("backups\n", ""),
        ("s3://backups", "Write bucket = \"backups\"."),
        ("arn:aws:s3:::backups", "Write bucket = \"backups\"."),
        ("s3://backups/prod/", "Write bucket = \"backups\" and prefix = \"prod\"."),
    ];
    expect(&[Kind::Bucket], "backups", &variants).await;
    let variants = [("/prod/\n", ""), (".prod/v1..2", ""), ("./prod", "Write \"prod\".")];
    expect(&[Kind::Prefix], "prod", &variants).await;
    let variants = [
        ("a.example", "must start with https://"),
        ("https://backups.example/s3", ""),
        ("https://a.example?region=a", "a query"),
        ("https://a.example/backups/", "Write \"https://a.example\"."),
        ("https://backups.s3.amazonaws.com", "Write \"https://s3.amazonaws.com\"."),
    ];
    expect(&[Kind::BucketUrl], "https://a.example", &variants).await;
}

#[tokio::test]
async fn a_near_miss_is_refused_except_in_a_restore() {
    for (kind, clean, near_miss) in [
        (Kind::Prefix, "prod", "./prod"),
        (Kind::BucketUrl, "https://a.example", "https://a.example/backups"),
    ] {
        for place in places_of(&[kind]) {
            let writes = place.is_in_writer() && !place.path.contains(".restore.");
            for prior in [None, Some(clean), Some(near_miss)] {
                let found = place.report(prior, near_miss).await;
                assert!(text(&found).contains("Write \""), "{}", place.path);
                let is_refused = text(&found.errors()).contains("Write \"");
                assert_eq!(is_refused, writes, "{} after {prior:?}", place.path);
            }
        }
    }
}

#[tokio::test]
async fn fingerprints() {
    let (clean, colons) = ("ab".repeat(32), ["AB"; 32].join(":"));
    let (printed, right) = (format!("sha256 Fingerprint={colons}\n"), format!("|Write \"{clean}"));
    let variants = [(&*colons, &*right), (&printed, &right), (&clean[..40], "Invalid")];
    expect(&[Kind::Fingerprint], &clean, &variants).await;
}

#[tokio::test]
async fn certificates() {
    let generated = rcgen::generate_simple_self_signed(["a.example".to_owned()]);
    let clean = generated.expect("a certificate").cert.pem();
    let same = [
        format!("\u{feff}{}", clean.replace('\n', "\r\n")),
        format!("subject=CN=a\n{}", clean.trim()),
        clean.replace('\n', " \n  "),
        clean.replace('\n', "\n\n"),
    ];
    let mut variants: Vec<_> = same.iter().map(|text| (text.as_str(), "")).collect();
    let truncated = format!("{clean}{}", &clean[..100]);
    variants.extend([("/etc/ssl/ca.pem", "PEM"), (&truncated, "PEM")]);
    expect(&[Kind::Certificate], &clean, &variants).await;
}

#[tokio::test]
async fn recipients() {
    let (printed, saved) =
        (format!("Public key: {RECIPIENT}\n"), format!("\u{feff}# ops\r\n{RECIPIENT}\r\n"));
    let variants = [
        (&*printed, ""),
        (&*saved, ""),
        ("# only a comment", "not an age recipient"),
        ("# created today\nAGE-SECRET-KEY-1ABC\n", "is a secret key"),
    ];
    expect(&[Kind::Recipient], RECIPIENT, &variants).await;
}

#[tokio::test]
async fn passwords() {
    let variants = [("s3cret\n", "line break"), ("s3cret\r\n", "line break")];
    expect(&[Kind::Password], "s3cret", &variants).await;
    let variants = [("s3cret\r\n", ""), ("s3cret\nmore", "line break")];
    expect(&[Kind::SudoPassword], "s3cret", &variants).await;
}
