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

/// `node 1` or `nodes 1, 2`.
pub fn node_list<'a>(keys: impl IntoIterator<Item = &'a str>) -> String {
    let keys: Vec<&str> = keys.into_iter().collect();
    let noun = if keys.len() == 1 { "node" } else { "nodes" };
    format!("{noun} {}", keys.join(", "))
}

/// What a cluster tolerates, such as `no further failure`.
pub fn further_failures(count: usize) -> String {
    match count {
        0 => "no further failure".to_owned(),
        1 => "1 further failure".to_owned(),
        _ => format!("{count} further failures"),
    }
}

/// Groups the failures of hosts whose texts differ only in the host's name. Returns the first
/// failure of each group, with the group's hosts.
pub fn by_cause<'a, T>(
    failures: impl IntoIterator<Item = (&'a str, T)>,
    text: impl Fn(&T) -> &str,
) -> Vec<(Vec<&'a str>, T)> {
    let mut groups: Vec<(Vec<&str>, T)> = Vec::new();
    for (host, failure) in failures {
        let is_alike = |(hosts, first): &&mut (Vec<&str>, T)| {
            let without_hosts = |one| text(one).replace(hosts[0], "").replace(host, "");
            without_hosts(first) == without_hosts(&failure)
                || text(first).replace(hosts[0], host) == text(&failure)
        };
        match groups.iter_mut().find(is_alike) {
            Some((hosts, _)) => hosts.push(host),
            None => groups.push((vec![host], failure)),
        }
    }
    groups
}

/// Whether the first word is a command, URL, file or attribute name, whose case matters.
fn starts_with_name(fragment: &str) -> bool {
    let word = fragment.split_whitespace().next().unwrap_or_default();
    let names = ["etcd", "http", "step-ca", "sudo", "systemctl", "systemd"];
    word.trim_end_matches('.').contains(['.', '_', '/'])
        || names.iter().any(|name| word.starts_with(name))
}

#[cfg(test)]
mod tests {
    #[test]
    fn hosts_with_the_same_cause_are_grouped() {
        let failures = [("h1", "h1 is full"), ("h2", "h2 is down"), ("h10", "h10 is full")];
        let expected = [(vec!["h1", "h10"], "h1 is full"), (vec!["h2"], "h2 is down")];
        assert_eq!(super::by_cause(failures, |text| text), expected);
    }
}
