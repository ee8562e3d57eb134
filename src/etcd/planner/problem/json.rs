//! A problem in the output of `--json`. Its keys, kinds and action types are stable.

use formats::etcd::member::TIMER_HELPER;
use serde::{Serialize, Serializer};

use super::{Action, Health, Problem, ProblemKind};

#[derive(Serialize)]
struct ProblemJson<'a> {
    health: Health,
    kind: ProblemKind,
    sentence: &'a str,
    action: ActionJson<'a>,
}

#[derive(Serialize)]
struct ActionJson<'a> {
    #[serde(rename = "type")]
    kind: &'static str,
    /// The remedy, for an operator. Empty if the sentence or another problem has it.
    description: &'a str,
    host: Option<&'a str>,
    command: Option<String>,
}

impl Serialize for Problem {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (kind, host, command) = match &self.action {
            None => ("manual", None, None),
            Some(Action::PlanAndApply) => ("apply", None, None),
            Some(Action::RecoverQuorum) => ("recover_quorum", None, None),
            Some(Action::RestoreBackup) => ("restore_backup", None, None),
            Some(Action::CheckSsh(host)) => ("check_host", Some(host), None),
            Some(Action::Resume(host)) => {
                ("run_on_host", Some(host), Some(format!("{TIMER_HELPER} resume")))
            }
            Some(Action::OnHost { host, command }) => {
                ("run_on_host", Some(host), Some(command.clone()))
            }
            Some(Action::Run(command)) => ("run", None, Some(command.clone())),
        };
        let host = host.map(String::as_str);
        let action = ActionJson { kind, description: self.remedy(), host, command };
        ProblemJson { health: self.health, kind: self.kind, sentence: &self.sentence, action }
            .serialize(serializer)
    }
}
