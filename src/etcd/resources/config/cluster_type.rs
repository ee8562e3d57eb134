//! The type of the `cluster` object, through which other resources refer to a cluster.

use model::Type;

use super::issuer_handle;

/// The type of an entry of `members`.
pub(crate) fn member() -> Type {
    Type::object([
        ("name", Type::String),
        ("host", Type::String),
        ("address", Type::String),
        ("peer_url", Type::String),
        ("client_url", Type::String),
        ("unit", Type::String),
        ("data_directory", Type::String),
        ("configuration_file", Type::String),
        ("client_certificate", client_certificate()),
    ])
}

pub(crate) fn client_certificate() -> Type {
    Type::object([
        ("ca_file", Type::String),
        ("certificate_file", Type::String),
        ("key_file", Type::String),
    ])
}

/// The type of the `cluster` argument of other resources. The value may come from an older state, so the members that
/// later releases added are optional.
pub(crate) fn handle_type() -> Type {
    let mut ty = cluster();
    if let Type::Object(handle) = &mut ty {
        handle.optional = [
            "admin_user",
            "certificate_revocation",
            "http_gateway",
            "password_only_clients",
        ]
        .map(str::to_owned)
        .to_vec();
    }
    ty
}

/// The type of the `cluster` output.
pub(crate) fn cluster() -> Type {
    Type::object([
        ("name", Type::String),
        ("id", Type::String),
        ("client_name", Type::String),
        ("admin_user", Type::String),
        ("certificate_revocation", Type::Bool),
        ("http_gateway", Type::Bool),
        ("password_only_clients", Type::Bool),
        ("client_port", Type::Number),
        ("peer_port", Type::Number),
        ("members", Type::map(member())),
        ("issuer", issuer_handle::ty()),
    ])
}
