//! Holds the provider to its forecast, wave by wave.

use std::fmt::{Debug, Write as _};

use model::Diagnostics;
use tracing::{
    Event, Level, Subscriber,
    field::Field,
    subscriber::{self, DefaultGuard},
};
use tracing_subscriber::{
    Layer, Registry,
    filter::Targets,
    layer::{Context, SubscriberExt as _},
};

use super::world::{Host, Shared, World, locked};

/// The error of an apply that stops before a step that its plan could not know.
const REVEALED: &str = "has revealed work that no plan could see";

/// Reports the waves that the provider logs as unexpected on this thread, until it is dropped.
pub(super) fn watch(world: &Shared) -> DefaultGuard {
    let targets = Targets::new().with_target("forecast", Level::DEBUG);
    subscriber::set_default(Registry::default().with(targets).with(Surprises(world.clone())))
}

struct Surprises(Shared);

impl<S: Subscriber> Layer<S> for Surprises {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut text = String::new();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            let _ = write!(text, " {field}={value:?}");
        });
        let mut world = locked(&self.0);
        if world.is_undisturbed && !world.may_reveal_work {
            world.report_violation(text);
        }
    }
}

impl World {
    /// Whether an alarm is raised, or the voters are not those of the last successful apply.
    fn differs_from_assumptions(&self) -> bool {
        let Some(applied) = &self.applied else { return true };
        let is_voter = |node| {
            let url = applied.peer_url(node);
            self.member_list.iter().any(|member| member.peer_url == url && !member.is_learner)
        };
        self.database.has_space_alarm
            || self.member_list.len() != applied.nodes.len()
            || !applied.nodes.values().all(is_voter)
            || self.hosts.values().any(Host::has_stale_data)
    }

    /// Whether an apply may stop with `error`, because a stated assumption of its plan was wrong.
    pub(crate) fn excuses(&self, error: &str) -> bool {
        self.may_reveal_work && error.contains(REVEALED)
    }

    /// Whatever the facts are, the forecast must come to an end.
    pub(crate) fn review_warnings(&mut self, diagnostics: &Diagnostics) {
        for diagnostic in diagnostics.iter() {
            let text = diagnostic.detail();
            if diagnostic.summary.ends_with("the plan assumes its member list and alarms") {
                self.may_reveal_work |= self.differs_from_assumptions();
            } else if text.contains("cannot tell which steps follow") {
                self.report_violation(text);
            }
        }
    }
}
