//! The manual's page of all problems.

use std::fmt::Write as _;

use planner::problem::{Alert, Definition, Place, ProblemKind};

const HEAD: &str = r#"---
page_title: "Problems and alerts"
subcategory: "Reference"
description: |-
  Every problem that the provider reports, with its severity, its remedy and its alert.
---

# Problems and alerts

A plan, `status`, `doctor`, `etcd_status` and the HTML page report from this one list. "In" names
the resource's attribute that has the problem, or the commands that alone report it. Only `drift`
makes a plan non-empty. "Kind" is the `kind` in the output of `--json`, which does not change between
releases. See [Monitor clusters](monitoring.md) for the commands and the alerts.

| Problem | Kind | Severity | In | Remedy | Alert |
|---|---|---|---|---|---|
"#;

/// Renders the page.
pub fn problems() -> String {
    let mut text = HEAD.to_owned();
    for kind in ProblemKind::ALL {
        let Definition { title, health, place, remedy, alert } = kind.definition();
        let place = match place {
            Place::Drift => "`drift`",
            Place::Status => "`status`",
            Place::Problems => "`problems`",
            Place::StatusAndDoctor => "Both commands",
            Place::Doctor => "`doctor` only",
        };
        let alert = match alert {
            Alert::Rules(names) => format!("`{}`", names.join("`, `")),
            Alert::NoRule(why) => format!("None. {why}"),
        };
        let kind = serde_json::json!(kind);
        let kind = kind.as_str().unwrap_or_default();
        let _ = writeln!(text, "| {title} | `{kind}` | {health} | {place} | {remedy} | {alert} |");
    }
    text
}
