//! Calls that issue certificates, and that change a CA's register.

use node::proto::{self as wire, Outcome, failure::Kind};

use super::{Answer, Helper, Location};
use crate::model::{
    effects::outcome,
    pki::{Authority, Certificate},
    world::failed,
};

pub(super) async fn create_certificate_request(
    helper: &Helper,
    request: wire::CreateCertificateRequestRequest,
) -> Answer<wire::CreateCertificateRequestResponse> {
    helper
        .on_host(move |world, key| {
            let new_key = world.next_fingerprint();
            let host = world.host(key);
            host.enter(&request.owner, &request.id)?;
            if request.user != "root" && !host.users.contains(&request.user) {
                return failed(Kind::NotFound, format!("there is no user {}", request.user));
            }
            let present = host.certificates.get(&request.key_path.replace(".key", ".crt"));
            let kept = present.filter(|present| present.fact.key_matches && !request.replaces_key);
            let key_fingerprint = kept.map_or(new_key, |kept| kept.fact.key_fingerprint.clone());
            let names = [
                vec![request.common_name],
                request.dns_names,
                request.ip_addresses,
                vec![key_fingerprint.clone()],
            ];
            Ok(wire::CreateCertificateRequestResponse {
                csr_pem: names.map(|names| names.join(",")).join("\n"),
                key: Outcome::Added.into(),
                key_fingerprint,
            })
        })
        .await
}

pub(super) async fn install_certificate(
    helper: &Helper,
    request: wire::InstallCertificateRequest,
) -> Answer<wire::InstallCertificateResponse> {
    helper
        .on_host(move |world, key| {
            let now_ms = world.now_ms;
            world.host(key).enter(&request.owner, &request.id)?;
            world.host(key).claim(&request.owner, &request.path);
            let lines: Vec<Vec<String>> = request
                .chain_pem
                .lines()
                .map(|line| line.split(',').map(str::to_owned).collect())
                .collect();
            let names = |line: usize| {
                let names = lines[line].iter().filter(|name| !name.is_empty());
                names.cloned().collect::<Vec<_>>()
            };
            let lifetime_s: i64 = lines[4][0].parse().expect("a lifetime");
            let fact = wire::CertificateFact {
                path: request.path.clone(),
                present: true,
                common_name: lines[0][0].clone(),
                dns_names: names(1),
                ip_addresses: names(2),
                not_before_ms: now_ms,
                not_after_ms: now_ms + lifetime_s * 1000,
                fingerprint: world.next_fingerprint(),
                key_fingerprint: lines[3].concat(),
                serial: lines[6][0].clone(),
                has_credential: lines[6][1] == "true",
                key_present: true,
                key_matches: true,
                key_mode: 0o400,
                key_user: request.user.clone(),
                mode: request.mode,
                user: request.user,
                ..wire::CertificateFact::default()
            };
            let issuer = Authority::named(&lines[5][0]).expect("the name of a CA");
            world.install_certificate(key, Certificate { issuer, fact })?;
            Ok(wire::InstallCertificateResponse {
                outcome: Outcome::Updated.into(),
                certificate: None,
            })
        })
        .await
}

pub(super) async fn sign(
    helper: &Helper,
    request: wire::SignRequest,
) -> Answer<wire::SignResponse> {
    let location = helper.location.clone();
    helper
        .perform(move |world| {
            let has_credential = !request.serial.is_empty() && !request.is_short_lived;
            let serial = match request.serial.as_str() {
                "" => format!("f{}", &world.next_fingerprint()[33..]),
                serial => serial.to_owned(),
            };
            let ca = world.ca_at(&location)?;
            let authority = ca.authority;
            if !request.is_short_lived {
                ca.register(request.consumer.unwrap_or_default(), false)?;
            }
            if let Location::Host(key) = &location {
                world.hosts[key].check_can_sign(request.is_short_lived)?;
            }
            Ok(wire::SignResponse {
                chain_pem: format!(
                    "{}\n{}\n{}\n{serial},{has_credential}",
                    request.csr_pem,
                    request.lifetime_seconds,
                    authority.name()
                ),
                root_pem: authority.root_pem(),
            })
        })
        .await
}

pub(super) async fn enter_consumer(
    helper: &Helper,
    request: wire::EnterConsumerRequest,
) -> Answer<wire::EnterConsumerResponse> {
    let consumer = request.consumer.unwrap_or_default();
    helper
        .on_ca(move |ca| {
            Ok(wire::EnterConsumerResponse { outcome: outcome(ca.register(consumer, true)?) })
        })
        .await
}

pub(super) async fn forget_consumer(
    helper: &Helper,
    request: wire::ForgetConsumerRequest,
) -> Answer<wire::ForgetConsumerResponse> {
    let consumer = request.consumer.unwrap_or_default();
    helper
        .on_ca(move |ca| {
            let consumers = &mut ca.consumers;
            let is_it = consumers.get(&consumer.name).is_some_and(|known| known.id == consumer.id);
            if is_it {
                consumers.remove(&consumer.name);
            }
            Ok(wire::ForgetConsumerResponse { outcome: outcome(is_it) })
        })
        .await
}
