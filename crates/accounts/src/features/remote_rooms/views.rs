//! What a client knows of a remote room: its occupants, its subject, and the client's own presence there. A repair compares that
//! with the room's answer to a join. Since feature level 22.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Element, Encoded, Feature, Fragment, Jid, Presence, PresenceKind, Session, Stanza, ns};

use super::cursor::{aside_id, is_surely_archived, stanza_id};
use super::{SeatChange, is_line, is_same_room};
use crate::features::wipes::digest;
use crate::remote::has_status;
use crate::step::FIELD_BYTES;
use crate::{Decision, SessionState};

/// The seat of a larger room is only pinged. A hundred such seats would otherwise overflow their domain's queue after each gap.
const OCCUPANTS_MAX: usize = 250;

/// The views of a session together. They are part of its state, which must fit into a log entry.
const VIEWS_BYTES_MAX: usize = 48 * 1024;

/// A view keeps no longer presence. The join of a repair then has only the session's availability and capabilities.
const PRESENCE_BYTES_MAX: usize = 1024;

/// Enough for a marker of each member of a large group. A view keeps the first asides, so that later ones come again in order.
const ASIDES_MAX: usize = 128;

/// The estimated size of an occupant in the log, without its nick and address.
const OCCUPANT_BYTES: usize = 36;

/// The size of a digest or a time in the log.
const NUMBER_BYTES: usize = 8;

pub(super) const NO_AFFILIATION: &str = "none";

/// The affiliations that an occupant can have.
const AFFILIATIONS: [&str; 4] = [NO_AFFILIATION, "member", "admin", "owner"];

/// What a client knows of one remote room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RoomView {
    /// The room.
    pub room: BareJid,
    /// `None` if they were too many, or if the room does not answer the join of an occupant.
    pub occupants: Option<Arc<Vec<KnownOccupant>>>,
    /// The digest of the subject; `None` until the room has sent one.
    pub subject: Option<u64>,
    /// What the client has last told the room.
    pub own: OwnPresence,
    /// The digests of the ids of the reactions, markers and subjects that the client has got since the line at its cursor.
    pub asides: Vec<u64>,
    /// The shard clock at the session's last private message in this room, sent or received, in milliseconds.
    pub last_whisper: Option<u64>,
}

/// An occupant whose presence the client has got.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KnownOccupant {
    /// The nick.
    pub nick: Arc<str>,
    /// The affiliation, by its name.
    pub affiliation: Arc<str>,
    /// The real address, if the presence has shown it together with an affiliation.
    pub address: Option<BareJid>,
    /// The digest of what stays through a change of nick, if the room shows any such thing.
    pub identity: Option<u64>,
    /// The digest of what the presence shows.
    pub digest: u64,
    /// Whether a repair has joined, and the room has not listed this occupant yet.
    pub is_doubted: bool,
}

/// What a client has last told a room of itself.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct OwnPresence {
    /// Its presence, without the element of a join; `None` if that was too long.
    pub stanza: Option<Encoded>,
    /// The address with a new nick, while the room has neither confirmed nor refused it.
    pub asked: Option<Jid>,
}

/// A change of one view. A session without a view of the room ignores all but `Begin`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ViewChange {
    /// The client joins, and knows nothing yet.
    Begin(OwnPresence),
    /// The view goes.
    End,
    /// Replaces the own presence.
    Own(OwnPresence),
    /// Replaces the digest of the subject.
    Subject(u64),
    /// Adds or replaces an occupant.
    Put(KnownOccupant),
    /// Removes the occupant with this nick.
    Remove(Arc<str>),
    /// Doubts all occupants.
    Doubt,
    /// Removes the doubted occupants.
    RemoveDoubted,
    /// Forgets the occupants until the client's next join.
    Unlist,
    /// Adds the digest of an aside's id.
    Aside(u64),
    /// Removes all asides.
    ForgetAsides,
    /// Replaces the time of the last private message.
    Whisper(u64),
}

impl RoomView {
    pub(super) fn occupant(&self, nick: &str) -> Option<&KnownOccupant> {
        self.listed().iter().find(|occupant| *occupant.nick == *nick)
    }

