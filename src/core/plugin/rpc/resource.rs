//! The RPCs of managed resources.

use std::sync::Arc;

use model::{Diagnostic, Diagnostics, Severity, Type, Value, json};
use tracing::Instrument as _;

use super::{Rpc, catalog::Entry, decode, decode_config, encode, unknown_type};
use crate::{
    provider::{Change, Current, Import, Outcome, Plan, Resource},
    tfplugin5 as wire,
    tfplugin5::{DynamicValue, ResourceIdentityData},
    to_wire,
};

type ResourceEntry = Arc<Entry<dyn Resource>>;

pub(super) fn find(rpc: &Rpc, name: &str) -> Result<ResourceEntry, Diagnostics> {
    let found = rpc.catalog.resources.get(name).cloned();
    found.ok_or_else(|| unknown_type(name))
}

impl Entry<dyn Resource> {
    fn identity_type(&self) -> Option<&Type> {
        self.identity.as_ref().map(|(_, ty)| ty)
    }

    fn read_identity(&self, data: Option<&ResourceIdentityData>) -> Result<Value, Diagnostics> {
        match (self.identity_type(), data) {
            (Some(ty), Some(data)) => decode(data.identity_data.as_ref(), ty),
            _ => Ok(Value::Null),
        }
    }

    /// Encodes the identity. An identity never changes, so a known one overrides whatever the
    /// provider returns.
    pub(super) fn write_identity(
        &self,
        before: &Value,
        after: Value,
        diagnostics: &mut Diagnostics,
    ) -> Option<ResourceIdentityData> {
        let ty = self.identity_type()?;
        let is_settled = !before.is_null() && before.is_wholly_known();
        if is_settled && !after.is_null() && after != *before {
            let type_name = self.object.type_name();
            tracing::warn!(tf_resource_type = type_name, "ignoring a changed identity");
        }
        let after = if is_settled { before.clone() } else { after };
        // OpenTofu stores a planned identity as JSON, which cannot hold unknown values. It may be
        // omitted until the object exists.
        if after.is_null() || !after.is_wholly_known() {
            return None;
        }
        let (identity_data, defect) = encode(after, ty);
        diagnostics.extend(defect);
        Some(ResourceIdentityData { identity_data: Some(identity_data) })
    }

    /// Encodes a plan or state, with its write-only values set to null.
    pub(super) fn write_state(&self, mut state: Value) -> (DynamicValue, Diagnostics) {
        self.schema.block.nullify_write_only(&mut state);
        encode(state, &self.ty)
    }
}

pub(super) async fn validate(
    rpc: &Rpc,
    request: wire::validate_resource_type_config::Request,
) -> wire::validate_resource_type_config::Response {
    let prepared = find(rpc, &request.type_name)
        .and_then(|entry| Ok((decode_config(request.config.as_ref(), &entry.ty)?, entry)));
    let diagnostics = match prepared {
        Err(diagnostics) => diagnostics,
        Ok((config, entry)) => {
            let capable = request
                .client_capabilities
                .is_some_and(|capabilities| capabilities.write_only_attributes_allowed);
            let mut all = Diagnostics::new();
            if !capable {
                for path in entry.schema.block.write_only_values(&config) {
                    all.push(
                        Diagnostic::error(
                            format!("{path} requires a newer CLI"),
                            "Write-only attributes require Terraform 1.11 or OpenTofu 1.11, or \
                             later.",
                        )
                        .at(path),
                    );
                }
            }
            let work = async move { entry.object.validate(&config).await };
            let run = rpc.work.run("ValidateResourceTypeConfig", &request.type_name, work, |f| f);
            all.extend(run.await);
            all
        }
    };
    wire::validate_resource_type_config::Response { diagnostics: to_wire::diagnostics(diagnostics) }
}

pub(super) async fn upgrade(
    rpc: &Rpc,
    request: wire::upgrade_resource_state::Request,
) -> wire::upgrade_resource_state::Response {
    match upgraded(rpc, &request).await {
        Ok((state, entry)) => {
            let (state, diagnostics) = entry.write_state(state);
            wire::upgrade_resource_state::Response {
                upgraded_state: Some(state),
                diagnostics: to_wire::diagnostics(diagnostics),
            }
        }
        Err(diagnostics) => wire::upgrade_resource_state::Response {
            upgraded_state: None,
            diagnostics: to_wire::diagnostics(diagnostics),
        },
    }
}

