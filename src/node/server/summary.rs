//! Summarizes successful calls for the audit log. Calls that changed nothing are not logged.

use crate::{
    backup,
    etcd::{database, etcdctl},
    imager::Built,
    proto::{
        AddLearnerResponse, BackUpClusterResponse, BackUpResponse, ClearJournalResponse,
        CompactResponse, ControlUnitResponse, CreateCertificateRequestResponse, EnsureResponse,
        EnterConsumerResponse, ForgetConsumerResponse, InitialiseCaResponse,
        InstallCertificateResponse, InstallDataResponse, InstallResponse, KeepSnapshotResponse,
        MemberResponse, Outcome, PlaceCaResponse, PrepareDatabaseResponse, PutKeysResponse,
        RemoveResponse, RestoreResponse, RunBackupScheduleResponse, SealCaResponse,
        SealTokenKeyResponse, SetDataAsideResponse, SignResponse, TakeOverResponse,
        WriteJournalResponse,
    },
};

pub(crate) trait Summary {
    /// The call's outcome; `None` if nothing changed.
    fn summary(&self) -> Option<String>;
}

fn describe(outcome: Outcome) -> Option<String> {
    match outcome {
        Outcome::NotNeeded => None,
        Outcome::Added => Some("added".to_owned()),
        Outcome::Updated => Some("updated".to_owned()),
    }
}

macro_rules! by_outcome {
    ($($response:ty),* $(,)?) => {
        $(impl Summary for $response {
            fn summary(&self) -> Option<String> {
                describe(self.outcome())
            }
        })*
    };
}

by_outcome!(
    InstallResponse,
    ControlUnitResponse,
    InstallCertificateResponse,
    InitialiseCaResponse,
    EnterConsumerResponse,
    ForgetConsumerResponse,
    ClearJournalResponse,
    MemberResponse,
    KeepSnapshotResponse,
    RestoreResponse,
    InstallDataResponse,
    PlaceCaResponse,
    TakeOverResponse,
);

impl Summary for PrepareDatabaseResponse {
    fn summary(&self) -> Option<String> {
        let Self { revision, dropped_leases, .. } = self;
        Some(format!("verified revision {revision}, and dropped {dropped_leases} leases"))
    }
}

impl Summary for BackUpClusterResponse {
    fn summary(&self) -> Option<String> {
        let locations = self.results.iter().map(|result| result.location.as_str());
        let locations: Vec<&str> = locations.filter(|location| !location.is_empty()).collect();
        (!locations.is_empty()).then(|| format!("wrote {}", locations.join(", ")))
    }
}

impl Summary for PutKeysResponse {
    fn summary(&self) -> Option<String> {
        let count = self.was_put.iter().filter(|was_put| **was_put).count();
        (count > 0).then(|| format!("put {count}"))
    }
}

impl Summary for database::HistoryStream {
    fn summary(&self) -> Option<String> {
        Some("sent the history".to_owned())
    }
}

impl Summary for etcdctl::OutputStream {
    fn summary(&self) -> Option<String> {
        Some("started etcdctl".to_owned())
    }
}

impl Summary for SealCaResponse {
    fn summary(&self) -> Option<String> {
        Some("sealed".to_owned())
    }
}

impl Summary for SealTokenKeyResponse {
    fn summary(&self) -> Option<String> {
        Some("sealed the token key".to_owned())
    }
}

impl Summary for backup::Stream {
    fn summary(&self) -> Option<String> {
        Some("sent a snapshot".to_owned())
    }
}

impl Summary for CompactResponse {
    fn summary(&self) -> Option<String> {
        describe(self.outcome()).map(|_| format!("compacted to revision {}", self.revision))
    }
}

impl Summary for RunBackupScheduleResponse {
    fn summary(&self) -> Option<String> {
        Some(format!("wrote {}", self.location))
    }
}

impl Summary for BackUpResponse {
    fn summary(&self) -> Option<String> {
        Some(format!("wrote {}", self.path))
    }
}

impl Summary for crate::proto::StageLayoutsResponse {
    fn summary(&self) -> Option<String> {
        Some(format!("received images in {}", self.directory))
    }
}

impl Summary for Built {
    fn summary(&self) -> Option<String> {
        let Self { output, size_bytes } = self;
        Some(format!("built {output}, {size_bytes} bytes"))
    }
}

impl Summary for EnsureResponse {
    fn summary(&self) -> Option<String> {
        let count =
            |expected: Outcome| self.outcomes().filter(|outcome| *outcome == expected).count();
        let added = count(Outcome::Added);
        let updated = count(Outcome::Updated);
        (added + updated > 0).then(|| format!("{added} added, {updated} updated"))
    }
}

impl Summary for CreateCertificateRequestResponse {
    fn summary(&self) -> Option<String> {
        describe(self.key())
    }
}

impl Summary for SignResponse {
    fn summary(&self) -> Option<String> {
        Some("signed".to_owned())
    }
}

impl Summary for WriteJournalResponse {
    fn summary(&self) -> Option<String> {
        Some("written".to_owned())
    }
}

impl Summary for AddLearnerResponse {
    fn summary(&self) -> Option<String> {
        Some(format!("learner {:x}", self.member_id))
    }
}

impl Summary for SetDataAsideResponse {
    fn summary(&self) -> Option<String> {
        (!self.moved_to.is_empty()).then(|| format!("moved to {}", self.moved_to))
    }
}

impl Summary for RemoveResponse {
    fn summary(&self) -> Option<String> {
        let kept = if self.kept.is_empty() {
            String::new()
        } else {
            format!(", kept {}", self.kept.join(" "))
        };
        describe(self.outcome()).map(|_| format!("removed{kept}"))
    }
}
