//! Differences between a CA's host and the configuration, each with the step that repairs it. Both
//! the drift and the plan are derived from this list, so every drift sentence has a step or a
//! blocker.

use formats::{
    etcd::member::TIMER_HELPER,
    pki::ca::{self, CONFIGURATION, INTERMEDIATE, ROOT},
};

use super::upgrade::Versions;
use super::{
    copies,
    desired::Desired,
    layout::{Part, layout},
    names,
    observed::Observed,
    render,
    step::Step,
    sudo, takeover, upgrade,
};
use crate::{
    config::duration,
    host::{
        drop_in,
        layout::{Cause, Layout},
        loaded,
        rendered_file::unit_path,
    },
    lifecycle::finding,
    name::NodeKey,
    observation::facts::{FileFact, HostFacts, UnitFact},
    pki::issuer::reserved_ca_name,
    release::tools::STEP_CA,
    release::{archive::Project, binaries::archive_mismatch},
};
use semver::Version;

/// One difference on a host. It has no step if keys are missing that only an operator can restore.
type Finding = finding::Finding<Option<Step>>;

fn drift(sentence: String, step: Step) -> Finding {
    Finding { cause: Cause::Drift(sentence), step: Some(step) }
}

fn pending(step: Step) -> Finding {
    Finding { cause: Cause::Pending, step: Some(step) }
}

fn missing(what: &str) -> Finding {
    Finding { cause: Cause::Drift(format!("{what} is missing")), step: None }
}

/// The state of the CA's files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Files {
    /// Unchanged since the provider wrote them.
    Intact,
    /// The keys exist but `ca.json` does not.
    Unconfigured,
    /// `ca.json` was changed outside the provider.
    Edited,
    /// The CA has not been created yet.
    NotCreated,
    /// The CA existed, and its files are missing.
    Lost,
}

pub(super) fn findings(desired: &Desired, observed: &Observed, key: &NodeKey) -> Vec<Finding> {
    let Some(host) = observed.host(key) else {
        return Vec::new();
    };
    let node = || key.clone();
    let versions = Versions::on(desired, observed, key);
    let files = files(desired, host);
    let source = copies::source(desired, observed);
    // Keys are generated only on the active node, and only if no node has any.
    let is_copy = source.unwrap_or(&desired.active) != key;
    if !is_copy && desired.restore.is_some() && source.is_none() {
        return restoration(desired, &versions, key, host);
    }
    if !is_copy {
        let lost = missing_keys(desired, host, files);
        if !lost.is_empty() {
            return lost;
        }
    }
    let source = if is_copy { source } else { None };
    let fault = source.and_then(|source| copies::fault(desired, observed, source, host));
    let manifest = copies::manifest(host);
    let changed = manifest
        .as_ref()
        .is_none_or(|manifest| manifest.started_with != desired.configuration_hash());
    let is_outdated = host.ca.as_ref().is_some_and(|ca| upgrade::is_due(desired, observed, ca));
    // `ca.json` contains the provisioner's public key.
    let is_incomplete = files == Files::Intact
        && host.ca.as_ref().is_some_and(|ca| {
            ca.lacks_provisioner_key || ca.lacks_name || ca.has_extra_roots || is_outdated
        });

    let intermediate = if is_copy { None } else { intermediate(desired, key, host, files) };
    let reconfigured = changed
        || files == Files::Edited
        || is_incomplete
        || runs_as_root(desired, host)
        || intermediate.is_some()
        || fault.is_some();
    let mut found = Vec::new();
    // `PrepareHost` records that a restart is pending before anything else is changed.
    let must_record_restart = manifest.is_none_or(|manifest| !manifest.started_with.is_empty());
    if host.owner.is_none() || (reconfigured && must_record_restart) {
        found.push(pending(Step::PrepareHost { node: node() }));
    }
    let layout = layout(desired, names::link(desired.instance.as_ref(), host), &versions);
    binaries(desired, &layout, &versions, key, host, &mut found);
    if let (Some(from), Some(fault)) = (source.cloned(), &fault) {
        let copy = Step::CopyKeys { node: node(), from };
        found.push(drift(fault.clone(), copy));
    }
    found.extend(intermediate);
    let configure =
        if is_copy { Step::Configure { node: node() } } else { Step::Initialise { node: node() } };
    // A copy without a source has nothing to configure yet.
    if !is_copy || source.is_some() {
        let sentence = configuration_fault(desired, observed, host, files, is_copy);
        let is_pending = match files {
            Files::NotCreated | Files::Lost => is_copy,
            _ => reconfigured,
        };
        match sentence {
            Some(sentence) => found.push(drift(sentence, configure.clone())),
            None if is_pending => found.push(pending(configure.clone())),
            None => {}
        }
    }
    permissions(desired, host, &configure, &mut found);
    let unit_file = unit_file(desired, &layout, key, host);
    // Without the active node, only drift is worth an apply that fails.
    let is_due = |one: &Finding| one.cause != Cause::Pending || !upgrade::waits(desired, observed);
    found.extend(unit_file.filter(is_due));
    sudo_rules(desired, &layout, key, host, &mut found);
    let has_keys = !is_copy || source.is_some();
    if has_keys {
        found.extend(previous_unit(desired, key, host));
    }
    if has_keys && desired.runs_on(key) {
        unit(desired, &versions.step_ca, key, host, reconfigured, &mut found);
    }
    role(desired, key, host, reconfigured, &mut found);
    if is_being_created(desired, host) {
        found.push(pending(Step::ClaimCreation { node: node() }));
    }
    found
}

