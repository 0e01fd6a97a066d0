//! The bound sessions of a shard's accounts: which session holds each resource, and which node has its connection. The home
//! decides each request once and logs the decision; every replica applies it.
//!
//! Rooms cannot see the log of the account's shard, so they compare ids to find the newer session. A session can therefore
//! replace another only if its id is higher.

mod account_data;
mod receivers;
mod state;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use conclave_xmpp::{Attachment, BareJid, Fragment, FullJid, Session};
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};

use crate::AccountData;
use crate::outbox::Outbox;

pub use receivers::relayed;
pub(crate) use receivers::{goes_to_account, relayed_abroad};
pub use state::{BindOptions, SessionState};

/// The sessions and the data of one shard's accounts. Clones are cheap, because they share unchanged data.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct BoundSessions {
    /// The bound sessions, by account and then by full JID. An account without sessions has no entry.
    accounts: RedBlackTreeMapSync<BareJid, RedBlackTreeMapSync<FullJid, BoundSession>>,
    /// The bound full JIDs of each attachment. An attachment without sessions has no entry.
    attached: RedBlackTreeMapSync<Attachment, RedBlackTreeSetSync<FullJid>>,
    len: usize,
    /// The data that each account has stored, such as its vCard. An account without data has no entry.
    data: RedBlackTreeMapSync<BareJid, AccountData>,
    /// Maps the name of each deleted account to its lowest valid generation. Any account can join this shard's rooms, so the map
    /// covers the accounts of all shards.
    generations: RedBlackTreeMapSync<BareJid, u64>,
    pub(crate) outbox: Outbox,
    /// The records of the files that the shard's accounts have uploaded.
    pub files: crate::files::FileRecords,
}

/// A session that holds a resource.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BoundSession {
    /// The session's full JID and id.
    pub session: Session,
    /// The node incarnation that has the session's connection.
    pub attachment: Attachment,
    /// The priority of the session's presence (RFC 6121 §4.7.2.3); `None` if the session has sent no presence, or is unavailable.
    pub priority: Option<i8>,
    /// `Some` if the client can resume the session at any node. Since feature level 5.
    pub resumption: Option<Resumption>,
    /// `None` for a guest, a session of the gateway, and a stored session from before feature level 10.
    pub state: Option<Arc<SessionState>>,
}

/// The state of a session that can be resumed at another node (XEP-0198).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Resumption {
    /// How many times the session has moved to another node.
    pub moves: u32,
    /// The lowest revision of a session snapshot with which another node may take the session over.
    pub revision: u32,
    /// Whether the session's node is down. The session stays bound for the grace period, and the replicas buffer its stanzas.
    pub is_detached: bool,
}

/// A session's request to change its own binding. The caller has normalised the resource and authenticated the account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SessionRequest {
    /// Binds the session's full JID, and replaces any other session that has this JID.
    Bind {
        /// The session to bind.
        session: Session,
        /// The node incarnation that has the session's connection.
        attachment: Attachment,
        /// `Some` if the session gets the account features, and a state.
        options: Option<BindOptions>,
    },
    /// Binds the session again after its node was wrongly declared dead. Fails if another session now holds the full JID.
    ///
    /// Exception: an older session of the same node is replaced. A node's sessions rebind in any order, so the older one may
    /// simply have come first.
    Rebind {
        /// The session to bind again.
        session: Session,
        /// The node incarnation that has the session's connection.
        attachment: Attachment,
        /// The priority of the session's presence; `None` if the session is unavailable.
        priority: Option<i8>,
        /// Whether the session has a state or is remote. If so, it must still be bound, because otherwise it has missed stanzas.
        has_state: bool,
    },
    /// The session has ended.
    Unbind {
        /// The session to unbind.
        session: Session,
    },
    /// Sets whether the session is available, and with which presence priority.
    Presence {
        /// The session that has sent the presence.
        session: Session,
        /// The priority of the session's presence; `None` if the session is unavailable.
        priority: Option<i8>,
    },
    /// Makes the session resumable at any node. Its node repeats this request with a higher `revision` when earlier snapshots
    /// become outdated. Since feature level 5.
    Resumable {
        /// The session to make resumable.
        session: Session,
        /// How many times the session has moved to another node.
        moves: u32,
        /// The revision of the session's snapshots from now on.
        revision: u32,
    },
}

