//! The contacts and bookmarks that an account has through its teams, which users know as groups.
//!
//! They are stored like the user's own, but with a mark. So a team takes back exactly what it gave (invariant I37).

pub(super) mod bookmarks;
mod contacts;
mod presences;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use conclave_xmpp::{BareJid, Nick};

use crate::{AccountData, Decision, FullName};
pub use bookmarks::BookmarkOrigin;
pub use contacts::TeamMark;

/// A decision ends once its records have this many bytes, so that they fit into a log entry even with the longest JIDs and
/// names. With usual ones, it holds 500 contacts.
const DECISION_BYTES: usize = 128 * 1024;

/// What all teams of one account give it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TeamGrants {
    /// Each contact, with the names of the shared teams in a stable order. The account itself is ignored.
    pub contacts: BTreeMap<BareJid, Vec<Arc<str>>>,
    /// The full names of the contacts that have one.
    pub full_names: BTreeMap<BareJid, FullName>,
    /// The rooms to bookmark.
    pub rooms: BTreeSet<BareJid>,
    /// The account's nick in these rooms; `None` leaves the choice to the client.
    pub nick: Option<Nick>,
}

/// What an account still lacks after [`Decision::apply_teams`]. The default means nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct TeamOutcome {
    /// The decision is full. The caller must log it and decide again; until then, the other fields are incomplete.
    pub has_more: bool,
    /// Additions wait for a full disk or outbox. The caller must try again later.
    pub is_waiting: bool,
    /// How many contacts do not fit into the roster, or lack a name there.
    pub unfit_contacts: u32,
    /// How many bookmarks do not fit, or lack their nick.
    pub unfit_bookmarks: u32,
}

/// One call of [`Decision::apply_teams`].
#[derive(Default)]
struct Progress {
    bytes: usize,
    outcome: TeamOutcome,
}

impl Progress {
    /// Counts a change. Returns false if it must go into the next decision.
    fn admits(&mut self, bytes: usize) -> bool {
        self.outcome.has_more = self.bytes >= DECISION_BYTES;
        self.bytes += bytes;
        !self.outcome.has_more
    }
}

impl AccountData {
    /// Whether a team has marked a contact or a bookmark.
    pub fn has_team_marks(&self) -> bool {
        !self.team_bookmarks.entries().is_empty() || self.contacts.has_team_marks()
    }
}

impl Decision {
    /// Makes the marks of `account` equal to `grants`. Adds no step if they are equal already.
    pub fn apply_teams(&mut self, account: &BareJid, grants: &TeamGrants) -> TeamOutcome {
        // The next account of this name would inherit what a deleted one gets.
        if self.at.directory.generation_of(account).is_some_and(|generation| self.state.has_ended(account, generation)) {
            return TeamOutcome::default();
        }

        let mut progress = Progress::default();
        contacts::apply(self, account, grants, &mut progress);
        bookmarks::apply(self, account, grants, &mut progress);

        debug_assert!(!progress.outcome.has_more || !self.steps.is_empty(), "the teams of {account} make no progress");
        progress.outcome
    }
}

fn may_add(decision: &Decision) -> bool {
    !decision.at.disk_full
}
