//! Which registrations get a push. If a stanza reaches the session of one, only the session's node can tell that its app sleeps.

use std::collections::BTreeMap;

use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{BareJid, Jid, Nick, Session, Stanza, ns};

use super::{
    ActivityNotices, PhoneRooms, PushRegistration, WakeRule, notifications, pass_on, registrations, remove, session_of, store,
};
use crate::features::bookmarks;
use crate::planted::{self, Bug};
use crate::{AccountData, AccountStep, BoundSession, Decision};

/// What a node or a room's home tells the home of an account. A duplicate costs one more push at most.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PushRequest {
    /// An important stanza waits in the queue of this session.
    Wake(Session, Urgency),
    /// The client has closed its stream, so the end of the session needs no push.
    Closed(Session),
    /// Somebody has talked in this members-only room, which has these members in the shard. The last list has the addresses of each
    /// speaker; it is empty if the speakers are unknown.
    Talk(BareJid, Vec<BareJid>, Vec<Vec<Jid>>),
    /// The same for the sessions that want activity notices. It names only the members that may read the talk.
    Activity(BareJid, Vec<BareJid>, Vec<Vec<Jid>>),
    /// The password of this account was changed, by this session or by an administrator.
    Revoke(BareJid, Option<SparedSession>),
}

/// The session that has changed its account's password. It keeps its registrations.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SparedSession {
    /// The session's id.
    pub id: u64,
    /// The version of its login after the change.
    pub login_version: u64,
}

impl PushRequest {
    /// The accounts that the request concerns.
    pub fn accounts(&self) -> Vec<BareJid> {
        match self {
            PushRequest::Wake(session, _) | PushRequest::Closed(session) => vec![session.jid.to_bare()],
            PushRequest::Talk(_, members, _) | PushRequest::Activity(_, members, _) => members.clone(),
            PushRequest::Revoke(account, _) => vec![account.clone()],
        }
    }
}

impl Decision {
    /// Decides a request for one of its accounts.
    pub fn push_request(&mut self, account: &BareJid, request: &PushRequest, notices: &mut ActivityNotices) {
        match request {
            PushRequest::Wake(..) if planted::is(Bug::ParkedPhonesGetNoPush) => {}
            PushRequest::Wake(session, urgency) => wake_session(self, session, *urgency),
            PushRequest::Closed(session) => pass_on(self, session, None),
            PushRequest::Talk(.., speakers) | PushRequest::Activity(.., speakers) if ignores_all(self, account, speakers) => {}
            // Without the bookmark, a stranger could wake people by making them members.
            PushRequest::Talk(room, ..) => {
                let data = self.data(account);
                if !data.pushes.entries().is_empty() && !data.blocks(account, room) && bookmarks::wants_all_talk(&data, room) {
                    note_arrival(self, account, Some(Urgency::Message));
                }
            }
            PushRequest::Activity(room, ..) if self.state.blocks(account, room) => {}
            PushRequest::Activity(room, ..) => notices.notify(self, account, room),
            PushRequest::Revoke(_, spared) => revoke(self, account, *spared),
        }
    }
}

fn revoke(decision: &mut Decision, account: &BareJid, spared: Option<SparedSession>) {
    remove(decision, account, |_, one| spared.is_none_or(|spared| one.session != Some(spared.id)));

    let Some(SparedSession { login_version, .. }) = spared else { return };
    for (target, registration) in registrations(decision, account, |_, one| one.login_version < login_version) {
        store(decision, account, &target, PushRegistration { login_version, ..registration });
    }
}

/// Whether each speaker is blocked, or is the account itself.
fn ignores_all(decision: &Decision, account: &BareJid, speakers: &[Vec<Jid>]) -> bool {
    let blocklist = decision.data(account).blocked;
    let is_ignored = |speaker: &Vec<Jid>| speaker.contains(account) || blocklist.blocks(account, speaker);
    !speakers.is_empty() && speakers.iter().all(is_ignored)
}

