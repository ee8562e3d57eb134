//! What a cluster keeps on the host of a member (see [`crate::host::layout`]).

use formats::pki::{
    revocation::{copy_path, crl_path, list_path},
    role::Role,
};

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        render::{
            compaction, defragmentation,
            files::{InitialState, files},
            gateway::{self, GatewayFiles},
            revocation,
        },
        spec::trust::Trust,
    },
    host::{
        conventional_home,
        item::Item,
        layout::{Entry, Layout, Rule},
        rendered_file::{RenderedFile, unit_path},
    },
    name::NodeKey,
    release::{
        archive::Project,
        binaries::{STEP_LINK, binary_directories},
        tools,
    },
};

/// The target that starts timers at boot.
pub(crate) const TIMERS: &str = "timers.target";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    /// What binaries and certificates need: the user, the directories and the CA's files.
    Prerequisites,
    /// A member restarts if it runs another binary than the installed one.
    Binaries,
    /// See [`tmpfiles_rule`].
    TmpfilesRule,
    /// etcd reads its CRL at each handshake, so no repair needs a restart.
    RevocationLists,
    /// The configuration file, the units and their links, and the absence of obsolete units. A
    /// member restarts if an option or its binary changes.
    MemberFiles,
}

/// `root_pem` is the CA's root certificate, which only the installation of the prerequisites needs.
pub(crate) fn layout(
    desired: &Desired,
    key: &NodeKey,
    phase: InitialState,
    root_pem: &str,
) -> Layout<Part> {
    let name = &desired.name;
    let version = &desired.version;
    let paths = desired.paths(key);
    let mut layout = Layout::new(names::owner(name));
    layout.add(Part::Prerequisites, [Entry::without_path(user(desired)), Entry::timer_helper()]);

    // The content of the CA's files depends on the root, so the findings compare fingerprints.
    let intact = |file| Entry::file(file).rule(Rule::Intact);
    let [root, issuer] = desired.issuer.files(root_pem);
    layout.add(Part::Prerequisites, [intact(root), intact(issuer).with_content()]);
    layout.add(Part::Binaries, [Entry::binary(tools::STEP.binary(&desired.step_version))]);
    layout.observe(tools::STEP.versions().map(|version| tools::STEP.binary(&version)));
    layout.observe([names::kept(desired.disks.home(), name, version)]);
    let rule = Entry::file(tmpfiles_rule(desired)).rule(Rule::IntactIfCreated).or_stricter(0);
    layout.add(Part::TmpfilesRule, [rule]);
    layout.observe([names::VENDOR_TMPFILES]);
    if desired.disks.attribute_in_conventional_home().is_some() {
        layout.observe(conventional_home::evidence());
    }

    layout.observe(paths.contents());
    if let Some(other) = desired.disks.in_other_home().map(|disks| disks.paths(name, key)) {
        layout.observe(other.contents().into_iter().chain([other.data]));
    }
    let data_directory = |path| Entry::data_directory(path, &desired.user, names::GROUP);
    layout.add(Part::Prerequisites, paths.directories().into_iter().map(data_directory));
    let ancestors = desired.disks.ancestors().chain(desired.ancestors_of_directories());
    layout.observe(ancestors.map(|(_, path)| path));

    let binary = |name| Entry::binary(format!("{}/{name}", names::binaries(version)));
    layout.add(Part::Binaries, ["etcd", "etcdctl", "etcdutl"].map(binary));
    layout.observe(desired.change.former_version.as_ref().map(names::etcdutl));
    for (path, mode) in desired.shared_directories() {
        layout.add(Part::Prerequisites, [Entry::shared_directory(path, mode)]);
    }
    let directories = binary_directories(Project::Etcd, version, &desired.step_version);
    layout.add(Part::Binaries, directories.into_iter().map(Entry::binary_directory));

    let (link, target) = desired.binary_link();
    layout.add(Part::Binaries, [Entry::at(link).rule(Rule::LinkTo(target))]);
    layout.add(Part::Prerequisites, root_links(desired));
    layout.add(Part::Binaries, tool_links(desired));
    if desired.migration.joins() {
        layout.observe(names::old_data_paths());
    }
    layout.observe([names::joining(name, key)]);

    let roots = &desired.trusted_roots;
    if let Some((path, bundle)) = roots.path(name).zip(roots.bundle()) {
        layout.add(Part::Prerequisites, [intact(RenderedFile::public(path, bundle))]);
    }
    if desired.trust != Trust::Issuer {
        layout.observe([desired.trusted_path()]);
    }
    // The helper derives these on the host. They are observed even if they are not configured,
    // because an interrupted apply may have written them.
    let gateway = GatewayFiles::paths(desired, key);
    layout.observe([gateway.anchors, gateway.identity, desired.token_key_path(key)]);
    if desired.checks_revocation {
        let list = |path| Entry::at(path).rule(Rule::Intact);
        layout.add(Part::RevocationLists, [crl_path(name), copy_path(name)].map(list));
        layout.add(Part::RevocationLists, [list(list_path(name)).with_content()]);
    }

    layout.add(Part::MemberFiles, member_files(desired, key, phase));
    layout
}

