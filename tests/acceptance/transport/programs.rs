//! The provider and the helper need only a kernel: CI images are often Alpine, and hosts have
//! arbitrary glibc versions.

use std::process::Command;

use lab::Home;
use tests::{Outcome, workdir::provider};

#[test]
fn both_binaries_run_in_an_empty_root() -> Outcome {
    let home = Home::open()?;
    let provider = provider(&home)?;
    let root = tempfile::tempdir()?;
    for (name, program) in [("provider", &provider.binary), ("helper", &provider.helper)] {
        // Copy in a separate process: a child that another test spawns would inherit our open file,
        // and a binary that is open for writing cannot be executed.
        let copied = Command::new("cp").arg(program).arg(root.path().join(name)).status()?;
        assert!(copied.success(), "{name}: {copied}");
        let output = Command::new("chroot")
            .arg(root.path())
            .args([&format!("/{name}"), "--version"])
            .output()?;
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(
            output.status.success() && text.contains(env!("CARGO_PKG_VERSION")),
            "{name}: {output:?}"
        );
    }
    // Without Core, the provider explains what it is and exits.
    let output = Command::new("chroot").arg(root.path()).arg("/provider").output()?;
    assert!(!output.status.success());
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(text.contains("OpenTofu and Terraform start this binary"), "{text}");
    Ok(())
}
