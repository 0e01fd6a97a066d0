//! The table of a comparison: a column for each server, and the ratios between them.

use std::fmt;

use clap::ValueEnum;

use crate::figures::Distribution;

/// The XMPP servers sort before etcd, which has no figure in most rows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Column {
    /// Conclave on one node
    Conclave,
    /// Conclave on three nodes
    Conclave3,
    #[value(skip)]
    Other,
    #[value(skip)]
    Other3,
    Ejabberd,
    /// ejabberd with room archives, in its default storage
    EjabberdMam,
    Prosody,
    /// Prosody with room archives, in its default storage
    ProsodyMam,
    Etcd,
    Etcd3,
}

impl Column {
    /// Whether the ratio of this column to `other` is shown.
    pub fn is_compared_to(self, other: Column) -> bool {
        match other {
            Column::Conclave3 => false,
            Column::Other | Column::Etcd => self == Column::Conclave,
            Column::Conclave | Column::Other3 | Column::Etcd3 => self == Column::Conclave3,
            Column::Ejabberd | Column::EjabberdMam | Column::Prosody | Column::ProsodyMam => self <= Column::Other3,
        }
    }
}

impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Column::Conclave => "Conclave",
            Column::Conclave3 => "Conclave x3",
            Column::Other => "other",
            Column::Other3 => "other x3",
            Column::Ejabberd => "ejabberd",
            Column::EjabberdMam => "ejabberd MAM",
            Column::Prosody => "Prosody",
            Column::ProsodyMam => "Prosody MAM",
            Column::Etcd => "etcd",
            Column::Etcd3 => "etcd x3",
        })
    }
}

pub fn print_heading(columns: &[impl fmt::Display]) {
    println!("{:58}{}", "", columns.iter().map(|column| format!(" {column:>13}")).collect::<Vec<_>>().concat());
}

/// Prints the median of each column. NaN stands for a figure that the server does not have.
pub fn print_figures(what: &str, rounds: &[Vec<f64>]) {
    let figure = |column: usize| {
        let value = Distribution::new(rounds.iter().map(|round| round[column]), "").median();
        if value.is_nan() {
            return format!("{:>14}", "-");
        }
        format!("{value:14.*}", if value < 100.0 { 2 } else { 0 })
    };
    println!("{what:58}{}", (0..rounds.first().map_or(0, Vec::len)).map(figure).collect::<String>());
}

/// Prints a line of figures, and their ratios. A ratio is the median of those of the rounds.
pub fn tell(columns: &[Column], what: &str, rounds: &[Vec<f64>]) {
    print_figures(what, rounds);
    let filled = 0..rounds.first().map_or(0, Vec::len);
    for one in filled.clone() {
        let is_shown =
            |other: &usize| columns[one].is_compared_to(columns[*other]) && rounds.iter().all(|round| round[*other] > 0.0);
        let ratio = |other: usize| {
            let ratio = Distribution::new(rounds.iter().map(|round| round[one] / round[other]), "").median();
            let fraction = if ratio > 0.0 && ratio < 0.5 { format!(" (1/{:.1})", ratio.recip()) } else { String::new() };
            format!("{} / {} {ratio:.3}{fraction}", columns[one], columns[other])
        };
        let ratios: Vec<String> = filled.clone().filter(is_shown).map(ratio).collect();
        if !ratios.is_empty() {
            println!("    {}", ratios.join(", "));
        }
    }
}
