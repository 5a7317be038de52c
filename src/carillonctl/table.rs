//! Text tables in the format of Go's `tabwriter`, which amtool uses. A tab ends a cell, the cells of adjacent lines
//! form a column, and a column is two spaces wider than its widest cell.
//!
//! Tabs and line breaks inside a cell break the layout, as they do in amtool. On a terminal they are escaped instead.

use super::terminal::{cell, wrapped};

const PADDING: usize = 2;
/// The maximum indent of a wrapped cell's further lines, in columns. A wider indent would leave no space for the text.
const INDENT_MAX: usize = 70;

/// A table under construction, held as lines of tab-separated cells.
#[derive(Default)]
pub struct Table(String);

impl Table {
    /// Appends a row in which every cell is padded, including the last one.
    pub fn row<'a>(&mut self, cells: impl IntoIterator<Item = &'a str>) {
        for text in cells {
            self.0.push_str(&cell(text));
            self.0.push('\t');
        }
        self.0.push('\n');
    }

    /// Appends a row whose last cell is not padded.
    pub fn open_row(&mut self, cells: &[&str]) {
        let cells: Vec<_> = cells.iter().map(|text| cell(text)).collect();
        self.0.push_str(&cells.join("\t"));
        self.0.push('\n');
    }

    /// Renders the table like [`Table::text`], but wraps the last cell of each row at 100 columns.
    pub fn fitted(&self) -> String {
        let aligned = self.text();
        let lines = aligned.lines().zip(self.0.lines()).map(|(line, cells)| {
            let last = cells.rsplit('\t').next().unwrap_or_default();
            let head = line.strip_suffix(last).unwrap_or_default();
            format!("{head}{}", wrapped(last, &" ".repeat(head.chars().count().min(INDENT_MAX))))
        });
        lines.collect()
    }

    pub fn text(&self) -> String {
        align(&self.0)
    }
}

/// Returns the padded width of each cell of `lines`, except for the last cell of each line.
fn widths(lines: &[Vec<&str>]) -> Vec<Vec<usize>> {
    // The last part of a line belongs to no column, since no tab ends it.
    let mut widths: Vec<Vec<usize>> = lines.iter().map(|cells| vec![0; cells.len().saturating_sub(1)]).collect();
    let columns = widths.iter().map(Vec::len).max().unwrap_or(0);

    for column in 0..columns {
        let mut from = 0;
        while from < lines.len() {
            let in_column = |row: &Vec<&str>| column + 1 < row.len();
            let length = lines.iter().skip(from).take_while(|row| in_column(row)).count();
            let block = from..from + length;

            let cells = lines.iter().skip(from).take(length).filter_map(|row| row.get(column));
            let widest = cells.map(|cell| cell.chars().count()).max().unwrap_or(0);
            let width = widest + PADDING;
            for row in block {
                if let Some(slot) = widths.get_mut(row).and_then(|row| row.get_mut(column)) {
                    *slot = width;
                }
            }

            from += length.max(1);
        }
    }

    widths
}

fn align(text: &str) -> String {
    let lines: Vec<Vec<&str>> = text.split('\n').map(|line| line.split('\t').collect()).collect();
    let widths = widths(&lines);

    let mut out = String::with_capacity(text.len() * 2);
    for (index, (cells, widths)) in lines.iter().zip(&widths).enumerate() {
        if index > 0 {
            out.push('\n');
        }
        for (column, cell) in cells.iter().enumerate() {
            out.push_str(cell);
            let blanks = widths.get(column).map_or(0, |width| width.saturating_sub(cell.chars().count()));
            out.extend(std::iter::repeat_n(' ', blanks));
        }
    }

    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let mut table = Table::default();
        table.row(["ID", "Matchers"]);
        table.row(["1234", "語=1"]);
        assert_eq!(table.text(), "ID    Matchers  \n1234  語=1       \n");
    }

    #[test]
    fn a_line_break_in_a_cell_ends_its_columns() {
        let mut table = Table::default();
        table.row(["Alertname", "Starts At", "Summary", "State"]);
        table.row(["x", "2026", "line1\nline2", "active"]);
        table.row(["longer name", "2026", "hot", "active"]);

        let expected = [
            "Alertname    Starts At  Summary  State  ",
            "x            2026       line1",
            "line2        active     ",
            "longer name  2026       hot  active  ",
            "",
        ];
        assert_eq!(table.text().split('\n').collect::<Vec<_>>(), expected);
    }
}
