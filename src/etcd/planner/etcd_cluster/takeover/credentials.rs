//! The client certificate with which the provider queries a member of the previous tool.

use model::{AttributeName, Diagnostics};

use crate::{
    etcd_cluster::{
        change::Desired,
        refusal::BY_SNAPSHOT,
        spec::config::Config,
        state::{
            cluster::ClusterState,
            inputs::origin::{Origin, Pair},
            permission,
        },
        takeover::options::{Values, is_enabled, options_of},
    },
    observation::facts::{EtcdFact, HostFacts, TlsFault},
};

const ATTRIBUTE: AttributeName = Config::TAKE_OVER_CREDENTIALS;

/// Client certificates and keys that tools store beside the server certificate: by convention,
/// cfssl, kubeadm and etcdadm.
const NEIGHBOURS: [[&str; 2]; 4] = [
    ["client.crt", "client.key"],
    ["client.pem", "client-key.pem"],
    ["healthcheck-client.crt", "healthcheck-client.key"],
    ["etcdctl-etcd-client.crt", "etcdctl-etcd-client.key"],
];

/// The files with which a member may be queried, each list in order of preference. Only a
/// connection shows which ones work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credentials {
    /// The member's own certificate.
    pub server: String,
    /// The roots that may have signed it, in case the member presents another one.
    pub roots: Vec<String>,
    /// The certificates that the member may accept.
    pub pairs: Vec<Pair>,
}

impl Credentials {
    /// The files that a member's options name or suggest.
    pub(crate) fn of(options: &Values) -> Self {
        let path = |name: &str| options.get(name).filter(|path| path.starts_with('/')).cloned();
        let named = ["", "client-", "peer-"].into_iter().filter_map(|prefix| {
            Some([path(&format!("{prefix}cert-file"))?, path(&format!("{prefix}key-file"))?])
        });
        let server = path("cert-file").unwrap_or_default();
        let directory = server.rsplit_once('/').map(|(directory, _)| directory);
        let neighbours = directory.into_iter().flat_map(|directory| {
            NEIGHBOURS.map(|names| names.map(|name| format!("{directory}/{name}")))
        });
        let mut pairs: Vec<Pair> = named.chain(neighbours).map(Pair::from).collect();
        let roots = ["trusted-ca-file", "peer-trusted-ca-file"].into_iter();
        let mut roots: Vec<String> = roots.filter_map(path).collect();
        pairs.dedup();
        roots.dedup();
        Self { server, roots, pairs }
    }

    /// The files for a member that is being adopted. A certificate that was named or chosen before
    /// is the only candidate.
    pub fn for_origin(origin: &Origin, host: &HostFacts) -> Self {
        let candidates = || {
            let found = options_of_origin(origin, host).map(|options| Self::of(&options).pairs);
            let others = found.unwrap_or_default().into_iter().skip(1);
            std::iter::once(origin.server.clone()).chain(others).collect()
        };
        let pairs = origin.client.clone().map_or_else(candidates, |pair| vec![pair]);
        let roots = origin.roots.iter().rev().cloned().collect();
        Self { server: origin.server.certificate.clone(), roots, pairs }
    }

    /// Whether the member accepted the certificate of a query. Its RBAC may still deny requests.
    pub fn were_accepted(etcd: &EtcdFact) -> bool {
        etcd.reachable || !etcd.version.is_empty()
    }
}

/// `None` if the member's process was not observed.
pub(super) fn options_of_origin(origin: &Origin, host: &HostFacts) -> Option<Values> {
    host.process(&origin.unit).map(options_of)
}

