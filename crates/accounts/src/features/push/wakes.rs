//! Which registrations get a push. While the session of one is bound, only the session's node can tell that its app sleeps.

use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{BareJid, Jid, Session};

use super::{is_bound, notifications, pass_on, registrations, remove};
use crate::Decision;
use crate::features::bookmarks;
use crate::planted::{self, Bug};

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
    /// The password of this account was changed, by the session with this id or by an administrator.
    Revoke(BareJid, Option<u64>),
}

impl PushRequest {
    /// The accounts that the request concerns.
    pub fn accounts(&self) -> Vec<BareJid> {
        match self {
            PushRequest::Wake(session, _) | PushRequest::Closed(session) => vec![session.jid.to_bare()],
            PushRequest::Talk(_, members, _) => members.clone(),
            PushRequest::Revoke(account, _) => vec![account.clone()],
        }
    }
}

impl Decision {
    /// Decides a request for one of its accounts.
    pub fn push_request(&mut self, account: &BareJid, request: &PushRequest) {
        match request {
            PushRequest::Wake(..) if planted::is(Bug::ParkedPhonesGetNoPush) => {}
            PushRequest::Wake(session, urgency) => wake_session(self, session, *urgency),
            PushRequest::Closed(session) => pass_on(self, session, None),
            PushRequest::Talk(.., speakers) if ignores_all(self, account, speakers) => {}
            // Without the bookmark, a stranger could wake people by making them members.
            PushRequest::Talk(room, ..) => {
                let data = self.data(account);
                if !data.pushes.entries().is_empty() && !data.blocks(account, room) && bookmarks::wants_all_talk(&data, room) {
                    note_arrival(self, account, Some(Urgency::Message));
                }
            }
            PushRequest::Revoke(_, by) => remove(self, account, |_, one| by.is_none() || one.session != *by),
        }
    }
}

/// Whether each speaker is blocked, or is the account itself.
fn ignores_all(decision: &Decision, account: &BareJid, speakers: &[Vec<Jid>]) -> bool {
    let blocklist = decision.data(account).blocked;
    let is_ignored = |speaker: &Vec<Jid>| speaker.contains(account) || blocklist.blocks(account, speaker);
    !speakers.is_empty() && speakers.iter().all(is_ignored)
}

/// Wakes the apps without a session, if the stanza that has arrived is important.
pub(crate) fn note_arrival(decision: &mut Decision, account: &BareJid, urgency: Option<Urgency>) {
    let Some(urgency) = urgency else { return };
    for registered in registrations(decision, account, |_, one| !is_bound(decision, account, one)) {
        notifications::wake(decision, account, registered, urgency);
    }
}

pub(crate) fn wake_session(decision: &mut Decision, session: &Session, urgency: Urgency) {
    let account = session.jid.to_bare();
    for registered in registrations(decision, &account, |_, one| one.session == Some(session.id)) {
        notifications::wake(decision, &account, registered, urgency);
    }
}
