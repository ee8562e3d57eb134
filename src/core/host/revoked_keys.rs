//! OpenSSH's `RevokedHostKeys`: a file of public keys, or a key revocation list (KRL).

use std::{io, path::Path, process::Stdio};

use formats::text::decode;
use russh::keys::{Certificate, PublicKey};
use tokio::{io::AsyncWriteExt as _, process::Command};

use crate::{Place, host_key, text};

const KRL_MAGIC: &[u8] = b"SSHKRL\n\0";

/// Where the file revokes a key, or its certificate or the signer of that.
pub(crate) async fn find(
    path: &Path,
    key: &PublicKey,
    certificate: Option<&Certificate>,
) -> io::Result<Option<Place>> {
    let place = |line| Place { source: path.display().to_string(), line };
    let bytes = input::read(path, input::TEXT_FILE_BYTES)?;
    if bytes.starts_with(KRL_MAGIC) {
        let presented = match certificate {
            Some(certificate) => certificate.to_openssh().map_err(io::Error::other)?,
            None => host_key::line(key),
        };
        return Ok(is_in_krl(path, &presented).await?.then(|| place(0)));
    }
    let signer = certificate.map(Certificate::signature_key);
    for (index, line) in decode(bytes).lines().enumerate() {
        let line = host_key::type_and_key(line);
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let revoked = PublicKey::from_openssh(&line)
            .map(|revoked| revoked.key_data().clone())
            .or_else(|_| Certificate::from_openssh(&line).map(|one| one.public_key().clone()))
            .map_err(|_| io::Error::other(format!("line {} is not a public key", index + 1)))?;
        if revoked == *key.key_data() || Some(&revoked) == signer {
            return Ok(Some(place(index + 1)));
        }
    }
    Ok(None)
}

async fn is_in_krl(path: &Path, presented: &str) -> io::Result<bool> {
    let mut command = Command::new("ssh-keygen");
    command.args(["-Q", "-f"]).arg(path).arg("/dev/stdin").kill_on_drop(true);
    command.env_remove("ETCD_SSH_PRIVATE_KEY").env_remove("ETCD_SSH_PASSPHRASE");
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command
        .spawn()
        .map_err(|error| io::Error::other(format!("running ssh-keygen failed: {error}")))?;
    if let Some(mut stdin) = child.stdin.take() {
        // If it has rejected the list already, its own message follows.
        let _ = stdin.write_all(format!("{presented}\n").as_bytes()).await;
    }
    let output = child.wait_with_output().await?;
    match output.status.code() {
        Some(0) => Ok(false),
        Some(1) => Ok(true),
        _ => Err(io::Error::other(text::sanitize(String::from_utf8_lossy(&output.stderr).trim()))),
    }
}
