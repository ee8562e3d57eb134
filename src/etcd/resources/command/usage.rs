//! The `usage` command: reports what fills a database.

use planner::{undo::Prefix, usage::Usage};

use super::{
    CommandResult,
    arguments::UsageArguments,
    cluster::Cluster,
    member::{Choice, Member},
};

pub(super) async fn run(arguments: &UsageArguments) -> CommandResult {
    let (name, prefix) = arguments.subject.split()?;
    let prefix = prefix.as_ref().map_or(&[][..], Prefix::as_bytes);
    let cluster = Cluster::find(&arguments.sources, &arguments.login, name).await?;
    let choice = arguments.node.as_deref().map_or(Choice::Responding, Choice::Node);
    let member = Member::find(&cluster, choice).await?;
    let status = member.status.as_ref().ok_or_else(|| {
        format!("the member of node {} is down. Omit --node, or start the member", member.key)
    })?;
    let scan = member.scan(prefix).await?;
    cluster.access.pool.close().await;
    let usage = Usage::new(&cluster.desired, &member.key, status, prefix, &scan);
    let text = if arguments.json {
        serde_json::to_string_pretty(&usage)? + "\n"
    } else {
        presentation::usage::text(&usage)
    };
    Ok(text.into())
}
