//! The calls with which the CLI reads and writes users' keys. They are logged without any.

use tonic::{Request, Response, Streaming};

use super::{
    call::Call,
    service::{Answer, Service},
};
use crate::{
    etcd::{database, etcdctl, keys},
    failure::Failed,
    proto::{self as wire, run_etcdctl_request::Part},
};

pub(super) async fn put_keys(
    service: &Service,
    request: Request<wire::KeysRequest>,
) -> Answer<wire::PutKeysResponse> {
    let call = Call::new("PutKeys", &request);
    let request = request.into_inner();
    let call = call.of(&request.owner, "keys");
    let put = |root, _| async move { Box::pin(keys::put(&root, &request)).await };
    service.change_async(call, put).await
}

pub(super) async fn read_history(
    service: &Service,
    request: Request<wire::ReadHistoryRequest>,
) -> Answer<database::HistoryStream> {
    let call = Call::new("ReadHistory", &request);
    let request = request.into_inner();
    let call = call.of(&request.owner, if request.with_values { "values" } else { "keys" });
    let result = database::history(&service.root, request).await;
    call.log(&service.root, &result);
    Ok(Response::new(result?))
}

pub(super) async fn run_etcdctl(
    service: &Service,
    request: Request<Streaming<wire::RunEtcdctlRequest>>,
) -> Answer<etcdctl::OutputStream> {
    let call = Call::new("RunEtcdctl", &request);
    let mut input = request.into_inner();
    let Some(Part::Command(command)) = input.message().await?.and_then(|first| first.part) else {
        return Err(Failed::invalid("etcdctl", "the first message has no command").into());
    };
    let call = call.of("", &command.cluster);
    let result = etcdctl::start(&service.root, command, input);
    call.log(&service.root, &result);
    Ok(Response::new(result?))
}