    pub(super) fn listed(&self) -> &[KnownOccupant] {
        self.occupants.as_deref().map_or(&[], Vec::as_slice)
    }

    /// Whether the client has just this presence or subject already.
    pub(super) fn has(&self, from: &Jid, stanza: &Stanza) -> bool {
        match stanza {
            Stanza::Presence(presence) if presence.kind == PresenceKind::Available => {
                let known = from.resource().and_then(|nick| self.occupant(nick));
                known.is_some_and(|known| known.digest == presence_digest(presence))
            }
            _ => self.subject.is_some() && self.subject == subject_digest(stanza),
        }
    }

    /// Whether the client has this line already, although it follows the cursor.
    pub(super) fn has_aside(&self, line: &Stanza) -> bool {
        aside_id(&self.room, line).is_some_and(|id| self.asides.contains(&digest(id, "")))
    }

    /// The estimated size in the log.
    pub(crate) fn bytes(&self) -> usize {
        let occupants: usize = self.listed().iter().map(KnownOccupant::bytes).sum();
        FIELD_BYTES + self.room.as_str().len() + self.own.bytes() + occupants + self.asides.len() * NUMBER_BYTES
    }
}

impl KnownOccupant {
    fn of(nick: &str, presence: &Presence) -> KnownOccupant {
        let named = items(presence).find_map(|item| item.attribute("affiliation"));
        let affiliation = named.filter(|name| AFFILIATIONS.contains(name)).unwrap_or(NO_AFFILIATION);

        let address = items(presence).find_map(|item| item.attribute("jid")).filter(|_| affiliation != NO_AFFILIATION);
        let address = address.and_then(|address| Jid::parse_lenient(address).ok());

        KnownOccupant {
            nick: nick.into(),
            affiliation: affiliation.into(),
            address: address.map(|address| address.to_bare()),
            identity: identity_of(presence),
            digest: presence_digest(presence),
            is_doubted: false,
        }
    }

    fn bytes(&self) -> usize {
        OCCUPANT_BYTES + self.nick.len() + self.address.as_ref().map_or(0, |address| address.as_str().len())
    }
}

impl OwnPresence {
    fn bytes(&self) -> usize {
        self.stanza.as_ref().map_or(0, |stanza| stanza.rest.len()) + self.asked.as_ref().map_or(0, |asked| asked.as_str().len())
    }
}

impl ViewChange {
    pub(super) fn apply(&self, room: &BareJid, views: &mut Vec<RoomView>) {
        if matches!(self, ViewChange::Begin(_) | ViewChange::End) {
            views.retain(|view| !is_same_room(&view.room, room));
        }
        if let ViewChange::Begin(own) = self {
            views.push(RoomView {
                room: room.clone(),
                occupants: Some(Arc::default()),
                subject: None,
                own: own.clone(),
                asides: Vec::new(),
                last_whisper: None,
            });
        }

        let Some(view) = views.iter_mut().find(|view| is_same_room(&view.room, room)) else { return };
        let mut edit_list = |edit: &dyn Fn(&mut Vec<KnownOccupant>)| view.occupants.iter_mut().map(Arc::make_mut).for_each(edit);
        match self {
            ViewChange::Begin(_) | ViewChange::End => {}
            ViewChange::Put(new) => edit_list(&|list| {
                list.retain(|known| known.nick != new.nick);
                list.push(new.clone());
            }),
            ViewChange::Remove(nick) => edit_list(&|list| list.retain(|known| known.nick != *nick)),
            ViewChange::Doubt => edit_list(&|list| list.iter_mut().for_each(|known| known.is_doubted = true)),
            ViewChange::RemoveDoubted => edit_list(&|list| list.retain(|known| !known.is_doubted)),
            ViewChange::Unlist => view.occupants = None,
            ViewChange::Own(own) => view.own = own.clone(),
            ViewChange::Subject(subject) => view.subject = Some(*subject),
            ViewChange::Aside(id) => view.asides.push(*id),
            ViewChange::ForgetAsides => view.asides.clear(),
            ViewChange::Whisper(time) => view.last_whisper = Some(*time),
        }
    }

