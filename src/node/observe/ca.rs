//! Facts about a CA.

use std::path::Path;

use formats::pki::pem;

use crate::{
    failure::{Failed, chain},
    files::root::Root,
    pki::{
        ca::{self, Configuration, Register},
        x509,
    },
    proto::{CaFact, CaQuery, PreviousCa},
    system::latency::SLOW_TIMEOUT,
};

pub(super) async fn fact(root: &Root, query: &CaQuery) -> Result<CaFact, Failed> {
    if !query.urls.is_empty() {
        return Ok(external_fact(query).await);
    }
    let directory = &query.directory;
    let mut fact = CaFact {
        directory: directory.clone(),
        previous: previous(root, &query.previous_unit).await?,
        ..CaFact::default()
    };
    if directory.is_empty() && fact.previous.is_some() {
        return Ok(fact);
    }
    let place = root.checked_path(directory)?;
    let Ok(root_pem) = input::read_to_string(place.join(ca::ROOT), input::SMALL_FILE_BYTES) else {
        return Ok(fact);
    };
    // Looking up the user may block on the host's name service.
    let access = tokio::task::spawn_blocking({
        let root = root.clone();
        let directory = directory.clone();
        move || (ca::exposed(&root, &directory), ca::unreadable(&root, &directory))
    });
    (fact.exposed, fact.closed) = access.await.map_err(|error| {
        Failed::internal(directory, format!("the permission check was aborted: {error}"))
    })?;
    fact.lost = ca::missing_files(root, directory);
    fact.parts = ca::parts(&place);
    if fact.lost.is_empty() {
        let tested = ca::test_signing(&place).and_then(|()| ca::test_provisioner_key(&place));
        fact.trial_error = Some(tested.err().unwrap_or_default());
    }
    fact.root_trial_error = ca::test_root_key(&place).map(|test| test.err().unwrap_or_default());
    fact.lacks_provisioner_key = !place.join(ca::PROVISIONER_KEY).exists();
    fact.present = place.join(ca::CONFIGURATION).exists();
    (fact.root_fingerprint, fact.root_not_after_ms) = x509::summary(&root_pem);
    if let Ok(pem) = input::read_to_string(place.join(ca::INTERMEDIATE), input::SMALL_FILE_BYTES) {
        (fact.intermediate_fingerprint, fact.intermediate_not_after_ms) = x509::summary(&pem);
    }
    let request =
        input::read_to_string(place.join(ca::REQUEST), input::SMALL_FILE_BYTES).unwrap_or_default();
    fact.request_der = x509::first_in_pem(&request).unwrap_or_default();
    fact.lacks_register = !place.join(ca::REGISTER).exists();
    fact.consumers = Register::load(&place)?.all();
    match Configuration::load(&place) {
        Ok(configuration) => {
            fact.has_outdated_provisioners = configuration.has_outdated_provisioners();
            fact.lacks_name = !configuration.has_reserved_name();
            fact.provisioners = configuration.provisioners();
        }
        Err(failed) => fact.error = failed.0.message,
    }
    match health(&place, query.port, &root_pem).await {
        Ok(()) => fact.healthy = true,
        Err(why) => fact.error = why,
    }
    fact.has_extra_roots = pem::blocks(&root_pem).len() > 1;
    fact.root_pem = root_pem;
    Ok(fact)
}

/// The CA that another tool runs with this unit, if one is named.
async fn previous(root: &Root, unit: &str) -> Result<Option<PreviousCa>, Failed> {
    if unit.is_empty() {
        return Ok(None);
    }
    let root = root.clone();
    let name = unit.to_owned();
    let read = tokio::task::spawn_blocking(move || ca::previous_fact(&root, &name));
    let fact = read.await.map_err(|error| Failed::internal(unit, error))?;
    Ok(Some(fact))
}

async fn health(place: &Path, port: u32, root_pem: &str) -> Result<(), String> {
    let configuration = Configuration::load(place).map_err(|failed| failed.0.message)?;
    let (client, url) =
        ca::loopback(&configuration, port, root_pem).map_err(|failed| failed.0.message)?;
    let response = client
        .get(format!("{url}/health"))
        .timeout(SLOW_TIMEOUT)
        .send()
        .await
        .map_err(|error| chain(&error))?;
    let text = ca::text(response).await.map_err(|error| chain(&error))?;
    let answer: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
    if answer["status"] == "ok" {
        Ok(())
    } else {
        Err(format!("the health check returned {}", text.trim()))
    }
}

/// Fetches the root of an external CA, or a provisioner's encrypted key.
async fn external_fact(query: &CaQuery) -> CaFact {
    if !query.provisioner.is_empty() {
        return match ca::encrypted_key(&query.urls, &query.root_fingerprint, &query.provisioner)
            .await
        {
            Ok(encrypted_key) => CaFact { encrypted_key, ..CaFact::default() },
            Err(failed) => CaFact { error: failed.to_string(), ..CaFact::default() },
        };
    }
    match ca::external_root(&query.urls, &query.root_fingerprint).await {
        Ok(root_pem) => CaFact {
            present: true,
            root_fingerprint: query.root_fingerprint.clone(),
            root_pem,
            ..CaFact::default()
        },
        Err(failed) => CaFact { error: failed.to_string(), ..CaFact::default() },
    }
}
