//! Finds the rooms and accounts that have traces of a deleted account. A single deletion scans the shard. For a series, the home
//! builds indexes and keeps them for a minute, so they cost an idle shard no memory.

use conclave_accounts::{AccountStep, fingerprint};
use conclave_muc::steps::counted;
use conclave_muc::{Change, Room};
use conclave_xmpp::BareJid;

use super::name_index::NameIndex;
use crate::home::context::{Commit, HomeContext};
use crate::shard::entry::ShardChange;

/// How often a home scans its rooms before it builds the indexes, which cost several scans. A usual deletion scans twice.
const SCANS_MAX: u32 = 8;

/// The indexes only grow, so the home drops them this long after the first scan.
const KEEP_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub(super) struct TraceSearch {
    searches: u32,
    /// When a tick first saw a search, in monotonic milliseconds.
    since: Option<u64>,
    /// Covers the committed rooms.
    rooms: Option<NameIndex>,
    /// Covers the accounts with all entries in flight.
    accounts: Option<NameIndex>,
}

impl TraceSearch {
    /// The rooms that know `deleted`, as committed or with the entries in flight.
    pub fn rooms(&mut self, home: &HomeContext, deleted: &BareJid) -> Vec<BareJid> {
        let shard = home.shard;
        self.searches += 1;

        let candidates: Vec<&Room> = if self.searches <= SCANS_MAX {
            counted(shard.rooms.values()).collect()
        } else {
            let names_in =
                |room: &BareJid| shard.room(room).into_iter().flat_map(Room::known_accounts).map(fingerprint).collect();
            let index = self.rooms.get_or_insert_with(|| NameIndex::build(shard.rooms.keys().cloned().collect(), names_in));
            index.look_up(deleted, names_in).iter().filter_map(|room| shard.room(room)).collect()
        };

        let all = candidates.into_iter().chain(home.shared.ahead.rooms());
        all.filter(|room| room.forgetting(deleted).is_some()).map(|room| room.jid().clone()).collect()
    }

    /// The accounts that have granted something to `deleted`, or expect something from it.
    pub fn accounts(&mut self, home: &HomeContext, deleted: &BareJid) -> Vec<BareJid> {
        let state = home.speculative_accounts();
        if self.searches <= SCANS_MAX {
            return state.acquaintances(deleted);
        }

        let names_in = |account: &BareJid| state.known_to(account);
        let index = self.accounts.get_or_insert_with(|| {
            let stored = state.all_data().map(|(account, _)| account.clone());
            let bound = state.iter().map(|bound| bound.session.jid.to_bare());
            NameIndex::build(stored.chain(bound).collect(), names_in)
        });
        index.look_up(deleted, names_in).into_iter().filter(|account| state.is_acquainted(account, deleted)).collect()
    }

    pub fn note_commit(&mut self, commit: &Commit) {
        let Some(index) = &mut self.rooms else { return };
        if !matches!(commit.change, ShardChange::Room { change: Change::Message(_), .. }) {
            commit.applied.rooms.iter().for_each(|room| index.note_change(room.clone()));
        }
    }

    /// Follows the steps that the home has just proposed.
    pub fn note_steps(&mut self, steps: &[AccountStep]) {
        let Some(index) = &mut self.accounts else { return };
        for step in steps {
            match step {
                AccountStep::Data(account, _) => index.note_change(account.clone()),
                AccountStep::State(session, ..) => index.note_change(session.jid.to_bare()),
                _ => {}
            }
        }
    }

    pub fn expire(&mut self, now: u64) {
        if self.searches > 0 && now >= *self.since.get_or_insert(now) + KEEP_MS {
            *self = TraceSearch::default();
        }
    }
}
