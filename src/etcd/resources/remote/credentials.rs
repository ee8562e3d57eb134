//! Finds the client certificate that an unmanaged member accepts.

use host::proto::{EtcdQuery, FileQuery, ObserveRequest, ObserveResponse};
use planner::{
    etcd_cluster::{state::Pair, takeover::Credentials},
    observation::facts::EtcdFact,
};

use super::facts::{
    link_destination, {self},
};

/// Queries a member from its own host. Returns the first certificate that it accepts, with the
/// answer. If it accepts none, the answer is the one to the preferred files.
pub(crate) async fn query<E, F>(
    observe: impl Fn(ObserveRequest) -> F,
    endpoint: &str,
    credentials: Credentials,
) -> Result<(Option<Pair>, EtcdFact), E>
where
    F: Future<Output = Result<ObserveResponse, E>>,
{
    let Credentials { server, mut roots, pairs } = credentials;
    let file = |path: &String| FileQuery { path: path.clone(), content: false };
    let request =
        ObserveRequest { files: roots.iter().map(file).collect(), ..ObserveRequest::default() };
    // The helper follows no link.
    for (path, file) in roots.iter_mut().zip(observe(request).await?.files) {
        if let Some(destination) = link_destination(path, &file) {
            *path = destination;
        }
    }
    let mut attempts = Vec::new();
    for pair in &pairs {
        attempts.extend(roots.iter().map(|root| EtcdQuery {
            endpoint: endpoint.to_owned(),
            ca_path: root.clone(),
            member_certificate_path: server.clone(),
            certificate_path: pair.certificate.clone(),
            key_path: pair.key.clone(),
            ..EtcdQuery::default()
        }));
    }
    // The preferred files usually work, and every rejected handshake is a warning in the member's
    // log.
    let others = attempts.split_off(attempts.len().min(1));
    let mut first = None;
    for round in [attempts, others] {
        if round.is_empty() {
            break;
        }
        let request = ObserveRequest { etcd: round.clone(), ..ObserveRequest::default() };
        let answers = observe(request).await?.etcd;
        for (query, answer) in round.into_iter().zip(answers) {
            let etcd = facts::etcd(answer);
            if Credentials::were_accepted(&etcd) {
                return Ok((Some([query.certificate_path, query.key_path].into()), etcd));
            }
            first.get_or_insert(etcd);
        }
    }
    Ok((None, first.unwrap_or_default()))
}
