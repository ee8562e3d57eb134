//! The errors of calls to the helper.

use std::{fmt, io};

use tonic::Status;

use crate::{
    pipe::Ending,
    proto::{Failure, failure::Kind},
    text,
};

/// Why a call to the helper on a host failed.
#[derive(Debug, thiserror::Error)]
#[error("{} on {host} failed: {kind}", activity(.call))]
pub struct NodeError {
    pub host: String,
    /// Name of the RPC, for logs. Messages describe the activity instead.
    pub call: &'static str,
    pub kind: NodeErrorKind,
}

/// What an RPC does, in terms that a user knows.
fn activity(call: &str) -> &'static str {
    match call {
        "Observe" => "reading the current state",
        "Lock" => "acquiring the lock",
        "Unlock" => "releasing the lock",
        "Ensure" => "writing files and units",
        "Install" => "installing binaries",
        "ShareHelper" => "offering the helper to other hosts",
        "ControlUnit" => "controlling a systemd unit",
        "Remove" => "removing the resource",
        "CreateCertificateRequest" => "creating a certificate request",
        "InstallCertificate" => "installing a certificate",
        "InitialiseCa" => "initializing the CA",
        "Sign" => "signing a certificate",
        "OfferKey" => "preparing to receive a key",
        "SealCa" | "PlaceCa" => "copying the CA to a standby",
        "SealTokenKey" => "copying the token key to another member",
        "EnterConsumer" | "ForgetConsumer" => "updating the CA's list of clusters",
        "WriteJournal" | "ClearJournal" => "updating the creation journal",
        "AddLearner" => "adding a learner",
        "PromoteLearner" => "promoting a learner",
        "RemoveMember" => "removing a member",
        "MoveLeader" => "transferring leadership",
        "UpdateMember" => "updating a peer URL",
        "Maintain" => "running etcd maintenance",
        "Compact" => "compacting the key space",
        "ReadRbac" => "reading etcd's users and roles",
        "ChangeRbac" => "changing etcd's users and roles",
        "ReadKeys" => "reading the keys",
        "PutKeys" => "writing the keys",
        "ReadHistory" => "reading the history of the keys",
        "ReadUsage" => "measuring the database",
        "RunEtcdctl" => "running etcdctl",
        "ReadLogs" => "reading the journal",
        "FindV2Content" => "checking for etcd v2 data",
        "SetDataAside" => "moving the data directory aside",
        "ReadCopies" => "reading the copies of the data",
        "StageMember" => "copying the member's data",
        "TakeOver" => "adopting the member",
        "RetireJob" => "disabling the previous tool's job",
        "RetireCa" => "stopping the previous tool's CA",
        "ReadSnapshot" | "KeepSnapshot" => "taking a snapshot",
        "BackUp" | "BackUpCluster" | "RunBackupSchedule" => "taking a backup",
        "CompareSecrets" => "comparing the secrets",
        "ReadRules" => "reading the users and roles",
        "SaveAccess" => "saving the users, roles and revocations",
        "ListBackups" => "listing the backups",
        "StageSnapshot" => "staging the snapshot",
        "DownloadSnapshot" => "downloading the backup",
        "ReplayDeltas" => "applying the deltas",
        "PrepareDatabase" => "verifying the database",
        "BuildData" => "building the restored data",
        "InstallData" => "installing the restored data",
        "DiscardStaged" => "deleting the staged data",
        "ProbeEngine" => "checking the container engine",
        "StageLayouts" => "sending the images for the build",
        "BuildImage" => "building the image",
        _ => "an operation",
    }
}

/// Kinds of failures of a call.
#[derive(Debug)]
pub enum NodeErrorKind {
    /// The helper reported a failure.
    Failed(Box<Failure>),
    /// The connection broke in mid-call. Whether the call was carried out is not known; it is safe
    /// to repeat over a new connection.
    Lost {
        /// How the helper ended, if that was reported.
        ending: Option<Ending>,
    },
    /// The helper is running but did not respond. The outcome of the call is unknown.
    TimedOut { seconds: u64 },
    /// The response exceeds the size limit.
    TooLarge { limit_mib: usize },
    /// The read-only login has no response to this call. That says nothing about the host.
    NotReported(String),
    /// The archive to be sent could not be read.
    Archive(io::Error),
    /// A status without failure details, which is a bug in the provider or the helper.
    Status(Box<Status>),
}