/// A logged decision about sessions. Except for `Bound`, a change has no effect if its session does not hold the full JID.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SessionChange {
    /// The session holds its full JID from now on.
    Bound {
        /// The session that gets the full JID.
        session: Session,
        /// The node incarnation that has the session's connection.
        attachment: Attachment,
        /// The priority of the session's presence; `None` if the session is unavailable, as every new session is.
        priority: Option<i8>,
        /// The session that held the full JID before and now loses it, if any.
        replaces: Option<Replaced>,
    },
    /// The session has ended.
    Unbound {
        /// The session that has ended.
        session: Session,
    },
    /// The session's availability or presence priority changes.
    Priority {
        /// The session whose availability or priority changes.
        session: Session,
        /// The new priority of the session's presence; `None` if the session is unavailable.
        priority: Option<i8>,
    },
    /// A node has stopped, is stopping, or was declared dead. Its sessions are detached. Only those that are neither
    /// resumable nor have a state are unbound.
    Ended {
        /// The node incarnation that ends.
        attachment: Attachment,
    },
    /// The session has a new attachment, for example because its node continues as a new incarnation.
    Moved {
        /// The session whose attachment changes.
        session: Session,
        /// The node incarnation that now has the session's connection.
        attachment: Attachment,
    },
    /// The session has become resumable at any node, or has moved to another node. Since feature level 5.
    Resumable {
        /// The resumable session.
        session: Session,
        /// How many times the session has moved to another node.
        moves: u32,
        /// See [`Resumption::revision`]. The stored value never decreases.
        revision: u32,
    },
    /// An account was deleted, and the shard's rooms have dropped all references to the account. Since feature level 6.
    Deleted {
        /// The deleted account.
        account: BareJid,
        /// The lowest generation that a new account with the same name can have.
        generation: u64,
    },
    /// Replaces or removes the vCard of an account. Since feature level 4.
    VCard(BareJid, Option<Fragment>),
}

/// Why a session's request to change its binding is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SessionRefusal {
    /// The account has reached its session limit.
    TooMany,
    /// Another session holds the full JID, and its id (the value) is higher than the requester's. Rooms treat a higher id as
    /// newer, so the requester must retry with an id above the value.
    Behind(u64),
    /// A newer session holds the full JID.
    Replaced,
    /// The session is no longer bound, and has missed stanzas.
    Expired,
}

/// A session that has lost its resource to another session. Its client gets the stream error `conflict` (RFC 6120 §7.7.2.2).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replaced {
    /// The session that has lost its resource.
    pub session: Session,
    /// The node incarnation that has the session's connection.
    pub attachment: Attachment,
}

impl BoundSessions {
    /// Decides a request. `Ok(None)` means that nothing changes, so there is nothing to log. That includes an `Unbind` or
    /// `Presence` from a session that has lost its full JID.
    pub fn decide(&self, request: &SessionRequest, per_account_max: usize) -> Result<Option<SessionChange>, SessionRefusal> {
        match request {
            SessionRequest::Bind { session, attachment, .. } => self.bind(session, *attachment, per_account_max),
            SessionRequest::Rebind { session, attachment, priority, has_state } => {
                match self.rebind(session, *attachment, *priority)? {
                    Some(SessionChange::Bound { .. }) if *has_state => Err(SessionRefusal::Expired),
                    change => Ok(change),
                }
            }
            SessionRequest::Unbind { session } => {
                Ok(self.get(session).map(|_| SessionChange::Unbound { session: session.clone() }))
            }
            SessionRequest::Presence { session, priority } => Ok(self
                .get(session)
                .filter(|bound| bound.priority != *priority)
                .map(|_| SessionChange::Priority { session: session.clone(), priority: *priority })),
            SessionRequest::Resumable { session, moves, revision } => Ok(self
                .get(session)
                .filter(|bound| bound.resumption.is_none_or(|resumption| resumption.revision < *revision))
                .map(|_| SessionChange::Resumable { session: session.clone(), moves: *moves, revision: *revision })),
        }
    }

    fn bind(
        &self,
        session: &Session,
        attachment: Attachment,
        per_account_max: usize,
    ) -> Result<Option<SessionChange>, SessionRefusal> {
        let session = session.clone();
        let replaces = match self.holder(&session.jid) {
            Some(holder) if holder.session.id > session.id => return Err(SessionRefusal::Behind(holder.session.id)),
            Some(holder) if holder.session.id != session.id => {
                Some(Replaced { session: holder.session.clone(), attachment: holder.attachment })
            }
            // The session holds the full JID already. It keeps its presence; at most its attachment changes.
            Some(holder) if holder.attachment == attachment => return Ok(None),
            Some(_) => return Ok(Some(SessionChange::Moved { session, attachment })),
            // Detached sessions do not count towards `per_account_max`, so a dead node's sessions cannot lock an account out.
            None if self.of(&session.jid.to_bare()).filter(|bound| !bound.is_detached()).count() >= per_account_max => {
                return Err(SessionRefusal::TooMany);
            }
            None => None,
        };
        Ok(Some(SessionChange::Bound { session, attachment, priority: None, replaces }))
    }

