//! Reports to a CA whether a consumer's timers still need step-ca's `/renew`, which the CA disables
//! once none does.

use host::{
    proto::{Consumer, EnterConsumerRequest, RenewEndpointUse},
    rpc,
};
use model::{Diagnostic, Diagnostics};
use planner::pki::issuer::Issuer;
use runtime::diagnostics::sentence;

use super::issuance::{STANDBY_GRACE, of_ca};
use crate::remote::hosts::Hosts;

/// `cluster` needs only its name and its ID. A failure is a warning.
pub(crate) async fn report(
    ca: &Hosts,
    issuer: &Issuer,
    cluster: Consumer,
    report: RenewEndpointUse,
) -> Diagnostics {
    let answers = ca.call_all(STANDBY_GRACE, |key| {
        let request = EnterConsumerRequest {
            ca_directory: issuer.directory.clone(),
            consumer: Some(cluster.clone()),
            renew_endpoint: Some(report.clone()),
        };
        ca.call(key, "EnterConsumer", rpc!(enter_consumer, request))
    });
    let best = answers.await.into_iter().max_by_key(|(_, answer)| answer.is_ok());
    let Some((key, Err(error))) = best else { return Diagnostics::new() };
    let consequence = if report.is_needed {
        "It may refuse to renew the certificates that an earlier release has issued."
    } else {
        "It may still renew withdrawn certificates of an earlier release."
    };
    let why = sentence(&of_ca(ca, key, &issuer.name, error).line());
    let summary = format!("CA {} has not recorded how the certificates are renewed", issuer.name);
    Diagnostic::warning(summary, format!("{why} {consequence}"))
        .with_hint("When the CA is reachable, change renew_trigger and apply.")
        .into()
}
