//! Fills a new cluster with accounts, archives and files.

use std::collections::BTreeSet;

use super::SHARDS;
use super::holdings::{Holdings, shard_of};
use crate::arena::Arena;
use crate::arena::seeding::{self, OldRoom, names_in};
use crate::arena::wait::{START_LIMIT, within};
use crate::traffic::client::{SERVER, SERVICE};
use crate::traffic::phones::http::sha256;

/// The messages of each shard. Imported messages close a segment at 2 MiB, so these make two, and the run begins a third.
pub(super) const MESSAGES: usize = 120;
const MESSAGE_BYTES: usize = 20_000;

/// Each account uploads one file.
const ACCOUNTS_PER_SHARD: usize = 3;
const FILE_BYTES: usize = 50_000;

/// The most disk space that this data takes at a node. A message can be in the archive, in a segment of the log, and in a
/// download or a snapshot.
pub const DISK_BYTES: u64 = SHARDS as u64 * (3 * MESSAGES * MESSAGE_BYTES + ACCOUNTS_PER_SHARD * FILE_BYTES) as u64;

/// Imports accounts, and a room for each shard. Returns the names of the accounts.
pub(super) fn import(arena: &Arena) -> Result<BTreeSet<String>, String> {
    let padding = "x".repeat(MESSAGE_BYTES);
    let bodies: Vec<String> = (0..MESSAGES).map(|number| format!("{number} {padding}")).collect();

    let mut accounts = Vec::new();
    let mut rooms = Vec::new();
    for shard in 0..SHARDS {
        accounts.extend(names_in(shard, SHARDS, SERVER).take(ACCOUNTS_PER_SHARD));
        rooms.extend(names_in(shard, SHARDS, SERVICE).next().map(|name| OldRoom { name, bodies: bodies.clone() }));
    }

    seeding::import(arena, &accounts, &rooms)?;
    Ok(accounts.into_iter().collect())
}

/// Uploads a file for each of the accounts, and adds it.
pub(super) fn upload(arena: &Arena, acknowledged: &mut Holdings) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(|error| error.to_string())?;
    for account in acknowledged.accounts.clone() {
        let content = account.repeat(FILE_BYTES / account.len()).into_bytes();
        within(START_LIMIT, &format!("an upload of {account}"), || {
            let node = arena.up().pop().ok_or("no node runs")?;
            runtime.block_on(seeding::upload(arena, node, &account, &content)).map_err(|error| error.to_string())
        })?;

        let shard = shard_of(&format!("{account}@{SERVER}"));
        acknowledged.shard(shard).files.insert(sha256(&content));
    }
    Ok(())
}
