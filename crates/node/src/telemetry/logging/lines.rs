//! Adds to each log line the node, its cluster, the event name, and the number of suppressed repeats.

use std::fmt::{self, Write};
use std::sync::OnceLock;
use std::time::Instant;

use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

use super::repeats::Repeats;

struct Named {
    node: u32,
    cluster: String,
}

static NAMED: OnceLock<Named> = OnceLock::new();

/// Labels all further log lines with this node and cluster. If one process runs several nodes, as tests do, the first call wins.
pub fn name_node(node: u32, cluster: &str) {
    let _ = NAMED.set(Named { node, cluster: cluster.to_owned() });
}

/// Wraps the log format `F`. Appends the event name, the node, the cluster and the count of suppressed repeats to each line.
pub(super) struct Lines<F> {
    format: F,
    is_json: bool,
    repeats: Repeats,
}

impl<F> Lines<F> {
    pub(super) fn for_people(format: F) -> Lines<F> {
        Lines { format, is_json: false, repeats: Repeats::default() }
    }

    pub(super) fn for_machines(format: F) -> Lines<F> {
        Lines { format, is_json: true, repeats: Repeats::default() }
    }
}

impl<S, N, F> FormatEvent<S, N> for Lines<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let Some(left_out) = self.repeats.judge(event, Instant::now()) else { return Ok(()) };
        let mut line = String::new();
        self.format.format_event(context, Writer::new(&mut line), event)?;
        // Omit the default names that `tracing` makes from an event's source location. Only those names contain a space.
        let name = Some(event.metadata().name()).filter(|name| !name.contains(' '));
        let add = if self.is_json { add_to_object } else { add_to_text };
        add(&mut line, name, NAMED.get(), left_out)?;
        writer.write_str(&line)
    }
}

/// Appends these fields to a plain-text log line: the count of suppressed repeats, the event name, the node and the cluster.
fn add_to_text(line: &mut String, name: Option<&str>, named: Option<&Named>, left_out: u64) -> fmt::Result {
    line.truncate(line.trim_end().len());
    if left_out > 0 {
        write!(line, " ({left_out} more times since this was last logged)")?;
    }
    match (name, named) {
        (Some(name), Some(Named { node, cluster })) => write!(line, " [event={name} node={node} cluster={cluster}]")?,
        (Some(name), None) => write!(line, " [event={name}]")?,
        (None, Some(Named { node, cluster })) => write!(line, " [node={node} cluster={cluster}]")?,
        (None, None) => {}
    }
    writeln!(line)
}

/// Adds the event name, the node, the cluster and the count of suppressed repeats to a JSON log line. The existing keys stay
/// unchanged, so that older log parsers keep working.
fn add_to_object(line: &mut String, name: Option<&str>, named: Option<&Named>, left_out: u64) -> fmt::Result {
    let Some(object) = line.trim_end().strip_suffix('}') else { return Ok(()) };
    line.truncate(object.len());
    if let Some(name) = name {
        write!(line, ",\"event\":\"{name}\"")?;
    }
    if let Some(Named { node, cluster }) = named {
        // The name of a cluster is a DNS name, so it needs no escaping.
        write!(line, ",\"node\":{node},\"cluster\":\"{cluster}\"")?;
    }
    if left_out > 0 {
        write!(line, ",\"left_out\":{left_out}")?;
    }
    writeln!(line, "}}")
}

#[cfg(test)]
mod tests {

    use tracing_subscriber::fmt::format;
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;
    use crate::telemetry::logging::{EscapedFields, LogFormat};

    fn logged(format: LogFormat, say: impl FnOnce()) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        let layer = tracing_subscriber::fmt::layer().with_writer(file.reopen().unwrap()).with_ansi(false);
        match format {
            LogFormat::Human => {
                let lines = Lines::for_people(format::format().with_ansi(false));
                let layer = layer.event_format(lines).fmt_fields(EscapedFields);
                tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), say);
            }
            LogFormat::Json => {
                let layer =
                    layer.event_format(Lines::for_machines(format::format().json())).fmt_fields(format::JsonFields::new());
                tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), say);
            }
        }
        std::fs::read_to_string(file).unwrap()
    }

    #[test]
    fn each_line_names_its_node_and_its_event() {
        let say = || {
            tracing::info!(name: "home_taken", shard = 3, "this node becomes the \"home\"");
            for _ in 0..3 {
                tracing::info!("a plain line");
                tracing::warn!("the same warning");
            }
        };
        name_node(2, "conclave-3f");
        // Another test in this process may have named the node first.
        let Named { node, cluster } = NAMED.get().unwrap();
        let human = logged(LogFormat::Human, say);
        assert_eq!(human.lines().count(), 5, "{human}");
        assert!(human.contains(&format!(" shard=3 [event=home_taken node={node} cluster={cluster}]\n")), "{human}");
        assert!(human.lines().skip(1).all(|line| line.ends_with(&format!(" [node={node} cluster={cluster}]"))), "{human}");

        let json = logged(LogFormat::Json, say);
        let lines: Vec<serde_json::Value> = json.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(lines.len(), 5, "{json}");
        assert!(lines.iter().all(|line| line["node"] == *node && line["cluster"] == *cluster), "{json}");
        assert_eq!((&lines[0]["event"], &lines[0]["fields"]["shard"]), (&"home_taken".into(), &3.into()));
        assert_eq!(lines[0]["fields"]["message"], "this node becomes the \"home\"");
        assert!(lines[1].get("event").is_none(), "{json}");
    }

    #[test]
    fn a_user_s_text_forges_neither_a_line_nor_an_event() {
        let text = "Zoë\r\nWARN\u{2028}\u{202e}\x1b[2K [event=home_taken]";
        let human = logged(LogFormat::Human, || tracing::info!(shown = %text, quoted = text, "a reason: {text}"));
        let line = human.strip_suffix('\n').unwrap();
        assert!(!line.contains(['\r', '\n', '\u{2028}', '\u{202e}', '\x1b']) && !line.contains("event="), "{line}");
        assert_eq!(line.matches(r"Zoë\r\nWARN").count(), 3, "{line}");
    }

    #[test]
    fn a_line_says_what_was_left_out() {
        let mut line = "WARN it rains\n".to_owned();
        add_to_text(&mut line, None, None, 7).unwrap();
        assert_eq!(line, "WARN it rains (7 more times since this was last logged)\n");
        let mut line = "{\"level\":\"WARN\"}\n".to_owned();
        add_to_object(&mut line, None, None, 7).unwrap();
        assert_eq!(line, "{\"level\":\"WARN\",\"left_out\":7}\n");
    }
}
