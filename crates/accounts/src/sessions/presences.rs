//! Presences that the server sends on a session's behalf to the other sessions of its account (RFC 6121 §4).
//!
//! This applies to sessions from before feature level 10. The server stores only the priority of their last presence.

use conclave_xmpp::delay::delay;
use conclave_xmpp::{Element, Encoded, FullJid, Session, StanzaName, StanzaWriter, ns};

use super::{BoundSession, BoundSessions, SessionChange};

/// A session has become available or unavailable without sending a presence.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unannounced {
    /// The session whose availability has changed.
    pub session: Session,
    /// False if the session has ended. True if it was rebound after its node was wrongly declared dead.
    pub is_available: bool,
}

impl BoundSessions {
    /// Finds the sessions that became available or unavailable through `change`, without sending a presence. `before` is the
    /// state before the change. A detached session stays available, because its client may resume it.
    pub fn unannounced(&self, before: &BoundSessions, change: &SessionChange) -> Vec<Unannounced> {
        let sessions = match change {
            SessionChange::Bound { session, .. } | SessionChange::Unbound { session } => vec![session.clone()],
            SessionChange::Ended { attachment } => before.of_attachment(*attachment),
            _ => Vec::new(),
        };
        let changed = |session: &Session| match (before.available(&session.jid), self.available(&session.jid)) {
            (Some(former), None) => Some(Unannounced { session: former.session.clone(), is_available: false }),
            (None, Some(bound)) => Some(Unannounced { session: bound.session.clone(), is_available: true }),
            _ => None,
        };
        sessions.iter().filter_map(changed).collect()
    }

    /// Builds the presence for a session's change of availability (§4.5.2), and lists its receivers: the account's other
    /// available sessions. Returns `None` if there is no receiver, or if the availability has changed back.
    pub fn announcement(&self, unannounced: &Unannounced) -> Option<(Vec<Session>, Encoded)> {
        let jid = &unannounced.session.jid;
        let priority = self.holder(jid).and_then(|bound| bound.priority);
        let to: Vec<Session> = self.available_beside(jid).map(|bound| bound.session.clone()).collect();
        (priority.is_some() == unannounced.is_available && !to.is_empty()).then(|| (to, presence(jid, priority)))
    }

    /// If `change` is a session's initial presence, returns that session and the presences to send to it: those of the account's
    /// other available sessions (§4.2.2).
    pub fn introductions(&self, before: &BoundSessions, change: &SessionChange) -> Option<(&BoundSession, Vec<Encoded>)> {
        let SessionChange::Priority { session, .. } = change else { return None };
        let newcomer = self.available(&session.jid).filter(|_| before.available(&session.jid).is_none())?;
        let others = self.available_beside(&session.jid).map(|other| presence(&other.session.jid, other.priority));
        Some((newcomer, others.collect()))
    }

    fn available(&self, jid: &FullJid) -> Option<&BoundSession> {
        self.holder(jid).filter(|bound| bound.is_available())
    }

    fn available_beside(&self, jid: &FullJid) -> impl Iterator<Item = &BoundSession> {
        let sessions = self.accounts.get(&jid.to_bare()).into_iter().flat_map(|sessions| sessions.values());
        sessions.filter(move |bound| bound.is_available() && bound.session.jid != *jid)
    }
}

impl BoundSession {
    /// The session's presence for somebody who has missed it; `None` if the session is unavailable.
    pub(crate) fn last_presence(&self) -> Option<Encoded> {
        match &self.state {
            Some(state) => {
                state.presence.as_ref().map(|(stanza, time)| stanza.with_child(&delay(self.session.jid.domain(), *time)))
            }
            None => self.is_available().then(|| presence(&self.session.jid, self.priority)),
        }
    }
}

fn presence(from: &FullJid, priority: Option<i8>) -> Encoded {
    let writer = StanzaWriter::new(StanzaName::Presence).attribute("from", from.as_str());
    let writer = match priority {
        None => writer.attribute("type", "unavailable"),
        Some(0) => writer,
        Some(priority) => writer.element(&Element::new("priority", ns::CLIENT).with_text(&priority.to_string())),
    };
    writer.finish()
}
