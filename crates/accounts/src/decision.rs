//! A decision under construction. The rules add steps, and each step changes the decision's own copy of the state at once. So a
//! rule sees what the rules before it did, and a refusal undoes everything by dropping the decision.

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_xmpp::access::{Grant, Sanctions, outdated_login};
use conclave_xmpp::{
    BareJid, Element, Encoded, Feature, Jid, Session, StanzaError, StanzaName, StanzaWriter, Timestamp, keyed_hash,
};

use crate::features::remote_rooms::SeatCounts;
use crate::features::reports::Reports;
use crate::outbox::NODE_SHIFT;
use crate::planted::{self, Bug};
use crate::{
    AccountData, AccountStep, BoundSession, BoundSessions, Content, DataChange, Delivery, Envelope, Serial, SessionState,
};

/// The maximum number of receivers of one step. With the longest JIDs, the step still fits into a log entry.
const RECEIVERS_MAX: usize = 100;
/// When this many bytes wait for one shard, users cannot send it further messages, IQs or subscriptions.
const OUTBOX_BYTES_MAX: usize = 4 * 1024 * 1024;
/// When this many bytes wait for one shard, available presences, events and probes for it are dropped. They are never refused,
/// because one shard without a home must not stop all logins.
const OUTBOX_BYTES_HARD_MAX: usize = 2 * OUTBOX_BYTES_MAX;

/// What a home knows of the accounts of all shards. It comes from meta, and may lag.
pub trait AccountDirectory: Send + Sync {
    /// Whether another server or a component serves this address.
    fn is_remote(&self, jid: &Jid) -> bool;
    /// The shard of an account, or [`crate::remote::LANE`] if it is remote.
    fn shard_of(&self, account: &BareJid) -> u16;
    /// The generation of an account, also of one in the trash; `None` if it does not exist.
    fn generation_of(&self, account: &BareJid) -> Option<u64>;
    /// Whether the account is deleted, and waits in the trash.
    fn is_in_trash(&self, account: &BareJid) -> bool;
    /// Whether the account is deleted, and waits in the trash or some shard has yet to remove its traces.
    fn is_being_deleted(&self, account: &BareJid) -> bool;
    /// The service's sanctions.
    fn sanctions(&self) -> &Sanctions;
    /// The key that makes ids unpredictable.
    fn secret(&self) -> [u8; 32];
}

/// The inputs of a decision that come from outside the shard's state.
#[derive(Clone)]
pub struct Circumstances {
    /// The time of the decision's entry.
    pub now: Timestamp,
    /// The shard clock at the entry, in milliseconds. A wrong calendar ends nothing that ages by it.
    pub clock: u64,
    /// The first serial that the decision may use.
    pub serial: Serial,
    /// The probable log index of the entry. No step may contain it.
    pub index: u64,
    /// The id of the home's node.
    pub node: u32,
    /// Whether the disk of a replica is full.
    pub disk_full: bool,
    /// The cluster's feature level.
    pub feature_level: u32,
    /// The accounts of the service.
    pub directory: Arc<dyn AccountDirectory>,
}

/// The steps that a home is about to log, and the state after them.
#[derive(Clone)]
pub struct Decision {
    /// The shard's accounts with all steps applied.
    pub state: BoundSessions,
    /// The steps so far.
    pub steps: Vec<AccountStep>,
    /// How many messages of strangers were dropped, because they could neither be delivered nor stored.
    pub dropped: u64,
    /// The reports of spam that came with a block. The home applies its limits, and posts them.
    pub reports: Reports,
    /// What the steps do to seats in remote rooms.
    pub seat_counts: SeatCounts,
    /// The version of the login of the session that asks, if one does. Its slots and registrations store it.
    pub login_version: u64,
    pub(crate) at: Circumstances,
}

/// The error for a request that would add data to a full disk.
pub fn disk_full() -> StanzaError {
    StanzaError::wait("the server's disk is full; try again when its operator has freed space")
}

impl Decision {
    /// Begins a decision on `state`, which includes all entries in flight.
    pub fn new(state: BoundSessions, at: Circumstances) -> Decision {
        Decision {
            state,
            steps: Vec::new(),
            dropped: 0,
            login_version: 0,
            reports: Reports::default(),
            seat_counts: SeatCounts::default(),
            at,
        }
    }

