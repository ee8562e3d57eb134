//! Creates a CA with the step CLI. Only missing parts are created, so the next run completes an
//! interrupted one.

use std::{fs, path::Path, time::Duration};

use formats::pki::{ca::user, pem};
use rcgen::KeyPair;

use super::{
    CONFIGURATION, PROVISIONER_KEY, ROOT, anchor, configuration,
    key_pair::{self, Stage},
    permissions, previous, sign,
};
use crate::{
    clock, ensure,
    failure::Failed,
    files::{atomic, bounded, record::root_ids, root::Root},
    pki::x509,
    proto::{InitialiseCaRequest, InitialiseCaResponse, Outcome, User, failure::Kind},
    secret::Secret,
    state::{
        ledger::{ItemKind, Ledger, Ownership},
        lock::{self, Lock},
    },
    system::account,
};

/// A concurrent run that creates the same CA finishes within seconds.
const LOCK_TIMEOUT: Duration = Duration::from_mins(1);

pub(crate) fn initialise(
    root: &Root,
    request: &InitialiseCaRequest,
    operator: &str,
) -> Result<InitialiseCaResponse, Failed> {
    let place = root.checked_path(&request.directory)?;
    let step = root.checked_path(&request.step_path)?.display().to_string();
    // Concurrent runs would create two roots.
    let _lock = lock(root, &request.directory, operator)?;
    let InitialiseCaRequest { owner, id, directory, .. } = request;
    let is_known = !request.root_fingerprint.is_empty()
        && input::read_to_string(place.join(ROOT), input::SMALL_FILE_BYTES)
            .is_ok_and(|pem| x509::fingerprint(&pem) == request.root_fingerprint);
    let is_restored = is_known && !ensure::is_own(root, owner, directory)?;
    track(root, &place, [owner, id, directory], is_known, operator)?;
    let configuration = place.join(CONFIGURATION);
    if is_restored && configuration.exists() {
        // ca.json was restored with the keys, and is rewritten below.
        fs::remove_file(&configuration)
            .map_err(|error| Failed::io("removing", &configuration, &error))?;
    }
    let service = permissions::group(root, &request.directory);
    let was_protected = permissions::exposed(root, &request.directory).is_empty()
        && permissions::unreadable(root, &request.directory).is_empty();
    permissions::create_directories(&place, service)?;
    permissions::protect(&place, service)?;
    if request.is_copy && !place.join(ROOT).exists() {
        let shown = place.display().to_string();
        let why = format!("the CA's keys have not been copied to {shown} yet");
        return Err(Failed::new(Kind::NotFound, &shown, why).hint("The next apply copies them."));
    }
    if is_known {
        remove_extra_roots(&place.join(ROOT))?;
    }
    let has_new_keys = create_keys(root, &place, &step, request)?;
    create_provisioner_key(&place)?;
    // New files are accessible only to root so far.
    permissions::protect(&place, service)?;
    let kept = previous::kept(&place, request)?;
    let key = sign::provisioner_key(&place)?;
    let text = configuration::render(request, &key, kept)?;
    let written = configuration::write(root, [owner, id, directory], &text, operator)?;
    let root_path = place.join(ROOT);
    let root_pem = input::read_to_string(&root_path, input::SMALL_FILE_BYTES)
        .map_err(|error| Failed::io("reading", &root_path, &error))?;
    let outcome = match (has_new_keys, written) {
        (true, _) => Outcome::Added,
        (false, Outcome::NotNeeded) if was_protected => Outcome::NotNeeded,
        (false, _) => Outcome::Updated,
    };
    Ok(InitialiseCaResponse {
        outcome: outcome.into(),
        root_fingerprint: x509::fingerprint(&root_pem),
        root_pem,
        configuration_changed: written != Outcome::NotNeeded,
    })
}

