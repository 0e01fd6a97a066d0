//! What `deploy/monitoring` and `docs/reference/events.md` say is true of the program.

mod reference;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::read_to_string;
use std::path::{Path, PathBuf};
use std::time::Duration;

use conclave_testkit::poll;

use crate::common::{DevServer, LIMIT};
use crate::events::forwarder_metrics;

/// Labels that Prometheus and Kubernetes add.
const OF_OTHERS: [&str; 3] = ["job", "instance", "namespace"];

fn project() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The metrics of a node, each with its labels.
type Known = BTreeMap<String, BTreeSet<String>>;

fn known(metrics: &str) -> Known {
    let mut known = Known::new();
    for line in metrics.lines() {
        // A metric may have no value yet, such as the time of the last backup.
        let described =
            line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' ')).filter(|(_, kind)| *kind != "histogram");
        let name = described.map_or_else(|| line.split([' ', '{']).next().unwrap(), |(name, _)| name);
        if !name.is_empty() && name != "#" {
            known.entry(name.to_owned()).or_default().extend(selected(line));
        }
    }
    known
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
}

/// The labels before `="`, `!="`, `=~"` and `!~"`.
fn selected(text: &str) -> impl Iterator<Item = String> {
    let mut parts: Vec<&str> = text.split('"').collect();
    parts.pop();
    let labels = parts.into_iter().filter(|part| part.ends_with(['=', '~']));
    labels.filter_map(|part| words(part.trim_end_matches(['=', '!', '~'])).last().map(str::to_owned))
}

/// The labels in the parentheses after `by`, `on` and the like, and those that a text shows.
fn grouped(text: &str) -> impl Iterator<Item = String> {
    let lists = ["by (", "on (", "without (", "$labels.", "{{"].into_iter().flat_map(|begin| text.split(begin).skip(1));
    let labels = lists.flat_map(|rest| rest.split([')', '}', ' ', ';']).next().unwrap().split(','));
    let labels = labels.chain(text.split("by (").skip(1).flat_map(|rest| rest.split(')').next().unwrap().split(',')));
    let labels: Vec<String> =
        labels.map(|label| label.trim().to_owned()).filter(|label| !label.is_empty() && !label.contains('$')).collect();
    labels.into_iter()
}

/// Metrics that no node has, and labels that none of the text's metrics has.
fn strangers(text: &str, known: &Known) -> Vec<String> {
    let (mut strangers, mut labels) = (Vec::new(), BTreeSet::from(OF_OTHERS.map(str::to_owned)));
    for name in words(text).filter(|word| word.starts_with("conclave_") || word.starts_with("process_")) {
        match known.get(name) {
            Some(its) => labels.extend(its.iter().cloned()),
            None => strangers.push(name.to_owned()),
        }
    }
    strangers.extend(selected(text).chain(grouped(text)).filter(|label| !labels.contains(label)));
    strangers
}

#[test]
fn alerts_and_dashboard_ask_for_metrics_that_a_node_has() {
    let server = DevServer::start();
    let known = known(&(server.metrics() + &forwarder_metrics()));
    let folder = project().join("deploy/monitoring");
    let alerts = read_to_string(folder.join("alerts.yaml")).unwrap();
    let alerts: Vec<&str> = alerts.split("- alert: ").skip(1).collect();
    assert!(alerts.len() >= 10);
    for alert in alerts {
        assert_eq!(strangers(alert, &known), [""; 0], "in the alert {alert}");
        assert!(alert.contains("description:"), "this alert does not say what to do: {alert}");
    }

    let dashboard: serde_json::Value = serde_json::from_str(&read_to_string(folder.join("dashboard.json")).unwrap()).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let targets: Vec<&serde_json::Value> = panels.filter_map(|panel| panel["targets"].as_array()).flatten().collect();
    assert!(targets.len() >= 10);
    for target in targets.into_iter().chain(dashboard["annotations"]["list"].as_array().unwrap()) {
        let text = ["expr", "legendFormat", "titleFormat"].map(|field| target[field].as_str().unwrap_or_default()).join(" ");
        assert_eq!(strangers(&text, &known), [""; 0], "in the panel's query {text}");
    }
}

