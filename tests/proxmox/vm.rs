//! The configurations and firewalls of VMs, as in qemu-server's `API2/Qemu`. No VM ever runs.

use std::{
    collections::BTreeMap,
    sync::{MutexGuard, PoisonError},
};

use serde_json::{Map, Value, json};

use crate::{
    cluster::Cluster,
    firewall::{self, Rules},
    parameters::{self, Parameters},
    privilege::Subject,
    reply::{Answer, Reply},
    route::Call,
};

#[derive(Debug, Default)]
pub(crate) struct Vm {
    pub(crate) node: String,
    config: Map<String, Value>,
    options: Map<String, Value>,
    rules: Rules,
}

/// Firewall options, and whether each is a number.
const OPTIONS: [(&str, bool); 10] = [
    ("dhcp", true),
    ("enable", true),
    ("ipfilter", true),
    ("log_level_in", false),
    ("log_level_out", false),
    ("macfilter", true),
    ("ndp", true),
    ("policy_in", false),
    ("policy_out", false),
    ("radv", true),
];

/// Handles a call below `/nodes/NODE/qemu`.
pub(crate) fn answer(call: &Call<'_>, subject: &Subject, node: &str, rest: &[&str]) -> Answer {
    let Call { cluster, method, parameters: query, .. } = call;
    let privilege = if *method == "GET" { "VM.Audit" } else { "VM.Allocate" };
    cluster.require_any(subject, "/vms", &[privilege])?;
    let task = |kind, id| {
        let task = cluster.start(node, kind, id, subject, |_, _| async { Ok(()) });
        Ok(Reply::data(json!(task.upid.text)))
    };
    let mut vms = cluster.vms();
    let [id, rest @ ..] = rest else {
        let id = parameters::required(query, "vmid")?;
        if let Some(vm) = vms.get(id) {
            return Err(Reply::thrown(format!("VM {id} already exists on node '{}'", vm.node)));
        }
        let vm = Vm { node: node.to_owned(), ..Vm::default() };
        vms.entry(id.to_owned()).or_insert(vm).configure(id, query);
        return task("qmcreate", id);
    };
    let vm = vms.get_mut(*id).filter(|vm| vm.node == node).ok_or_else(|| {
        let file = format!("nodes/{node}/qemu-server/{id}.conf");
        Reply::thrown(format!("Configuration file '{file}' does not exist"))
    })?;
    match (*method, rest) {
        ("GET", ["config"]) => Ok(Reply::data(json!(vm.config))),
        ("GET", ["status", "current"]) => Ok(Reply::data(json!({"status": "stopped"}))),
        ("PUT" | "POST", ["config"]) => {
            vm.configure(id, query);
            task("qmconfig", id)
        }
        ("PUT", ["cloudinit"]) => Ok(Reply::data(Value::Null)),
        ("PUT", ["resize"]) => {
            let disk = parameters::required(query, "disk")?;
            let size = format!("size={}", parameters::required(query, "size")?);
            let drive = vm.config.get(disk).and_then(Value::as_str);
            let drive =
                drive.ok_or_else(|| Reply::thrown(format!("disk '{disk}' does not exist")))?;
            let kept = drive.split(',').filter(|option| !option.starts_with("size="));
            vm.config[disk] = kept.chain([&*size]).collect::<Vec<_>>().join(",").into();
            task("resize", id)
        }
        ("DELETE", []) => {
            vms.remove(*id);
            task("qmdestroy", id)
        }
        ("GET", ["firewall", "options"]) => Ok(Reply::data(json!(vm.options))),
        ("PUT", ["firewall", "options"]) => {
            vm.options.extend(firewall::values(query, &OPTIONS)?);
            Ok(Reply::data(Value::Null))
        }
        (_, ["firewall", "rules", rest @ ..]) => {
            firewall::of_rules(call, &mut vm.rules, &BTreeMap::new(), rest)
        }
        _ => Err(call.unknown()),
    }
}

impl Vm {
    fn configure(&mut self, id: &str, query: &Parameters) {
        for deleted in query.get("delete").into_iter().flat_map(|names| names.split(',')) {
            self.config.remove(deleted);
        }
        for (name, text) in query.iter().filter(|(name, _)| !["delete", "vmid"].contains(&&***name))
        {
            let value = text.parse::<u64>().map_or_else(|_| allocate(id, name, text), Value::from);
            self.config.insert(name.clone(), value);
        }
    }

    /// For tests to inspect.
    pub(crate) fn shown(&self) -> Value {
        let Self { node, config, options, rules } = self;
        json!({"node": node, "config": config, "options": options, "rules": rules})
    }
}

/// Replaces `STORAGE:GIGABYTES` and `STORAGE:cloudinit` in a drive with a new volume.
fn allocate(id: &str, name: &str, text: &str) -> Value {
    let drive = text.trim_prefix("file=");
    let (file, options) = drive.split_at(drive.find(',').unwrap_or(drive.len()));
    json!(match file.split_once(':') {
        Some((storage, "cloudinit")) => format!("{storage}:vm-{id}-cloudinit,media=cdrom"),
        Some((storage, size)) if size.parse::<u32>().is_ok() => {
            format!("{storage}:vm-{id}-disk-{name}{options},size={size}G")
        }
        _ => drive.to_owned(),
    })
}

impl Cluster {
    pub(crate) fn vms(&self) -> MutexGuard<'_, BTreeMap<String, Vm>> {
        self.vms.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
