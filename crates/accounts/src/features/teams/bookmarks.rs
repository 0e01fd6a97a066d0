//! The bookmarks of a team's rooms. Clients rewrite items, so the mark is a record beside the bookmark.

use std::collections::BTreeSet;

use conclave_xmpp::element::escaped_len;
use conclave_xmpp::{BareJid, Element, Nick, StanzaError, ns};

use super::{Progress, TeamGrants, may_add};
use crate::features::bookmarks;
use crate::features::pep::publishing;
use crate::{AccountData, DataChange, Decision};

/// The estimated size of a bookmark and its mark in the log, without their JIDs.
const RECORDS_BYTES: usize = 160;

/// Who has decided on the bookmark of a team's room. In both cases, no team makes it again. Since feature level 19.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BookmarkOrigin {
    /// A team has made the bookmark, and will retract it.
    Team {
        /// The last nick that the team gave, even if the user has chosen another. Since feature level 20.
        nick: Option<Nick>,
    },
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
        self.team_bookmarks.entries().iter().filter(|(_, origin)| *origin != BookmarkOrigin::User).map(|(room, _)| room)
    }
}

/// Notes which of the teams' bookmarks the user has retracted. A later bookmark of such a room is the user's own.
pub(crate) fn note_retractions(decision: &mut Decision, account: &BareJid) {
    let data = decision.data(account);
    for room in data.rooms_bookmarked_by_teams().filter(|room| data.item(ns::BOOKMARKS, room.as_str()).is_none()) {
        decision.change(account, DataChange::TeamBookmark(room.clone(), Some(BookmarkOrigin::User)));
    }
}

pub(super) fn apply(decision: &mut Decision, account: &BareJid, grants: &TeamGrants, progress: &mut Progress) {
    let TeamGrants { rooms, nick, .. } = grants;
    let before = decision.data(account);
    for (room, origin) in before.team_bookmarks.entries() {
        if !rooms.contains(room) && progress.admits(logged_bytes(account, room, None)) {
            take_back(decision, account, room, origin);
        }
    }

    for room in rooms {
        if let Some(BookmarkOrigin::Team { nick: former }) = before.team_bookmarks.get(room)
            && former != nick
        {
            NickChange { account, room, former: former.as_ref(), nick: nick.as_ref() }.apply(decision, progress);
        }
    }

    let missing: Vec<&BareJid> = rooms.iter().filter(|room| before.team_bookmarks.get(*room).is_none()).collect();
    if !missing.is_empty() {
        add_all(decision, account, &missing, nick.as_ref(), progress);
    }

    if before.items.changes_to(&decision.data(account).items).next().is_some() {
        bookmarks::note_change(decision, account, ns::BOOKMARKS);
    }
}

fn logged_bytes(account: &BareJid, room: &BareJid, nick: Option<&Nick>) -> usize {
    let nick_bytes = nick.map_or(0, |nick| escaped_len(nick.as_str()));
    RECORDS_BYTES + 2 * (account.as_str().len() + room.as_str().len() + nick_bytes)
}

fn take_back(decision: &mut Decision, account: &BareJid, room: &BareJid, origin: &BookmarkOrigin) {
    decision.change(account, DataChange::TeamBookmark(room.clone(), None));
    if *origin != BookmarkOrigin::User {
        publishing::remove(decision, account, ns::BOOKMARKS, room.as_str());
        publishing::announce_retraction(decision, account, ns::BOOKMARKS, room.as_str());
    }
}

fn add_all(decision: &mut Decision, account: &BareJid, rooms: &[&BareJid], nick: Option<&Nick>, progress: &mut Progress) {
    if !may_add(decision) {
        progress.outcome.is_waiting = true;
        return;
    }

    // A client may have given its bookmark an id that is not normalised.
    let data = decision.data(account);
    let items = data.items.under(ns::BOOKMARKS).iter();
    let listed: BTreeSet<BareJid> = items.filter_map(|((_, id), _)| BareJid::parse_lenient(id).ok()).collect();

    let conference = with_nick(Element::new("conference", ns::BOOKMARKS).with("autojoin", "true"), nick);

    // Each attempt measures all items of the account, so none follows a failed one.
    let mut is_full = false;
    for &room in rooms {
        let is_listed = listed.contains(room);
        if is_full && !is_listed {
            progress.outcome.unfit_bookmarks += 1;
        } else if !progress.admits(logged_bytes(account, room, nick)) {
            return;
        } else if is_listed {
            decision.change(account, DataChange::TeamBookmark(room.clone(), Some(BookmarkOrigin::User)));
        } else if decision.attempt(|decision| put(decision, account, room, &conference, nick)).is_err() {
            is_full = true;
            progress.outcome.unfit_bookmarks += 1;
        }
    }
}

/// Stores a team's bookmark, which has `nick`.
fn put(
    decision: &mut Decision,
    account: &BareJid,
    room: &BareJid,
    conference: &Element,
    nick: Option<&Nick>,
) -> Result<(), StanzaError> {
    let node = bookmarks::node(&decision.data(account), account);

    publishing::put(decision, &node, room.as_str(), conference)?;
    mark(decision, account, room, nick);
    publishing::check_storage(decision, account)
}

fn mark(decision: &mut Decision, account: &BareJid, room: &BareJid, nick: Option<&Nick>) {
    decision.change(account, DataChange::TeamBookmark(room.clone(), Some(BookmarkOrigin::Team { nick: nick.cloned() })));
}

/// Keeps everything else that a client has put into the bookmark. The schema of XEP-0402 has the nick first.
fn with_nick(conference: Element, nick: Option<&Nick>) -> Element {
    let mut copy = Element::new(conference.name(), conference.namespace());
    conference.attributes().iter().for_each(|attribute| copy.push_attribute(attribute.clone()));

    let nick = nick.map(|nick| Element::new("nick", ns::BOOKMARKS).with_text(nick.as_str()));
    let others = conference.into_children().filter(|child| !child.is("nick", ns::BOOKMARKS));
    copy.with_children(nick).with_children(others)
}

/// A new nick for a team's bookmark. The team writes each nick once, so it never fights a client.
struct NickChange<'a> {
    account: &'a BareJid,
    room: &'a BareJid,
    former: Option<&'a Nick>,
    nick: Option<&'a Nick>,
}

impl NickChange<'_> {
    fn apply(&self, decision: &mut Decision, progress: &mut Progress) {
        let NickChange { account, room, nick, .. } = *self;
        if !may_add(decision) {
            progress.outcome.is_waiting = true;
            return;
        }

        let data = decision.data(account);
        let item = data.item(ns::BOOKMARKS, room.as_str());
        let bytes = logged_bytes(account, room, nick) + item.map_or(0, |item| item.bytes(room.as_str()));
        if !progress.admits(bytes) {
            return;
        }

        let Some(conference) = item.and_then(bookmarks::parsed).filter(|conference| !self.has_own_nick(conference)) else {
            return mark(decision, account, room, nick);
        };
        if decision.attempt(|decision| put(decision, account, room, &with_nick(conference, nick), nick)).is_err() {
            // Failures alone must not fill a decision, or the next one would be the same.
            progress.bytes -= bytes;
            progress.outcome.unfit_bookmarks += 1;
        }
    }

    /// Clients write the login name into a bookmark by themselves, so that is no choice of the user.
    fn has_own_nick(&self, conference: &Element) -> bool {
        let written = conference.child("nick", ns::BOOKMARKS).map(Element::text).unwrap_or_default();
        let defaults = [Some(""), self.account.local(), self.former.map(Nick::as_str)];
        !defaults.contains(&Some(written.as_str()))
    }
}
