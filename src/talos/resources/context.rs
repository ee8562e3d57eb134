//! What the Talos resources of one run share.

use std::{ops::Deref, sync::Arc};

use runtime::{session::Session, setup};

use crate::{claims::Claims, services::Services};

pub(crate) struct Context {
    pub(crate) session: Arc<Session>,
    pub(crate) services: Services,
    /// The image files that objects in this run use.
    pub(crate) claims: Claims,
}

pub(crate) type Setup = setup::Setup<Context>;
pub(crate) type Shared = setup::Shared<Context>;

impl Deref for Context {
    type Target = Session;

    fn deref(&self) -> &Session {
        &self.session
    }
}
