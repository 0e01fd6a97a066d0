//! The two text formats of metrics: the Prometheus text format 0.0.4, which every scraper understands, and OpenMetrics 1.0.0 for
//! scrapers that ask for it.

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    Prometheus,
    OpenMetrics,
}

const OPEN_METRICS: &str = "application/openmetrics-text";

impl Format {
    /// Chooses the format from a request's Accept headers: OpenMetrics if they list it and do not prefer plain text, otherwise
    /// the Prometheus text format.
    pub fn wanted<'a>(accept: impl Iterator<Item = &'a str>) -> Format {
        let ranges: Vec<(String, u16)> = accept.flat_map(|value| value.split(',')).filter_map(range).collect();
        let liked = |kind: &str| ranges.iter().filter(|(name, _)| name == kind).map(|(_, quality)| *quality).max().unwrap_or(0);
        let open_metrics = liked(OPEN_METRICS);
        if open_metrics > 0 && open_metrics >= liked("text/plain") { Format::OpenMetrics } else { Format::Prometheus }
    }

    /// Converts a document from OpenMetrics to this format.
    pub fn convert(self, open_metrics: String) -> String {
        match self {
            Format::OpenMetrics => open_metrics,
            Format::Prometheus => prometheus(&open_metrics),
        }
    }

    pub fn content_type(self) -> &'static str {
        match self {
            Format::Prometheus => "text/plain; version=0.0.4; charset=utf-8",
            Format::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
        }
    }
}

/// Parses one media range of an Accept header (RFC 9110 section 12.5.1) into its media type and its `q` value times 1000. Returns
/// `None` if it names a version of OpenMetrics that this node does not write.
fn range(text: &str) -> Option<(String, u16)> {
    let mut parts = text.split(';').map(str::trim);
    let name = parts.next()?.to_ascii_lowercase();
    let mut quality = 1000;
    for (key, value) in parts.filter_map(|part| part.split_once('=')) {
        match key.trim().to_ascii_lowercase().as_str() {
            "q" => quality = value.trim().parse::<f32>().map_or(0, |quality| (quality.clamp(0.0, 1.0) * 1000.0) as u16),
            "version" if name == OPEN_METRICS && value.trim().trim_matches('"') != "1.0.0" => return None,
            _ => {}
        }
    }
    Some((name, quality))
}

/// Converts OpenMetrics to the Prometheus text format. Only the metadata lines differ: the Prometheus format describes a counter
/// by its full name, types an info metric as a gauge, and has no UNIT or EOF lines.
fn prometheus(open_metrics: &str) -> String {
    let mut text = String::with_capacity(open_metrics.len());
    // Holds the HELP line back until the TYPE line is read, because the metric name in the HELP line depends on the type.
    let mut help = None;
    for line in open_metrics.lines() {
        if let Some(said) = line.strip_prefix("# HELP ") {
            help = said.split_once(' ').map(|(_, help)| help);
        } else if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|said| said.split_once(' ')) {
            let (ending, kind) = match kind {
                "counter" => ("_total", "counter"),
                "info" => ("_info", "gauge"),
                "unknown" => ("", "untyped"),
                kind => ("", kind),
            };
            if let Some(help) = help.take() {
                text += &format!("# HELP {name}{ending} {help}\n");
            }
            text += &format!("# TYPE {name}{ending} {kind}\n");
        } else if !line.starts_with('#') {
            text += line;
            text.push('\n');
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_metrics_is_for_those_who_ask_for_it() {
        use Format::{OpenMetrics, Prometheus};
        // The headers of Prometheus 2 and 3.
        let second = "application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75,text/plain;version=0.0.4;q=0.5,*/*;q=0.1";
        let third =
            "application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,text/plain;version=0.0.4;q=0.4,*/*;q=0.3";
        for (accept, format) in [
            (&[][..], Prometheus),
            (&["*/*"], Prometheus),
            (&["text/html, */*;q=0.8"], Prometheus),
            (&["text/plain;version=0.0.4"], Prometheus),
            (&[second], OpenMetrics),
            (&[third], OpenMetrics),
            (&["application/openmetrics-text"], OpenMetrics),
            (&["Application/OpenMetrics-Text; Version=\"1.0.0\"; Q=0.2"], OpenMetrics),
            (&["text/plain", "application/openmetrics-text"], OpenMetrics),
            (&["text/plain, application/openmetrics-text;q=0.9"], Prometheus),
            (&["application/openmetrics-text;q=0"], Prometheus),
            (&["application/openmetrics-text;q=x"], Prometheus),
            (&["application/openmetrics-text;version=0.0.1"], Prometheus),
            (&[",;=,"], Prometheus),
        ] {
            assert_eq!(Format::wanted(accept.iter().copied()), format, "{accept:?}");
        }
    }

    #[test]
    fn what_describes_a_metric_bears_the_name_of_its_lines() {
        let open_metrics = "# HELP a_seconds How long.\n# TYPE a_seconds counter\n# UNIT a_seconds seconds\na_seconds_total 1.5\n# TYPE b info\n\
                            b_info{v=\"# 1\"} 1\n# HELP c All else.\n# TYPE c unknown\nc 2\n# TYPE d histogram\nd_bucket{le=\"+Inf\"} 0\n# EOF\n";
        let expected = "# HELP a_seconds_total How long.\n# TYPE a_seconds_total counter\na_seconds_total 1.5\n# TYPE b_info gauge\nb_info{v=\"# 1\"} 1\n\
                        # HELP c All else.\n# TYPE c untyped\nc 2\n# TYPE d histogram\nd_bucket{le=\"+Inf\"} 0\n";
        assert_eq!(prometheus(open_metrics), expected);
    }
}
