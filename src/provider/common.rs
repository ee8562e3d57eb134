//! Re-exports for modules that do not import these functions from their own modules yet.

pub(crate) use crate::{
    clock::now_ms,
    config::values::{integer, record, text, text_map, texts},
    lifecycle::{
        computed::{set_sentences, unknown, warn_unannounced},
        deletion::{protected, remove},
    },
    mutex::held,
    remote::requests::{control, control_within, ensure, ensured, items, journal},
};
