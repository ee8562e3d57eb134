//! What is not as it should be on the host of a CA, each with the step that mends it.
//!
//! Drift and plan are both made from this one list, so every sentence has a step, or a reason why
//! there is none.

use super::{copies, desired::Desired, names, observed::Observed, render, step::Step, sudo};
use crate::{
    access::{PUBLIC, shut},
    drop_in, duration,
    facts::{FileFact, HostFacts, UnitFact},
    issuer::name_of_ca,
    name::NodeKey,
    program::{lost_link, other_archive, program},
    release::Program,
    version,
};

/// Something on a host that is not as it should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Finding {
    /// Without the node in front; empty for what is no drift but work that is wanted or owed.
    pub(super) sentence: String,
    /// What mends it; `None` if only a person can.
    pub(super) step: Option<Step>,
}

fn drift(sentence: String, step: Step) -> Finding {
    Finding {
        sentence,
        step: Some(step),
    }
}

fn wanted(step: Step) -> Finding {
    drift(String::new(), step)
}

/// What is known of the files of the CA.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Files {
    /// As they were written.
    Kept,
    /// Keys are there, ca.json is not.
    Unconfigured,
    /// ca.json has other bytes than those of our last write.
    Edited,
    /// Nothing is there, and nothing was.
    NotMade,
    /// Nothing is there any more.
    Lost,
}

pub(super) fn findings(desired: &Desired, observed: &Observed, key: &NodeKey) -> Vec<Finding> {
    let Some(host) = observed.host(key) else {
        return Vec::new();
    };
    let node = || key.clone();
    let directory = names::directory(desired.instance.as_ref());
    let files = files(desired, host);
    let source = copies::source(desired, observed);
    // Keys are made on the active node alone, and only while there are none.
    let is_copy = source.unwrap_or(&desired.active) != key;
    if !is_copy {
        if files == Files::Lost {
            // Holders of the old root's certificates would not trust a new one.
            return vec![Finding {
                sentence: format!("{directory} holds no CA any more"),
                step: None,
            }];
        }
        let lost = lost(desired, host);
        if !lost.is_empty() {
            return lost;
        }
    }
    let source = source.filter(|_| is_copy);
    let fault = source.and_then(|source| copies::fault(desired, observed, source, host));
    let manifest = copies::manifest(host);
    let changed = manifest
        .as_ref()
        .is_none_or(|manifest| manifest.started_with != desired.configuration_hash());
    // ca.json names the public half.
    let lacks_provisioner_key =
        files == Files::Kept && host.ca.as_ref().is_some_and(|ca| ca.lacks_provisioner_key);
    let lacks_name = files == Files::Kept && host.ca.as_ref().is_some_and(|ca| ca.lacks_name);
    let runs_as_root = runs_as_root(desired, host);
    let is_ending = !is_copy && files == Files::Kept && is_ending(desired, host);
    let reconfigured = changed
        || files == Files::Edited
        || lacks_provisioner_key
        || lacks_name
        || runs_as_root
        || is_ending
        || fault.is_some();
    let mut found = Vec::new();
    // Preparing writes down that a restart is owed, before anything is touched.
    let owes = manifest.is_none_or(|manifest| !manifest.started_with.is_empty());
    if host.owner.is_none() || (reconfigured && owes) {
        found.push(wanted(Step::PrepareHost { node: node() }));
    }
    let step_ca = format!("/opt/step-ca/{}/step-ca", version::STEP_CA);
    programs(desired, key, host, &step_ca, &mut found);
    if let (Some(from), Some(fault)) = (source.cloned(), &fault) {
        let copy = Step::CopyKeys { node: node(), from };
        found.push(drift(fault.clone(), copy));
    }
    if is_ending {
        let sentence = "its intermediate ends before the longest certificates that it signs";
        let renew = Step::RenewIntermediate { node: node() };
        found.push(drift(sentence.to_owned(), renew));
    }
    let configure = if is_copy {
        Step::Configure { node: node() }
    } else {
        Step::Initialise { node: node() }
    };
    let configuration = names::configuration(desired.instance.as_ref());
    match files {
        // There is nothing to configure yet.
        _ if is_copy && source.is_none() => {}
        Files::NotMade | Files::Lost if is_copy => found.push(wanted(configure.clone())),
        Files::NotMade => found.push(drift(format!("{directory} holds no CA"), configure.clone())),
        Files::Unconfigured => {
            found.push(drift(
                format!("{configuration} is missing"),
                configure.clone(),
            ));
        }
        Files::Edited => found.push(drift(
            format!("{configuration} was edited"),
            configure.clone(),
        )),
        Files::Kept if lacks_provisioner_key && !is_copy => found.push(drift(
            format!("{directory}/secrets/provisioner_key is missing"),
            configure.clone(),
        )),
        Files::Kept if lacks_name => found.push(drift(
            format!(
                "step-ca has no name of its own ({}), and members on its host could pass for it",
                name_of_ca(desired.name.as_str())
            ),
            configure.clone(),
        )),
        Files::Kept if reconfigured => found.push(wanted(configure.clone())),
        Files::Kept | Files::Lost => {}
    }
    let exposed = host.ca.iter().flat_map(|ca| &ca.exposed);
    found.extend(exposed.map(|path| {
        let sentence = format!("{path} has another owner, or a mode that does not protect it");
        drift(sentence, configure.clone())
    }));
    // What root alone could read is said in one sentence while step-ca is still root.
    let closed = host.ca.iter().filter(|_| !runs_as_root);
    let closed = closed.flat_map(|ca| ca.closed.iter().filter(|path| !ca.exposed.contains(path)));
    found
        .extend(closed.map(|path| drift(format!("step-ca cannot read {path}"), configure.clone())));
    unit_file(desired, key, host, &mut found);
    sudo_rules(desired, key, host, &mut found);
    let has_keys = !is_copy || source.is_some();
    if has_keys && desired.runs_on(key) {
        unit(desired, key, host, reconfigured, &step_ca, &mut found);
    }
    role(desired, key, host, reconfigured, &mut found);
    if is_ours(desired, host) {
        found.push(wanted(Step::ClaimCreation { node: node() }));
    }
    found
}

