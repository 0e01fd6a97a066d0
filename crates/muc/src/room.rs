//! The room's entry points, `decide` and `apply`. Both dispatch to the modules of `features`.

use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_xmpp::{
    Attachment, BareJid, Element, Encoded, Iq, Jid, Message as MessageStanza, Nick, Presence, PresenceKind, Session, Stanza,
    StanzaName, StanzaWriter, ns, unescaped,
};
use rpds::RedBlackTreeMapSync;

use crate::affiliation::Affiliate;
use crate::affiliation::Affiliation;
use crate::archive::{Lookup, Query};
use crate::change::{Change, Entry};
use crate::consent::Consultation;
use crate::effect::GroupchatMessage;
use crate::effect::{Effect, What};
use crate::features::iq_relay::RelayedIq;
use crate::features::room_tombstone::RoomTombstone;
use crate::features::{
    admin, announcement, archive, audit, avatar, by_service, commands, configure, create, decline, destroy, detached_sessions,
    disco, guard, guests, hats, history, import, invite_token, inviters, iq_relay, join, join_requests, leave, listed,
    membership_dates, message, nickname, non_groupchat, presence, private_message, probe, register, remote_duplicates,
    retraction, site_only, subject, timed, trimming, versions,
};
use crate::letter::Letter;
use crate::occupant::{Detached, Occupant, Seat};
use crate::refusal::Refusal;
use crate::request::{Context, RequestBody, RoomIq, RoomMessage, RoomRequest};
use crate::service_request;
pub(crate) use crate::state::RoomState;
use crate::{LazyQueue, Moderated};

/// A room, or an address where no room exists. Cloning is cheap: clones share their data until one of them changes it.
#[derive(Clone, Debug)]
pub struct Room {
    jid: BareJid,
    pub(crate) existing: Option<Box<RoomState>>,
    /// The tombstone of a room that was destroyed at this address. Always `None` while a room exists.
    pub(crate) tombstone: Option<Arc<RoomTombstone>>,
    pub(crate) generations: Generations,
}

/// Maps a bare JID to its current generation, which distinguishes accounts of the same name. A JID enters the map when its
/// account is first deleted. All other JIDs have generation 0.
pub type Generations = RedBlackTreeMapSync<BareJid, u64>;

/// What the caller must do for a request that the room has accepted.
#[derive(Clone, PartialEq, Debug)]
pub enum Outcome {
    /// Log this change. Its effects are sent when it is committed.
    Log(Change),
    /// Log each change as an entry without an origin, so that the room decides a retry again. Reply when all are committed.
    LogEach {
        /// The changes, in order.
        changes: Vec<Change>,
        /// The stanza for the requesting session.
        reply: Encoded,
    },
    /// Send these stanzas without logging anything. They must follow the effects of all changes that were proposed earlier.
    Send(Vec<Effect>),
    /// Send a voice request to the moderators, unless its sender has exceeded the rate limit.
    AskModerators {
        /// The occupant id of the occupant who requests voice.
        by: Arc<str>,
        /// The stanzas that pass the voice request to the moderators. They change nothing in the room.
        effects: Vec<Effect>,
    },
    /// Send letters to accounts. If `first` holds a change, log that change and wait for its commit before sending.
    Letters {
        /// A change to commit before the letters are sent. For example, an invitation may make the invitee a member of the room.
        first: Option<Change>,
        /// The letters to send.
        letters: Vec<Letter>,
    },
    /// Pass an IQ from one session to another. Nothing is logged.
    Ask(Box<RelayedIq>),
    /// Relay the reply to an IQ between occupants back to the session that sent the request.
    Answered {
        /// The session that received the IQ request and now replies.
        asked: Session,
        /// The IQ's `id` as the answering session received it: the original id, with a prefix that the room added.
        id: String,
        /// The session that sent the IQ request.
        asker: Session,
        /// The reply, encoded for `asker`.
        answer: Encoded,
    },
    /// Run this archive query with [`crate::archive::answer`], and send the resulting stanzas to the requesting session.
    Archive(Box<Query>),
    /// The request retracts a message. Find that message's corrections with [`crate::archive::look_up`], put them into the
    /// request's `revisions`, and call `decide` again. The session's later requests must wait until then.
    LookUp(Box<Lookup>),
    /// Ask the backend, put its verdict into the request's `guard`, and call `decide` again. The session's later requests must wait
    /// until then.
    Consult(Box<Consultation>),
    /// Do nothing.
    Nothing,
}

