//! The four calls that the role `os:etcd:backup` may make.

use std::{collections::BTreeSet, net::SocketAddr, sync::Arc, time::Duration};

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use formats::{
    backup::talos::{Address, BootstrapMode, Position},
    error::chain,
    pki::pem,
};
use hyper_util::rt::TokioIo;
use prost::Message;
use rustls::{
    ClientConfig,
    pki_types::{PrivateKeyDer, ServerName, pem::PemObject as _},
};
use tokio::{net::TcpStream, sync::mpsc, time::timeout};
use tokio_rustls::TlsConnector;
use tonic::{
    Request, Streaming,
    client::Grpc,
    transport::{Channel, Endpoint},
};
use tonic_prost::ProstCodec;
use tower::BoxError;

use crate::{
    Error,
    messages::{
        Alarm, Alarms, Chunk, Member, MemberListRequest, MemberStatus, Members, Response, Status,
    },
};

/// A probe needs a timeout, because etcd does not respond without quorum.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// A client of the Talos API.
#[derive(Debug)]
pub struct Api(Arc<ClientConfig>);

/// A control plane whose member votes in a quorum.
#[derive(Debug)]
pub(crate) struct Voter {
    pub(crate) address: Address,
    pub(crate) position: Position,
    pub(crate) status: MemberStatus,
    channel: Channel,
}

impl Api {
    /// All arguments are in PEM.
    pub fn new(root: &[u8], certificate: &[u8], key: &[u8]) -> Result<Self, Error> {
        let key = PrivateKeyDer::from_pem_slice(key);
        let key = key.map_err(|_| Error::Credentials("the client's key is invalid"))?;
        let mut config = trust::builder()
            .with_root_certificates(trust::store(pem::certificates(root).flatten()))
            .with_client_auth_cert(pem::certificates(certificate).flatten().collect(), key)
            .map_err(|_| Error::Credentials("the client's certificate is invalid"))?;
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Self(Arc::new(config)))
    }

    /// The error names the control plane.
    pub(crate) async fn probe(&self, address: &Address) -> Result<Voter, String> {
        match timeout(PROBE_TIMEOUT, Box::pin(self.query(address))).await {
            Ok(result) => result.map_err(|error| format!("{address}: {}", describe(&error))),
            Err(_) => Err(format!("{address}: it is unreachable, or has no quorum")),
        }
    }

    async fn query(&self, address: &Address) -> Result<Voter, BoxError> {
        let channel = self.connect(address).await?;
        // This request passes through the Raft log, so it succeeds only on a voter, and the
        // responses after it are current.
        let Alarms { alarms } = unary(&channel, "EtcdAlarmList", ()).await?;
        let (Members { members }, Status { member: status }) = tokio::try_join!(
            unary(&channel, "EtcdMemberList", MemberListRequest { query_local: true }),
            unary(&channel, "EtcdStatus", ()),
        )?;
        let mut corrupt = alarms.iter().filter(|alarm| alarm.kind == Alarm::CORRUPT);
        if corrupt.any(|alarm| [0, status.member_id].contains(&alarm.member_id)) {
            return Err("its data is corrupt".into());
        }
        let position = Position {
            term: status.raft_term,
            index: status.raft_index,
            members: members.iter().map(|member| member.id).collect(),
            first_member: members
                .iter()
                .find_map(|member| Some((member.id, bootstrap_mode(member)?))),
        };
        Ok(Voter { address: address.clone(), position, status, channel })
    }

    async fn connect(&self, address: &Address) -> Result<Channel, BoxError> {
        let found = dns::lookup(&address.host).await?.into_iter();
        let sockets: Vec<_> = found.map(|ip| SocketAddr::new(ip, address.port)).collect();
        let stream = TcpStream::connect(&sockets[..]).await?;
        stream.set_nodelay(true)?;
        let name = ServerName::try_from(address.host.clone())?;
        let mut stream = Some(TlsConnector::from(Arc::clone(&self.0)).connect(name, stream).await?);
        // A second connection could reach a reinstalled node, which has not been probed.
        let once = tower::service_fn(move |_| {
            std::future::ready(stream.take().map(TokioIo::new).ok_or("the connection was closed"))
        });
        Ok(Endpoint::from_shared(format!("http://{address}"))?.connect_with_connector(once).await?)
    }
}

impl Voter {
    /// Sends the snapshot until it ends or the receiver is dropped. Talos also ends the stream
    /// without an error if etcd fails, which only the snapshot's checksum shows.
    pub(crate) async fn read(
        &self,
        chunks: mpsc::Sender<Vec<u8>>,
        count: impl Fn(usize),
    ) -> Result<(), String> {
        let reading = async {
            let mut stream =
                timeout(IDLE_TIMEOUT, call(&self.channel, "EtcdSnapshot", ())).await??;
            while let Some(Chunk { bytes }) = timeout(IDLE_TIMEOUT, stream.message()).await?? {
                count(bytes.len());
                if chunks.send(bytes).await.is_err() {
                    break;
                }
            }
            Ok(())
        };
        reading.await.map_err(|error| format!("the stream was interrupted: {}", describe(&error)))
    }
}

async fn call<R: Message + Default + 'static>(
    channel: &Channel,
    method: &str,
    request: impl Message + 'static,
) -> Result<Streaming<R>, BoxError> {
    let mut client = Grpc::new(channel.clone());
    let path = format!("/machine.MachineService/{method}");
    client.ready().await?;
    let request = Request::new(request);
    let codec = ProstCodec::default();
    Ok(client.server_streaming(request, path.parse()?, codec).await?.into_inner())
}

async fn unary<R: Message + Default>(
    channel: &Channel,
    method: &str,
    request: impl Message + 'static,
) -> Result<R, BoxError> {
    let response: Option<Response> = call(channel, method, request).await?.message().await?;
    let message = response.and_then(|mut response| response.messages.pop());
    Ok(R::decode(&message.ok_or("its response is empty")?[..])?)
}

fn describe(error: &BoxError) -> String {
    match error.downcast_ref::<tonic::Status>() {
        Some(status) if std::error::Error::source(status).is_none() => status.message().to_owned(),
        _ => chain(&**error),
    }
}

/// How the cluster was bootstrapped, if this was its first member. etcd hashes that member's peer
/// URLs and the cluster token into its ID (`computeMemberId`). Talos bootstraps with etcd's default
/// token, and recovers without one (`recoverFromSnapshot`).
fn bootstrap_mode(member: &Member) -> Option<BootstrapMode> {
    let urls: BTreeSet<&str> = member.peer_urls.iter().map(String::as_str).collect();
    let has_token = |token| {
        let text: String = urls.iter().copied().chain([token]).collect();
        digest(&SHA1_FOR_LEGACY_USE_ONLY, text.as_bytes()).as_ref()[..8] == member.id.to_be_bytes()
    };
    let tokens = [("", BootstrapMode::Recovered), ("etcd-cluster", BootstrapMode::Empty)];
    tokens
        .into_iter()
        .find_map(|(token, bootstrap_mode)| has_token(token).then_some(bootstrap_mode))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_the_member_of_an_etcd_with_default_flags() {
        let member = |id| Member { id, peer_urls: vec!["http://localhost:2380".to_owned()] };
        assert_eq!(bootstrap_mode(&member(0x8e9e_05c5_2164_694d)), Some(BootstrapMode::Empty));
        assert_eq!(bootstrap_mode(&member(1)), None);
    }
}
