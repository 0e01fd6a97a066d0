//! Finds *ghosts*: remote occupants whose sessions have ended without a leave (XEP-0045 §18.1.2).
//!
//! The probe is an empty groupchat message, which a server bounces if the session is gone (RFC 6121 §8.5.3.2.1). A ping would not
//! do, because a client without XEP-0199 answers it with the same error. Silence proves nothing.

use std::collections::{BTreeSet, VecDeque};

use conclave_accounts::RemoteStanza;
use conclave_xmpp::{
    BareJid, Condition, Element, Encoded, FullJid, MessageKind, PresenceKind, Stanza, StanzaError, StanzaName, StanzaWriter, ns,
};

/// How often the gateway calls [`GhostSearch::tick`].
pub const TICK_MS: u64 = 1000;

/// The probes of one tick. The default of `remote_sessions_max` takes ten seconds.
const PROBES_MAX: usize = 500;

/// The probes of one tick to another server, which may read only 10 kB a second. Each bounce shows that it reads, and adds two.
const SERVER_PROBES_MIN: usize = 40;

/// The time between two rounds if no stream breaks. It is long, because ejabberd sends a push for any stanza to a parked session.
const ROUND_EVERY_MS: u64 = 6 * 3_600_000;

/// The time between two rounds if the streams break all the time.
const ROUND_PAUSE_MS_MIN: u64 = 10_000;

/// The pause between attempts to reach a server is a tenth of its absence, within these bounds.
const CONNECT_PAUSE_MS_MIN: u64 = 5000;
const CONNECT_PAUSE_MS_MAX: u64 = 300_000;

/// How long a ghost waits for the others of its round. If they ended one by one, each would be sent the leaves of all before it.
const COLLECT_MS_MAX: u64 = 20_000;

const ID_PREFIX: &str = "ghost-probe-";

/// The probe for an occupant of `room`.
pub fn probe(room: &BareJid, number: u64) -> Encoded {
    StanzaWriter::new(StanzaName::Message)
        .attribute("from", room.as_str())
        .attribute("id", &format!("{ID_PREFIX}{number:x}"))
        .attribute("type", "groupchat")
        .element(&Element::new("no-store", ns::HINTS))
        .finish()
}

/// What a stanza to a room says about its sender's session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Evidence {
    /// The session has sent it.
    Alive,
    /// A message has bounced. The room cannot always tell that from a client that refuses a private message.
    Suspect,
    /// A probe has bounced, because there is no such session.
    Gone,
    /// A probe has bounced for another reason.
    Inconclusive,
}

impl Evidence {
    /// `None` if the stanza says nothing.
    pub fn of(RemoteStanza { to, stanza, .. }: &RemoteStanza) -> Option<Evidence> {
        let bounce = match stanza {
            Stanza::Message(message) if message.kind == MessageKind::Error => message,
            // The server sends these for a session that has ended.
            Stanza::Presence(presence) if presence.kind == PresenceKind::Unavailable => return None,
            _ => return stanza.may_be_answered().then_some(Evidence::Alive),
        };

        let is_probe = to.resource().is_none() && bounce.head.id.as_deref().is_some_and(|id| id.starts_with(ID_PREFIX));
        match (is_probe, bounce.payloads.iter().any(says_no_session)) {
            (true, true) => Some(Evidence::Gone),
            (true, false) => Some(Evidence::Inconclusive),
            (false, true) => Some(Evidence::Suspect),
            (false, false) => None,
        }
    }

    /// Whether the stanza answers a probe. The room must not get it, because it would also remove the users of an absent server.
    pub fn answers_probe(self) -> bool {
        matches!(self, Evidence::Gone | Evidence::Inconclusive)
    }
}

/// `recipient-unavailable` does not count: Prosody also gives it when its stream to a third server breaks.
fn says_no_session(payload: &Element) -> bool {
    payload.is("error", ns::CLIENT)
        && payload.attribute("type") != Some("wait")
        && matches!(StanzaError::condition_of(payload), Condition::ServiceUnavailable | Condition::ItemNotFound | Condition::Gone)
}

/// The state of the stream to a remote.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Way {
    /// The stream to the host or to a component takes probes.
    Near,
    /// The stream to another server takes probes.
    Far,
    /// There is no stream to this server until the gateway has something to write.
    Unopened,
    /// The gateway has no stream to the host server. All users connect through that server, so their seats can stay.
    Blocked,
    /// The component is not connected, and the gateway cannot call it.
    Detached {
        /// After this time, all its occupants count as ghosts.
        patience_ms: u64,
    },
}