impl Room {
    /// The state of an address at which no room exists.
    pub fn absent(jid: BareJid) -> Room {
        Room { jid, existing: None, tombstone: None, generations: Generations::default() }
    }

    /// The history and the moderation log, to replace them with equal ones that take less memory.
    pub fn queues_mut(&mut self) -> Option<(&mut LazyQueue<GroupchatMessage>, &mut LazyQueue<Moderated>)> {
        let existing = self.existing.as_deref_mut()?;
        Some((&mut existing.history, &mut existing.moderated))
    }

    /// Updates the account generations, from which the room derives occupant ids. The caller keeps one map for all rooms, and
    /// passes it in before `decide` and `apply`.
    pub fn learn(&mut self, generations: &Generations) {
        if !self.generations.ptr_eq(generations) {
            self.generations = generations.clone();
        }
        let derived = self.existing.as_deref_mut().map(|existing| &mut existing.derived);
        if let Some(derived) = derived.filter(|derived| !derived.generations.ptr_eq(generations)) {
            derived.generations = generations.clone();
        }
    }

    /// Whether [`Room::learn`] would change nothing.
    pub fn has_learned(&self, generations: &Generations) -> bool {
        self.generations.ptr_eq(generations)
            && self.existing.iter().all(|existing| existing.derived.generations.ptr_eq(generations))
    }

    /// Returns the room with updated account generations. This is the by-value form of [`Room::learn`].
    #[must_use]
    pub fn knowing(mut self, generations: &Generations) -> Room {
        self.learn(generations);
        self
    }

    /// The room's address.
    pub fn jid(&self) -> &BareJid {
        &self.jid
    }

    /// Whether there is no room at this address.
    pub fn is_absent(&self) -> bool {
        self.existing.is_none()
    }

    /// Checks a request against all rules except the rate limits, which the home enforces itself. The home calls this once per
    /// request. All earlier changes must already be applied to the room.
    pub fn decide(&self, request: &RoomRequest, context: &Context) -> Result<Outcome, Refusal> {
        if request.guard.applies() { guard::decide(self, request, context) } else { self.decide_by_own_rules(request, context) }
    }

    pub(crate) fn decide_by_own_rules(&self, request: &RoomRequest, context: &Context) -> Result<Outcome, Refusal> {
        let restricted = listed::restricted(self, request, &context.service)?;
        let request = restricted.as_ref().unwrap_or(request);

        if self.is_superseded(request) {
            return Ok(self.relay_late_bounce(request, context).unwrap_or(Outcome::Nothing));
        }
        let of_the_service = self.is_asked_by_its_service(request).then(|| context.of_the_service(request));
        let context = of_the_service.as_ref().unwrap_or(context);
        self.check_not_gone(request, context)?;
        guests::check(self, request, &context.service)?;
        site_only::check(self, request, &context.service)?;
        match &request.what {
            RequestBody::Gone { presence } => Ok(leave::gone(self, request, presence, None)),
            RequestBody::Stanza(stanza) => match &**stanza {
                Stanza::Presence(presence) => self.decide_presence(presence, request, context),
                Stanza::Message(message) => match remote_duplicates::line(self, message, request, context) {
                    Some(line) if remote_duplicates::is_known(self, &line, context.now) => Ok(Outcome::Nothing),
                    line => self.decide_message(message, request, context).map(|outcome| remote_duplicates::with(outcome, line)),
                },
                Stanza::Iq(iq) => self.decide_iq(iq, request, context),
            },
        }
    }