    /// Adds a step, and applies it to the decision's state.
    pub fn push(&mut self, step: AccountStep) {
        self.state.apply_step(&step, self.at.index);
        self.steps.push(step);
    }

    /// Whether the cluster has `feature`, so that the steps may use it.
    pub fn has(&self, feature: Feature) -> bool {
        feature.exists_at(self.at.feature_level)
    }

    /// The sum of [`AccountStep::weight`].
    pub fn weight(&self) -> usize {
        self.steps.iter().map(AccountStep::weight).sum()
    }

    /// Runs `rule`, and takes its steps back if it fails.
    pub(crate) fn attempt(&mut self, rule: impl FnOnce(&mut Decision) -> Result<(), StanzaError>) -> Result<(), StanzaError> {
        let (state, steps) = (self.state.clone(), self.steps.len());
        rule(self).inspect_err(|_| {
            self.state = state;
            self.steps.truncate(steps);
        })
    }

    pub(crate) fn data(&self, account: &BareJid) -> AccountData {
        self.state.data(account)
    }

    pub(crate) fn change(&mut self, account: &BareJid, change: DataChange) {
        self.push(AccountStep::Data(account.clone(), change));
    }

    /// Changes the state of a session. Does nothing if the session has ended, or stays the same.
    pub(crate) fn change_session(&mut self, session: &Session, change: impl FnOnce(&mut SessionState)) {
        let Some(BoundSession { priority, state: Some(before), .. }) = self.state.get(session) else { return };
        let mut state = SessionState::clone(before);
        change(&mut state);
        if state != **before {
            self.push(AccountStep::State(session.clone(), *priority, Arc::new(state)));
        }
    }

    pub(crate) fn sessions(&self, account: &BareJid, which: impl Fn(&BoundSession) -> bool) -> Vec<Session> {
        self.state.of(account).filter(|bound| which(bound)).map(|bound| bound.session.clone()).collect()
    }

    pub(crate) fn send(&mut self, to: &[Session], delivery: Delivery, stanza: &Encoded) {
        for to in to.chunks(RECEIVERS_MAX) {
            self.push(AccountStep::Send(to.to_vec(), delivery.clone(), stanza.clone()));
        }
    }

    /// Pushes a change of a list to the account's sessions that have fetched the list. The IQ has no `from`, which no user can
    /// forge (RFC 6121 §2.1.6).
    pub(crate) fn send_push(&mut self, account: &BareJid, has_list: fn(&SessionState) -> bool, payload: &Element) {
        if planted::is(Bug::PushSkipped) && self.random().is_multiple_of(4) {
            return;
        }
        let id = format!("push-{:016x}", self.random());
        let push = StanzaWriter::new(StanzaName::Iq).attribute("id", &id).attribute("type", "set").element(payload).finish();
        self.send(&self.sessions(account, |bound| bound.is(has_list)), Delivery::Session, &push);
    }

    /// Puts `content` into the outbox, in as few envelopes as possible.
    pub(crate) fn post(&mut self, from: &Jid, to: impl IntoIterator<Item = Jid>, content: &Content) {
        let mut shards = BTreeMap::<u16, Vec<Jid>>::new();
        to.into_iter().for_each(|to| shards.entry(self.at.directory.shard_of(&to.to_bare())).or_default().push(to));
        let may_drop = !matches!(content, Content::Stanza(_) | Content::Unavailable(_));
        for (shard, to) in shards.iter().flat_map(|(shard, all)| all.chunks(RECEIVERS_MAX).map(|to| (*shard, to.to_vec()))) {
            if !may_drop || self.state.outbox.with(shard).bytes < OUTBOX_BYTES_HARD_MAX {
                self.post_to_shard(from, shard, to, content);
            }
        }
    }

    /// Puts a stanza into the outbox, unless it is there already. A home may have crashed before it logged that it has posted it.
    pub fn post_once(&mut self, from: &BareJid, to: &BareJid, stanza: Encoded) {
        let content = Content::Stanza(stanza);
        let shard = self.at.directory.shard_of(to);

        if !self.state.outbox.after(shard, 0).any(|envelope| envelope.content == content) {
            self.post_to_shard(from, shard, vec![to.clone().into()], &content);
        }
    }

