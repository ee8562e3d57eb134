//! Scenarios that are slow to run or to build. `cargo lab soak` runs them.

mod api_servers;
mod backup_faults;
mod cases;
mod changes;
mod distributions;
mod faults;
mod guides;
mod joining;
mod kms;
mod many_deltas;
mod new_vms;
mod other_ca;
mod password_only;
mod patroni;
mod point_in_time;
mod random;
mod reboots;
mod releases;
mod slow_hosts;
mod smoke;
mod surroundings;
mod total_loss;
mod unnoticed;
mod vms;
