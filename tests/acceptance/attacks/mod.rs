//! What a compromised component can do to the others. Each scenario plays one attacker on real
//! hosts, and its name states the guarantee.

mod ca_host;
mod local_user;
mod mirror;
mod neighbour;
mod service_user;