/// Whether a node signs or stands by.
fn role(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    reconfigured: bool,
    found: &mut Vec<Finding>,
) {
    let (node, signs) = (key.clone(), copies::signs(host));
    if *key == desired.active {
        if !signs {
            let sentence = "it stands by, although it is the active node".to_owned();
            found.push(drift(sentence, Step::Activate { node }));
        }
        return;
    }
    let unit = host.units.get(&names::unit(desired.instance.as_ref()));
    let runs = unit.is_some_and(|unit| unit.is_up() || unit.is_enabled());
    let active = desired.called(&desired.active);
    // Before a host is prepared, nothing says what it is.
    if signs && host.owner.is_some() {
        let sentence = format!("it signs, although {active} is the active node");
        found.push(drift(sentence, Step::StandBy { node }));
    } else if runs && !desired.standbys_renew {
        let sentence = "step-ca runs or starts at boot, although it should stand by".to_owned();
        found.push(drift(sentence, Step::StandBy { node }));
    } else if reconfigured && !desired.standbys_renew {
        found.push(wanted(Step::StandBy { node }));
    }
}

/// By how much a root must outlive an intermediate for another one to be worth it: they are made together.
const WORTH_MS: i64 = 30 * 24 * 3_600_000;

/// Whether the intermediate ends within the life of a certificate that it signs now, and the root could sign another one.
fn is_ending(desired: &Desired, host: &HostFacts) -> bool {
    let longest = duration::milliseconds(&desired.lifetimes[2]);
    let longest_ms = longest.and_then(|longest| i64::try_from(longest).ok());
    host.ca.as_ref().is_some_and(|ca| {
        let ends_ms = ca.intermediate_not_after_ms;
        let is_soon = longest_ms.is_some_and(|longest_ms| ends_ms - host.now_ms < longest_ms);
        let has_root = ca.parts.contains_key("key of the root");
        ends_ms != 0 && is_soon && has_root && ca.root_not_after_ms - ends_ms > WORTH_MS
    })
}

/// Whether the unit is one that an older build wrote, without a user of its own.
fn runs_as_root(desired: &Desired, host: &HostFacts) -> bool {
    let file = host.files.get(&render::file(desired).path);
    let text = file.and_then(|file| file.content.as_deref());
    text.is_some_and(|text| !text.lines().any(|line| line.starts_with("User=")))
}

/// What a CA that was made cannot sign without, and no step can make again.
fn lost(desired: &Desired, host: &HostFacts) -> Vec<Finding> {
    if host.owner.is_none() || is_ours(desired, host) {
        return Vec::new();
    }
    let lost = host.ca.iter().flat_map(|ca| &ca.lost);
    lost.map(|path| Finding {
        sentence: format!("{path} is missing"),
        step: None,
    })
    .collect()
}

/// Whether the journal of this creation is still open.
fn is_ours(desired: &Desired, host: &HostFacts) -> bool {
    host.journal
        .as_ref()
        .is_some_and(|entry| entry.id == desired.id)
}