#[test]
fn refusals_and_ends_are_counted_by_reason() {
    let server = DevServer::start();
    let mut client = server.bind("user", "phone");
    client.create_room("garden", "One");
    let long = "x".repeat(70_000);
    client.send(&format!("<message type='groupchat' to='garden@conference.localhost'><body>{long}</body></message>"));
    client.until("<policy-violation");
    client.send("</stream:stream>");
    client.rest();
    drop(server.bind("user2", "phone"));
    // The home's counts come with its next tick, and the end of a connection is noticed by its task.
    let expected = [
        "conclave_refused_total{why=\"size\"} 1",
        "conclave_sessions_ended_total{why=\"left\"} 1",
        "conclave_sessions_ended_total{why=\"lost\"} 1",
    ];
    poll(LIMIT, Duration::from_millis(20), || {
        let metrics = server.metrics();
        if expected.iter().all(|line| metrics.lines().any(|other| other == *line)) { Ok(()) } else { Err(metrics) }
    });
}

#[test]
fn a_wrong_name_or_label_is_found() {
    let known = known("# TYPE conclave_a_total counter\nconclave_a_total{why=\"x\"} 1\n# TYPE conclave_b gauge\n");
    assert_eq!(strangers("sum by (why, job) (rate(conclave_a_total{why!=\"x\"}[5m])) {{why}} - conclave_b", &known), [""; 0]);
    assert_eq!(strangers("conclave_a + conclave_b", &known), ["conclave_a"]);
    assert_eq!(strangers("sum by (shard) (conclave_a_total{node=\"1\"})", &known), ["node", "shard", "shard"]);
    assert_eq!(strangers("conclave_a_total {{ $labels.shard }}", &known), ["shard"]);
}

/// The source of the program without its tests, file by file.
fn sources(folder: &Path, all: &mut Vec<String>) {
    for entry in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if entry.is_dir() && !entry.ends_with("tests") {
            sources(&entry, all);
        } else if entry.extension().is_some_and(|extension| extension == "rs") && !entry.ends_with("tests.rs") {
            let text = read_to_string(&entry).unwrap();
            all.push(text.split("#[cfg(test)]\nmod tests {").next().unwrap().to_owned());
        }
    }
}

fn is_name(text: &str) -> bool {
    text.contains('_') && text.chars().all(|letter| letter.is_ascii_lowercase() || letter == '_')
}

/// The names of log lines. A line without one begins with its text or its fields.
fn logged(sources: &[String]) -> BTreeSet<String> {
    let lines = ["info!(", "warn!(", "error!("]
        .into_iter()
        .flat_map(|begin| sources.iter().flat_map(move |text| text.split(begin).skip(1)));
    let names = lines.filter_map(|line| line.trim_start().strip_prefix("name: \"")?.split('"').next());
    names.map(str::to_owned).collect()
}

/// The names in the first column of the table under this heading.
fn listed(events: &str, heading: &str) -> BTreeSet<String> {
    let section = events.split("\n## ").find(|section| section.starts_with(heading)).unwrap();
    section.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next()).map(str::to_owned).collect()
}

#[test]
fn the_list_of_events_is_that_of_the_program() {
    let events = read_to_string(project().join("docs/reference/events.md")).unwrap();
    let mut all = Vec::new();
    for folder in std::fs::read_dir(project().join("crates")).unwrap().map(|folder| folder.unwrap().path().join("src")) {
        if folder.exists() {
            sources(&folder, &mut all);
        }
    }
    assert_eq!(listed(&events, "In the log"), logged(&all));

    let mut all = vec![read_to_string(project().join("crates/daemon/src/admin/events.rs")).unwrap()];
    sources(&project().join("crates/daemon/src/admin/events"), &mut all);
    // No other words there look like names.
    let told = all.iter().flat_map(|source| source.split('"')).filter(|text| is_name(text)).map(str::to_owned);
    assert_eq!(listed(&events, "In `conclave cluster events`"), told.chain(logged(&all)).collect());
}
