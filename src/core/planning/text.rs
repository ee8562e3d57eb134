//! Fragments of messages.

/// Ends a hint that has `ADDRESS` in a command. Core does not send the address to a provider.
pub const ADDRESS: &str = "ADDRESS stands for this resource's address, which is printed above.";

/// Capitalizes a fragment and ends it with a period.
pub fn sentence(fragment: &str) -> String {
    let mut letters = fragment.trim().chars();
    let mut text: String = match letters.next() {
        Some(first) if first.is_ascii_lowercase() && !starts_with_name(fragment) => {
            first.to_uppercase().chain(letters).collect()
        }
        Some(first) => std::iter::once(first).chain(letters).collect(),
        None => return String::new(),
    };
    if !text.ends_with(['.', '!', '?']) {
        text.push('.');
    }
    text
}

/// Whether the first word is a command, URL, file or attribute name, whose case matters.
fn starts_with_name(fragment: &str) -> bool {
    let word = fragment.split_whitespace().next().unwrap_or_default();
    let names = ["etcd", "http", "step-ca", "sudo", "systemctl", "systemd"];
    word.trim_end_matches('.').contains(['.', '_', '/'])
        || names.iter().any(|name| word.starts_with(name))
}