    /// A superseded session may only bounce the private messages that it got before its successor joined.
    fn relay_late_bounce(&self, request: &RoomRequest, context: &Context) -> Option<Outcome> {
        let RequestBody::Stanza(stanza) = &request.what else { return None };
        let Stanza::Message(error) = &**stanza else { return None };
        let to = addressed_nick(error.head.to.as_ref()).ok()??;

        let is_bounce = error.kind == conclave_xmpp::MessageKind::Error && !message::is_answered_by(self, &to, error);
        is_bounce.then(|| private_message::relay_error(self, error, &to, request, context))
    }

    fn decide_presence(&self, presence: &Presence, request: &RoomRequest, context: &Context) -> Result<Outcome, Refusal> {
        match presence.kind {
            PresenceKind::Available if self.nick_of(&request.session).is_none() => {
                if join::is_asked_for(presence) {
                    return join::decide(self, presence, request, context);
                }
                Err(Refusal::no_room("§7.2.1: to join, send a presence with the muc element"))
            }
            PresenceKind::Available => presence::decide(self, presence, request, context),
            PresenceKind::Unavailable => Ok(leave::gone(self, request, &presence.payloads, presence.head.lang.as_ref())),
            PresenceKind::Error => Ok(leave::bounced(self, &presence.payloads, request)),
            PresenceKind::Probe => {
                self.check_visible_to(&request.session, context)?;
                probe::decide(self, presence, request)
            }
            // A room has no roster (§4), so it ignores subscription requests.
            _ => Ok(Outcome::Nothing),
        }
    }

    fn decide_message(&self, message: &MessageStanza, request: &RoomRequest, context: &Context) -> Result<Outcome, Refusal> {
        use conclave_xmpp::MessageKind::{Error, Groupchat};
        let nick = addressed_nick(message.head.to.as_ref())?;
        self.check_visible_to(&request.session, context)?;
        let sent = &RoomMessage { room: self, stanza: message, request, context };
        match (message.kind, nick) {
            (Error, None) if self.nick_of(&request.session).is_none() => Ok(decline::undelivered(sent)),
            (Error, None) => Ok(leave::bounced(self, &message.payloads, request)),
            (Error, Some(nick)) => match leave::bounced_message(self, message, &nick, request) {
                Outcome::Nothing => Ok(private_message::relay_error(self, message, &nick, request, context)),
                leaves => Ok(leaves),
            },
            (Groupchat, None) => message::decide(sent),
            (Groupchat, Some(_)) => Err(Refusal::bad_request("§7.5: a private message must not be of type groupchat")),
            (_, Some(nick)) => private_message::decide(sent, &nick),
            (_, None) => non_groupchat::decide(sent),
        }
    }

    fn decide_iq(&self, iq: &Iq, request: &RoomRequest, context: &Context) -> Result<Outcome, Refusal> {
        if let Some(nick) = addressed_nick(iq.head.to.as_ref())? {
            return iq_relay::decide(self, iq, &nick, request, context);
        }
        let Some(payload) = iq.payload().filter(|_| iq.is_request()) else { return Ok(Outcome::Nothing) };
        if payload.namespace() == service_request::NS && self.is_asked_by_its_service(request) {
            return by_service::decide(self, iq, payload, request, context);
        }
        let existing = self.visible_to(&request.session, context)?;
        let iq = &RoomIq { room: self, existing, stanza: iq, payload, request, context };
        match (payload.name(), payload.namespace()) {
            ("query", ns::MUC_ADMIN) => admin::decide(iq),
            ("query", ns::MUC_OWNER) => configure::decide(iq),
            ("query", ns::REGISTER) => register::decide(iq),
            ("query", ns::DISCO_INFO) => disco::info(iq),
            (_, ns::INVITE_TOKENS) => invite_token::decide(iq),
            ("moderate", ns::MODERATE) | ("apply-to", ns::FASTEN) => retraction::decide(iq),
            (_, ns::MAM) | ("unread", ns::UNREAD) => archive::decide(iq),
            ("query", ns::DISCO_ITEMS) => disco::items(iq),
            ("vCard", ns::VCARD) => avatar::decide(iq),
            ("command", ns::COMMANDS) => commands::decide(iq),
            ("ping", ns::PING) => Ok(iq.result(None)),
            ("moderations", ns::MODERATION) => audit::decide(iq),
            ("requests", ns::MODERATION) => join_requests::answering::list(iq),
            _ => Err(Refusal::service_unavailable("the room does not support this request")),
        }
    }

