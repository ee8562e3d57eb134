//! `etcd-node`. It has no async code, which each crate that awaits it would compile again.

fn main() -> std::process::ExitCode {
    node::main()
}