    /// The estimated size in the log.
    pub(super) fn bytes(&self) -> usize {
        match self {
            ViewChange::Begin(own) | ViewChange::Own(own) => own.bytes(),
            ViewChange::Put(occupant) => occupant.bytes(),
            ViewChange::Remove(nick) => nick.len(),
            ViewChange::Subject(_) | ViewChange::Aside(_) | ViewChange::Whisper(_) => FIELD_BYTES + NUMBER_BYTES,
            ViewChange::End | ViewChange::Doubt | ViewChange::RemoveDoubted | ViewChange::Unlist | ViewChange::ForgetAsides => {
                FIELD_BYTES
            }
        }
    }
}

impl SessionState {
    pub(super) fn view(&self, room: &Jid) -> Option<&RoomView> {
        self.views.iter().find(|view| is_same_room(&view.room, room))
    }

    fn has_room_for(&self, bytes: usize) -> bool {
        self.views.iter().map(RoomView::bytes).sum::<usize>() + bytes <= VIEWS_BYTES_MAX
    }
}

impl Decision {
    pub(super) fn view(&self, session: &Session, room: &Jid) -> Option<&RoomView> {
        self.state.get(session)?.state.as_deref()?.view(room)
    }

    pub(super) fn change_view(&mut self, session: &Session, room: &Jid, change: ViewChange) {
        self.change_seat(session, SeatChange::View(room.to_bare(), change));
    }
}

/// Follows a session's directed presence.
pub(crate) fn note_sent(decision: &mut Decision, session: &Session, to: &Jid, sent: &Presence) {
    let Some(state) = decision.state.get(session).and_then(|bound| bound.state.clone()) else { return };
    let view = state.view(to);
    let is_join = sent.payloads.iter().any(|payload| payload.is("x", ns::MUC));

    let change = match sent.kind {
        PresenceKind::Unavailable if view.is_some() => ViewChange::End,
        PresenceKind::Available if to.resource().is_none() => return,
        PresenceKind::Available if is_join && decision.has(Feature::RoomViews) && decision.at.directory.is_remote(to) => {
            let own = own_presence(&state, session, sent, None);
            if !state.has_room_for(FIELD_BYTES + to.as_str().len() + own.bytes()) {
                return;
            }
            ViewChange::Begin(own)
        }
        PresenceKind::Available if view.is_some() => {
            let asked = state.seat(to).filter(|seat| !seat.occupant.is_same(to)).map(|_| to.clone());
            ViewChange::Own(own_presence(&state, session, sent, asked))
        }
        _ => return,
    };
    decision.change_view(session, to, change);
}

fn own_presence(state: &SessionState, session: &Session, sent: &Presence, asked: Option<Jid>) -> OwnPresence {
    // A join has the password, which the seat keeps.
    let payloads = sent.payloads.iter().filter(|payload| !payload.is("x", ns::MUC)).cloned().collect();
    let stanza = Stanza::Presence(Presence { head: Default::default(), kind: sent.kind, payloads }).relayed(&session.jid);

    let fits = |stanza: &Encoded| stanza.rest.len() <= PRESENCE_BYTES_MAX && state.has_room_for(stanza.rest.len());
    let asked = asked.filter(|asked| state.has_room_for(asked.as_str().len()));
    OwnPresence { stanza: Some(stanza).filter(fits), asked }
}