/// Why the member's certificates or etcd's authentication prevent a takeover, and a hint.
pub(crate) fn access_refusal(options: &Values, etcd: &EtcdFact) -> Option<(String, String)> {
    let defect = match etcd.tls_fault() {
        Some(TlsFault::UnknownIssuer | TlsFault::InvalidServer) => {
            Some("the member's server certificate cannot be verified")
        }
        Some(TlsFault::UnusableFile) => Some("the provider does not support a certificate or key"),
        Some(TlsFault::ClientRejected) | None => None,
    };
    if let Some(defect) = defect {
        return Some((
            format!("{defect} ({})", etcd.error),
            format!(
                "cert-file must be a regular file with the unexpired certificate that the member \
                 presents, and RSA keys need at least 2048 bits. Replace such files and restart \
                 the members one at a time, or {BY_SNAPSHOT}."
            ),
        ));
    }
    let denied = etcd.permission.error()?;
    // Converging would also enable the option, and with it this check in
    // `accessController.ServeHTTP`.
    if !is_enabled(options, "client-cert-auth") {
        return Some((
            "authentication is enabled but client-cert-auth is not, so etcd accepts only \
             passwords, and the provider authenticates with a certificate"
                .to_owned(),
            "Set client-cert-auth to true and restart the members one at a time. The gRPC gateway \
             then rejects certificates that have a common name, so first give its clients, such \
             as Patroni, certificates without one. Alternatively, run `etcdctl auth disable`, \
             which gives every client with a certificate access to all keys."
                .to_owned(),
        ));
    }
    let [why, commands] = permission::explain(&[etcd.presented_name.as_str()], denied);
    (!etcd.reachable).then(|| (why, format!("As an etcd user with the root role, {commands}.")))
}

/// The hint for a member that does not respond.
pub(super) fn hint(origin: &Origin) -> String {
    match &origin.client {
        Some(pair) => format!(
            "Check that the member is healthy, and that it accepts {} with the key {}. Otherwise \
             name other files in {ATTRIBUTE}.",
            pair.certificate, pair.key
        ),
        None => format!(
            "Check that the member is healthy. If it does not accept {} as a client certificate, \
             store one that it accepts on every host, and set {ATTRIBUTE} = {{ certificate_file = \
             \"PATH\", key_file = \"PATH\" }}.",
            origin.server.certificate
        ),
    }
}

/// Checks a change of `take_over_credentials`. The members in `observed` were queried with the new
/// ones.
pub(crate) fn check_new_credentials(
    before: &Desired,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    let named = state.desired.adoption.credentials.as_ref();
    if named == before.adoption.credentials.as_ref() {
        return;
    }
    let Some([certificate, _]) = named else {
        return;
    };
    if !state.is_only_adopted() {
        diagnostics.warning(
            ATTRIBUTE,
            format!("{ATTRIBUTE} has no effect after converging"),
            "The provider keeps using the certificate that it copied when it adopted the members.",
        );
        return;
    }
    for key in state.nodes() {
        let etcd = state.response(key);
        if let Some(etcd) = etcd.filter(|etcd| !Credentials::were_accepted(etcd)) {
            diagnostics
                .error(
                    ATTRIBUTE,
                    format!("{} cannot be queried with {certificate}", state.desired.label(key)),
                    format!("The query failed: {}. Nothing was changed.", etcd.error),
                )
                .hint(
                    "Check that the member is healthy, that both files exist on its host, and \
                     that it trusts the certificate's CA.",
                );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_server_certificate_is_tried_first_and_neighbours_last() {
        let options = [
            ("cert-file", "/a/server.crt"),
            ("key-file", "/a/server.key"),
            ("client-cert-file", "relative.crt"),
            ("client-key-file", "relative.key"),
            ("peer-cert-file", "/b/peer.crt"),
            ("peer-key-file", "/b/peer.key"),
            ("trusted-ca-file", "/a/ca.crt"),
            ("peer-trusted-ca-file", "/b/ca.crt"),
        ];
        let found = Credentials::of(
            &options.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        );
        let certificates = found.pairs.iter().map(|pair| &*pair.certificate).collect::<Vec<_>>();
        assert_eq!(certificates[..3], ["/a/server.crt", "/b/peer.crt", "/a/client.crt"]);
        assert_eq!(found.roots, ["/a/ca.crt", "/b/ca.crt"]);
    }
}
