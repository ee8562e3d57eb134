//! Aligns cells in columns for a terminal.

use planner::etcd_status::Health;

use crate::tables::Cell;

/// Whether health levels are highlighted with ANSI escape sequences.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// For files, pipes and attribute values.
    Plain,
    /// For a terminal.
    Color,
}

const COLUMN_GAP: usize = 2;

pub(crate) fn grid(rows: &[Vec<Cell>], style: Style) -> String {
    let width = |cell: &Cell| render(cell, Style::Plain).chars().count();
    let column_width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        cells.map(width).max().unwrap_or_default()
    };
    let columns = rows.iter().map(Vec::len).max().unwrap_or_default();
    let widths: Vec<usize> = (0..columns).map(column_width).collect();
    let mut text = String::new();
    for row in rows {
        let mut line = String::new();
        for (cell, column_width) in row.iter().zip(&widths) {
            line.push_str(&render(cell, style));
            line.push_str(&" ".repeat(column_width + COLUMN_GAP - width(cell)));
        }
        text.push_str(line.trim_end());
        text.push('\n');
    }
    text
}

fn render(cell: &Cell, style: Style) -> String {
    match (cell, style) {
        (Cell::Text(text), _) => text.clone(),
        (Cell::Health(health), Style::Plain) => health.to_string(),
        (Cell::Health(health), Style::Color) => {
            let color = match health {
                Health::Ready => "32",
                Health::Warning => "33",
                Health::Unknown => "35",
                Health::Critical => "1;31",
            };
            format!("\x1b[{color}m{health}\x1b[0m")
        }
    }
}
