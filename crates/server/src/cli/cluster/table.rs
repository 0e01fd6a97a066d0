//! The state of a cluster as a table, for the terminal.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use conclave_daemon::admin::cluster::units::bytes;
use conclave_daemon::admin::cluster::{
    AwaitedMoves, ClusterHealth, ClusterStatus, LAG_OF_EMPTY_MIN, MoveRow, NodeRow, NodeStands, RaftGroupRow, ranges, utc,
};
use conclave_daemon::terminal::{self, escaped};
use conclave_meta::wholeness::Wholeness;

use super::figures;

/// The assumed width of the terminal, in columns.
const WIDTH: usize = 120;

/// Formats the whole status. With three nodes, every line fits a terminal of 120 columns.
pub fn of(status: &ClusterStatus) -> String {
    let mut text = format!("{}\n", health(status));
    let mut line = |words: &str| {
        // Writing to a string does not fail.
        let _ = writeln!(text, "{words}");
    };
    status.reasons.iter().for_each(|reason| line(&wrapped(reason)));
    let shards = status.groups.iter().filter(|group| group.shard.is_some()).count();
    line(&format!("cluster {}, {shards} shards, feature level {}", escaped(&status.cluster), status.feature_level));
    line(&format!("reported by node {} at {}; last backup: {}", status.told_by, utc(status.time * 1000), backup(status)));
    line(&format!("data last verified: {}", status.last_verified.map_or_else(|| "not yet".to_owned(), |time| utc(time * 1000))));
    status.gateway.inspect(|node| line(&format!("gateway: node {node}")));
    line(wrapped(&format!("survives {}", status.survives.summary)).trim_start());
    if status.moves_pending > 0 {
        line(&format!("replicas of {} of the shards have yet to move", status.moves_pending));
    }
    if status.nodes.len() > 1 {
        line(&stopping(status));
    }
    if !status.warnings.is_empty() {
        line("\nwarnings:");
        status.warnings.iter().for_each(|warning| line(&wrapped(warning)));
    }
    text.push('\n');
    text += &aligned(
        ["NODE", "STATE", "VERSION", "UP", "CLIENTS", "ROOMS", "DISK FREE", "CERTIFICATE", "LEADS"],
        status.nodes.iter().map(|node| node_row(node, status)),
    );
    text.push('\n');
    let addresses = |node: &NodeRow| [node.node.to_string(), figures::listening(&node.clients_at), node.peer.clone()];
    text += &aligned(["NODE", "CLIENTS AT", "OTHER NODES AT"], status.nodes.iter().map(addresses));
    text.push('\n');
    if status.nodes.iter().any(|node| node.zone.is_some() || node.machine.is_some()) {
        let cell = |name: &Option<String>| name.as_deref().unwrap_or("-").to_owned();
        let locations = status.nodes.iter().map(|node| [node.node.to_string(), cell(&node.zone), cell(&node.machine)]);
        text += &aligned(["NODE", "ZONE", "MACHINE"], locations);
        text.push('\n');
    }
    text += &aligned(["SHARDS", "LEADER", "REPLICAS", "BEHIND"], group_rows(status));
    text += &moves(status);
    if !status.failovers.is_empty() {
        text += "\nrecent failovers (`conclave cluster events` shows more):\n";
        text.extend(status.failovers.iter().map(|event| terminal::line(&format!("  {}  {}", utc(event.time_ms), event.text))));
    }
    text
}

/// The table of moves, and below it their obstacles. Moves that differ only in shard and size share a row.
fn moves(status: &ClusterStatus) -> String {
    if status.moves.is_empty() {
        return String::new();
    }

    let mut rows = BTreeMap::<_, Vec<&MoveRow>>::new();
    for line in &status.moves {
        let key =
            [line.stage.clone(), difference(&line.from, &line.to), difference(&line.to, &line.from), line.reason_text.clone()];
        rows.entry(key).or_default().push(line);
    }

    let rows = rows.into_iter().map(|([stage, from, to, reason], lines)| {
        let shards: Vec<u16> = lines.iter().map(|line| line.shard).collect();
        let size: u64 = lines.iter().map(|line| line.bytes).sum();
        let left: u64 = lines.iter().map(|line| line.bytes_left).sum();
        [ranges(&shards), from, to, stage, format!("{} of {}", bytes(size.saturating_sub(left)), bytes(size)), reason]
    });

    let mut text = format!("\n{}", aligned(["MOVING SHARDS", "FROM", "TO", "STAGE", "COPIED", "REASON"], rows));
    text.extend(status.move_obstacles(AwaitedMoves::All).iter().map(|obstacle| wrapped(obstacle) + "\n"));
    text
}

/// Lists the `nodes` that are not among the `others`.
fn difference(nodes: &[u32], others: &[u32]) -> String {
    let nodes: Vec<String> = nodes.iter().filter(|node| !others.contains(node)).map(u32::to_string).collect();
    if nodes.is_empty() { "-".to_owned() } else { nodes.join(" ") }
}

/// Indents a sentence, and wraps it to the terminal's width.
pub(super) fn wrapped(sentence: &str) -> String {
    let (mut text, mut width) = (" ".to_owned(), 1);
    for word in escaped(sentence).split(' ') {
        let length = word.chars().count() + 1;
        if width + length > WIDTH {
            text.push_str("\n   ");
            width = 3;
        }
        text.push(' ');
        text.push_str(word);
        width += length;
    }
    text
}