/// step-ca trusts every certificate in this file, of which only the first is its own.
fn remove_extra_roots(path: &Path) -> Result<(), Failed> {
    let text = bounded::text(path).unwrap_or_default();
    if let Some(own) = x509::first_in_pem(&text)
        && pem::blocks(&text).len() > 1
    {
        atomic::write(path, pem::encode(pem::CERTIFICATE, &own).as_bytes(), root_ids(), 0o444)?;
    }
    Ok(())
}

/// Creates the root and the intermediate if they are missing, or replaces the intermediate on
/// request. Returns whether anything changed.
fn create_keys(
    root: &Root,
    place: &Path,
    step: &str,
    request: &InitialiseCaRequest,
) -> Result<bool, Failed> {
    let is_adopted = previous::adopt(root, place, request)?;
    let new_anchor = anchor::create(root, place, request)?;
    let new_root = key_pair::create(
        place,
        step,
        &Stage {
            name: "root",
            subject: format!("{} Root CA", request.name),
            lifetime_hours: request.root_lifetime_hours,
            issuer: None,
            issues: Some("intermediate"),
            is_renewed: false,
        },
    )?;
    let new_intermediate = key_pair::create(
        place,
        step,
        &Stage {
            name: "intermediate",
            subject: format!("{} Intermediate CA", request.name),
            lifetime_hours: intermediate_hours(place, request),
            issuer: Some("root"),
            issues: None,
            is_renewed: request.renews_intermediate,
        },
    )?;
    let is_signed = anchor::install(place, &request.signed_intermediate_pem)?;
    Ok(is_adopted || new_anchor || new_root || new_intermediate || is_signed)
}

/// The lifetime of a new intermediate. A replacement must not outlive the root, which is as old as
/// the first intermediate.
fn intermediate_hours(place: &Path, request: &InitialiseCaRequest) -> u32 {
    let desired = request.intermediate_lifetime_hours;
    if !request.renews_intermediate {
        return desired;
    }
    let root = input::read_to_string(place.join(ROOT), input::SMALL_FILE_BYTES).unwrap_or_default();
    let left_ms = x509::summary(&root).1 - clock::now_ms();
    u32::try_from(left_ms / 3_600_000).map_or(desired, |left| left.min(desired))
}

/// Locks a CA's directory against concurrent creation or replacement of keys.
pub(super) fn lock(root: &Root, directory: &str, operator: &str) -> Result<Lock, Failed> {
    lock::take(root, &lock::name_of("initialise", directory), operator, LOCK_TIMEOUT)
}

/// Records the directory as the CA's data, and creates step-ca's user. A non-empty unmanaged
/// directory is rejected unless it `is_known` to contain this CA.
pub(super) fn track(
    root: &Root,
    place: &Path,
    [owner, id, directory]: [&String; 3],
    is_known: bool,
    operator: &str,
) -> Result<(), Failed> {
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    let before = ledger.clone();
    ledger.owner_mut(owner, id)?;
    match ledger.ownership(directory, owner) {
        Ownership::Other(other) => return Err(Failed::conflict(directory, other)),
        Ownership::Shared => return Err(Failed::conflict(directory, "several owners")),
        Ownership::Unknown if !is_known && ensure::is_populated(place) => {
            return Err(Failed::unmanaged(directory).hint(
                "Give this CA its own `instance` name, or move the directory out of the way.",
            ));
        }
        Ownership::Own | Ownership::Unknown => {}
    }
    ledger.track(root, owner, directory, ItemKind::Data, None);
    let user = User { name: user(directory), home: directory.clone(), group: String::new() };
    account::track(root, &mut ledger, owner, &user)?;
    if ledger != before {
        ledger.save(root)?;
    }
    account::create(root, &user).map(|_| ())
}

fn create_provisioner_key(place: &Path) -> Result<(), Failed> {
    let path = place.join(PROVISIONER_KEY);
    if path.exists() {
        return Ok(());
    }
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(|error| {
        Failed::internal(
            "provisioner_key",
            format!("generating the provisioner key failed: {error}"),
        )
    })?;
    atomic::write(&path, Secret::new(key.serialize_pem()).expose(), root_ids(), 0o400)
}