async fn upgraded(
    rpc: &Rpc,
    request: &wire::upgrade_resource_state::Request,
) -> Result<(Value, ResourceEntry), Diagnostics> {
    let entry = find(rpc, &request.type_name)?;
    let unreadable = |reason: String| -> Diagnostics {
        Diagnostic::error(format!("Cannot read the state of {}", request.type_name), reason).into()
    };
    let raw = request.raw_state.as_ref().map_or_default(|raw| raw.json.as_slice());
    if raw.is_empty() {
        return Err(unreadable("The state is in a format from before Terraform 0.12.".to_owned()));
    }
    let state = if request.version == entry.schema.version {
        json::from_slice(raw, &entry.ty).map_err(unreadable)?
    } else {
        let raw = serde_json::from_slice(raw).map_err(|error| unreadable(error.to_string()))?;
        let object = Arc::clone(&entry.object);
        let version = request.version;
        let work = async move { object.upgrade(version, raw).await };
        rpc.work.run("UpgradeResourceState", &request.type_name, work, Err).await?
    };
    Ok((state, entry))
}

pub(super) fn upgrade_identity(
    rpc: &Rpc,
    request: &wire::upgrade_resource_identity::Request,
) -> wire::upgrade_resource_identity::Response {
    let upgraded = find(rpc, &request.type_name).and_then(|entry| {
        let raw = request.raw_identity.as_ref().map_or_default(|raw| raw.json.as_slice());
        let unreadable = |reason: String| -> Diagnostics {
            Diagnostic::error("Cannot read the resource identity", reason).into()
        };
        let ty = entry
            .identity_type()
            .ok_or_else(|| unreadable("This resource type has no identity.".to_owned()))?;
        let value = json::from_slice(raw, ty).map_err(unreadable)?;
        let mut diagnostics = Diagnostics::new();
        Ok((entry.write_identity(&Value::Null, value, &mut diagnostics), diagnostics))
    });
    let (upgraded_identity, diagnostics) =
        upgraded.unwrap_or_else(|diagnostics| (None, diagnostics));
    wire::upgrade_resource_identity::Response {
        upgraded_identity,
        diagnostics: to_wire::diagnostics(diagnostics),
    }
}

pub(super) async fn read(
    rpc: &Rpc,
    request: wire::read_resource::Request,
) -> wire::read_resource::Response {
    let prepared = find(rpc, &request.type_name).and_then(|entry| {
        let current = Current {
            state: decode(request.current_state.as_ref(), &entry.ty)?,
            private: request.private.clone(),
            identity: entry.read_identity(request.current_identity.as_ref())?,
        };
        Ok((current, entry))
    });
    let (current, entry) = match prepared {
        Ok(prepared) => prepared,
        Err(diagnostics) => {
            return wire::read_resource::Response {
                new_state: request.current_state,
                private: request.private,
                new_identity: request.current_identity,
                diagnostics: to_wire::diagnostics(diagnostics),
                deferred: None,
            };
        }
    };
    let before = current.clone();
    let object = Arc::clone(&entry.object);
    let work = async move { object.read(current).await };
    let failed = |failed| Outcome::unchanged(before.clone(), failed);
    let outcome = rpc.work.run("ReadResource", &request.type_name, work, failed).await;
    let mut diagnostics = outcome.diagnostics;
    let new_identity = if outcome.state.is_null() {
        None
    } else {
        entry.write_identity(&before.identity, outcome.identity, &mut diagnostics)
    };
    let (new_state, defect) = entry.write_state(outcome.state);
    diagnostics.extend(defect);
    wire::read_resource::Response {
        new_state: Some(new_state),
        private: outcome.private,
        new_identity,
        diagnostics: to_wire::diagnostics(diagnostics),
        deferred: None,
    }
}

