//! Combines the requests of all resources on a host into one call, and splits the response.

use host::proto::{ObserveRequest, ObserveResponse};
use planner::name::NodeKey;

use super::access::HostResult;

/// The request of one resource for one of its nodes.
pub(super) struct Part {
    /// The index of the resource in the survey.
    pub(super) resource: usize,
    pub(super) key: NodeKey,
    pub(super) request: ObserveRequest,
}

/// Merges the requests. An item that several resources need is requested once.
pub(super) fn merge(parts: &[Part]) -> ObserveRequest {
    if let [only] = parts {
        return only.request.clone();
    }
    let mut merged = ObserveRequest::default();
    for ObserveRequest {
        files,
        units,
        certificates,
        etcd,
        cas,
        ports,
        users,
        owners,
        space,
        peers,
        issuers,
        dials,
        reasons,
        listeners,
        names,
        firewall_address,
        handshakes,
        peer_errors,
        ..
    } in parts.iter().map(|part| part.request.clone())
    {
        for file in files {
            match merged.files.iter_mut().find(|other| other.path == file.path) {
                Some(other) => other.content |= file.content,
                None => merged.files.push(file),
            }
        }
        let is_new = |one: &_| !merged.certificates.contains(one);
        let certificates: Vec<_> = certificates.into_iter().filter(is_new).collect();
        merged.certificates.extend(certificates);
        if merged.firewall_address.is_empty() {
            merged.firewall_address = firewall_address;
        }
        merged.etcd.extend(etcd);
        merged.cas.extend(cas);
        extend_unique(&mut merged.units, units);
        extend_unique(&mut merged.ports, ports);
        extend_unique(&mut merged.users, users);
        extend_unique(&mut merged.owners, owners);
        extend_unique(&mut merged.space, space);
        extend_unique(&mut merged.peers, peers);
        extend_unique(&mut merged.issuers, issuers);
        extend_unique(&mut merged.dials, dials);
        extend_unique(&mut merged.reasons, reasons);
        extend_unique(&mut merged.listeners, listeners);
        extend_unique(&mut merged.names, names);
        extend_unique(&mut merged.handshakes, handshakes);
        extend_unique(&mut merged.peer_errors, peer_errors);
    }
    merged
}

fn extend_unique<T: PartialEq>(merged: &mut Vec<T>, more: Vec<T>) {
    for one in more {
        if !merged.contains(&one) {
            merged.push(one);
        }
    }
}

/// Returns the response for each part. Members and CAs are matched by their order in the request,
/// and all other facts by name. Of the large facts, a part gets only its own, or memory would grow
/// with the square of the number of clusters.
pub(super) fn split(parts: Vec<Part>, mut result: HostResult) -> Vec<(Part, HostResult)> {
    let (mut etcd, mut cas) = match &mut result {
        Ok(response) => (
            std::mem::take(&mut response.etcd).into_iter(),
            std::mem::take(&mut response.cas).into_iter(),
        ),
        Err(_) => Default::default(),
    };
    let mut large = ObserveResponse::default();
    if let Ok(response) = &mut result {
        large.files = std::mem::take(&mut response.files);
        large.units = std::mem::take(&mut response.units);
        large.certificates = std::mem::take(&mut response.certificates);
        large.owners = std::mem::take(&mut response.owners);
        // With several source addresses, it is unknown which one each cluster uses.
        if response.sources.len() > 1 && parts.len() > 1 {
            response.sources.clear();
        }
    }
    let for_part = |part: Part| {
        let request = &part.request;
        let result = result.clone().map(|response| ObserveResponse {
            files: matching(&large.files, |fact| {
                request.files.iter().any(|query| query.path == fact.path)
            }),
            units: matching(&large.units, |fact| request.units.contains(&fact.name)),
            certificates: matching(&large.certificates, |fact| {
                request.certificates.iter().any(|query| query.path == fact.path)
            }),
            owners: matching(&large.owners, |fact| request.owners.contains(&fact.owner)),
            issuers: matching(&response.issuers, |fact| request.issuers.contains(&fact.path)),
            space: matching(&response.space, |fact| request.space.contains(&fact.path)),
            etcd: etcd.by_ref().take(part.request.etcd.len()).collect(),
            cas: cas.by_ref().take(part.request.cas.len()).collect(),
            ..response
        });
        (part, result)
    };
    parts.into_iter().map(for_part).collect()
}

fn matching<T: Clone>(facts: &[T], is_requested: impl Fn(&T) -> bool) -> Vec<T> {
    facts.iter().filter(|fact| is_requested(fact)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use host::proto::{EtcdFact, EtcdQuery, FileFact, FileQuery, IssuerFact};

    use super::*;

    fn part(resource: usize, path: &str, content: bool, members: usize) -> Part {
        let path = path.to_owned();
        Part {
            resource,
            key: NodeKey::parse("1").expect("a key"),
            request: ObserveRequest {
                files: vec![FileQuery { path, content }],
                etcd: vec![EtcdQuery::default(); members],
                ..ObserveRequest::default()
            },
        }
    }

    #[test]
    fn each_resource_gets_only_the_files_that_it_requested() {
        let files =
            ["/a", "/b"].map(|path| FileFact { path: path.to_owned(), ..FileFact::default() });
        let response = ObserveResponse { files: files.to_vec(), ..ObserveResponse::default() };
        let parts = vec![part(0, "/a", false, 0), part(1, "/b", false, 0)];
        let results = split(parts, Ok(response)).into_iter();
        let found: Vec<_> = results.map(|(_, result)| result.expect("a response").files).collect();
        assert_eq!(found, files.map(|file| vec![file]));
    }

    #[test]
    fn each_cluster_gets_the_result_for_its_own_ca() {
        let paths = ["/a.json", "/b.json"].map(str::to_owned);
        let issuers = paths.clone().map(|path| IssuerFact { error: format!("{path}: down"), path });
        let parts = paths.map(|path| Part {
            request: ObserveRequest { issuers: vec![path], ..ObserveRequest::default() },
            ..part(0, "", false, 0)
        });
        let response = ObserveResponse { issuers: issuers.to_vec(), ..ObserveResponse::default() };
        let results = split(parts.into(), Ok(response)).into_iter();
        let found: Vec<_> =
            results.map(|(_, result)| result.expect("a response").issuers).collect();
        assert_eq!(found, issuers.map(|issuer| vec![issuer]));
    }

    #[test]
    fn merges_requests_and_returns_each_resource_its_own_members() {
        let parts = vec![part(0, "/a", false, 1), part(1, "/a", true, 0), part(2, "/b", false, 2)];
        let merged = merge(&parts);
        assert_eq!(merged.files.len(), 2);
        assert!(merged.files[0].content, "one request needs the content");
        let fact = |id| EtcdFact { member_id: id, ..EtcdFact::default() };
        let response =
            ObserveResponse { etcd: vec![fact(1), fact(2), fact(3)], ..ObserveResponse::default() };
        let ids = |result: HostResult| {
            let etcd = result.expect("a response").etcd.into_iter();
            etcd.map(|fact| fact.member_id).collect::<Vec<_>>()
        };
        let results = split(parts, Ok(response)).into_iter();
        let results: Vec<_> = results.map(|(part, result)| (part.resource, ids(result))).collect();
        assert_eq!(results, [(0, vec![1]), (1, vec![]), (2, vec![2, 3])]);
    }
}