/// Wakes the apps without an available session, if the stanza that has arrived is important.
pub(crate) fn note_arrival(decision: &mut Decision, account: &BareJid, urgency: Option<Urgency>) {
    wake_except(decision, account, urgency, BoundSession::is_available);
}

/// Wakes the apps that miss a message. The steps from `first` on have filed it.
pub(crate) fn note_message(decision: &mut Decision, account: &BareJid, from: &Jid, stanza: &Stanza, first: usize) {
    let Some(data) = decision.state.stored_data(account).filter(|data| !data.pushes.entries().is_empty()) else { return };
    let reached = decision.steps[first..].iter().find_map(|step| match step {
        AccountStep::Message(filed) => Some([&filed.receivers[..], &filed.carbons[..]].concat()),
        _ => None,
    });
    let Some(reached) = reached else { return };

    let sender = from.to_bare();
    let setting = bookmarks::setting(data, &sender);
    let rooms = PhoneRooms { settings: [(sender, setting)].into(), ..PhoneRooms::default() };
    let urgency = WakeRule { account, blocklist: &data.blocked, rooms: &rooms, nicks: &BTreeMap::new() }.urgency(from, stanza);

    // A session that takes messages gets all that are meant for it, at the latest after its offline messages.
    wake_except(decision, account, urgency, |bound| bound.takes_messages() || reached.contains(&bound.session));
}

/// Wakes the apps that are not in a remote room, for the copy of a line that the room has sent to the account.
pub(crate) fn note_room_copy(decision: &mut Decision, account: &BareJid, from: &Jid, copy: &Stanza) {
    let data = decision.data(account);
    let room = from.to_bare();

    // Without the bookmark, any room could wake people.
    let Some(bookmark) = bookmarks::autojoined(&data, &room).filter(|_| !data.pushes.entries().is_empty()) else { return };
    let nick = bookmark.child("nick", ns::BOOKMARKS).and_then(|nick| Nick::parse(&nick.text()).ok());
    let remote_nicks = nick.map(|nick| (room.clone(), nick)).into_iter().collect();
    let rooms = PhoneRooms { settings: [(room.clone(), bookmarks::setting(&data, &room))].into(), remote_nicks };

    let urgency = WakeRule { account, blocklist: &data.blocked, rooms: &rooms, nicks: &BTreeMap::new() }.urgency(from, copy);
    wake_except(decision, account, urgency, |bound| bound.has_directed_presence(&room));
}

fn wake_except(decision: &mut Decision, account: &BareJid, urgency: Option<Urgency>, is_reached: impl Fn(&BoundSession) -> bool) {
    let Some(urgency) = urgency else { return };
    for registered in registrations(decision, account, |_, one| !session_of(decision, account, one).is_some_and(&is_reached)) {
        notifications::wake(decision, account, registered, urgency);
    }
}

/// What the holder of a session with push needs for the [`WakeRule`].
pub(crate) fn phone_rooms(data: &AccountData, bound: &BoundSession) -> PhoneRooms {
    // A room that has refused a nick is listed with several, and the refused one may belong to somebody else.
    let mut nicks = BTreeMap::new();
    for seat in bound.state.iter().flat_map(|state| &state.directed) {
        nicks.entry(seat.to_bare()).and_modify(|nick| *nick = None).or_insert(seat.resource());
    }

    let remote_nicks = nicks.into_iter().filter_map(|(room, nick)| Some((room, Nick::from_stored(nick?)))).collect();
    PhoneRooms { settings: bookmarks::settings(data), remote_nicks }
}

pub(crate) fn wake_session(decision: &mut Decision, session: &Session, urgency: Urgency) {
    let account = session.jid.to_bare();
    for registered in registrations(decision, &account, |_, one| one.session == Some(session.id)) {
        notifications::wake(decision, &account, registered, urgency);
    }
}