impl fmt::Display for NodeErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Failed(failure) => {
                f.write_str(&failure.message)?;
                if !failure.subject.is_empty() && !failure.message.contains(&failure.subject) {
                    write!(f, " ({})", failure.subject)?;
                }
                match &failure.output[..] {
                    [] => Ok(()),
                    [line] => write!(f, ": {line}"),
                    // The indentation keeps a host's output from passing for a diagnostic.
                    lines => write!(f, ":\n  {}", lines.join("\n  ")),
                }
            }
            Self::Lost { ending: Some(ending) } => {
                write!(f, "the helper exited before it answered: {ending}")
            }
            Self::Lost { ending: None } => {
                f.write_str("the connection was lost before the host answered")
            }
            Self::TimedOut { seconds } => write!(f, "there was no answer within {seconds} s"),
            // `status` and `discover` print no hint, so the message names the likely cause.
            Self::TooLarge { limit_mib } => write!(
                f,
                "the response exceeds the limit of {limit_mib} MiB; the host may have too many \
                 clusters"
            ),
            Self::NotReported(why) => f.write_str(why),
            Self::Archive(error) => write!(f, "the archive could not be read: {error}"),
            Self::Status(status) => {
                write!(f, "{:?}: {}", status.code(), text::sanitize(status.message()))
            }
        }
    }
}

impl NodeError {
    /// The helper's failure details, if any.
    pub fn failure(&self) -> Option<&Failure> {
        match &self.kind {
            NodeErrorKind::Failed(failure) => Some(failure),
            _ => None,
        }
    }

    /// Whether there was no answer, so that the outcome is not known.
    pub fn is_lost(&self) -> bool {
        matches!(self.kind, NodeErrorKind::Lost { .. } | NodeErrorKind::TimedOut { .. })
    }

    /// Whether the same call can succeed soon without intervention.
    pub fn is_transient(&self) -> bool {
        match &self.kind {
            NodeErrorKind::Lost { .. } | NodeErrorKind::TimedOut { .. } => true,
            NodeErrorKind::Failed(failure) => {
                matches!(failure.kind(), Kind::Locked | Kind::NotYet | Kind::CaUnavailable)
            }
            NodeErrorKind::TooLarge { .. }
            | NodeErrorKind::Archive(_)
            | NodeErrorKind::NotReported(_)
            | NodeErrorKind::Status(_) => false,
        }
    }

    /// The state of the host after this error, as a sentence.
    pub fn current_state(&self) -> &'static str {
        match self.kind {
            NodeErrorKind::Lost { .. } | NodeErrorKind::TimedOut { .. } => {
                "The operation may or may not have completed; it is safe to retry."
            }
            NodeErrorKind::NotReported(_) => "Nothing was changed on the host.",
            NodeErrorKind::Archive(_) => "Nothing was installed on the host.",
            NodeErrorKind::Failed(ref failure)
                if matches!(failure.kind(), Kind::UnitFailed | Kind::Deadline) =>
            {
                "The unit may or may not be running. This operation changed no files."
            }
            NodeErrorKind::Failed(ref failure) if failure.kind() == Kind::ChecksumMismatch => {
                "The rejected data has replaced nothing."
            }
            NodeErrorKind::Failed(_)
            | NodeErrorKind::TooLarge { .. }
            | NodeErrorKind::Status(_) => {
                "Changes that completed before the error remain on the host."
            }
        }
    }

    /// The next step as a sentence; empty if there is nothing better than the error itself.
    pub fn hint(&self) -> String {
        match &self.kind {
            NodeErrorKind::Failed(failure)
                if failure.kind() == Kind::Locked && failure.hint.is_empty() =>
            {
                format!("wait for {} to finish.", failure.holder)
            }
            NodeErrorKind::Failed(failure) => failure.hint.clone(),
            NodeErrorKind::Lost { .. } => {
                "run the command again; it continues where it stopped.".to_owned()
            }
            NodeErrorKind::TimedOut { .. } => {
                format!(
                    "check the load and the journal of {}, then run the command again.",
                    self.host
                )
            }
            NodeErrorKind::TooLarge { .. } => "if the host has about 200 clusters or more, move \
                                               some to other hosts. Otherwise, please report this."
                .to_owned(),
            NodeErrorKind::NotReported(_) => "use the full login, without read_only.".to_owned(),
            NodeErrorKind::Archive(_) => {
                "clear the download cache and run the command again.".to_owned()
            }
            NodeErrorKind::Status(_) => {
                "this is a bug in the provider; please report it.".to_owned()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_of_output_is_printed_on_its_own_line() {
        let text = |output: &[&str]| {
            let failure = Failure {
                message: "systemctl start a.service failed".to_owned(),
                output: output.iter().map(|line| (*line).to_owned()).collect(),
                ..Failure::default()
            };
            NodeErrorKind::Failed(Box::new(failure)).to_string()
        };
        assert_eq!(text(&["one"]), "systemctl start a.service failed: one");
        assert_eq!(text(&["one", "two"]), "systemctl start a.service failed:\n  one\n  two");
    }
}