pub(super) async fn plan(
    rpc: &Rpc,
    request: wire::plan_resource_change::Request,
) -> wire::plan_resource_change::Response {
    let prepared = find(rpc, &request.type_name).and_then(|entry| {
        // With its write-only values, Core's proposal would differ from every state.
        let mut planned = decode(request.proposed_new_state.as_ref(), &entry.ty)?;
        entry.schema.block.nullify_write_only(&mut planned);
        let mut change = Change {
            prior: decode(request.prior_state.as_ref(), &entry.ty)?,
            planned,
            config: decode(request.config.as_ref(), &entry.ty)?,
            private: request.prior_private.clone(),
            identity: entry.read_identity(request.prior_identity.as_ref())?,
        };
        entry.schema.block.keep_line_endings(&change.prior, &mut change.planned);
        entry.schema.block.keep_line_endings(&change.prior, &mut change.config);
        Ok((change, entry))
    });
    let (change, entry) = match prepared {
        Ok(prepared) => prepared,
        Err(diagnostics) => {
            return wire::plan_resource_change::Response {
                planned_state: request.prior_state,
                planned_private: request.prior_private,
                diagnostics: to_wire::diagnostics(diagnostics),
                planned_identity: request.prior_identity,
                ..Default::default()
            };
        }
    };
    let object = Arc::clone(&entry.object);
    if change.planned.is_null() {
        let current =
            Current { state: change.prior, private: change.private, identity: change.identity };
        let work = async move { object.plan_delete(current).await };
        let kept = request.prior_private;
        let failed = |diagnostics| (kept, diagnostics);
        let (planned_private, diagnostics) =
            rpc.work.run("PlanResourceChange", &request.type_name, work, failed).await;
        return wire::plan_resource_change::Response {
            planned_state: Some(encode(Value::Null, &entry.ty).0),
            planned_private,
            diagnostics: to_wire::diagnostics(diagnostics),
            planned_identity: request.prior_identity,
            ..Default::default()
        };
    }
    let before = change.clone();
    let work = async move { object.plan(change).await };
    let failed = |diagnostics| Plan {
        planned: before.prior.clone(),
        private: before.private.clone(),
        identity: before.identity.clone(),
        diagnostics,
    };
    let plan = rpc.work.run("PlanResourceChange", &request.type_name, work, failed).await;
    let mut diagnostics = plan.diagnostics;
    // A replacement is planned as a create, and may get a different identity.
    let known = if before.prior.is_null() { Value::Null } else { before.identity };
    let planned_identity = entry.write_identity(&known, plan.identity, &mut diagnostics);
    let legacy_type_system = defers_argument(&before.config, &plan.planned);
    let (planned_state, defect) = entry.write_state(plan.planned);
    diagnostics.extend(defect);
    wire::plan_resource_change::Response {
        planned_state: Some(planned_state),
        planned_private: plan.private,
        diagnostics: to_wire::diagnostics(diagnostics),
        planned_identity,
        legacy_type_system,
        ..Default::default()
    }
}

/// Whether a plan leaves a dynamic argument unknown although parts of it are known. Core accepts
/// that only with `legacy_type_system`, and still compares the result of the apply with the plan.
fn defers_argument(config: &Value, planned: &Value) -> bool {
    let mut arguments = config.as_map().into_iter().flatten();
    arguments.any(|(name, given)| {
        matches!(given, Value::Dynamic(_))
            && !given.is_unknown()
            && !given.is_wholly_known()
            && planned.as_map().and_then(|planned| planned.get(name)).is_some_and(Value::is_unknown)
    })
}

pub(super) async fn apply(
    rpc: &Rpc,
    request: wire::apply_resource_change::Request,
) -> wire::apply_resource_change::Response {
    let prepared = find(rpc, &request.type_name).and_then(|entry| {
        rpc.catalog.provider.object.refuses_changes().map_or(Ok(()), Err)?;
        let mut change = Change {
            prior: decode(request.prior_state.as_ref(), &entry.ty)?,
            planned: decode(request.planned_state.as_ref(), &entry.ty)?,
            config: decode(request.config.as_ref(), &entry.ty)?,
            private: request.planned_private.clone(),
            identity: entry.read_identity(request.planned_identity.as_ref())?,
        };
        entry.schema.block.keep_line_endings(&change.prior, &mut change.config);
        Ok((change, entry))
    });
    let (change, entry) = match prepared {
        Ok(prepared) => prepared,
        Err(diagnostics) => {
            return wire::apply_resource_change::Response {
                new_state: request.prior_state,
                private: request.planned_private,
                diagnostics: to_wire::diagnostics(diagnostics),
                new_identity: request.planned_identity,
                ..Default::default()
            };
        }
    };
    let before = Current {
        state: change.prior.clone(),
        private: change.private.clone(),
        identity: change.identity.clone(),
    };
    let object = Arc::clone(&entry.object);
    let current = before.clone();
    let [planned, prior] = [&change.planned, &change.prior].map(|state| state.get("name").as_str());
    let subject = match planned.or(prior) {
        Some(name) => format!("{} {name}", request.type_name),
        None => request.type_name.clone(),
    };
    let work = async move {
        if change.planned.is_null() {
            let mut outcome = object.delete(current).await;
            outcome.diagnostics = with_one_warning(outcome.diagnostics);
            outcome
        } else if change.prior.is_null() {
            object.create(change).await
        } else {
            object.update(change).await
        }
    };
    // Created inside the task, so that its parent is the span of the RPC.
    let work = async move { work.instrument(tracing::info_span!("apply", subject)).await };
    let failed = |failed| Outcome::unchanged(before.clone(), failed);
    let outcome = rpc.work.run("ApplyResourceChange", &request.type_name, work, failed).await;
    let mut defects = Diagnostics::new();
    let new_identity = if outcome.state.is_null() {
        None
    } else {
        entry.write_identity(&before.identity, outcome.identity, &mut defects)
    };
    let (new_state, invalid_paths) = entry.write_state(outcome.state);
    defects.extend(invalid_paths);
    if before.state.is_null() {
        // An error would taint the new resource, and the next apply would destroy it.
        defects.set_severity(Severity::Warning);
    }
    let mut diagnostics = outcome.diagnostics;
    diagnostics.extend(defects);
    wire::apply_resource_change::Response {
        new_state: Some(new_state),
        private: outcome.private,
        diagnostics: to_wire::diagnostics(diagnostics),
        new_identity,
        ..Default::default()
    }
}

