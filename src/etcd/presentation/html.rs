//! The status report as a self-contained HTML page. `maud` escapes every value, including those
//! that come from hosts.

use maud::{DOCTYPE, Html, html};
use planner::{
    etcd_status::{Cluster, Fleet, Health, Timestamp},
    units::{ago, count, size},
};

use crate::tables::{self, Cell, Table};

const STYLESHEET: &str = include_str!("html.css");

/// Renders the complete document.
pub fn page(fleet: &Fleet) -> String {
    let problems = fleet.all_problems();
    let certificates = tables::client_certificates(&fleet.clusters, fleet.seen_at);
    let document = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { "etcd: " (fleet.headline().as_ref().map_or("ready", |one| &one.sentence)) }
                style { (Html::from_already_escaped_const(STYLESHEET)) }
            }
            body {
                (header(fleet))
                @if !problems.is_empty() {
                    h2 { "Problems" }
                    ul.problems {
                        @for problem in &problems {
                            li { (badge(problem.health)) span { (problem.sentence) } }
                        }
                    }
                }
                @if !fleet.clusters.is_empty() {
                    h2 { "Clusters" }
                    (table(&tables::clusters(fleet)))
                }
                @if !fleet.authorities.is_empty() {
                    h2 { "Certificate authorities" }
                    (table(&tables::authorities(fleet)))
                }
                @if !certificates.rows.is_empty() {
                    h2 { "Client certificates" }
                    (table(&certificates))
                }
                @if !fleet.talos_clusters.is_empty() {
                    h2 { "Backups of Talos clusters" }
                    (table(&tables::talos_clusters(fleet)))
                }
                @if !fleet.clusters.is_empty() {
                    h2 { "Members and backups" }
                }
                @for cluster in &fleet.clusters {
                    (details(cluster, fleet.seen_at))
                }
            }
        }
    };
    document.into_string() + "\n"
}

fn header(fleet: &Fleet) -> Html {
    let clusters = &fleet.clusters;
    let ready = clusters.iter().filter(|cluster| cluster.health == Health::Ready).count();
    let healthy: usize = clusters.iter().map(|cluster| cluster.healthy_members).sum();
    let members: usize = clusters.iter().map(|cluster| cluster.members.len()).sum();
    let bytes: u64 = clusters.iter().map(|cluster| cluster.database_bytes).sum();
    let worst = fleet.headline();
    let (health, title) = worst
        .as_ref()
        .map_or((Health::Ready, "No problems found"), |one| (one.health, &one.sentence));
    html! {
        h1 class=(health) { (symbol(health)) " " (title) }
        @if let Some(worst) = &worst {
            p { (worst.remedy()) }
        }
        p.quiet { "etcd status as of " (fleet.seen_at) }
        @if !clusters.is_empty() {
            ul.totals {
                li { strong { (ready) " of " (clusters.len()) } "clusters ready" }
                li { strong { (healthy) " of " (members) } "members healthy" }
                li { strong { (size(bytes)) } "in database files" }
            }
        }
    }
}

/// Distinguishes the levels without color, for color-blind readers and for print.
fn symbol(health: Health) -> &'static str {
    match health {
        Health::Ready => "●",
        Health::Warning => "▲",
        Health::Critical => "✖",
        Health::Unknown => "?",
    }
}

fn badge(health: Health) -> Html {
    html! { span class={ "health " (health) } { (symbol(health)) " " (health) } }
}

/// On a narrow screen the stylesheet turns each row into a card, and labels the cells with
/// `data-title`.
fn table(table: &Table) -> Html {
    html! {
        table {
            thead { tr { @for column in table.columns { th scope="col" { (column) } } } }
            tbody {
                @for row in &table.rows {
                    tr {
                        @for (column, cell) in table.columns.iter().zip(row) {
                            td data-title=(column) {
                                @match cell {
                                    Cell::Health(health) => { (badge(*health)) }
                                    Cell::Text(text) => { (text) }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn details(cluster: &Cluster, now: Timestamp) -> Html {
    html! {
        details open[cluster.health != Health::Ready] {
            summary {
                (badge(cluster.health)) " " strong { (cluster.name) } " "
                span.quiet {
                    (count(cluster.members.len(), "member"))
                    ", fault tolerance "
                    (tables::with_zones(cluster.tolerated_failures.to_string(), &cluster.zones))
                }
            }
            div {
                (table(&tables::members(cluster, now)))
                @for backup in &cluster.backups {
                    p {
                        "Last backup of schedule " (backup.schedule) " in " (backup.location) ": "
                        @if let Some(at) = backup.verified_at {
                            (ago(at.0, now.0)) " (" (at) ")"
                        } @else {
                            (cluster.without_backup("none yet"))
                        }
                        @if let Some(point) = backup.recovery_point {
                            ". Recovery point: " (ago(point.at.0, now.0))
                            " (revision " (point.revision) ")"
                        }
                    }
                }
                @if cluster.backups.is_empty() {
                    p { "Last backup: " (cluster.without_backup("none (no backup schedule)")) }
                }
                @if let Some(next) = &cluster.next_expiry {
                    p {
                        "Next expiry: the " (next.role) " certificate of node " (next.node)
                        ", at " (next.at)
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{degraded, every_health, fleet, healthy};

    #[test]
    fn the_page_is_self_contained_and_readable_without_color() {
        let page = page(&fleet(vec![healthy("k8s"), degraded("events")]));
        for part in ["http://", "src=", "<script", "@import", "url("] {
            assert!(!page.contains(part), "{part}");
        }
        for part in [
            "<span class=\"health warning\">▲ warning</span><span>events: member 2 is stopped",
            "<strong>1 of 2</strong>clusters ready",
            "<td data-title=\"Leader\">1</td>",
            "as of 2026-09-21T14:13:20Z",
        ] {
            assert!(page.contains(part), "{part} is not in {page}");
        }
        assert_eq!(page.matches("<details open>").count(), 1);
    }

    /// `docs/images/status-page.png` is a screenshot of this file. Retake it when the file changes:
    /// `chromium --headless --window-size=1200,830 --screenshot=status-page.png FILE`.
    #[test]
    fn the_documented_page_is_current() {
        expect_test::expect_file!["golden/status-page.html"].assert_eq(&page(&every_health()));
    }

    #[test]
    fn escapes_values_from_hosts() {
        let mut cluster = healthy("k8s");
        cluster.versions = vec!["<script>alert(\"x\")</script>".to_owned()];
        let page = page(&fleet(vec![cluster]));
        assert!(!page.contains("<script"), "{page}");
        assert!(page.contains("&lt;script&gt;alert(&quot;x&quot;)"), "{page}");
    }
}