    /// Puts one envelope into the outbox, however full that is.
    pub(crate) fn post_to_shard(&mut self, from: &Jid, shard: u16, to: Vec<Jid>, content: &Content) {
        let sender = from.to_bare();
        let generation =
            self.state.generations().get(&sender).copied().max(self.at.directory.generation_of(&sender)).unwrap_or(0);

        let floor = if planted::is(Bug::NumbersReused) { 0 } else { u64::from(self.at.node) << NODE_SHIFT };
        let envelope = Envelope {
            number: self.state.outbox.with(shard).posted.max(floor) + 1,
            time: self.at.now,
            from: from.clone(),
            generation,
            except: self.exceptions(&sender, &to, content),
            to,
            content: content.clone(),
        };
        self.push(AccountStep::Post(shard, envelope));
    }

    /// See [`Envelope::except`].
    fn exceptions(&self, sender: &BareJid, to: &[Jid], content: &Content) -> Vec<Jid> {
        let is_broadcast =
            matches!(content, Content::Presence(_) | Content::Unavailable(_) | Content::Withdrawn | Content::Event { .. });
        let blocked = self.state.stored_data(sender).filter(|_| is_broadcast).into_iter().flat_map(AccountData::blocked_sessions);
        let is_receiver = |jid: &&Jid| to.iter().any(|to| (to.local(), to.domain()) == (jid.local(), jid.domain()));
        blocked.filter(is_receiver).cloned().collect()
    }

    /// Refuses a user's stanza while the shard of `to` does not take its envelopes.
    pub(crate) fn check_outbox(&self, to: &Jid) -> Result<(), StanzaError> {
        self.check_outbox_of(self.at.directory.shard_of(&to.to_bare()))
    }

    pub(crate) fn check_outbox_of(&self, shard: u16) -> Result<(), StanzaError> {
        self.check_outbox_below(shard, OUTBOX_BYTES_MAX)
    }

    /// The same for a stanza that may be lost, and must not take the space of the others.
    pub(crate) fn check_spare_outbox(&self, to: &Jid) -> Result<(), StanzaError> {
        self.check_outbox_below(self.at.directory.shard_of(&to.to_bare()), OUTBOX_BYTES_MAX / 4)
    }

    fn check_outbox_below(&self, shard: u16, bytes_max: usize) -> Result<(), StanzaError> {
        if self.state.outbox.with(shard).bytes < bytes_max {
            return Ok(());
        }
        Err(StanzaError::wait("the recipient's nodes are busy or cannot be reached; try again later"))
    }

    /// Refuses a new grant to a session whose password has been replaced.
    pub(crate) fn check_login(&self, account: &BareJid) -> Result<(), StanzaError> {
        let is_current = self.at.directory.sanctions().allows_from_login(account, Grant::Login, self.login_version);
        if is_current || planted::is(Bug::OldLoginGrants) { Ok(()) } else { Err(outdated_login()) }
    }

    pub(crate) fn check_disk(&self) -> Result<(), StanzaError> {
        if self.at.disk_full { Err(disk_full()) } else { Ok(()) }
    }

    pub(crate) fn serial(&mut self) -> Serial {
        self.at.serial.part += 1;
        self.at.serial
    }

    /// A number that no user can predict, and that differs with each call.
    pub(crate) fn random(&mut self) -> u64 {
        let Serial { epoch, entry, part } = self.serial();
        let hash = keyed_hash(&self.at.directory.secret(), &format!("account ids {epoch} {entry} {part} {}", self.at.now.0));
        hash.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
    }
}

impl BoundSessions {
    /// Whether an account of this shard exists. A bound session proves that, even if the directory has not heard of it yet.
    pub fn exists(&self, account: &BareJid, directory: &dyn AccountDirectory) -> bool {
        if directory.is_in_trash(account) {
            return false;
        }

        let is_listed = directory.generation_of(account).is_some_and(|generation| !self.has_ended(account, generation));
        // A guest has a session, but no account that could store a message or a request.
        is_listed || (self.of(account).next().is_some() && !account.has_guest_name() && !directory.is_being_deleted(account))
    }

    /// Whether this shard has logged the deletion of the account with this generation.
    pub fn has_ended(&self, account: &BareJid, generation: u64) -> bool {
        self.generations().get(account).is_some_and(|next| generation < *next)
    }
}