/// The search among the addresses behind one remote. Times are monotonic milliseconds.
#[derive(Debug, Default)]
pub struct GhostSearch {
    is_round_due: bool,
    first_tick: Option<u64>,
    last_round: Option<u64>,
    /// The addresses to probe. `queued` has the same ones.
    queue: VecDeque<FullJid>,
    queued: BTreeSet<FullJid>,
    absence: Option<Absence>,
    /// For how long the component has not been connected. Only ticks count, because it cannot connect while the gateway stalls.
    detached_ms: u64,
    ghosts: BTreeSet<FullJid>,
    collects_since: Option<u64>,
    /// The ghosts that were found since the last tick.
    found: usize,
}

#[derive(Debug)]
struct Absence {
    since: u64,
    connect_at: u64,
}

impl GhostSearch {
    /// Takes the end of a stream. Asks for a round in which all seated addresses get a probe.
    pub fn suspect_all(&mut self) {
        self.is_round_due = true;
        self.detached_ms = 0;
    }

    /// Takes the evidence about an address that has a session here, in the order of the stream.
    pub fn note(&mut self, address: &FullJid, evidence: Evidence) {
        match evidence {
            // The client is back with the same resource.
            Evidence::Alive => _ = self.ghosts.remove(address),
            Evidence::Suspect => self.enqueue(address),
            Evidence::Gone => self.found += usize::from(self.ghosts.insert(address.clone())),
            Evidence::Inconclusive => {}
        }
    }

    /// Calls `write` for the addresses to probe now, until it returns false. Returns the ghosts whose sessions must end.
    pub fn tick(&mut self, seated: &BTreeSet<&FullJid>, way: Way, now: u64, write: impl FnMut(&FullJid) -> bool) -> Vec<FullJid> {
        if self.has_lost_patience(way) {
            *self = GhostSearch::default();
            return seated.iter().copied().cloned().collect();
        }

        self.queue.retain(|address| seated.contains(address));
        self.queued.retain(|address| seated.contains(address));
        self.begin_due_round(seated, now);

        let ghosts = self.take_ghosts(now);
        self.write_probes(way, now, write);
        self.found = 0;

        debug_assert_eq!(self.queue.len(), self.queued.len(), "an address waits once");
        ghosts
    }

    fn has_lost_patience(&mut self, way: Way) -> bool {
        let Way::Detached { patience_ms } = way else {
            self.detached_ms = 0;
            return false;
        };

        self.detached_ms += TICK_MS;
        self.detached_ms > patience_ms
    }

    fn begin_due_round(&mut self, seated: &BTreeSet<&FullJid>, now: u64) {
        let first_tick = *self.first_tick.get_or_insert(now);
        self.is_round_due |= now >= self.last_round.unwrap_or(first_tick) + ROUND_EVERY_MS;

        if self.is_round_due && self.last_round.is_none_or(|last| now >= last + ROUND_PAUSE_MS_MIN) {
            self.is_round_due = false;
            self.last_round = Some(now);
            seated.iter().for_each(|address| self.enqueue(address));
        }
    }

    fn enqueue(&mut self, address: &FullJid) {
        if !self.ghosts.contains(address) && self.queued.insert(address.clone()) {
            self.queue.push_back(address.clone());
        }
    }

    fn take_ghosts(&mut self, now: u64) -> Vec<FullJid> {
        let since = self.collects_since.take().unwrap_or(now);
        if !self.ghosts.is_empty() && !self.queue.is_empty() && now < since + COLLECT_MS_MAX {
            self.collects_since = Some(since);
            return Vec::new();
        }

        std::mem::take(&mut self.ghosts).into_iter().collect()
    }

    fn write_probes(&mut self, way: Way, now: u64, mut write: impl FnMut(&FullJid) -> bool) {
        let max = match way {
            Way::Near => PROBES_MAX,
            Way::Far => (SERVER_PROBES_MIN + 2 * self.found).min(PROBES_MAX),
            Way::Unopened => return self.connect(now, write),
            Way::Blocked | Way::Detached { .. } => return,
        };
        self.absence = None;

        let written = self.queue.iter().take(max).take_while(|address| write(address)).count();
        for address in self.queue.drain(..written) {
            self.queued.remove(&address);
        }
    }

    /// One probe makes the gateway connect. Its address stays in the queue, because the attempt may fail.
    fn connect(&mut self, now: u64, mut write: impl FnMut(&FullJid) -> bool) {
        let Some(first) = self.queue.front() else { return };
        let absence = self.absence.get_or_insert(Absence { since: now, connect_at: now });

        if now >= absence.connect_at && write(first) {
            absence.connect_at = now + ((now - absence.since) / 10).clamp(CONNECT_PAUSE_MS_MIN, CONNECT_PAUSE_MS_MAX);
        }
    }
}
