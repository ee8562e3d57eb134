//! The items that each step installs on a member's host.

use formats::pki::role::Role;

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        render::{
            certificate::{CERTIFICATE_MODE, KEY_MODE},
            files::{InitialState, files, files_to_join},
            layout::{Part, layout, user},
            revocation::revocation_list,
            running::running_config,
        },
        spec::trust,
        state::{
            cluster::ClusterState, inputs::origin::Origin,
            network::peer_urls::must_start_at_old_address,
        },
    },
    host::{
        item::Item,
        layout::Query,
        rendered_file::{RenderedFile, sha256, unit_path},
    },
    name::NodeKey,
    observation::holdings::unsaved_path,
};

/// The prerequisites for installing binaries and certificates. `root` is the root certificate of
/// the CA.
pub(crate) fn prepared(desired: &Desired, key: &NodeKey, root: &str) -> Vec<Item> {
    let layout = layout(desired, key, InitialState::Existing, root);
    layout.items(&[Part::TmpfilesRule, Part::Prerequisites])
}

/// The paths to observe on the host of a node.
pub fn queries(desired: &Desired, key: &NodeKey) -> Vec<Query> {
    let mut queries = layout(desired, key, InitialState::Existing, "").queries();
    queries.push(Query { path: unsaved_path(&names::owner(&desired.name)), with_content: true });
    queries
}

/// All that the preparation of a host installs, except for the token key.
pub fn to_prepare(state: &ClusterState<'_>, key: &NodeKey, root: &str) -> Vec<Item> {
    let current = running_config(state, key);
    let mut items = prepared(&current, key, root);
    items.extend(revocation_list(state, key));
    items.extend(next_disks(state, key));
    items
}

/// The rule of systemd-tmpfiles alone, for a host that has the other prerequisites.
pub fn tmpfiles_rule(desired: &Desired, key: &NodeKey) -> Vec<Item> {
    layout(desired, key, InitialState::Existing, "").items(&[Part::TmpfilesRule])
}

/// The prerequisites for a takeover. The shared data directory is skipped, because the member's
/// data may be stored there.
pub fn before_takeover(desired: &Desired) -> Vec<Item> {
    let directories = names::DIRECTORIES.into_iter();
    let directories =
        directories.map(|(path, mode)| Item::SharedDirectory { path: path.to_owned(), mode });
    std::iter::once(user(desired)).chain(directories).collect()
}

/// The certificates and keys that an adopted member keeps, as source path, destination path and
/// mode.
pub fn kept_copies(
    desired: &Desired,
    key: &NodeKey,
    origin: &Origin,
) -> Vec<(String, String, u32)> {
    let kept = |role| trust::stem(&desired.name, key, role);
    let mut pairs = vec![(kept(Role::Peer), &origin.peer), (kept(Role::Server), &origin.server)];
    pairs.extend(origin.client.iter().map(|pair| (kept(Role::Client), pair)));
    if origin.is_untouched {
        // Backups use the client certificate of the node, and the member accepts none of the
        // cluster's CA yet.
        pairs.push((desired.certificate_stem(key, Role::Client.as_str()), origin.presented()));
    }
    let copies = pairs.into_iter().flat_map(|(stem, pair)| {
        [
            (pair.certificate.clone(), format!("{stem}.crt"), CERTIFICATE_MODE),
            (pair.key.clone(), format!("{stem}.key"), KEY_MODE),
        ]
    });
    copies.collect()
}

/// All that an adopted member needs for its first start from our unit. The stand-in for its client
/// certificate is removed, so that the new certificate gets its own key.
pub fn to_take_over(state: &ClusterState<'_>, key: &NodeKey, root: &str) -> Vec<Item> {
    let desired = state.desired;
    let stem = desired.certificate_stem(key, Role::Client.as_str());
    let mut items = prepared(desired, key, root);
    items.extend(revocation_list(state, key));
    items.extend(["crt", "key"].map(|ending| Item::Absent(format!("{stem}.{ending}"))));
    items.extend(written(desired, key, InitialState::Existing));
    items
}

/// A member's files, the links that enable its units, and one daemon reload.
pub fn written(desired: &Desired, key: &NodeKey, phase: InitialState) -> Vec<Item> {
    layout(desired, key, phase, "").items(&[Part::MemberFiles])
}

/// Like [`written`], for a write that no restart follows. It leaves out the configuration of a
/// running member if that was observed to be current: the member may have loaded an edit since, and
/// only the edited file shows that.
pub fn written_without_restart(
    state: &ClusterState<'_>,
    key: &NodeKey,
    phase: InitialState,
) -> Vec<Item> {
    let desired = running_config(state, key);
    let path = desired.configuration_path(key);
    let observed = state.host(key).and_then(|host| host.files.get(&path));
    let is_current = |file: &RenderedFile| {
        observed.is_some_and(|fact| {
            file.path == path
                && fact.sha256 == sha256(file.content.as_bytes())
                && !fact.is_edited()
                && fact.owner == names::owner(&desired.name)
                && (fact.mode, &*fact.user, &*fact.group) == (file.mode, file.user, file.group)
        })
    };
    let mut items = written(&desired, key, phase);
    if state.is_up(key) {
        items.retain(|item| !matches!(item, Item::File(file) if is_current(file)));
    }
    items
}