    /// Applies a change. This is deterministic and checks no rules. Send the effects in the order in which they are returned.
    pub fn apply(&mut self, entry: &Entry) -> Vec<Effect> {
        // Keep the old state, because versioning and requests to join need it to see how presences and affiliations have changed.
        // Skip the copy for messages: they are frequent, and change neither list.
        let is_talk = matches!(entry.change, Change::Message(_) | Change::Private(_) | Change::Import(_));
        let before = self.existing.as_ref().filter(|existing| !is_talk && existing.versions.is_some()).cloned();
        let affiliates = entry.dates_members.then(|| self.existing.as_ref().map(|existing| existing.affiliates.clone()));
        let before_requests = self.existing.as_ref().filter(|existing| !is_talk && !existing.join_requests.is_empty()).cloned();
        if let Some(existing) = self.existing.as_deref_mut() {
            existing.derived.index.changed = Default::default();
            existing.occupants.forget_changes();
        }

        let mut effects = self.apply_change(entry);
        let kept = self.archive_to_inherit(entry.time);
        if let Some(existing) = self.existing.as_deref_mut() {
            self.tombstone = None;
            if let Some(kept) = kept.filter(|_| existing.archive.is_none()) {
                existing.inherit(kept);
            }
            if let Some(affiliates) = affiliates {
                membership_dates::note(existing, &affiliates.unwrap_or_default(), entry.time);
            }
            if !is_talk {
                create::list_if_open(existing, entry.time);
                effects = versions::add(&self.jid, before.as_deref(), existing, entry, effects);
            }
            if let Some(before) = before_requests {
                effects.extend(join_requests::follow(&self.jid, &before, existing, &entry.change));
            }
            existing.note_archive(entry);
            inviters::expire(existing, entry.time);
            remote_duplicates::note(existing, entry);
            if entry.notes_use && !matches!(entry.change, Change::TrimHistory(_) | Change::Trim(_) | Change::Request(_)) {
                existing.note_use(entry.time);
            }
        }
        effects
    }