fn member_files(desired: &Desired, key: &NodeKey, phase: InitialState) -> Vec<Entry> {
    // The units may use commands, and the configuration options, that an earlier helper lacks.
    let mut entries = vec![Entry::timer_helper()];
    // Only the member's unit shows that there is a proxy, so that must be removed first.
    entries.push(Entry::absent(unit_path(&names::proxy_unit(&desired.name, key))).unobserved());
    entries.extend(gateway::prerequisites(desired, key).map(Entry::without_path));
    // Whether a difference needs a restart depends on the option, so the findings compare these.
    for file in files(desired, key, &desired.nodes[key], phase) {
        entries.push(Entry::file(file).rule(Rule::Custom).with_content());
    }
    for (unit, target) in units(desired, key) {
        let (path, target) = (wants_path(target, &unit), unit_path(&unit));
        entries.push(Entry::without_path(Item::Link { path, target, is_convenience: false }));
    }
    for ([timer, service], is_used) in optional_timers(desired) {
        if !is_used {
            // The timer comes first, because removing its file stops it.
            entries.push(Entry::absent(unit_path(&timer)));
            entries.push(Entry::absent(unit_path(&service)).unobserved());
            entries.push(Entry::absent(wants_path(TIMERS, &timer)).unobserved());
        }
    }
    if !desired.has_gateway {
        let identity = GatewayFiles::paths(desired, key).identity;
        entries.push(Entry::absent(identity).unobserved().after_files());
    }
    entries
}

fn wants_path(target: &str, unit: &str) -> String {
    unit_path(&format!("{target}.wants/{unit}"))
}

/// Each timer that the configuration can disable, with its service, and whether it is enabled.
fn optional_timers(desired: &Desired) -> [([String; 2], bool); 3] {
    [
        (defragmentation::units(&desired.name), desired.defragmentation_hour.is_some()),
        (compaction::units(&desired.name), compaction::timer(desired).is_some()),
        (revocation::units(&desired.name), desired.checks_revocation),
    ]
}

/// The units to enable on a node, each with its target.
pub fn units(desired: &Desired, key: &NodeKey) -> Vec<(String, &'static str)> {
    let mut units = vec![(names::unit(&desired.name, key), "multi-user.target")];
    if desired.has_timers {
        units.extend(renewal_timers(desired).map(|timer| (timer, TIMERS)));
    }
    for ([timer, _], is_used) in optional_timers(desired) {
        units.extend(is_used.then_some((timer, TIMERS)));
    }
    units
}

/// Timers that must be stopped and disabled.
pub fn idle_timers(desired: &Desired) -> Vec<String> {
    if desired.has_timers { Vec::new() } else { renewal_timers(desired).into() }
}

fn renewal_timers(desired: &Desired) -> [String; 3] {
    Role::ALL.map(|role| format!("{}.timer", names::renewal(&desired.name, role.as_str())))
}

/// The user that members run as.
pub fn user(desired: &Desired) -> Item {
    Item::User { name: desired.user.clone(), home: desired.disks.home(), group: names::GROUP }
}

/// Conventional names of the trusted roots, for operators and other tools. With two CAs on a host,
/// the last one installed wins.
fn root_links(desired: &Desired) -> [Entry; 3] {
    ["root_ca.crt", "peer-ca.crt", "client-ca.crt"].map(|name| {
        let path = format!("{}/{name}", desired.directories.certificates);
        let entry = Entry::at(&path).rule(Rule::NotDeleted);
        entry.installs(Item::Link { path, target: desired.trusted_path(), is_convenience: true })
    })
}

/// The links to the binaries that operators use.
fn tool_links(desired: &Desired) -> [Entry; 3] {
    let (link, _) = desired.binary_link();
    let (directory, _) = link.rsplit_once('/').unwrap_or_default();
    [format!("{directory}/etcdctl"), format!("{directory}/etcdutl"), STEP_LINK.to_owned()]
        .map(|path| Entry::at(path).rule(Rule::NotDeleted))
}

/// Keeps systemd-tmpfiles from changing the directory that holds the members' data.
///
/// Flatcar ships `d /var/lib/etcd 0700 etcd etcd`, which is applied at every boot and locks out
/// members that run as another user. Of several `d` lines for one path, only the one in the file
/// whose name sorts first is applied (tmpfiles.d(5)). This one sets no mode or owner, so a
/// directory that existed before the cluster keeps its own.
fn tmpfiles_rule(desired: &Desired) -> RenderedFile {
    let content = format!(
        "# Written by terraform-provider-etcd. Overrides rules that would lock members out of \
         their data at boot.\nd {} - - - -\n",
        match desired.disks.attribute_in_conventional_home() {
            Some(_) => names::CONVENTIONAL_HOME,
            None => names::HOME,
        }
    );
    RenderedFile::public(names::tmpfiles_rule(&desired.name), content)
}
