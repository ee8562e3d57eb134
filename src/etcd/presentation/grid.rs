//! Aligns cells in columns for a terminal.

use comfy_table::{Attribute, Color, Table, presets::NOTHING};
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

pub(crate) fn grid(rows: &[Vec<Cell>], style: Style) -> String {
    let mut table = Table::new();
    table.load_style(NOTHING).force_no_tty().style_text_only();
    if style == Style::Color {
        table.enforce_styling();
    }
    table.add_rows(rows.iter().map(|row| row.iter().map(cell)));
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    table.lines().map(|line| line.trim_end().to_owned() + "\n").collect()
}

fn cell(cell: &Cell) -> comfy_table::Cell {
    let health = match cell {
        Cell::Text(text) => return text.into(),
        Cell::Health(health) => health,
    };
    let cell = comfy_table::Cell::new(health);
    match health {
        Health::Ready => cell.fg(Color::DarkGreen),
        Health::Warning => cell.fg(Color::DarkYellow),
        Health::Unknown => cell.fg(Color::DarkMagenta),
        Health::Critical => cell.fg(Color::DarkRed).add_attribute(Attribute::Bold),
    }
}
