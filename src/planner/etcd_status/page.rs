//! The same facts as a page: one file that needs nothing else, light or dark as the reader has it.

use std::fmt::Write as _;

use super::{
    cluster::Cluster,
    fleet::Fleet,
    health::Health,
    instant::Instant,
    table::{authority, member, row},
    words::{ago, count, size},
};
use crate::backup::instant;

const STYLE: &str = include_str!("page.css");

/// The whole page.
pub fn page(fleet: &Fleet) -> String {
    let now_ms = fleet.seen_at.0;
    let mut body = head(fleet);
    let told = fleet.named_problems();
    if !told.is_empty() {
        body += "<h2>What needs attention</h2>\n<ul class=\"problems\">\n";
        for problem in &told {
            let _ = writeln!(
                body,
                "<li>{}<span>{}</span></li>",
                badge(problem.health.as_str()),
                escaped(&problem.sentence)
            );
        }
        body += "</ul>\n";
    }
    if !fleet.clusters.is_empty() {
        body += "<h2>Clusters</h2>\n";
        let titles = [
            "Health",
            "Cluster",
            "Members",
            "Leader",
            "Version",
            "Database",
            "Alarms",
            "Certificates",
            "Last backup",
            "Drift",
        ];
        let rows = fleet.clusters.iter().map(|cluster| row(cluster, now_ms));
        body += &rows_below(&titles, rows);
    }
    if !fleet.authorities.is_empty() {
        body += "<h2>Certificate authorities</h2>\n";
        let titles = ["Health", "CA", "Host", "Serves", "Expires"];
        let rows = fleet.authorities.iter().map(|one| authority(one, now_ms));
        body += &rows_below(&titles, rows);
    }
    if !fleet.clusters.is_empty() {
        body += "<h2>Members and backups</h2>\n";
    }
    for cluster in &fleet.clusters {
        body += &details(cluster, fleet.seen_at);
    }
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>etcd: {}</title>\n<style>\n{STYLE}</style>\n</head>\n<body>\n{body}</body>\n</html>\n",
        fleet.health
    )
}

fn head(fleet: &Fleet) -> String {
    let clusters = &fleet.clusters;
    let ready = clusters
        .iter()
        .filter(|cluster| cluster.health == Health::Ready);
    let healthy: usize = clusters.iter().map(|cluster| cluster.healthy_members).sum();
    let members: usize = clusters.iter().map(|cluster| cluster.members.len()).sum();
    let bytes: u64 = clusters.iter().map(|cluster| cluster.database_bytes).sum();
    let title = match fleet.health {
        Health::Ready => "All is well",
        Health::Warning => "Everything serves, and something needs a look",
        Health::Unknown => "Not everything could be asked",
        Health::Critical => "Something does not work",
    };
    let total = |number: String, what: &str| format!("<li><strong>{number}</strong>{what}</li>\n");
    format!(
        "<h1 class=\"{}\">{} {title}</h1>\n<p class=\"quiet\">etcd, as of {}</p>\n<ul class=\"totals\">\n{}{}{}</ul>\n",
        fleet.health,
        mark(fleet.health.as_str()),
        instant(fleet.seen_at.0),
        total(
            format!("{} of {}", ready.count(), clusters.len()),
            "clusters ready"
        ),
        total(format!("{healthy} of {members}"), "members healthy"),
        total(size(bytes), "of data"),
    )
}

/// A shape for each health: colours say nothing to some, and nothing on paper.
fn mark(health: &str) -> &'static str {
    match health {
        "ready" => "●",
        "warning" => "▲",
        "critical" => "✖",
        _ => "?",
    }
}

fn badge(health: &str) -> String {
    format!(
        "<span class=\"health {health}\">{} {health}</span>",
        mark(health)
    )
}

/// A table whose rows become cards on a phone: each cell knows its title.
fn rows_below(titles: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut text = String::from("<table>\n<thead><tr>");
    for title in titles {
        let _ = write!(text, "<th scope=\"col\">{title}</th>");
    }
    text += "</tr></thead>\n<tbody>\n";
    for row in rows {
        text += "<tr>";
        for (title, cell) in titles.iter().zip(&row) {
            let cell = if *title == "Health" {
                badge(cell)
            } else {
                escaped(cell)
            };
            let _ = write!(text, "<td data-title=\"{title}\">{cell}</td>");
        }
        text += "</tr>\n";
    }
    text + "</tbody>\n</table>\n"
}

fn details(cluster: &Cluster, now: Instant) -> String {
    let is_open = if cluster.health == Health::Ready {
        ""
    } else {
        " open"
    };
    let titles = [
        "Node", "Host", "Role", "Version", "Database", "Up for", "Clients",
    ];
    let members = cluster.members.iter().map(|one| member(one, now.0));
    let mut backups = String::new();
    for backup in &cluster.backups {
        let taken = backup.verified_at.map_or_else(
            || "none yet".to_owned(),
            |at| format!("{} ({})", ago(at.0, now.0), instant(at.0)),
        );
        let _ = writeln!(
            backups,
            "<p>Last backup by schedule {}: {taken}, in {}</p>",
            escaped(&backup.schedule),
            escaped(&backup.location)
        );
    }
    if backups.is_empty() {
        backups.push_str("<p>It has no schedule of backups.</p>\n");
    }
    if let Some(next) = &cluster.next_expiry {
        let _ = writeln!(
            backups,
            "<p>The {} certificate of {} expires first, on {}</p>",
            next.role,
            escaped(&next.node),
            instant(next.at.0)
        );
    }
    format!(
        "<details{is_open}>\n<summary>{} <strong>{}</strong> <span class=\"quiet\">{}, {} more can fail</span></summary>\n\
         <div>\n{}{backups}</div>\n</details>\n",
        badge(cluster.health.as_str()),
        escaped(&cluster.name),
        count(cluster.members.len(), "member"),
        cluster.tolerated_failures,
        rows_below(&titles, members),
    )
}

/// Text as a page shows it: what hosts answer must not become part of the page.
fn escaped(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '&' => safe.push_str("&amp;"),
            '<' => safe.push_str("&lt;"),
            '>' => safe.push_str("&gt;"),
            '"' => safe.push_str("&quot;"),
            '\'' => safe.push_str("&#39;"),
            letter => safe.push(letter),
        }
    }
    safe
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::fixture::stop,
        etcd_status::fixture::{cluster, fleet},
    };

    #[test]
    fn a_page_needs_nothing_else_and_says_all_without_colours() {
        let mut down = cluster(|seen| stop(seen, "2"));
        down.name = "events".to_owned();
        let page = page(&fleet(vec![cluster(|_| {}), down]));
        for part in ["http://", "src=", "<script", "@import", "url("] {
            assert!(!page.contains(part), "{part}");
        }
        for part in [
            "▲ warning</span><span>events: 2 (10.0.1.12): unit etcd-k8s-2.service is stopped",
            "<strong>1 of 2</strong>clusters ready",
            "<td data-title=\"Leader\">1</td>",
            "as of 2026-",
        ] {
            assert!(page.contains(part), "{part} is not in {page}");
        }
        assert_eq!(page.matches("<details open>").count(), 1);
    }

    #[test]
    fn what_a_host_answers_stays_text() {
        let mut bad = cluster(|_| {});
        bad.versions = vec!["<script>alert('x')</script>".to_owned()];
        let page = page(&fleet(vec![bad]));
        assert!(!page.contains("<script"), "{page}");
        assert!(page.contains("&lt;script&gt;alert(&#39;x&#39;)"), "{page}");
    }
}