fn health(status: &ClusterStatus) -> &'static str {
    match status.health {
        ClusterHealth::Healthy => "healthy",
        ClusterHealth::Degraded if !status.alarms().is_empty() => "degraded: an alarm needs attention",
        ClusterHealth::Degraded => "degraded: everything works, but one more failure may interrupt it",
        ClusterHealth::Unavailable => "unavailable: some rooms or accounts are not served",
    }
}

fn backup(status: &ClusterStatus) -> String {
    status.last_backup.map_or_else(|| "none".to_owned(), |seconds| utc(seconds * 1000))
}

fn stopping(status: &ClusterStatus) -> String {
    match &status.may_stop[..] {
        [] => "no node can be stopped safely now; `conclave cluster can-stop NODE` shows why".to_owned(),
        [node] => format!("only node {node} can be stopped now"),
        [most @ .., last] => {
            let most: Vec<String> = most.iter().map(u32::to_string).collect();
            format!("one node can be stopped now: {} or {last}", most.join(", "))
        }
    }
}

fn node_row(node: &NodeRow, status: &ClusterStatus) -> [String; 9] {
    let stands = match node.stands {
        NodeStands::Invited => "invited",
        NodeStands::Serving => "serving",
        NodeStands::Silent => "SILENT",
        NodeStands::Draining => "draining",
        NodeStands::Drained => "drained",
        NodeStands::Leaving => "leaving",
        NodeStands::Down => "DOWN",
    };
    let version = if node.incarnation > 0 { &node.version } else { "-" };
    let [up, clients, rooms, disk, certificate] = figures::cells(node, status.time);
    [node.node.to_string(), stands.to_owned(), version.to_owned(), up, clients, rooms, disk, certificate, leads(node, status)]
}

/// Describes which groups a node leads. Shards are only counted, because the table of groups lists them.
fn leads(node: &NodeRow, status: &ClusterStatus) -> String {
    let leads: Vec<&RaftGroupRow> =
        status.groups.iter().filter(|group| group.is_led() && group.leader == Some(node.node)).collect();
    let meta = leads.iter().any(|group| group.shard.is_none()).then(|| "meta".to_owned());
    let shards = match leads.iter().filter(|group| group.shard.is_some()).count() {
        0 => None,
        1 => Some("1 shard".to_owned()),
        many => Some(format!("{many} shards")),
    };
    let leads: Vec<String> = meta.into_iter().chain(shards).collect();
    if leads.is_empty() { "-".to_owned() } else { leads.join(", ") }
}

/// The rows of the table of groups. Shards whose cells are equal share a row; meta always has its own row.
fn group_rows(status: &ClusterStatus) -> impl Iterator<Item = [String; 4]> {
    let mut rows: Vec<(Vec<Option<u16>>, [String; 3])> = Vec::new();
    for group in &status.groups {
        let said = [leader(group), replicas(group), behind(group, status)];
        match rows.iter_mut().find(|(shards, other)| *other == said && !shards.contains(&None)) {
            Some((shards, _)) if group.shard.is_some() => shards.push(group.shard),
            _ => rows.push((vec![group.shard], said)),
        }
    }
    rows.into_iter().map(|(shards, [leader, replicas, behind])| [which(&shards), leader, replicas, behind])
}

fn which(shards: &[Option<u16>]) -> String {
    let numbers: Vec<u16> = shards.iter().copied().flatten().collect();
    if numbers.is_empty() { "meta".to_owned() } else { ranges(&numbers) }
}

fn leader(group: &RaftGroupRow) -> String {
    group.leader.filter(|_| group.is_led()).map_or_else(|| "NONE".to_owned(), |node| node.to_string())
}

fn replicas(group: &RaftGroupRow) -> String {
    let voters = group.voters.iter().map(u32::to_string);
    let learners = group.learners.iter().map(|node| format!("({node})"));
    voters.chain(learners).collect::<Vec<_>>().join(" ")
}

/// Describes a group's lagging replicas. For an unreachable node it omits the number of missing entries, because that number
/// keeps growing.
fn behind(group: &RaftGroupRow, status: &ClusterStatus) -> String {
    if group.committed.is_none() {
        return "unknown".to_owned();
    }
    let is_away = |node: u32| status.nodes.iter().any(|line| line.node == node && line.is_away());
    let away = group.voters.iter().filter(|node| is_away(**node)).map(|node| format!("node {node} is unreachable"));
    let present = group.voters.iter().chain(&group.learners).copied().filter(|node| !is_away(*node));
    let late = present.filter_map(|node| match status.wholeness(group, node) {
        Wholeness::Loading | Wholeness::Unapplied(LAG_OF_EMPTY_MIN..) | Wholeness::Unstored(LAG_OF_EMPTY_MIN..) => {
            Some(format!("node {node} is loading"))
        }
        Wholeness::Fetching => Some(format!("node {node} is fetching")),
        Wholeness::Unapplied(entries) | Wholeness::Unstored(entries) => Some(format!("node {node} by {entries}")),
        Wholeness::Whole => {
            let behind = group.behind.iter().find(|behind| behind.node == node)?;
            Some(format!("node {node} by {}", behind.entries))
        }
    });
    let all: Vec<String> = away.chain(late).collect();
    if all.is_empty() { "none".to_owned() } else { all.join(", ") }
}

pub(super) fn aligned<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let rows: Vec<[String; N]> =
        std::iter::once(head.map(str::to_owned)).chain(rows.map(|row| row.map(|cell| escaped(&cell)))).collect();
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: [usize; N] = std::array::from_fn(width);
    let line = |row: &[String; N]| {
        let cells: Vec<String> = row.iter().zip(widths).map(|(cell, width)| format!("{cell:<width$}")).collect();
        format!("{}\n", cells.join("  ").trim_end())
    };
    rows.iter().map(line).collect()
}
