//! Calls that create a CA, and that copy its keys between hosts.

use node::proto::{self as wire, failure::Kind};

use super::{Answer, Helper};
use crate::model::{ca::CaCopy, effects::outcome, world::failed};

/// The key exists only in the memory of one helper.
fn recipient(helper: &Helper) -> String {
    format!("connection {}", helper.connection)
}

pub(super) async fn offer_key(
    helper: &Helper,
    _: wire::OfferKeyRequest,
) -> Answer<wire::OfferKeyResponse> {
    let recipient = recipient(helper);
    helper.perform(|_| Ok(wire::OfferKeyResponse { recipient })).await
}

pub(super) async fn initialise_ca(
    helper: &Helper,
    request: wire::InitialiseCaRequest,
) -> Answer<wire::InitialiseCaResponse> {
    helper
        .on_host(move |world, key| {
            let is_changed = world.initialise_ca(key, &request)?;
            Ok(wire::InitialiseCaResponse {
                outcome: outcome(is_changed),
                configuration_changed: is_changed,
                ..wire::InitialiseCaResponse::default()
            })
        })
        .await
}

pub(super) async fn seal_ca(
    helper: &Helper,
    request: wire::SealCaRequest,
) -> Answer<wire::SealCaResponse> {
    helper
        .on_ca(move |ca| {
            Ok(wire::SealCaResponse {
                sealed: serde_json::to_vec(&(request.recipient, ca)).expect("plain data").into(),
            })
        })
        .await
}

pub(super) async fn place_ca(
    helper: &Helper,
    request: wire::PlaceCaRequest,
) -> Answer<wire::PlaceCaResponse> {
    let own = recipient(helper);
    helper
        .on_host(move |world, key| {
            let (recipient, copy): (String, CaCopy) =
                serde_json::from_slice(&request.sealed).expect("a sealed CA");
            if recipient != own {
                return failed(Kind::NotYet, "the CA is encrypted to another helper");
            }
            if !request.root_fingerprint.is_empty()
                && request.root_fingerprint != copy.authority.fingerprint()
            {
                return failed(Kind::Conflict, "the CA has another root");
            }
            let host = world.host(key);
            host.enter(&request.owner, &request.id)?;
            let is_changed =
                host.place_ca(&request.ca_directory, CaCopy { owner: request.owner, ..copy })?;
            Ok(wire::PlaceCaResponse { outcome: outcome(is_changed) })
        })
        .await
}

/// No host of the model runs the CA of another tool.
pub(super) async fn retire_ca(
    helper: &Helper,
    request: wire::RetireCaRequest,
) -> Answer<wire::TakeOverResponse> {
    helper.on_ca(move |_| failed(Kind::Conflict, format!("{} runs no step-ca", request.unit))).await
}
