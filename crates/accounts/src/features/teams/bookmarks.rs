//! The bookmarks of a team's rooms. Clients rewrite items, so the mark is a record beside the bookmark.

use std::collections::BTreeSet;

use conclave_xmpp::{BareJid, Element, StanzaError, ns};

use super::{Progress, may_add};
use crate::features::bookmarks;
use crate::features::pep::{NodeConfig, publishing};
use crate::{AccountData, DataChange, Decision};

/// The estimated size of a bookmark and its mark in the log, without their JIDs.
const RECORDS_BYTES: usize = 160;

/// Who has decided on the bookmark of a team's room. In both cases, no team makes it again. Since feature level 19.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BookmarkOrigin {
    /// A team has made the bookmark, and will retract it.
    Team,
    /// The user had the bookmark before, or has retracted that of the team.
    User,
}

impl AccountData {
    /// Whether a team has made the bookmark with this item id.
    pub(crate) fn is_team_bookmark(&self, id: &str) -> bool {
        self.rooms_bookmarked_by_teams().any(|room| room.as_str() == id)
    }

    /// The data without the bookmarks that teams have made, and without their node if it has no others.
    pub(crate) fn without_team_bookmarks(&self) -> AccountData {
        let mut own = self.clone();
        for room in self.rooms_bookmarked_by_teams() {
            own.apply(&DataChange::Item((ns::BOOKMARKS.into(), room.as_str().into()), None));
            if own.items.under(ns::BOOKMARKS).is_empty() {
                own.apply(&DataChange::Node(ns::BOOKMARKS.into(), None));
            }
        }
        own
    }

    fn rooms_bookmarked_by_teams(&self) -> impl Iterator<Item = &BareJid> {
        self.team_bookmarks.entries().iter().filter(|(_, origin)| *origin == BookmarkOrigin::Team).map(|(room, _)| room)
    }
}

/// Notes which of the teams' bookmarks the user has retracted. A later bookmark of such a room is the user's own.
pub(crate) fn note_retractions(decision: &mut Decision, account: &BareJid) {
    let data = decision.data(account);
    for room in data.rooms_bookmarked_by_teams().filter(|room| data.item(ns::BOOKMARKS, room.as_str()).is_none()) {
        decision.change(account, DataChange::TeamBookmark(room.clone(), Some(BookmarkOrigin::User)));
    }
}

pub(super) fn apply(decision: &mut Decision, account: &BareJid, rooms: &BTreeSet<BareJid>, progress: &mut Progress) {
    let before = decision.data(account);
    for (room, origin) in before.team_bookmarks.entries() {
        if !rooms.contains(room) && progress.admits(logged_bytes(account, room)) {
            take_back(decision, account, room, *origin);
        }
    }

    let missing: Vec<&BareJid> = rooms.iter().filter(|room| before.team_bookmarks.get(*room).is_none()).collect();
    if !missing.is_empty() {
        add_all(decision, account, &missing, progress);
    }

    if before.items.changes_to(&decision.data(account).items).next().is_some() {
        bookmarks::note_change(decision, account, ns::BOOKMARKS);
    }
}

fn logged_bytes(account: &BareJid, room: &BareJid) -> usize {
    RECORDS_BYTES + 2 * (account.as_str().len() + room.as_str().len())
}

fn take_back(decision: &mut Decision, account: &BareJid, room: &BareJid, origin: BookmarkOrigin) {
    decision.change(account, DataChange::TeamBookmark(room.clone(), None));
    if origin == BookmarkOrigin::Team {
        publishing::remove(decision, account, ns::BOOKMARKS, room.as_str());
        publishing::announce_retraction(decision, account, ns::BOOKMARKS, room.as_str());
    }
}

fn add_all(decision: &mut Decision, account: &BareJid, rooms: &[&BareJid], progress: &mut Progress) {
    if !may_add(decision) {
        progress.outcome.is_waiting = true;
        return;
    }

    // A client may have given its bookmark an id that is not normalised.
    let data = decision.data(account);
    let items = data.items.under(ns::BOOKMARKS).iter();
    let listed: BTreeSet<BareJid> = items.filter_map(|((_, id), _)| BareJid::parse_lenient(id).ok()).collect();

    // Each attempt measures all items of the account, so none follows a failed one.
    let mut is_full = false;
    for &room in rooms {
        let is_listed = listed.contains(room);
        if is_full && !is_listed {
            progress.outcome.unfit_bookmarks += 1;
        } else if !progress.admits(logged_bytes(account, room)) {
            return;
        } else if is_listed {
            decision.change(account, DataChange::TeamBookmark(room.clone(), Some(BookmarkOrigin::User)));
        } else if decision.attempt(|decision| add(decision, account, room)).is_err() {
            is_full = true;
            progress.outcome.unfit_bookmarks += 1;
        }
    }
}

fn add(decision: &mut Decision, account: &BareJid, room: &BareJid) -> Result<(), StanzaError> {
    let config = decision.data(account).nodes.get(ns::BOOKMARKS).cloned().unwrap_or_else(|| NodeConfig::of(ns::BOOKMARKS));
    let conference = Element::new("conference", ns::BOOKMARKS).with("autojoin", "true");

    publishing::put(decision, account, (ns::BOOKMARKS, config), room.as_str(), &conference)?;
    decision.change(account, DataChange::TeamBookmark(room.clone(), Some(BookmarkOrigin::Team)));
    publishing::check_storage(decision, account)
}
