//! Whether the provider is configured. `C` is the context of one product.

use std::sync::Arc;

use model::{Diagnostic, Diagnostics, Path, State};
use parking_lot::Mutex;
use tf_plugin::provider::{Current, Outcome};

pub enum Setup<C> {
    /// Not configured; only validation is possible.
    Missing,
    /// Part of the configuration is known only after apply.
    Unknown,
    Ready(Arc<C>),
}

/// The setup that all resources of a product share.
pub struct Shared<C>(Mutex<Setup<C>>);

impl<C> Default for Shared<C> {
    fn default() -> Self {
        Self(Mutex::new(Setup::Missing))
    }
}

impl<C> Shared<C> {
    pub fn get(&self) -> Setup<C> {
        match &*self.0.lock() {
            Setup::Missing => Setup::Missing,
            Setup::Unknown => Setup::Unknown,
            Setup::Ready(context) => Setup::Ready(Arc::clone(context)),
        }
    }

    /// `None` if the configuration is not wholly known.
    pub fn configure(&self, context: Option<C>) {
        *self.0.lock() = context.map_or(Setup::Unknown, |context| Setup::Ready(Arc::new(context)));
    }
}

/// The configured provider, or an error that says why there is none.
pub fn ready<C>(setup: &Setup<C>) -> Result<Arc<C>, Diagnostics> {
    match setup {
        Setup::Ready(context) => Ok(Arc::clone(context)),
        Setup::Unknown => Err(Diagnostic::error(
            "The provider configuration is not known yet",
            "The provider block depends on a value that is known only after this apply. Apply \
             that dependency first with -target, or use values that are known at plan time.",
        )
        .into()),
        Setup::Missing => Err(Diagnostic::error(
            "The provider is not configured",
            "The CLI sent a request before configuring the provider. This is a bug; please report \
             it.",
        )
        .into()),
    }
}

/// The unchanged object, with a warning if the provider configuration is unknown.
pub fn skip_refresh<C, M: State>(setup: &Setup<C>, current: Current<M>) -> Outcome<M> {
    let mut diagnostics = Diagnostics::new();
    if matches!(setup, Setup::Unknown) {
        diagnostics.warning(
            Path::NONE,
            "Hosts were not refreshed",
            "The provider configuration is not fully known during this plan, so the last known \
             state is used.",
        );
    }
    Outcome::unchanged(current, diagnostics)
}