    fn apply_change(&mut self, entry: &Entry) -> Vec<Effect> {
        let mut effects = match &entry.change {
            Change::Join(join) => join::apply(self, join, entry),
            Change::Admit(admission) => invite_token::apply_admission(self, admission, entry),
            Change::Token(change) => return invite_token::apply(self, change, entry),
            Change::Invite(change) => inviters::apply(self, change, entry),
            Change::Leave(leave) => leave::apply(self, leave, entry),
            Change::Presence(seat) => presence::apply(self, seat, entry),
            Change::Rename(rename) => nickname::apply(self, rename, entry),
            Change::Message(said) => message::apply(self, said, entry),
            Change::Retract(retraction) => retraction::apply(self, retraction, entry),
            Change::TrimHistory(before) => history::apply_trim(self, *before),
            Change::Trim(trimming) => trimming::apply(self, trimming),
            Change::Import(message) => import::apply(self, message, entry),
            Change::ImportSubject(subject) => import::apply_subject(self, subject, entry),
            Change::ImportDates(dates) => membership_dates::apply_import(self, dates),
            Change::Announce(announcement) => return announcement::apply(self, announcement, entry),
            Change::Subject { said, text } => subject::apply(self, said, text, entry),
            Change::Private(private) => private_message::apply(self, private, entry),
            Change::Moderate(moderation) => audit::apply(self, moderation, entry),
            Change::Reaffirm(_) => Vec::new(),
            Change::Unmute(unmute) => timed::apply(self, unmute),
            &Change::Register { ref jid, ref nick, affiliation, is_of_domain, wants_copies } => {
                let registered =
                    Affiliate { nick: Some(nick.clone()), is_of_domain, wants_copies, ..Affiliate::plain(affiliation) };
                register::apply(self, jid, registered)
            }
            Change::Unregister { jid } => register::apply_removal(self, jid),
            Change::Request(change) => join_requests::apply(self, change, entry),
            Change::Create(whole) => create::apply_whole(self, whole, entry),
            Change::Configure(configuration) => return configure::apply(self, configuration, entry),
            Change::Destroy(destruction) => destroy::apply(self, destruction),
            Change::VCard(vcard) => return avatar::apply(self, vcard, entry),
            Change::Hat(change) => return hats::apply(self, change, entry),
            Change::Detach { attachment } => detached_sessions::detach(self, *attachment, entry),
            Change::Reattach { session, attachment } => detached_sessions::reattach(self, session, *attachment),
            Change::Expire { session, since } => detached_sessions::expire(self, session, *since),
            Change::Lost { attachment } => detached_sessions::lose(self, *attachment),
        };
        effects.extend(self.result(entry));
        self.end_if_empty();
        effects
    }

    /// The number of occupants. Several sessions under one nick count once.
    pub fn occupant_count(&self) -> usize {
        self.existing.as_deref().map_or(0, |existing| existing.occupants.size())
    }

    /// The number of sessions in the room.
    pub fn seat_count(&self) -> usize {
        self.existing.as_deref().map_or(0, |existing| existing.derived.sessions.size())
    }

    /// All occupants, also the hidden ones.
    pub fn occupants(&self) -> impl Iterator<Item = &Arc<Occupant>> {
        self.existing.as_deref().into_iter().flat_map(|existing| existing.occupants.values())
    }

    /// All sessions in the room, each with its nick.
    pub fn seats(&self) -> impl Iterator<Item = (&Nick, &Seat)> {
        self.occupants().flat_map(|occupant| occupant.seats.iter().map(|seat| (&occupant.nick, seat)))
    }

    /// The seat of a session, if it is in the room.
    pub fn seat(&self, session: &Session) -> Option<&Seat> {
        self.occupant_of(session)?.1.seat(&session.jid)
    }

    /// The sessions in the room that have lost their connection and may come back.
    pub fn detached(&self) -> impl Iterator<Item = Detached> {
        self.seats().filter_map(|(_, seat)| {
            let (session, attachment) = (seat.session.clone(), seat.attachment);
            Some(Detached { session, attachment, since: seat.detached? })
        })
    }

    /// The node incarnations that hold, or held, the connections of the sessions in the room.
    pub fn attachments(&self) -> BTreeSet<Attachment> {
        self.seats().map(|(_, seat)| seat.attachment).collect()
    }

    pub(crate) fn name_of(&self, existing: &RoomState) -> String {
        if existing.config.name.is_empty() {
            unescaped(self.jid.local().unwrap_or_default())
        } else {
            existing.config.name.clone()
        }
    }

    /// The IQ result for the request that caused this entry; `None` if the request was not an IQ.
    pub(crate) fn result(&self, entry: &Entry) -> Option<Effect> {
        let origin = entry.origin.as_ref()?;
        let id = origin.iq.clone()?;
        Some(Effect::to_session(&origin.session, What::Result { room: self.jid.clone(), id }))
    }

