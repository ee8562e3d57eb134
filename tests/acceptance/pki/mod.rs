//! Certificate authorities, and the issuance, renewal and revocation of certificates.

pub(crate) mod authority;
pub(crate) mod certificates;
pub(crate) mod company_pki;
pub(crate) mod lost_ca;
pub(crate) mod own_ca;
pub(crate) mod renewal;
pub(crate) mod revocation;
pub(crate) mod signed_certificates;
pub(crate) mod standbys;
