//! The demo trusts a published provider only through its checkout.

use std::path::PathBuf;
use std::process::Command;
use std::{assert_matches, fs};

use lab::release::published::{KEY, Published, Unusable};
use lab::release::{Compression, pack};
use lab::{Home, prerequisite};
use tempfile::TempDir;

use crate::{Outcome, text};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A tagged checkout with the key of `maintainer`, and the release that this key has signed.
struct Scene(TempDir);

impl Scene {
    fn new() -> Outcome<Self> {
        prerequisite::for_releases(&Home::open()?)?;
        let scene = Self(tempfile::tempdir()?);
        scene.shell(&format!(
            "mkdir -m 700 keys; mkdir -p checkout/src checkout/.github; cd checkout
             for user in maintainer stranger; do
               gpg --batch --passphrase '' --quick-generate-key $user rsa2048 sign never
             done
             gpg --armor --export maintainer > {KEY}; echo code > src/lib.rs; echo text > README.md
             git init --quiet; git add .; git commit --quiet -m release; git tag v{VERSION}"
        ))?;
        scene.publish("the provider")?;
        scene.sign("maintainer")?;
        Ok(scene)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn shell(&self, script: &str) -> Outcome {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(self.0.path()).env("GNUPGHOME", self.path("keys"));
        shell.env("GIT_CONFIG_GLOBAL", "/dev/null");
        for role in ["AUTHOR", "COMMITTER"] {
            shell.env(format!("GIT_{role}_NAME"), "test");
            shell.env(format!("GIT_{role}_EMAIL"), "test@example.com");
        }
        text(&mut shell).map(drop)
    }

    fn publish(&self, content: &str) -> Outcome {
        fs::write(self.path("provider"), content)?;
        pack(&self.path("provider"), &self.path("release"), Compression::Fastest)?;
        Ok(())
    }

    fn sign(&self, user: &str) -> Outcome {
        self.shell(&format!("gpg --batch --yes -u {user} --detach-sign release/*_SHA256SUMS"))
    }

    fn provider(&self) -> Result<String, Unusable> {
        let url = format!("file://{}", self.path("release").display());
        let binary = Published::of(&self.path("checkout"))?.provider(&url, &self.path("cache"))?;
        Ok(fs::read_to_string(binary)?)
    }
}

impl Drop for Scene {
    fn drop(&mut self) {
        drop(self.shell("gpgconf --kill gpg-agent"));
    }
}

#[test]
fn only_a_release_that_the_committed_key_has_signed_is_used() -> Outcome {
    let scene = Scene::new()?;
    scene.sign("stranger")?;
    assert_matches!(scene.provider(), Err(Unusable::Signature));
    scene.shell(&format!("gpg --armor --export stranger > checkout/{KEY}"))?;
    assert_matches!(scene.provider(), Err(Unusable::Signature), "that key is not committed");

    scene.sign("maintainer")?;
    scene.shell("cp -r release signed")?;
    scene.publish("another binary")?;
    scene.shell("cp signed/*.sig release")?;
    assert_matches!(scene.provider(), Err(Unusable::Signature));
    scene.shell("cp signed/*_SHA256SUMS release")?;
    assert_matches!(scene.provider(), Err(Unusable::Checksum));
    scene.shell("cp signed/*.zip release; rm release/*.sig")?;
    assert_matches!(scene.provider(), Err(Unusable::NoDownload));

    scene.shell("cp signed/* release")?;
    assert_eq!(scene.provider()?, "the provider");
    scene.shell("rm -r release")?;
    assert_eq!(scene.provider()?, "the provider", "a second run needs no download");
    Ok(())
}

#[test]
fn a_checkout_that_differs_from_its_release_is_built() -> Outcome {
    let scene = Scene::new()?;
    let after = |change: &str| -> Outcome<Result<String, Unusable>> {
        let reset = format!("git reset --quiet --hard v{VERSION}; git clean --quiet -fd");
        scene.shell(&format!("cd checkout; {reset}; {change}"))?;
        Ok(scene.provider())
    };
    assert_eq!(after("echo more >> README.md; git commit --quiet -am docs")??, "the provider");
    for change in [
        "echo more >> src/lib.rs",
        "echo more >> src/lib.rs; git commit --quiet -am fix",
        "echo code > src/new.rs",
        "rm src/lib.rs",
        "echo '[profile]' > Cargo.toml",
    ] {
        assert_matches!(after(change)?, Err(Unusable::Changed(_)), "{change}");
    }
    let without_key = format!("git rm --quiet --cached {KEY}; git commit --quiet -m key");
    assert_matches!(after(&without_key)?, Err(Unusable::NoKey));
    assert_matches!(after(&format!("git tag -d v{VERSION}"))?, Err(Unusable::NoTag));
    Ok(())
}
