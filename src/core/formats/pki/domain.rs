//! `certificate_domain`, which follows a generated name: `k8s.peer.etcd.internal.corp.example`. The
//! labels `etcd.internal` stay, so a name that grants access is recognised without knowing the
//! domain.

/// A generated name, below the domain if there is one.
pub fn below(name: String, domain: Option<&str>) -> String {
    match domain {
        Some(domain) => format!("{name}.{domain}"),
        None => name,
    }
}

/// A generated name without its domain. Any other name is unchanged.
pub fn strip(name: &str) -> &str {
    const LABELS: &str = ".etcd.internal";
    let is_generated = |start: &usize| {
        let role = name[..*start].rsplit_once('.').map(|(_, role)| role);
        matches!(role, Some("peer" | "server" | "client" | "ca"))
            && name[start + LABELS.len()..].starts_with('.')
    };
    let start = name.match_indices(LABELS).map(|(start, _)| start).find(is_generated);
    start.map_or(name, |start| &name[..start + LABELS.len()])
}