    /// Decides a `Rebind` request. Skips the account's session limit, because the session passed that check when it first bound.
    fn rebind(
        &self,
        session: &Session,
        attachment: Attachment,
        priority: Option<i8>,
    ) -> Result<Option<SessionChange>, SessionRefusal> {
        let session = session.clone();
        match self.holder(&session.jid) {
            // Compare session ids only if the same node issued both. Ids derive from a node's clock, and clocks may disagree.
            Some(holder) if holder.session.id < session.id && holder.attachment.node() == attachment.node() => {
                let replaces = Some(Replaced { session: holder.session.clone(), attachment: holder.attachment });
                Ok(Some(SessionChange::Bound { session, attachment, priority, replaces }))
            }
            Some(holder) if holder.session.id != session.id => Err(SessionRefusal::Replaced),
            Some(holder) if holder.attachment == attachment => Ok(None),
            Some(_) => Ok(Some(SessionChange::Moved { session, attachment })),
            None => Ok(Some(SessionChange::Bound { session, attachment, priority, replaces: None })),
        }
    }

    /// Applies a logged change, without checking any rule. Returns the sessions that lost their resource to another session.
    pub fn apply(&mut self, change: &SessionChange) -> Vec<Replaced> {
        match change {
            SessionChange::Bound { session, attachment, priority, .. } => {
                return self.apply_bound(session, *attachment, *priority);
            }
            SessionChange::Unbound { session } => {
                if self.get(session).is_some() {
                    self.take(&session.jid);
                }
            }
            SessionChange::Priority { session, priority } => {
                if let Some(bound) = self.get(session).cloned() {
                    self.put(BoundSession { priority: *priority, ..bound });
                }
            }
            SessionChange::Ended { attachment } => {
                for session in self.of_attachment(*attachment) {
                    match self.take(&session.jid) {
                        Some(bound @ BoundSession { resumption: Some(resumption), .. }) => {
                            self.put(BoundSession { resumption: Some(Resumption { is_detached: true, ..resumption }), ..bound });
                        }
                        Some(bound @ BoundSession { state: Some(_), .. }) => self.put(bound.orphaned(true)),
                        _ => {}
                    }
                }
            }
            SessionChange::Resumable { session, moves, revision } => {
                if let Some(bound) = self.get(session).cloned() {
                    let revision = bound.resumption.unwrap_or_default().revision.max(*revision);
                    self.put(BoundSession {
                        resumption: Some(Resumption { moves: *moves, revision, is_detached: false }),
                        ..bound
                    });
                }
            }
            SessionChange::Moved { session, attachment } => {
                if self.get(session).is_some()
                    && let Some(bound) = self.take(&session.jid)
                {
                    let resumption = bound.resumption.map(|resumption| Resumption { is_detached: false, ..resumption });
                    self.put(BoundSession { attachment: *attachment, resumption, ..bound.orphaned(false) });
                }
            }
            SessionChange::Deleted { account, generation } => self.generations.insert_mut(account.clone(), *generation),
            SessionChange::VCard(account, vcard) => self.change_data(account, |data| data.vcard.clone_from(vcard)),
        }
        Vec::new()
    }

    /// Binds `session`, and returns the previous holder of the full JID, if any. The holder is read from the current state, not
    /// from the logged field `replaces`. So the session that really loses the JID is always notified.
    fn apply_bound(&mut self, session: &Session, attachment: Attachment, priority: Option<i8>) -> Vec<Replaced> {
        let held = self.take(&session.jid);
        self.put(BoundSession { session: session.clone(), attachment, priority, resumption: None, state: None });
        let replaced = held.filter(|held| held.session.id != session.id);
        replaced.map(|held| Replaced { session: held.session, attachment: held.attachment }).into_iter().collect()
    }

    /// The lowest valid generation of each account name that was ever deleted.
    pub fn generations(&self) -> &RedBlackTreeMapSync<BareJid, u64> {
        &self.generations
    }

    /// The envelopes on their way to other shards.
    pub fn outbox(&self) -> &Outbox {
        &self.outbox
    }

    /// The session that `change` would end.
    pub fn ended_by(&self, change: &SessionChange) -> Option<&BoundSession> {
        match change {
            SessionChange::Bound { session, .. } => self.holder(&session.jid),
            SessionChange::Unbound { session } => self.get(session),
            _ => None,
        }
    }