fn files(desired: &Desired, host: &HostFacts) -> Files {
    let configuration = names::configuration(desired.instance.as_ref());
    let present = host.ca.as_ref().is_some_and(|ca| ca.present);
    let has_root = host
        .ca
        .as_ref()
        .is_some_and(|ca| !ca.root_fingerprint.is_empty());
    // A creation has an open journal until its CA stands in a state. A host that was installed anew has no
    // ledger either, and its CA is lost all the same.
    let was_made = !is_ours(desired, host);
    match (present, has_root) {
        (true, _)
            if host
                .files
                .get(&configuration)
                .is_some_and(FileFact::is_edited) =>
        {
            Files::Edited
        }
        (true, _) => Files::Kept,
        (false, true) => Files::Unconfigured,
        (false, false) if was_made => Files::Lost,
        (false, false) => Files::NotMade,
    }
}

fn programs(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    step_ca: &str,
    found: &mut Vec<Finding>,
) {
    let install = Step::InstallPrograms { node: key.clone() };
    let owner = names::owner(&desired.name);
    let step = format!("/opt/step/{}/step", version::STEP);
    let sentences = [step_ca, &step].map(|path| program(path, host, &owner));
    let link = lost_link(names::LINK, step_ca, host);
    let archives = [
        (Program::StepCa, version::STEP_CA),
        (Program::Step, version::STEP),
    ]
    .map(|(program, version)| other_archive(program, &version, host, &desired.archives));
    found.extend(
        sentences
            .into_iter()
            .chain([link])
            .chain(archives)
            .flatten()
            .map(|sentence| drift(sentence, install.clone())),
    );
    let directories = names::program_directories();
    let shut = directories
        .iter()
        .filter_map(|path| shut(path, host.files.get(path)?, PUBLIC));
    found.extend(shut.map(|sentence| drift(sentence, install.clone())));
}

fn sudo_rules(desired: &Desired, key: &NodeKey, host: &HostFacts, found: &mut Vec<Finding>) {
    for sentence in sudo::differences(desired, host) {
        found.push(drift(sentence, Step::WriteSudoRules { node: key.clone() }));
    }
}

fn unit_file(desired: &Desired, key: &NodeKey, host: &HostFacts, found: &mut Vec<Finding>) {
    let write = Step::WriteFiles { node: key.clone() };
    let path = render::file(desired).path;
    match host.files.get(&path) {
        None => found.push(drift(format!("{path} is missing"), write)),
        Some(fact) if fact.is_edited() => found.push(drift(format!("{path} was edited"), write)),
        Some(_) if runs_as_root(desired, host) => {
            let name = names::unit(desired.instance.as_ref());
            found.push(drift(format!("{name} runs as root"), write));
        }
        Some(_) => {}
    }
}

fn unit(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    reconfigured: bool,
    step_ca: &str,
    found: &mut Vec<Finding>,
) {
    let node = || key.clone();
    let name = names::unit(desired.instance.as_ref());
    let file = render::file(desired);
    let fact = host.units.get(&name);
    if !fact.is_some_and(UnitFact::is_enabled) {
        found.push(drift(
            format!("unit {name} is not enabled"),
            Step::EnableUnit { node: node() },
        ));
    }
    let is_overridden =
        fact.is_some_and(|unit| drop_in::overriding(unit, host.files.get(&file.path)).is_some());
    let runs_other = !is_overridden
        && fact
            .zip(host.files.get(step_ca))
            .is_some_and(|(unit, program)| {
                !unit.executable_sha256.is_empty()
                    && unit.executable_sha256 != program.recorded_sha256
            });
    // What it runs is exchanged first.
    let exchanged = !is_overridden
        && other_archive(Program::StepCa, &version::STEP_CA, host, &desired.archives).is_some();
    if !fact.is_some_and(UnitFact::is_up) {
        found.push(drift(
            format!("unit {name} is stopped"),
            Step::StartUnit { node: node() },
        ));
        found.push(wanted(Step::AwaitHealthy { node: node() }));
    } else if runs_other {
        found.push(drift(
            format!("{name} runs another program than the one installed"),
            Step::RestartUnit { node: node() },
        ));
        found.push(wanted(Step::AwaitHealthy { node: node() }));
    } else if reconfigured || exchanged {
        found.push(wanted(Step::RestartUnit { node: node() }));
        found.push(wanted(Step::AwaitHealthy { node: node() }));
    } else if !is_overridden && !host.ca.as_ref().is_some_and(|ca| ca.healthy) {
        found.push(drift(
            format!("{name} does not answer"),
            Step::AwaitHealthy { node: node() },
        ));
    }
}
