//! Formats a node's statistics as short, readable cells of the status table.

use conclave_daemon::admin::cluster::units::{bytes, span};
use conclave_daemon::admin::cluster::{NodeFigures, NodeRow, NodeStands, day};

/// The node's uptime, sessions, rooms, free disk space and certificate expiry. `now` is in Unix seconds.
pub(super) fn cells(node: &NodeRow, now: u64) -> [String; 5] {
    let Some(figures) = &node.figures else {
        // Statistics are missing if the node is not running, or is still starting.
        let answers =
            matches!(node.stands, NodeStands::Serving | NodeStands::Draining | NodeStands::Drained | NodeStands::Leaving);
        let word = if answers { "unknown" } else { "-" };
        return [word, "-", "-", "-", "-"].map(str::to_owned);
    };
    [
        span(now.saturating_sub(figures.began_ms / 1000)),
        figures.sessions.to_string(),
        figures.rooms.to_string(),
        disk(figures),
        figures.certificate_end.map_or_else(|| "none".to_owned(), |end| format!("to {}", day(end))),
    ]
}

fn disk(figures: &NodeFigures) -> String {
    match (figures.disk_free, figures.free_hundredths()) {
        (Some(free), Some(hundredths)) => format!("{} ({hundredths} %)", bytes(free)),
        _ => "unknown".to_owned(),
    }
}

/// Formats a node's client addresses. A wildcard address becomes `*`, as in `ss`.
pub(super) fn listening(addresses: &[String]) -> String {
    if addresses.is_empty() {
        return "-".to_owned();
    }
    let short = |address: &String| match address.strip_prefix("[::]:").or_else(|| address.strip_prefix("0.0.0.0:")) {
        Some(port) => format!("*:{port}"),
        None => address.clone(),
    };
    addresses.iter().map(short).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_short() {
        assert_eq!([0, 59, 60, 3599, 3600, 90_000].map(span), ["0 s", "59 s", "1 min", "59 min", "1 h 0 min", "1 d 1 h"]);
        let disks = [999_999, 4_200_000_000, 41_900_000_000, 2_000_000_000_000];
        assert_eq!(disks.map(bytes), ["999 kB", "4.2 GB", "41 GB", "2.0 TB"]);
        let addresses = ["[::]:5222", "0.0.0.0:5223", "127.0.0.1:5224"].map(str::to_owned);
        assert_eq!(listening(&addresses), "*:5222 *:5223 127.0.0.1:5224");
    }
}
