//! Hosts that cannot be reached make nothing absent: no resource, no file and no backup.

use super::{Check, Finding};
use crate::{
    cli::process::ApplyError,
    product::{events::hosts, run::Run},
};

impl Run {
    pub(in crate::product) async fn plan_without_contact(&mut self) -> Result<(), Finding> {
        let mut keys = hosts(&self.world(), &self.user);
        if self.world().choose(&["one", "all"]) == "one" {
            keys = vec![self.world().choose(&keys)];
        }
        self.converge().await?;
        for key in &keys {
            self.world().host(key).is_reachable = false;
        }
        let plan = self.plan().await;
        self.world().heal();
        let plan = match plan {
            Ok(plan) => plan,
            // A refusal assumes nothing.
            Err(ApplyError::Refused(text))
                if keys.len() > 1 && text.contains("cannot determine") =>
            {
                return Ok(());
            }
            Err(error) => return Err(Check::Unknown.finding(format!("the plan fails: {error:?}"))),
        };
        for address in self.user.state.keys() {
            let status = plan
                .refreshed
                .get(address)
                .map(|object| object.values.get("status").as_str().unwrap_or_default());
            let detail = match status {
                None => "is dropped from the state".to_owned(),
                Some(_) if plan.changes.contains_key(address) => {
                    format!("would change: {}", plan.text(address))
                }
                Some(status)
                    if ["there is no", "missing", "failed"]
                        .iter()
                        .any(|claim| status.contains(claim)) =>
                {
                    format!("has the status {status:?}")
                }
                Some(_) => continue,
            };
            self.findings.push(Check::Unknown.finding(format!("{address} {detail}")));
        }
        Ok(())
    }
}
