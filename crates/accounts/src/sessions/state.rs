//! What the account's shard knows of a session besides its binding. It is logged, so it survives a move to another node.

use std::sync::Arc;

use conclave_xmpp::delay::delay;
use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{BareJid, Encoded, Jid, Timestamp};

use super::{BoundSession, SessionChange};
use crate::features::remote_rooms::{HeldMessage, RoomView, SeatAbroad};
use crate::features::{presence, push};
use crate::planted::{self, Bug};
use crate::{AccountStep, Decision};

/// The presence, interests and flags of a session.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SessionState {
    /// The last available presence, and when the client sent it.
    pub presence: Option<(Encoded, Timestamp)>,
    /// The receivers of directed presence (RFC 6121 §4.6). They must learn when the session becomes unavailable.
    pub directed: Vec<Jid>,
    /// The seats in remote rooms, one for each room. Since feature level 16.
    pub seats: Vec<SeatAbroad>,
    /// The lines of those rooms that wait for the end of a repair, oldest first. Since feature level 21.
    pub held_lines: Vec<HeldMessage>,
    /// What the client knows of those rooms. Since feature level 22.
    pub views: Vec<RoomView>,
    /// The id of the last query for the client's features, which derives from its caps (XEP-0115). The answer removes its prefix.
    pub caps: Arc<str>,
    /// The PEP nodes whose events the client wants, one name a line.
    pub wanted: Arc<str>,
    /// Whether the client has enabled carbons (XEP-0280).
    pub has_carbons: bool,
    /// Whether the client has fetched the roster, and so gets its pushes.
    pub has_roster: bool,
    /// Whether the client has fetched the blocklist, and so gets its pushes.
    pub has_blocklist: bool,
    /// Whether the home is reading the offline messages for this session. New messages wait behind them.
    pub is_fetching: bool,
    /// Whether the session cannot be resumed, and its node was declared dead. It stays bound for the grace period, because the
    /// node may be alive.
    pub is_orphaned: bool,
}

/// What a client asks for while it binds a resource. Since feature level 10.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct BindOptions {
    /// Whether the client uses Bind2, and so fetches offline messages from the archive (XEP-0386 §3.2).
    pub syncs: bool,
    /// Whether the client enables carbons.
    pub carbons: bool,
}

impl SessionState {
    pub(crate) fn wants(&self, node: &str) -> bool {
        self.wanted.lines().any(|wanted| wanted == node)
    }

    pub(crate) fn bytes(&self) -> usize {
        let directed = self.directed.iter().map(|jid| jid.as_str().len());
        let seats = self.seats.iter().map(SeatAbroad::bytes);
        let held_lines = self.held_lines.iter().map(HeldMessage::bytes);
        let views = self.views.iter().map(RoomView::bytes);

        self.wanted.len() + directed.chain(seats).chain(held_lines).chain(views).sum::<usize>()
    }
}

impl BoundSession {
    /// Whether the session has a state that satisfies `holds`.
    pub fn is(&self, holds: impl FnOnce(&SessionState) -> bool) -> bool {
        self.state.as_deref().is_some_and(holds)
    }

    /// See [`SessionState::is_orphaned`].
    pub fn is_orphaned(&self) -> bool {
        self.is(|state| state.is_orphaned)
    }

    /// The session's presence for somebody who has missed it; `None` if the session is unavailable, or has no state.
    pub(crate) fn last_presence(&self) -> Option<Encoded> {
        let (stanza, time) = self.state.as_ref()?.presence.as_ref()?;
        Some(stanza.with_child(&delay(self.session.jid.domain(), *time)))
    }

    pub(crate) fn has_directed_presence(&self, receiver: &BareJid) -> bool {
        self.is(|state| state.directed.iter().any(|to| to.to_bare() == *receiver))
    }

    pub(super) fn orphaned(mut self, is_orphaned: bool) -> BoundSession {
        if let Some(state) = self.state.as_mut().map(Arc::make_mut) {
            state.is_orphaned = is_orphaned;
            state.has_carbons &= !planted::is(Bug::CarbonsForgotten);
        }
        self
    }
}

impl Decision {
    /// Binds or unbinds a session. The same entry tells the contacts that the former holder of the JID is unavailable, so no
    /// failover can leave it online. A session that is bound without `options` gets no state.
    pub fn change_binding(&mut self, change: SessionChange, options: Option<BindOptions>) {
        if let Some(leaving) = self.state.ended_by(&change).filter(|_| !planted::is(Bug::UnavailableUnsent)).cloned() {
            presence::leave(self, &leaving, Vec::new(), None);
        }
        // A sleeping app must log in again, or it would miss all talk in its rooms.
        if let SessionChange::Unbound { session } = &change {
            push::wake_session(self, session, Urgency::Message);
        }
        self.push(AccountStep::Session(change.clone()));
        let (SessionChange::Bound { session, priority, replaces, .. }, Some(options)) = (change, options) else { return };
        let account = session.jid.to_bare();
        // The app may fall asleep before it enables push again.
        replaces.inspect(|replaced| push::pass_on(self, &replaced.session, Some(session.id)));
        self.push(AccountStep::State(
            session,
            priority,
            Arc::new(SessionState { has_carbons: options.carbons, ..SessionState::default() }),
        ));
        // A session that is fetching the offline messages would miss them.
        if options.syncs && !self.state.awaits_offline(&account) && self.data(&account).archive.is_some() {
            self.push(AccountStep::Sync(account));
        }
    }
}
