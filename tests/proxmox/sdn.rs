//! EVPN zones and virtual networks, as in pve-network's `API2/Network/SDN`. Calls edit a pending
//! configuration, which takes effect when it is applied. No bridges are created.

use std::{
    collections::BTreeMap,
    sync::{MutexGuard, PoisonError},
};

use serde_json::{Map, Value, json};

use crate::{
    parameters::{self, Parameters},
    privilege::Subject,
    reply::{Answer, Reply},
    route::Call,
};

/// The only EVPN controller of the cluster.
const CONTROLLER: &str = "evpn";

type Properties = Map<String, Value>;

#[derive(Debug, Default)]
pub(crate) struct Sdn {
    pending: Configuration,
    running: Configuration,
}

/// Objects by ID.
#[derive(Clone, Debug, Default)]
struct Configuration {
    zones: BTreeMap<String, Properties>,
    vnets: BTreeMap<String, Properties>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Zone,
    Vnet,
}

impl Kind {
    /// Also the name of the parameter that holds the ID.
    fn name(self) -> &'static str {
        match self {
            Self::Zone => "zone",
            Self::Vnet => "vnet",
        }
    }

    /// The properties that are text, and those that are numbers.
    fn properties(self) -> (&'static [&'static str], &'static [&'static str]) {
        match self {
            Self::Zone => (
                &["type", "controller", "ipam", "nodes", "exitnodes"],
                &[
                    "vrf-vxlan",
                    "mtu",
                    "advertise-subnets",
                    "disable-arp-nd-suppression",
                    "exitnodes-local-routing",
                ],
            ),
            Self::Vnet => (&["type", "zone", "alias"], &["tag", "isolate-ports", "vlanaware"]),
        }
    }

    fn missing(self, id: &str) -> Reply {
        Reply::thrown(match self {
            Self::Zone => format!("sdn '{id}' does not exist"),
            Self::Vnet => format!("sdn vnet '{id}' does not exist"),
        })
    }
}

/// Handles a call below `/cluster/sdn`.
pub(crate) fn answer(call: &Call<'_>, subject: &Subject, rest: &[&str]) -> Answer {
    call.cluster.require_any(subject, "/sdn", &["SDN.Allocate"])?;
    let mut sdn = call.cluster.sdn();
    let (kind, rest) = match (call.method, rest) {
        ("PUT", []) => {
            sdn.running = sdn.pending.clone();
            let work = |_, _| async { Ok(()) };
            let task = call.cluster.start(call.entry_node, "reloadnetworkall", "", subject, work);
            return Ok(Reply::data(json!(task.upid.text)));
        }
        (_, ["zones", rest @ ..]) => (Kind::Zone, rest),
        (_, ["vnets", rest @ ..]) => (Kind::Vnet, rest),
        _ => return Err(call.unknown()),
    };
    let query = &call.parameters;
    match (call.method, rest) {
        ("GET", [id]) => return sdn.read(kind, id, query.contains_key("pending")),
        ("POST", []) => {
            let id = parameters::required(query, kind.name())?;
            if sdn.pending.of(kind).contains_key(id) {
                let text = format!("sdn {} object ID '{id}' already defined", kind.name());
                return Err(Reply::thrown(text));
            }
            let initial = Map::from_iter([("type".to_owned(), json!(kind.name()))]);
            sdn.pending.write(kind, id, initial, query)?;
        }
        ("PUT", [id]) => {
            let known = sdn.pending.of(kind).get(*id).cloned();
            let known = known.ok_or_else(|| kind.missing(id))?;
            sdn.pending.write(kind, id, known, query)?;
        }
        ("DELETE", [id]) => sdn.pending.delete(kind, id)?,
        _ => return Err(call.unknown()),
    }
    Ok(Reply::data(Value::Null))
}

impl Configuration {
    fn of(&mut self, kind: Kind) -> &mut BTreeMap<String, Properties> {
        match kind {
            Kind::Zone => &mut self.zones,
            Kind::Vnet => &mut self.vnets,
        }
    }

    /// Stores `object` with the changes in `query`, if the objects that it refers to exist.
    fn write(
        &mut self,
        kind: Kind,
        id: &str,
        mut object: Properties,
        query: &Parameters,
    ) -> Result<(), Reply> {
        let (texts, numbers) = kind.properties();
        parameters::only(query, &[texts, numbers, &[kind.name(), "delete"]].concat())?;
        for name in query.get("delete").iter().flat_map(|list| list.split(',')) {
            object.remove(name);
        }
        for (name, text) in query {
            if numbers.contains(&name.as_str()) {
                let wrong = |_| Reply::parameter(name, "type check ('integer') failed");
                object.insert(name.clone(), json!(text.parse::<i64>().map_err(wrong)?));
            } else if texts.contains(&name.as_str()) && !text.is_empty() {
                object.insert(name.clone(), json!(text));
            }
        }
        let text = |name: &str| object.get(name).and_then(Value::as_str).unwrap_or_default();
        match kind {
            Kind::Zone if text("controller") != CONTROLLER => {
                let reason = format!("controller {} don't exist", text("controller"));
                return Err(Reply::thrown(reason));
            }
            Kind::Vnet if !self.zones.contains_key(text("zone")) => {
                return Err(Kind::Zone.missing(text("zone")));
            }
            _ => {}
        }
        self.of(kind).insert(id.to_owned(), object);
        Ok(())
    }

    fn delete(&mut self, kind: Kind, id: &str) -> Result<(), Reply> {
        let mut vnets = self.vnets.iter();
        let user = vnets.find(|(_, vnet)| kind == Kind::Zone && vnet["zone"] == id);
        if let Some((vnet, _)) = user {
            return Err(Reply::thrown(format!("zone {id} is used by vnet {vnet}")));
        }
        let removed = self.of(kind).remove(id);
        removed.map(drop).ok_or_else(|| kind.missing(id))
    }
}

impl Sdn {
    /// An object as configured, or as it runs with its pending changes beside it.
    fn read(&mut self, kind: Kind, id: &str, shows_pending: bool) -> Answer {
        let configured = self.pending.of(kind).get(id).cloned();
        let running = self.running.of(kind).get(id).cloned();
        let mut shown = match (configured, running) {
            (Some(configured), running)
                if !shows_pending || running.as_ref() == Some(&configured) =>
            {
                Value::Object(configured)
            }
            (Some(mut configured), running) => {
                let state = if running.is_some() { "changed" } else { "new" };
                let mut shown = running.unwrap_or_default();
                shown.extend(configured.remove("type").map(|ty| ("type".to_owned(), ty)));
                configured.retain(|name, value| shown.get(name) != Some(&*value));
                shown.insert("state".to_owned(), json!(state));
                shown.insert("pending".to_owned(), Value::Object(configured));
                Value::Object(shown)
            }
            (None, Some(mut running)) if shows_pending => {
                running.insert("state".to_owned(), json!("deleted"));
                running.insert("pending".to_owned(), json!({}));
                Value::Object(running)
            }
            (None, _) => return Err(kind.missing(id)),
        };
        shown[kind.name()] = json!(id);
        Ok(Reply::data(shown))
    }

    /// The applied configuration, for tests to inspect.
    pub(crate) fn shown(&self) -> Value {
        json!({ "zones": self.running.zones, "vnets": self.running.vnets })
    }
}

impl crate::cluster::Cluster {
    pub(crate) fn sdn(&self) -> MutexGuard<'_, Sdn> {
        self.sdn.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
