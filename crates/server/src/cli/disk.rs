//! `conclave disk`: what uses the disk of a node, and the rewrite of its state store.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use clap::Args;
use conclave_config::Need;
use conclave_daemon::admin::call::CliError;
use conclave_daemon::args::WhichNode;
use conclave_node::membership::raft_dir;
use conclave_node::storage::space::DiskUsage;
use conclave_raft::OpenError;
use rustix::process::geteuid;

use crate::args::AsJson;
use crate::cli::listing;

/// The arguments of `conclave disk`.
#[derive(Args, Debug)]
pub struct DiskArgs {
    /// How many of the rooms, and of the accounts, with the largest archives to list
    #[arg(long, value_name = "COUNT", default_value_t = 10)]
    pub rooms: usize,
    /// First rewrite the state store, to free the space of deleted data. The node must be stopped
    #[arg(long)]
    pub compact: bool,
    #[command(flatten)]
    pub form: AsJson,
    #[command(flatten)]
    pub node: WhichNode,
}

/// Says how much disk space each part of the node's data uses.
pub fn run(asked: &DiskArgs) -> Result<String, CliError> {
    let dir = asked.node.directory()?;
    if asked.compact {
        compact(&dir)?;
    }

    let usage = DiskUsage::of(&dir, asked.rooms).map_err(|cause| unreadable(&dir, &cause))?;
    if asked.form.json { listing::json(&usage) } else { Ok(for_people(&usage)) }
}

fn unreadable(dir: &Path, cause: &std::io::Error) -> CliError {
    CliError::Refused(format!(
        "cannot read the data of a node in {}: {}. Pass its data directory with --dir, and run this command as the user that \
         the node runs as",
        dir.display(),
        Need::Visit.explain(&raft_dir(dir), cause)
    ))
}

fn compact(dir: &Path) -> Result<(), CliError> {
    let raft = raft_dir(dir);
    let owner = std::fs::metadata(&raft).map_err(|cause| unreadable(dir, &cause))?.uid();
    if owner != geteuid().as_raw() {
        return Err(CliError::Refused(format!(
            "{} belongs to the user with the id {owner}. Run this command as that user, or the node could not open the new files",
            raft.display()
        )));
    }

    conclave_raft::rewrite_state(&raft).map_err(|error| match error {
        OpenError::InUse { .. } => CliError::Refused(format!("another process uses {}; stop the node first", dir.display())),
        other => CliError::Refused(other.to_string()),
    })
}

fn for_people(usage: &DiskUsage) -> String {
    let figures = [
        ("archives", usage.archive_bytes),
        ("files", usage.files_bytes),
        ("log", usage.log_bytes),
        ("state", usage.state_bytes),
        ("other", usage.other_bytes),
        ("free", usage.free_bytes),
        ("reserve", usage.reserve_bytes),
        ("disk", usage.size_bytes),
    ];
    let mut lines: Vec<String> = figures.iter().map(|(name, bytes)| format!("{name:<8} {}", megabytes(*bytes))).collect();
    if usage.free_bytes < usage.reserve_bytes {
        lines.push(
            "\nLess than the reserve is free, so rooms refuse whatever adds data. Enlarge the disk, destroy rooms with \
             `conclave room destroy`, or limit the archives with `conclave settings set archive_bytes_max BYTES`."
                .to_owned(),
        );
    }
    if usage.reclaimable_bytes > 0 {
        lines.push(format!(
            "\nAbout {} or more of the state are unused. To free them, stop the node and run `conclave disk --compact`.",
            megabytes(usage.reclaimable_bytes).trim_start()
        ));
    }
    if let Some(feed) = &usage.feed {
        lines.push(format!("\nThe archives include {} events, which take {}.", feed.events, megabytes(feed.bytes).trim_start()));
    }
    lines.extend(archives("ROOM", usage.rooms.iter().map(|it| (it.bytes, it.messages, &it.room))));
    lines.extend(archives("ACCOUNT", usage.accounts.iter().map(|it| (it.bytes, it.messages, &it.account))));
    lines.join("\n") + "\n"
}

fn archives<'a>(owner: &str, rows: impl ExactSizeIterator<Item = (u64, u64, &'a String)>) -> impl Iterator<Item = String> {
    let heading = (rows.len() > 0).then(|| format!("\n{:>14} {:>10}  {owner}", "ARCHIVE", "MESSAGES"));
    // A valid JID has no control characters, so it needs no escaping.
    heading.into_iter().chain(rows.map(|(bytes, messages, jid)| format!("{} {messages:>10}  {jid}", megabytes(bytes))))
}

/// Formats a size in MB. All sizes use this one unit, so that they can be compared at a glance.
fn megabytes(bytes: u64) -> String {
    format!("{:>11.1} MB", bytes as f64 / 1e6)
}
