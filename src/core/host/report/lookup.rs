//! Finds the response to a request in a report.

use std::time::Duration;

use formats::report::REVISION;

use crate::{
    NodeErrorKind,
    proto::{
        Failure, ObserveRequest, ObserveResponse, OwnerFact, ReadRbacRequest, ReadRbacResponse,
        RecordedCalls, Report, ReportEntry,
    },
};

/// `None` if the response was already used.
type Answer<T> = Option<Result<T, NodeErrorKind>>;

/// A request that a report may answer.
pub(crate) trait Question: Sync {
    type Response;

    /// Removes the response from a report of this age.
    fn take(&self, report: &mut Report, age: Duration) -> Answer<Self::Response>;
}

pub(super) fn unrecorded() -> NodeErrorKind {
    NodeErrorKind::NotReported("no apply has recorded this observation for this user".to_owned())
}

fn take_from<T>(
    report: &mut Report,
    matches: impl Fn(&RecordedCalls) -> bool,
    take: impl Fn(&mut ReportEntry) -> (Option<T>, Option<Failure>),
) -> Answer<T> {
    let mut current = report.entries.iter_mut().filter(|entry| entry.revision == REVISION);
    match current.find(|entry| entry.calls.as_ref().is_some_and(&matches)).map(take) {
        None => Some(Err(unrecorded())),
        Some((_, Some(failure))) => Some(Err(NodeErrorKind::Failed(Box::new(failure)))),
        Some((response, None)) => response.map(Ok),
    }
}

/// Whether the response to `recorded` has every fact that `asked` needs. A fact that was not
/// requested would pass for absent.
fn covers(recorded: &ObserveRequest, asked: &ObserveRequest) -> bool {
    let rest = |request: &ObserveRequest| {
        let mut rest = ObserveRequest { files: Vec::new(), issuers: Vec::new(), ..request.clone() };
        rest.handshakes.clear();
        rest.etcd.iter_mut().for_each(|query| query.lazy_alarms = true);
        rest
    };
    rest(recorded) == rest(asked)
        && asked.files.iter().all(|query| recorded.files.contains(query))
        && asked.issuers.iter().all(|path| recorded.issuers.contains(path))
        && asked.handshakes.iter().all(|query| recorded.handshakes.contains(query))
}

/// The owners in the ledger. Those that this login cannot observe have only their names.
fn ledger(report: &Report) -> Answer<ObserveResponse> {
    let named = |owner: &String| OwnerFact { owner: owner.clone(), ..OwnerFact::default() };
    let mut owners: Vec<_> = report.unreported.iter().map(named).collect();
    for entry in &report.entries {
        if entry.facts_failure.is_some() {
            let requests = entry.calls.iter().filter_map(|calls| calls.observe.as_ref());
            owners.extend(requests.flat_map(|request| &request.owners).map(named));
        } else {
            owners.extend_from_slice(&entry.facts.as_ref()?.owners);
        }
    }
    Some(Ok(ObserveResponse { owners, ..ObserveResponse::default() }))
}

impl Question for ObserveRequest {
    type Response = ObserveResponse;

    fn take(&self, report: &mut Report, age: Duration) -> Answer<ObserveResponse> {
        if *self == (Self { whole_ledger: true, log_lines: self.log_lines, ..Self::default() }) {
            return ledger(report);
        }
        let matches = |calls: &RecordedCalls| {
            calls.observe.as_ref().is_some_and(|recorded| covers(recorded, self))
        };
        let mut answer =
            take_from(report, matches, |entry| (entry.facts.take(), entry.facts_failure.take()));
        if let Some(Ok(ObserveResponse { host: Some(host), .. })) = &mut answer {
            host.now_ms = host.now_ms.saturating_add(age.as_millis().try_into().unwrap_or(0));
        }
        answer
    }
}

impl Question for ReadRbacRequest {
    type Response = ReadRbacResponse;

    /// The client certificate identifies the member, whichever of its addresses is used.
    fn take(&self, report: &mut Report, _: Duration) -> Answer<ReadRbacResponse> {
        let member = |request: &Self| request.etcd.clone().map(|query| query.certificate_path);
        let matches = |calls: &RecordedCalls| {
            calls.read_rbac.as_ref().is_some_and(|recorded| member(recorded) == member(self))
        };
        take_from(report, matches, |entry| (entry.rbac.take(), entry.rbac_failure.take()))
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::proto::{EtcdQuery, FileQuery};

    fn request(paths: &[&str], content: bool) -> ObserveRequest {
        let files = paths.iter().map(|path| FileQuery { path: (*path).to_owned(), content });
        ObserveRequest { files: files.collect(), ..ObserveRequest::default() }
    }

    fn report(revision: u32) -> Report {
        let entry = ReportEntry {
            revision,
            calls: Some(RecordedCalls {
                observe: Some(request(&["/a", "/b"], false)),
                read_rbac: None,
            }),
            facts: Some(ObserveResponse::default()),
            ..ReportEntry::default()
        };
        Report { entries: vec![entry], unreported: Vec::new() }
    }

    #[test]
    fn a_recorded_request_covers_one_with_fewer_handshakes() {
        let plain = request(&["/a"], false);
        let probing = ObserveRequest { handshakes: vec![EtcdQuery::default()], ..plain.clone() };
        assert!(covers(&probing, &plain));
        assert!(!covers(&plain, &probing));
    }

    #[test]
    fn a_response_is_used_once() {
        let (asked, mut report) = (request(&["/b"], false), report(REVISION));
        assert_matches!(asked.take(&mut report, Duration::ZERO), Some(Ok(_)));
        assert!(asked.take(&mut report, Duration::ZERO).is_none());
    }

    #[test]
    fn a_fact_that_was_not_recorded_or_another_revision_gets_no_response() {
        let with_unit = ObserveRequest { units: vec!["a.timer".to_owned()], ..request(&[], false) };
        for (asked, revision) in [
            (request(&["/a", "/c"], false), REVISION),
            (request(&["/a"], true), REVISION),
            (with_unit, REVISION),
            (request(&["/a"], false), REVISION - 1),
        ] {
            let answer = asked.take(&mut report(revision), Duration::ZERO);
            assert_matches!(answer, Some(Err(NodeErrorKind::NotReported(_))));
        }
    }
}