    /// The IQ result with `payload` for the request that caused `entry`; `None` if the request was not an IQ.
    pub(crate) fn result_with(&self, entry: &Entry, payload: &Element) -> Option<Effect> {
        let origin = entry.origin.as_ref()?;
        let head = StanzaWriter::new(StanzaName::Iq).attribute("from", self.jid.as_str()).attribute("id", origin.iq.as_deref()?);
        Some(Effect::answer(&origin.session, head.attribute("type", "result").element(payload).finish()))
    }

    /// §10.1: a temporary room ends when its last occupant has left.
    pub(crate) fn end_if_empty(&mut self) {
        if self.existing.as_deref().is_some_and(|existing| !existing.config.persistent && existing.occupants.is_empty()) {
            self.existing = None;
        }
    }

    /// The room's state, if `session` is allowed to know that the room exists. A locked room is hidden from everyone but its
    /// owners (§10.1.1).
    pub(crate) fn visible_to(&self, session: &Session, context: &Context) -> Result<&RoomState, Refusal> {
        let existing = self.existing.as_deref().ok_or_else(|| Refusal::no_room("§6.4: there is no such room"))?;
        if existing.is_locked(context) && existing.authority(&session.jid.to_bare(), &context.service) != Affiliation::Owner {
            return Err(Refusal::no_room("§10.1.1: there is no such room"));
        }
        Ok(existing)
    }

    /// Fails if the room does not exist, or is locked and therefore hidden from `session`. A room is never hidden from occupants.
    pub(crate) fn check_visible_to(&self, session: &Session, context: &Context) -> Result<(), Refusal> {
        match self.occupant_of(session) {
            Some(_) => Ok(()),
            None => self.visible_to(session, context).map(|_| ()),
        }
    }

    /// The nick of this session, if it is in the room.
    pub(crate) fn nick_of(&self, session: &Session) -> Option<&Nick> {
        self.occupant_of(session).map(|(_, occupant)| &occupant.nick)
    }

    /// Whether the request is stale, because a newer session with the same full JID has a seat in the room.
    ///
    /// A higher session id normally means a newer session. But each node derives ids from its own clock, so ids from different
    /// nodes can be out of order. Therefore a detached seat counts only if it has the same attachment as the request.
    fn is_superseded(&self, request: &RoomRequest) -> bool {
        let session = &request.session;
        let existing = self.existing.as_deref();
        let seat = |existing: &RoomState| existing.occupant_at(&session.jid)?.seat(&session.jid).cloned();
        existing.and_then(seat).is_some_and(|seat| {
            let is_held = seat.detached.is_none() || seat.attachment == request.attachment;
            is_held && seat.session.id > session.id
        })
    }

    /// The room's state and the occupant that `session` belongs to; `None` if the session is not in the room.
    pub(crate) fn occupant_of(&self, session: &Session) -> Option<(&RoomState, &Arc<Occupant>)> {
        let existing = self.existing.as_deref()?;
        let occupant = existing.occupant_at(&session.jid)?;
        // Compare the ids, because the seat may still belong to an earlier session with the same full JID.
        (occupant.seat(&session.jid)?.session.id == session.id).then_some((existing, occupant))
    }

    /// The room's state and the occupant that `session` belongs to. Returns a refusal if the session is not in the room.
    pub(crate) fn must_be_occupant(&self, session: &Session) -> Result<(&RoomState, &Arc<Occupant>), Refusal> {
        match &self.existing {
            None => Err(Refusal::no_room("§6.4: there is no such room")),
            Some(_) => self.occupant_of(session).ok_or_else(Refusal::not_an_occupant),
        }
    }
}

/// The nick that a stanza is addressed to; `None` if it is addressed to the room itself.
pub(crate) fn addressed_nick(to: Option<&Jid>) -> Result<Option<Nick>, Refusal> {
    to.and_then(Nick::of).transpose().map_err(nickname::refusal)
}

/// The outcome that sends one stanza back to the requesting session.
pub(crate) fn answer(request: &RoomRequest, stanza: conclave_xmpp::Encoded) -> Outcome {
    Outcome::Send(vec![Effect::answer(&request.session, stanza)])
}