/// Merges the warnings into the first, so that a destroy lists what it has left behind in one
/// place.
fn with_one_warning(diagnostics: Diagnostics) -> Diagnostics {
    let (mut merged, warnings): (Vec<Diagnostic>, Vec<Diagnostic>) =
        diagnostics.0.into_iter().partition(Diagnostic::is_error);
    let mut previous = warnings.first().map(|first| first.summary.clone());
    let warning = warnings.into_iter().reduce(|first, next| {
        let heading = if previous.replace(next.summary.clone()).as_ref() == Some(&next.summary) {
            String::new()
        } else {
            format!("{}. ", next.summary)
        };
        Diagnostic {
            cause: format!("{}\n\n{heading}{}", first.detail(), next.detail()),
            hint: String::new(),
            ..first
        }
    });
    merged.extend(warning);
    Diagnostics(merged)
}

pub(super) async fn import(
    rpc: &Rpc,
    request: wire::import_resource_state::Request,
) -> wire::import_resource_state::Response {
    let prepared = find(rpc, &request.type_name).and_then(|entry| {
        let identity = entry.read_identity(request.identity.as_ref())?;
        Ok((identity, entry))
    });
    let (identity, entry) = match prepared {
        Ok(prepared) => prepared,
        Err(diagnostics) => {
            return wire::import_resource_state::Response {
                diagnostics: to_wire::diagnostics(diagnostics),
                ..Default::default()
            };
        }
    };
    let target = if identity.is_null() {
        Import::Id(request.id.clone())
    } else {
        Import::Identity(identity.clone())
    };
    let object = Arc::clone(&entry.object);
    let work = async move { object.import(target).await };
    let run = rpc.work.run("ImportResourceState", &request.type_name, work, Outcome::absent);
    let outcome = run.await;
    let mut diagnostics = outcome.diagnostics;
    let mut imported = Vec::new();
    if !outcome.state.is_null() {
        let identity = entry.write_identity(&identity, outcome.identity, &mut diagnostics);
        let (state, defect) = entry.write_state(outcome.state);
        diagnostics.extend(defect);
        imported.push(wire::import_resource_state::ImportedResource {
            type_name: request.type_name,
            identity,
            state: Some(state),
            private: outcome.private,
        });
    }
    wire::import_resource_state::Response {
        imported_resources: imported,
        diagnostics: to_wire::diagnostics(diagnostics),
        deferred: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merges_warnings_and_keeps_errors() {
        let error = Diagnostic::error("Failed", "Why.");
        let diagnostics = Diagnostics(vec![
            Diagnostic::warning("Saved", "In a.").with_hint("Delete it."),
            error.clone(),
            Diagnostic::warning("Saved", "In b."),
            Diagnostic::warning("Kept", "On c."),
            Diagnostic::warning("Saved", "In d."),
        ]);
        let merged = Diagnostic::warning(
            "Saved",
            "In a.\nHint: Delete it.\n\nIn b.\n\nKept. On c.\n\nSaved. In d.",
        );
        assert_eq!(with_one_warning(diagnostics).0, [error, merged]);
    }
}