    /// The accounts whose sessions or data `change` may alter.
    pub fn touched_by(&self, change: &SessionChange) -> Vec<BareJid> {
        match change {
            SessionChange::Bound { session, .. }
            | SessionChange::Unbound { session }
            | SessionChange::Priority { session, .. }
            | SessionChange::Moved { session, .. }
            | SessionChange::Resumable { session, .. } => vec![session.jid.to_bare()],
            SessionChange::Ended { attachment } => {
                self.attached.get(attachment).into_iter().flatten().map(|jid| jid.to_bare()).collect()
            }
            SessionChange::Deleted { account, .. } | SessionChange::VCard(account, _) => vec![account.clone()],
        }
    }

    /// The session that holds a full JID.
    pub fn holder(&self, jid: &FullJid) -> Option<&BoundSession> {
        self.accounts.get(&jid.to_bare())?.get(jid)
    }

    /// The binding of `session`; `None` if that session is not bound.
    pub fn get(&self, session: &Session) -> Option<&BoundSession> {
        self.holder(&session.jid).filter(|bound| bound.session.id == session.id)
    }

    /// The sessions of an account, sorted by resource.
    pub fn of(&self, account: &BareJid) -> impl Iterator<Item = &BoundSession> {
        self.accounts.get(account).into_iter().flat_map(|sessions| sessions.values())
    }

    /// All bound sessions, sorted by account and then by resource.
    pub fn iter(&self) -> impl Iterator<Item = &BoundSession> {
        self.accounts.values().flat_map(|sessions| sessions.values())
    }

    /// Like [`BoundSessions::iter`], but skips the accounts that sort before `first`.
    pub fn iter_from(&self, first: Option<BareJid>) -> impl Iterator<Item = &BoundSession> {
        let start = first.map_or(Bound::Unbounded, Bound::Included);
        self.accounts.range::<BareJid, _>((start, Bound::Unbounded)).flat_map(|(_, sessions)| sessions.values())
    }

    /// The sessions of an attachment, sorted by full JID.
    pub fn of_attachment(&self, attachment: Attachment) -> Vec<Session> {
        let jids = self.attached.get(&attachment).into_iter().flat_map(|jids| jids.iter());
        jids.filter_map(|jid| self.holder(jid)).map(|bound| bound.session.clone()).collect()
    }

    /// The attachments that have at least one bound session. Detached sessions do not count.
    pub fn attachments(&self) -> BTreeSet<Attachment> {
        let is_attached = |jid: &FullJid| self.holder(jid).is_some_and(|bound| !bound.is_detached());
        self.attached.iter().filter(|(_, jids)| jids.iter().any(is_attached)).map(|(attachment, _)| *attachment).collect()
    }

    /// How many sessions there are.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether no session is bound.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Inserts a session, for example from a snapshot. Replaces any session with the same full JID.
    pub fn put(&mut self, bound: BoundSession) {
        let jid = bound.session.jid.clone();
        self.take(&jid);
        let account = jid.to_bare();
        let mut sessions = self.accounts.get(&account).cloned().unwrap_or_default();
        let mut attached = self.attached.get(&bound.attachment).cloned().unwrap_or_default();
        attached.insert_mut(jid.clone());
        self.attached.insert_mut(bound.attachment, attached);
        sessions.insert_mut(jid, bound);
        self.accounts.insert_mut(account, sessions);
        self.len += 1;
        self.debug_assert_count();
    }

    fn take(&mut self, jid: &FullJid) -> Option<BoundSession> {
        let bound = self.holder(jid)?.clone();
        let account = jid.to_bare();
        let left = self.accounts.get(&account)?.remove(jid);
        if left.is_empty() {
            self.accounts.remove_mut(&account);
        } else {
            self.accounts.insert_mut(account, left);
        }
        let left = self.attached.get(&bound.attachment)?.remove(jid);
        if left.is_empty() {
            self.attached.remove_mut(&bound.attachment);
        } else {
            self.attached.insert_mut(bound.attachment, left);
        }
        self.len -= 1;
        self.debug_assert_count();
        Some(bound)
    }

    /// This visits each attachment, of which a node has about one.
    fn debug_assert_count(&self) {
        debug_assert_eq!(
            self.attached.values().map(|jids| jids.size()).sum::<usize>(),
            self.len,
            "each session has one attachment"
        );
        debug_assert!(self.accounts.size() <= self.len, "an account is listed without a session");
    }
}
