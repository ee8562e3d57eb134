//! Makes a CA with the real step CLI. Every piece is made where it is absent, so a run that was cut
//! off is continued by the next.

use std::{fs, path::Path, time::Duration};

use formats::ca::user;
use rcgen::KeyPair;

use super::{
    CONFIGURATION, PROVISIONER_KEY, ROOT, configuration,
    key_pair::{self, Stage},
    permissions, sign,
};
use crate::{
    clock, ensure,
    failure::Failed,
    files::{atomic, record, root::Root},
    pki::x509,
    proto::{InitialiseCaRequest, InitialiseCaResponse, Outcome, User, failure::Kind},
    secret::Secret,
    state::{
        ledger::{ItemKind, Ledger, Standing},
        lock::{self, Lock},
    },
    system::account,
};

/// Another run that makes the same CA just now is done in seconds.
const WAIT: Duration = Duration::from_mins(1);

pub(crate) fn initialise(
    root: &Root,
    request: &InitialiseCaRequest,
    operator: &str,
) -> Result<InitialiseCaResponse, Failed> {
    let place = root.wanted(&request.directory)?;
    let step = root.wanted(&request.step_path)?.display().to_string();
    // Two at once would make two roots.
    let _lock = lock(root, &request.directory, operator)?;
    let InitialiseCaRequest {
        owner,
        id,
        directory,
        ..
    } = request;
    let is_known = !request.root_fingerprint.is_empty()
        && fs::read_to_string(place.join(ROOT))
            .is_ok_and(|pem| x509::fingerprint(&pem) == request.root_fingerprint);
    let is_put_back = is_known && !ensure::is_own(root, owner, directory)?;
    enter(root, &place, [owner, id, directory], is_known, operator)?;
    let configuration = place.join(CONFIGURATION);
    if is_put_back && configuration.exists() {
        // It came with the keys, and is written anew.
        fs::remove_file(&configuration)
            .map_err(|error| Failed::io("removing", &configuration, &error))?;
    }
    let service = permissions::group(root, &request.directory);
    let was_protected = permissions::exposed(root, &request.directory).is_empty()
        && permissions::closed(root, &request.directory).is_empty();
    permissions::make_directories(&place, service)?;
    permissions::protect(&place, service)?;
    if request.is_copy && !place.join(ROOT).exists() {
        let shown = place.display().to_string();
        let why = format!("there are no keys in {shown} yet");
        return Err(Failed::new(Kind::NotFound, &shown, why).hint("The next apply copies them."));
    }
    let new_root = key_pair::make(
        &place,
        &step,
        &Stage {
            name: "root",
            subject: format!("{} Root CA", request.name),
            lifetime_hours: request.root_lifetime_hours,
            above: None,
            signed: Some("intermediate"),
            is_renewed: false,
        },
    )?;
    let new_intermediate = key_pair::make(
        &place,
        &step,
        &Stage {
            name: "intermediate",
            subject: format!("{} Intermediate CA", request.name),
            lifetime_hours: intermediate_hours(&place, request),
            above: Some("root"),
            signed: None,
            is_renewed: request.renews_intermediate,
        },
    )?;
    make_provisioner_key(&place)?;
    // Those that were just made are root's alone.
    permissions::protect(&place, service)?;
    let text = configuration::render(request, &sign::provisioner_key(&place)?);
    let path = format!("{}/{CONFIGURATION}", request.directory);
    let desired = ensure::DesiredFile {
        path: &path,
        user: "root",
        group: &account::group_name(root, service.unwrap_or_default()),
        mode: permissions::CONFIGURATION_MODE,
        content: text.as_bytes(),
        tenure: ensure::Tenure::Own(ItemKind::File),
        is_hashed: true,
    };
    let written = ensure::one_file(root, &request.owner, &request.id, &desired, operator)?;
    let root_path = place.join(ROOT);
    let root_pem = fs::read_to_string(&root_path)
        .map_err(|error| Failed::io("reading", &root_path, &error))?;
    let outcome = match (new_root || new_intermediate, written) {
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

/// How long an intermediate may live. A successor ends before the root does, which is as old as the first one.
fn intermediate_hours(place: &Path, request: &InitialiseCaRequest) -> u32 {
    let wanted = request.intermediate_lifetime_hours;
    if !request.renews_intermediate {
        return wanted;
    }
    let root = fs::read_to_string(place.join(ROOT)).unwrap_or_default();
    let left_ms = x509::summary(&root).1 - clock::now_ms();
    u32::try_from(left_ms / 3_600_000).map_or(wanted, |left| left.min(wanted))
}

/// Keeps others from making or replacing keys in a directory.
pub(super) fn lock(root: &Root, directory: &str, operator: &str) -> Result<Lock, Failed> {
    lock::take(
        root,
        &lock::name_of("initialise", directory),
        operator,
        WAIT,
    )
}

/// The whole directory is the CA's. One that has other files is refused, unless it `is_known` to be this very CA. step-ca
/// gets a user of its own.
pub(super) fn enter(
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
    match ledger.standing(directory, owner) {
        Standing::Other(other) => return Err(Failed::conflict(directory, other)),
        Standing::Shared => return Err(Failed::conflict(directory, "several owners")),
        Standing::Unknown if !is_known && ensure::is_populated(place) => {
            return Err(Failed::foreign(directory)
                .hint("Give this CA an instance name of its own, or move the directory away."));
        }
        Standing::Own | Standing::Unknown => {}
    }
    ledger.enter(root, owner, directory, ItemKind::Data, None);
    let user = User {
        name: user(directory),
        home: directory.clone(),
        group: String::new(),
    };
    account::enter(root, &mut ledger, owner, &user)?;
    if ledger != before {
        ledger.save(root)?;
    }
    account::create(root, &user).map(|_| ())
}

fn make_provisioner_key(place: &Path) -> Result<(), Failed> {
    let path = place.join(PROVISIONER_KEY);
    if path.exists() {
        return Ok(());
    }
    let key = KeyPair::generate().map_err(|error| {
        Failed::internal(
            "provisioner_key",
            format!("making the provisioner's key failed: {error}"),
        )
    })?;
    atomic::write(
        &path,
        Secret::new(key.serialize_pem()).expose(),
        record::root_ids(),
        0o400,
    )
}