/// Brings the keys back to the active node. `Configure`, unlike `Initialise`, never generates a
/// key.
fn restoration(
    desired: &Desired,
    versions: &Versions,
    key: &NodeKey,
    host: &HostFacts,
) -> Vec<Finding> {
    let node = || key.clone();
    let layout = layout(desired, names::link(desired.instance.as_ref(), host), versions);
    let mut found = vec![pending(Step::PrepareHost { node: node() })];
    binaries(desired, &layout, versions, key, host, &mut found);
    found.push(drift("no node has the CA's keys".to_owned(), Step::RestoreKeys { node: node() }));
    found.push(pending(Step::Configure { node: node() }));
    found.extend(unit_file(desired, &layout, key, host));
    unit(desired, &versions.step_ca, key, host, true, &mut found);
    found
}

/// The previous tool's unit holds the CA's port, or could take it at boot.
fn previous_unit(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Option<Finding> {
    let node = key.clone();
    let unit = takeover::unit_to_retire(desired, host)?.to_owned();
    let sentence = format!("{unit} of the previous tool is running or enabled");
    Some(drift(sentence, Step::RetirePrevious { node, unit }))
}

/// What the node that holds the original keys has lost. No step can repair it.
fn missing_keys(desired: &Desired, host: &HostFacts, files: Files) -> Vec<Finding> {
    if files != Files::Lost {
        return lost(desired, host);
    }
    // Holders of certificates from the old root would not trust a new one.
    let directory = names::directory(desired.instance.as_ref());
    vec![missing(&format!("the CA in {directory}"))]
}

/// The drift in the CA's configuration, if any.
fn configuration_fault(
    desired: &Desired,
    observed: &Observed,
    host: &HostFacts,
    files: Files,
    is_copy: bool,
) -> Option<String> {
    let directory = names::directory(desired.instance.as_ref());
    let configuration = names::configuration(desired.instance.as_ref());
    let ca = host.ca.as_ref();
    match files {
        Files::NotCreated if !is_copy => {
            Some(format!("the CA in {directory} has not been created"))
        }
        Files::Unconfigured => Some(format!("{configuration} is missing")),
        Files::Edited => Some(format!("{configuration} was edited")),
        Files::Intact if !is_copy && ca.is_some_and(|ca| ca.lacks_provisioner_key) => {
            Some(format!("{directory}/secrets/provisioner_key is missing"))
        }
        Files::Intact if ca.is_some_and(|ca| ca.lacks_name) => Some(format!(
            "step-ca's certificate lacks the name {}, so members on its host could impersonate it",
            reserved_ca_name(desired.name.as_str())
        )),
        Files::Intact if ca.is_some_and(|ca| ca.has_extra_roots) => {
            Some(format!("{directory}/{ROOT} has further certificates, which step-ca would trust"))
        }
        Files::Intact if ca.is_some_and(|ca| upgrade::is_due(desired, observed, ca)) => {
            Some(format!("the provisioners for renewals in {configuration} are outdated"))
        }
        Files::Intact | Files::NotCreated | Files::Lost => None,
    }
}

/// Files that other users can access, or that step-ca cannot.
fn permissions(desired: &Desired, host: &HostFacts, configure: &Step, found: &mut Vec<Finding>) {
    let exposed = host.ca.iter().flat_map(|ca| &ca.exposed);
    found.extend(exposed.map(|path| {
        let sentence = format!("{path} has the wrong owner or an unsafe mode");
        drift(sentence, configure.clone())
    }));
    // While step-ca still runs as root, one sentence covers all files that only root can read.
    if runs_as_root(desired, host) {
        return;
    }
    let closed =
        host.ca.iter().flat_map(|ca| ca.closed.iter().filter(|path| !ca.exposed.contains(path)));
    found
        .extend(closed.map(|path| drift(format!("step-ca cannot read {path}"), configure.clone())));
}

/// Compares a node's role, active or standby, with the configuration.
fn role(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    reconfigured: bool,
    found: &mut Vec<Finding>,
) {
    let node = key.clone();
    let signs = copies::signs(host);
    if *key == desired.active {
        if !signs {
            let sentence = "the node is a standby, but it is configured as active_node".to_owned();
            found.push(drift(sentence, Step::Activate { node }));
        }
        return;
    }
    let unit = host.units.get(&names::unit(desired.instance.as_ref()));
    let runs = unit.is_some_and(|unit| unit.is_up() || unit.is_enabled());
    let active = desired.label(&desired.active);
    // A host has no role until it has been prepared.
    if signs && host.owner.is_some() {
        let sentence = format!("the node still signs, but {active} is the active node");
        found.push(drift(sentence, Step::StandBy { node }));
    } else if runs && !desired.standbys_renew {
        let sentence = "step-ca is running or enabled, but the node is a standby".to_owned();
        found.push(drift(sentence, Step::StandBy { node }));
    } else if reconfigured && !desired.standbys_renew {
        found.push(pending(Step::StandBy { node }));
    }
}

/// Why the intermediate must be replaced on the node that the keys are copied from.
fn intermediate(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    files: Files,
) -> Option<Finding> {
    let node = key.clone();
    if let Some(signed) = desired.origin.intermediate() {
        let is_different = host.ca.as_ref()?.intermediate_fingerprint != signed.fingerprint;
        let sentence = "the intermediate is not the one in signed_chain".to_owned();
        return is_different.then(|| drift(sentence, Step::InstallIntermediate { node }));
    }
    let sentence =
        "the intermediate expires before the longest-lived certificates that it can issue";
    (files == Files::Intact && intermediate_expires_soon(desired, host))
        .then(|| drift(sentence.to_owned(), Step::RenewIntermediate { node }))
}

/// How long the root must outlive the intermediate for a renewal to be useful. Initially they
/// expire together.
const MIN_EXTENSION_MS: i64 = 30 * 24 * 3_600_000;

/// Whether the intermediate expires before a certificate issued now could, and the root can sign a
/// longer-lived one.
fn intermediate_expires_soon(desired: &Desired, host: &HostFacts) -> bool {
    let longest = duration::milliseconds(&desired.lifetimes[2]);
    let longest_ms = longest.and_then(|longest| i64::try_from(longest).ok());
    host.ca.as_ref().is_some_and(|ca| {
        let ends_ms = ca.intermediate_not_after_ms;
        let is_soon = longest_ms.is_some_and(|longest_ms| ends_ms - host.now_ms < longest_ms);
        let has_root = ca.parts.contains_key(ca::Part::RootKey.key());
        ends_ms != 0 && is_soon && has_root && ca.root_not_after_ms - ends_ms > MIN_EXTENSION_MS
    })
}

/// Whether the unit lacks a dedicated user.
fn runs_as_root(desired: &Desired, host: &HostFacts) -> bool {
    let file = host.files.get(&render::file(desired).path);
    let text = file.and_then(|file| file.content.as_deref());
    text.is_some_and(|text| !text.lines().any(|line| line.starts_with("User=")))
}

/// Missing files that an existing CA needs for signing and that no step can recreate.
fn lost(desired: &Desired, host: &HostFacts) -> Vec<Finding> {
    if host.owner.is_none() || is_being_created(desired, host) {
        return Vec::new();
    }
    let lost = host.ca.iter().flat_map(|ca| &ca.lost);
    lost.map(|path| missing(path)).collect()
}

/// Whether the journal of this creation is still open.
fn is_being_created(desired: &Desired, host: &HostFacts) -> bool {
    host.journal.as_ref().is_some_and(|entry| entry.id == desired.id)
}

fn files(desired: &Desired, host: &HostFacts) -> Files {
    let configuration = names::configuration(desired.instance.as_ref());
    let present = host.ca.as_ref().is_some_and(|ca| ca.present);
    let has_root = host.ca.as_ref().is_some_and(|ca| !ca.root_fingerprint.is_empty());
    // A creation's journal stays open until the CA is in a state. A reinstalled host has no ledger
    // either, but its CA still counts as lost.
    let was_created = !is_being_created(desired, host);
    match (present, has_root) {
        (true, _) if host.files.get(&configuration).is_some_and(FileFact::is_edited) => {
            Files::Edited
        }
        (true, _) => Files::Intact,
        (false, true) => Files::Unconfigured,
        (false, false) if was_created => Files::Lost,
        (false, false) => Files::NotCreated,
    }
}

fn binaries(
    desired: &Desired,
    layout: &Layout<Part>,
    versions: &Versions,
    key: &NodeKey,
    host: &HostFacts,
    found: &mut Vec<Finding>,
) {
    let mut causes = layout.differences(Part::Binaries, host);
    for (project, version) in
        [(Project::StepCa, &versions.step_ca), (Project::Step, &versions.step)]
    {
        causes
            .extend(archive_mismatch(project, version, host, &desired.archives).map(Cause::Drift));
    }
    let step = Step::InstallBinaries { node: key.clone() };
    found.extend(causes.into_iter().map(|cause| Finding { cause, step: Some(step.clone()) }));
}

fn sudo_rules(
    desired: &Desired,
    layout: &Layout<Part>,
    key: &NodeKey,
    host: &HostFacts,
    found: &mut Vec<Finding>,
) {
    let mut causes = Vec::new();
    if sudo::file(desired).is_some() {
        causes.extend(finding::of_timers(host, &[]));
        causes.extend(layout.differences(Part::SudoRules, host));
    } else {
        for (path, _) in layout.differences_by_path(Part::SudoRules, host) {
            if !host.files[path].owner.is_empty() {
                causes
                    .push(Cause::Drift(format!("{path} still allows users to issue certificates")));
            }
        }
    }
    let step = Step::WriteSudoRules { node: key.clone() };
    found.extend(causes.into_iter().map(|cause| Finding { cause, step: Some(step.clone()) }));
}

fn unit_file(
    desired: &Desired,
    layout: &Layout<Part>,
    key: &NodeKey,
    host: &HostFacts,
) -> Option<Finding> {
    let instance = desired.instance.as_ref();
    let name = names::unit(instance);
    let difference = layout.differences(Part::Unit, host).pop();
    let cause = if let Some(drift @ Cause::Drift(_)) = difference {
        drift
    } else if runs_as_root(desired, host) {
        Cause::Drift(format!("{name} runs as root"))
    } else if names::is_occupied(names::LINK, host) && names::starts(instance, host, names::LINK) {
        let path = unit_path(&name);
        Cause::Drift(format!("{path} starts {}, which another tool installed", names::LINK))
    } else if host.timer_helper == Some(false) {
        Cause::Drift(format!("{TIMER_HELPER}, which {name} runs, is missing or does not start"))
    } else {
        difference?
    };
    Some(Finding { cause, step: Some(Step::WriteFiles { node: key.clone() }) })
}

/// Why step-ca must be restarted although its files may be intact now.
fn loaded_edit(desired: &Desired, host: &HostFacts) -> Option<String> {
    let instance = desired.instance.as_ref();
    let paths = [CONFIGURATION, ROOT, INTERMEDIATE]
        .map(|file| format!("{}/{file}", names::directory(instance)));
    let unit = render::starting(desired, names::link(instance, host));
    loaded::drift(&unit, &names::unit(instance), &paths, host)
}

fn unit(
    desired: &Desired,
    version: &Version,
    key: &NodeKey,
    host: &HostFacts,
    reconfigured: bool,
    found: &mut Vec<Finding>,
) {
    let node = || key.clone();
    let name = names::unit(desired.instance.as_ref());
    let file = render::file(desired);
    let fact = host.units.get(&name);
    if !fact.is_some_and(UnitFact::is_enabled) {
        found.push(drift(format!("unit {name} is not enabled"), Step::EnableUnit { node: node() }));
    }
    let is_overridden =
        fact.is_some_and(|unit| drop_in::overriding(unit, host.files.get(&file.path)).is_some());
    let runs_other_binary = !is_overridden
        && fact.zip(host.files.get(&STEP_CA.binary(version))).is_some_and(|(unit, binary)| {
            !unit.executable_sha256.is_empty() && unit.executable_sha256 != binary.recorded_sha256
        });
    // The binary is replaced first.
    let is_upgraded = STEP_CA.has_earlier(host)
        && *version == STEP_CA.current()
        && !host.files.contains_key(&STEP_CA.binary(version));
    let is_replaced = !is_overridden
        && (is_upgraded
            || archive_mismatch(Project::StepCa, version, host, &desired.archives).is_some());
    if !fact.is_some_and(UnitFact::is_up) {
        found.push(drift(format!("unit {name} is stopped"), Step::StartUnit { node: node() }));
        found.push(pending(Step::AwaitHealthy { node: node() }));
    } else if runs_other_binary {
        found.push(drift(
            format!("{name} is not running the installed binary"),
            Step::RestartUnit { node: node() },
        ));
        found.push(pending(Step::AwaitHealthy { node: node() }));
    } else if reconfigured || is_replaced {
        found.push(pending(Step::RestartUnit { node: node() }));
        found.push(pending(Step::AwaitHealthy { node: node() }));
    } else if let Some(sentence) = loaded_edit(desired, host) {
        found.push(drift(sentence, Step::RestartUnit { node: node() }));
        found.push(pending(Step::AwaitHealthy { node: node() }));
    } else if !is_overridden && !host.ca.as_ref().is_some_and(|ca| ca.healthy) {
        found.push(drift(format!("{name} is not responding"), Step::AwaitHealthy { node: node() }));
    }
}
