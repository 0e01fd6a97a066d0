//! Checks that `docs/operations/monitoring.md` explains every alert, alarm and reason. Generates the table in
//! `docs/reference/metrics.md` from the metrics of a node and a forwarder. `UPDATE_EXPECT=1` rewrites everything below the
//! marker.

use std::collections::BTreeSet;
use std::fs::read_to_string;

use expect_test::expect_file;

use super::{known, project};
use crate::common::{DevServer, between};
use crate::events::forwarder_metrics;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/metrics.md");

const MARKER: &str =
    "<!-- Generated below this line. Update: UPDATE_EXPECT=1 cargo test --workspace --test quick reference:: -->\n";

#[test]
fn the_manual_explains_every_alert_alarm_and_metric() {
    let page = read_to_string(PAGE).unwrap();
    let (introduction, _) = page.split_once(MARKER).expect("docs/reference/metrics.md has the marker");
    let prose = &read_to_string(project().join("docs/operations/monitoring.md")).unwrap();
    check_alerts(prose);

    let metrics = DevServer::start().metrics() + &forwarder_metrics();
    let alarms = label_values(&metrics, &["conclave_alarm"]);
    assert_eq!(explained(prose, "| Alarm | Condition | What to do |"), alarms);

    let reasons =
        label_values(&metrics, &["conclave_refused_total", "conclave_turned_away_total", "conclave_backend_questions_total"]);
    assert_eq!(explained(prose, "| Reason | Meaning | What to do |"), reasons);

    expect_file![PAGE].assert_eq(&format!("{introduction}{MARKER}\n{}", metrics_table(&metrics)));
}

fn check_alerts(page: &str) {
    let rules = read_to_string(project().join("deploy/monitoring/alerts.yaml")).unwrap();
    let mut names = BTreeSet::new();

    for rule in rules.split("- alert: ").skip(1) {
        let name = rule.lines().next().unwrap();
        let row = format!("| `{name}` | {} |", between(rule, "{severity: ", "}"));
        assert!(page.contains(&row), "docs/operations/monitoring.md lacks a row that begins with {row}");
        names.insert(name.to_owned());
    }

    assert_eq!(explained(page, "| Alert | Severity | Fires when | What to do |"), names);
}

/// The names in the first column of all tables with this header. Each row must fill every column.
fn explained(page: &str, header: &str) -> BTreeSet<String> {
    let tables = page.split("\n\n").filter(|paragraph| paragraph.starts_with(header));
    let mut names = BTreeSet::new();

    for row in tables.flat_map(|table| table.lines().skip(2)) {
        assert_eq!(filled_cells(row), filled_cells(header), "this row must fill each column: {row}");
        names.insert(between(row, "| `", "`"));
    }
    names
}

fn filled_cells(row: &str) -> usize {
    row.split('|').filter(|cell| !cell.trim().is_empty()).count()
}

/// The values of the only label of these metrics.
fn label_values(metrics: &str, names: &[&str]) -> BTreeSet<String> {
    let samples = metrics.lines().filter_map(|line| line.split_once('{'));
    samples.filter(|(name, _)| names.contains(name)).map(|(_, labels)| between(labels, "=\"", "\"")).collect()
}

fn metrics_table(metrics: &str) -> String {
    let known = known(metrics);
    let mut rows = Vec::new();

    for (name, help) in metrics.lines().filter_map(|line| line.strip_prefix("# HELP ")?.split_once(' ')) {
        let kind = between(metrics, &format!("# TYPE {name} "), "\n");
        let labels: Vec<String> = known.get(name).into_iter().flatten().map(|label| format!("`{label}`")).collect();
        rows.push(format!("| `{name}` | {kind} | {} | {} |\n", labels.join(", "), help.trim_end_matches('.')));
    }

    rows.sort();
    format!("| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n{}", rows.concat())
}
