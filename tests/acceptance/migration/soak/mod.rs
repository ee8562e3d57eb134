//! Real tools on the old side, with the provider killed after every step.

mod debian;
mod kubeadm;
mod patroni;
mod refusals;