/// Transfers a stopped member's data, keys and unit to the configured user.
pub fn ownership_transfer(desired: &Desired, key: &NodeKey) -> Vec<Item> {
    let owned = |path: String, mode: u32| Item::Owned {
        path,
        user: desired.user.clone(),
        group: names::GROUP,
        mode,
    };
    let pairs = Role::ALL.into_iter().flat_map(|role| {
        let stem = desired.certificate_stem(key, role.as_str());
        [owned(format!("{stem}.key"), KEY_MODE), owned(format!("{stem}.crt"), CERTIFICATE_MODE)]
    });
    let token_key = desired.is_password_only.then(|| owned(desired.token_key_path(key), KEY_MODE));
    let items = data(desired, key).into_iter().chain(pairs);
    items.chain(token_key).chain(written(desired, key, InitialState::Existing)).collect()
}

/// The directory for a cluster's snapshots, into which a member's data is renamed.
pub fn home(desired: &Desired) -> Item {
    Item::SharedDirectory { path: desired.disks.home().to_owned(), mode: names::HOME_MODE }
}

/// The directories for the data of a member.
pub fn data(desired: &Desired, key: &NodeKey) -> Vec<Item> {
    let directory = |path| Item::Data { path, user: desired.user.clone(), group: names::GROUP };
    desired.paths(key).directories().into_iter().map(directory).collect()
}

/// The directories that a member's data will move to, owned by its current user.
fn next_disks(state: &ClusterState<'_>, key: &NodeKey) -> Vec<Item> {
    if !state.is_on_other_disks(key) || state.moves_by_rename(key) {
        return Vec::new();
    }
    let user = running_config(state, key).user.clone();
    data(&state.desired.with(|next| next.user = user), key)
}

/// The items that a member needs only to start: a learner's permission to start with an empty data
/// directory, or the missing unit of a member that starts with its previous configuration.
pub fn to_start(state: &ClusterState<'_>, key: &NodeKey) -> Vec<Item> {
    let desired = state.desired;
    if must_start_at_old_address(state, key) {
        return missing_unit(state, key);
    }
    let node = &desired.nodes[key];
    let url = desired.peer_url(node);
    let mut members = state.members().into_iter().flatten();
    let joins = members.any(|member| member.is_learner && member.peer_urls.contains(&url));
    if !(state.is_bootstrapped() && joins) {
        return Vec::new();
    }
    let files = files_to_join(state, key, node).into_iter();
    let permission = RenderedFile::public(
        names::joining(&desired.name, key),
        "This member joins its cluster with an empty data directory.\n".to_owned(),
    );
    let configuration = files.filter(|file| !file.unit);
    configuration.chain([permission]).map(Item::File).collect()
}

fn missing_unit(state: &ClusterState<'_>, key: &NodeKey) -> Vec<Item> {
    let path = unit_path(&names::unit(&state.desired.name, key));
    let host = state.host(key);
    if host.is_some_and(|host| host.files.contains_key(&path)) {
        return Vec::new();
    }
    let running = running_config(state, key);
    let files = files(&running, key, &state.desired.nodes[key], InitialState::Existing).into_iter();
    let unit = files.filter(|file| file.path == path).map(Item::File);
    unit.chain([Item::Reload]).collect()
}

/// Removes the join marker before a learner is promoted. Otherwise a voter that lost its disk would
/// start empty and lose writes that it had acknowledged.
pub fn before_promotion(desired: &Desired, key: &NodeKey) -> Vec<Item> {
    vec![Item::Absent(names::joining(&desired.name, key))]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, key, observed, relist};

    #[test]
    fn only_a_learner_may_start_without_data() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        assert_eq!(to_start(&ClusterState::new(&desired, &facts), &key("2")), []);
        relist(&mut facts, |members| members[1].is_learner = true);
        assert_eq!(to_start(&ClusterState::new(&desired, &facts), &key("1")), []);
        let items = to_start(&ClusterState::new(&desired, &facts), &key("2"));
        let paths: Vec<&str> = items
            .iter()
            .map(|item| match item {
                Item::File(file) => &*file.path,
                other => panic!("{other:?}"),
            })
            .collect();
        assert_eq!(paths, ["/etc/etcd/etcd-k8s-2-conf.yaml", "/etc/etcd/etcd-k8s-2-joins"]);
        assert_eq!(
            before_promotion(&desired, &key("2")),
            [Item::Absent("/etc/etcd/etcd-k8s-2-joins".to_owned())]
        );
    }
}