/// Follows a stanza of a room that the client gets, or has already.
pub(super) fn note_shown(decision: &mut Decision, session: &Session, from: &Jid, stanza: &Stanza) {
    let Some(state) = decision.state.get(session).and_then(|bound| bound.state.clone()) else { return };
    let Some(view) = state.view(from) else { return };

    if let Some(change) = change_of_asides(&state, view, stanza) {
        decision.change_view(session, from, change);
    }
    if let Some(subject) = subject_digest(stanza).filter(|subject| view.subject != Some(*subject)) {
        return decision.change_view(session, from, ViewChange::Subject(subject));
    }

    let Stanza::Presence(presence) = stanza else { return };
    if presence.kind == PresenceKind::Error && state.occupant_in(from).is_none() {
        return decision.change_view(session, from, ViewChange::End);
    }

    // With status 210, the room has given another nick than the client asked for.
    let is_answer = presence.kind == PresenceKind::Error || has_status(stanza, "110");
    let answers = |asked: &Jid| is_answer && (asked.is_same(from) || has_status(stanza, "210"));
    if view.own.asked.as_ref().is_some_and(answers) {
        decision.change_view(session, from, ViewChange::Own(OwnPresence { asked: None, ..view.own.clone() }));
    }

    if let Some(change) = from.resource().and_then(|nick| change_of_list(&state, view, nick, presence)) {
        decision.change_view(session, from, change);
    }
}

fn change_of_asides(state: &SessionState, view: &RoomView, stanza: &Stanza) -> Option<ViewChange> {
    let id = stanza_id(&view.room, stanza).filter(|_| is_line(stanza))?;
    if is_surely_archived(stanza) {
        return (!view.asides.is_empty()).then_some(ViewChange::ForgetAsides);
    }

    let is_new = aside_id(&view.room, stanza).is_some() && !view.has_aside(stanza);
    let fits = view.asides.len() < ASIDES_MAX && state.has_room_for(NUMBER_BYTES);
    (is_new && fits).then(|| ViewChange::Aside(digest(id, "")))
}

fn change_of_list(state: &SessionState, view: &RoomView, nick: &str, presence: &Presence) -> Option<ViewChange> {
    let count = view.occupants.as_ref()?.len();
    let known = view.occupant(nick);

    match presence.kind {
        PresenceKind::Unavailable => known.map(|known| ViewChange::Remove(known.nick.clone())),
        PresenceKind::Available => {
            let new = KnownOccupant::of(nick, presence);
            let growth = new.bytes().saturating_sub(known.map_or(0, KnownOccupant::bytes));
            let fits = (known.is_some() || count < OCCUPANTS_MAX) && (growth == 0 || state.has_room_for(growth));
            if fits { (known != Some(&new)).then_some(ViewChange::Put(new)) } else { Some(ViewChange::Unlist) }
        }
        _ => None,
    }
}

/// Leaves out what differs between a live presence and the same one in the answer to a join.
fn presence_digest(presence: &Presence) -> u64 {
    let is_lasting = |payload: &&Element| !payload.is("x", ns::MUC_USER) && !payload.is("delay", ns::DELAY);
    let lasting = Vec::from_iter(presence.payloads.iter().filter(is_lasting).cloned());

    let ranks =
        items(presence).flat_map(|item| ["affiliation", "role", "jid"].map(|name| item.attribute(name).unwrap_or_default()));
    digest(Fragment::of(&lasting).as_str(), &Vec::from_iter(ranks).join(" "))
}

/// By the real full JID, or else by the occupant id (XEP-0421).
pub(super) fn identity_of(presence: &Presence) -> Option<u64> {
    let jid = items(presence).find_map(|item| item.attribute("jid"));
    let name = jid.or_else(|| occupant_id(presence)?.attribute("id"))?;
    Some(digest(name, ""))
}

pub(super) fn occupant_id(presence: &Presence) -> Option<&Element> {
    presence.payloads.iter().find(|payload| payload.is("occupant-id", ns::OCCUPANT_ID))
}

pub(super) fn items(presence: &Presence) -> impl Iterator<Item = &Element> {
    let marks = presence.payloads.iter().filter(|payload| payload.is("x", ns::MUC_USER));
    marks.flat_map(Element::children).filter(|child| child.is("item", ns::MUC_USER))
}

/// `None` unless the stanza sets the subject.
pub(super) fn subject_digest(stanza: &Stanza) -> Option<u64> {
    let Stanza::Message(message) = stanza else { return None };
    let subject = message.payloads.iter().find(|payload| payload.is("subject", ns::CLIENT))?;
    (is_line(stanza) && message.is_subject()).then(|| digest(&subject.text(), ""))
}
