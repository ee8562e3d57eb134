//! The user of the read-only login, created with the commands of its guide.

use std::{error::Error, fs, path::PathBuf, process::Command};

use crate::{Run, Site, page};

/// The page with those commands.
const GUIDE: &str = "docs/guides/read-only-login.md";

/// Creates the user `drift` on every host, and returns the path of its private key.
///
/// # Errors
/// A command has failed.
pub fn create_user(site: &Site) -> Result<PathBuf, Box<dyn Error>> {
    let key = site.directory().join("drift-key");
    Run::from(
        Command::new("ssh-keygen").args(["-t", "ed25519", "-N", "", "-f"]).arg(&key).output()?,
    )
    .expect_ok();
    let public = fs::read_to_string(key.with_extension("pub"))?;
    let commands = page::code(GUIDE, "## 1. Create the user", "shell")?.concat();
    for host in site.hosts() {
        host.root_text(&["sh", "-ec", &commands.replace("PUBLIC_KEY", public.trim())])?;
    }
    Ok(key)
}
