//! The results of many runs, by classes of faults.

use std::fmt::Write;

use super::html::{count, document, text};
use crate::arena::runner::Row;
use crate::judge::RunJudgement;

/// `soak.html`: a row for each class of faults, a row for all runs, and then each run that is red.
pub fn summary(rows: &[Row]) -> String {
    let red: Vec<&Row> = rows.iter().filter(|row| row.outcome != RunJudgement::Pass.word()).collect();
    let failed = red.iter().any(|row| row.outcome == RunJudgement::Fail.word());
    let (class, says) = match (rows.len(), red.len()) {
        (0, _) => ("inconclusive", "No run".to_owned()),
        (all, 0) => ("passed", format!("All {} runs passed", count(all))),
        (all, some) => {
            (if failed { "failed" } else { "inconclusive" }, format!("{} of {} runs are red", count(some), count(all)))
        }
    };
    let mut body = format!("<header class='{class}'><p class='over'>Many runs</p><h1>{says}</h1></header>");
    let _ = write!(body, "<section><h2>By classes of faults</h2>{}</section>", classes(rows));
    if !red.is_empty() {
        let _ = write!(body, "<section><h2>Red runs</h2>{}</section>", red_runs(&red));
    }
    document(&format!("Many runs: {says}"), &body)
}

fn classes(rows: &[Row]) -> String {
    let heads = columns(&[]).map(|(head, _)| format!("<th class='n'>{head}</th>")).concat();
    let lines: String = Row::by_class(rows).map(|(class, rows)| line(class, &rows)).collect();
    format!("<table><tr><th>Fault</th>{heads}</tr>{lines}</table>")
}

/// The head of each column, and its number for these runs.
fn columns(rows: &[&Row]) -> [(&'static str, usize); 11] {
    let sum = |of: fn(&Row) -> usize| rows.iter().map(|row| of(row)).sum::<usize>();
    let of = |outcome: RunJudgement| rows.iter().filter(|row| row.outcome == outcome.word()).count();
    [
        ("Runs", rows.len()),
        ("Operations", sum(|row| row.operations)),
        ("Passed", of(RunJudgement::Pass)),
        ("Failed", of(RunJudgement::Fail)),
        ("Inconclusive", of(RunJudgement::Inconclusive)),
        ("Sent", sum(|row| row.sent)),
        ("Acknowledged", sum(|row| row.acknowledged)),
        ("Delivered", sum(|row| row.delivered)),
        ("Lost", sum(|row| row.lost)),
        ("Doubled", sum(|row| row.doubled)),
        ("Out of order", sum(|row| row.out_of_order)),
    ]
}

fn line(name: &str, rows: &[&Row]) -> String {
    let cells = columns(rows).map(|(_, number)| format!("<td class='n'>{}</td>", count(number))).concat();
    format!("<tr><td class='w'>{}</td>{cells}</tr>", text(name))
}

fn red_runs(rows: &[&Row]) -> String {
    let mut out = "<table><tr><th class='n'>Seed</th><th>Traffic</th><th>Faults</th><th></th><th>Why</th></tr>".to_owned();
    for row in rows {
        let mark = if row.outcome == RunJudgement::Fail.word() { "fail" } else { "open" };
        let why: String = row.red.iter().map(|why| format!("<div>{}</div>", text(why))).collect();
        let _ = write!(
            out,
            "<tr><td class='n'>{}</td><td>{}</td><td>{}</td><td><span class='mark {mark}'>{}</span></td><td>{why}</td></tr>",
            row.seed,
            text(&row.traffic),
            text(&row.faults.join(", ")),
            text(&row.outcome.to_lowercase()),
        );
    }
    out + "</table>"
}
