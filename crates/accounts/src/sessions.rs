//! The bound sessions of the accounts of a shard: which session holds which resource, by way of which attachment. Each request is
//! judged once, the log holds the decision, and every replica folds it to the same state.
//!
//! Of two sessions, the newer one comes later in the log. Rooms have other logs and cannot see that order. So a session that
//! takes over a full JID always has a higher id than the former holder.

mod presences;
mod receivers;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use conclave_xmpp::{Attachment, BareJid, Fragment, FullJid, Session};
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};

use crate::vcard::VCards;

pub use presences::Unannounced;
pub use receivers::relayed;

/// All bound sessions of the accounts of one shard, as committed. A clone shares all memory that neither side changes later.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct BoundSessions {
    /// By account and full JID. An account without sessions has no entry.
    accounts: RedBlackTreeMapSync<BareJid, RedBlackTreeMapSync<FullJid, BoundSession>>,
    /// The full JIDs that are bound by way of each attachment. An attachment without sessions has no entry.
    attached: RedBlackTreeMapSync<Attachment, RedBlackTreeSetSync<FullJid>>,
    len: usize,
    /// The vCards of the same accounts. They outlive the sessions that set them.
    vcards: VCards,
    /// For each name whose account was ever deleted, the lowest generation that may still use it. These are the names of all shards,
    /// because any account can enter any room.
    generations: RedBlackTreeMapSync<BareJid, u64>,
}

/// A session that holds a resource.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BoundSession {
    /// Its full JID and its id.
    pub session: Session,
    /// The way to its connection.
    pub attachment: Attachment,
    /// The priority of its presence (RFC 6121 §4.7.2.3); `None` if it has sent no presence, or is unavailable.
    pub priority: Option<i8>,
    /// Only if its client can resume it at any node. Since feature level 5.
    pub resumption: Option<Resumption>,
}

/// What the account knows of a session that outlives its node (XEP-0198).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Resumption {
    /// How often the session has gone to another node.
    pub moves: u32,
    /// So many shards may know the session. A node that takes it over has to tell them all.
    pub shards: u32,
    /// Whether its node has ended. The session stays bound for the grace, and its stanzas wait at the replicas.
    pub is_detached: bool,
}

/// A request of a session about itself. The caller has prepared the resource, and knows that the account is the session's own.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SessionRequest {
    /// The session wants to hold its full JID. It replaces the present holder.
    Bind {
        /// The session.
        session: Session,
        /// The way to its connection.
        attachment: Attachment,
    },
    /// The session wants to hold its full JID again: its node was taken for dead, and lives. If another session holds the full
    /// JID by now, that one keeps it. Only an earlier session of the same node is replaced: it holds the full JID because it
    /// asked first.
    Rebind {
        /// The session.
        session: Session,
        /// The way to its connection.
        attachment: Attachment,
        /// The priority of its presence; `None` if it is unavailable.
        priority: Option<i8>,
    },
    /// The session has ended.
    Unbind {
        /// The session.
        session: Session,
    },
    /// The session is available with a priority, or unavailable.
    Presence {
        /// The session.
        session: Session,
        /// `None` if the session is unavailable.
        priority: Option<i8>,
    },
    /// The client may resume the session at any node, or the session is about to ask one more shard. Since feature level 5.
    Resumable {
        /// The session.
        session: Session,
        /// How often it has gone to another node.
        moves: u32,
        /// So many shards may know it.
        shards: u32,
    },
}

/// A decision, as the log holds it. Except for `Bound`, a change of a session does nothing if the session does not hold its full
/// JID.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SessionChange {
    /// The session holds its full JID from now on.
    Bound {
        /// The session.
        session: Session,
        /// The way to its connection.
        attachment: Attachment,
        /// The priority of its presence; `None` if it is unavailable. A new session has sent no presence yet.
        priority: Option<i8>,
        /// The session that loses the full JID.
        replaces: Option<Replaced>,
    },
    /// The session is gone.
    Unbound {
        /// The session.
        session: Session,
    },
    /// The session is available with a priority, or unavailable.
    Priority {
        /// The session.
        session: Session,
        /// `None` if the session is unavailable.
        priority: Option<i8>,
    },
    /// An incarnation of a node has ended, or is about to end. Its sessions are gone, or detached if they can be resumed.
    Ended {
        /// The incarnation.
        attachment: Attachment,
    },
    /// The session has another attachment now. Its node goes on as another incarnation.
    Moved {
        /// The session.
        session: Session,
        /// The new way to its connection.
        attachment: Attachment,
    },
    /// The session can be resumed at any node, or has gone to another one. Since feature level 5.
    Resumable {
        /// The session.
        session: Session,
        /// How often it has gone to another node.
        moves: u32,
        /// At least so many shards may know it.
        shards: u32,
    },
    /// An account was deleted, and no room of the shard knows it any more. Since feature level 6.
    Deleted {
        /// Its name.
        account: BareJid,
        /// The next account of that name has this generation or a higher one.
        generation: u64,
    },
    /// An account has another vCard. Since feature level 4.
    VCard {
        /// The account.
        account: BareJid,
        /// The element `vCard`; `None` if the account has none any more.
        vcard: Option<Fragment>,
    },
}

/// Why a request is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SessionRefusal {
    /// The account has all the sessions that it may have.
    TooMany,
    /// The holder of the full JID has this id, which is higher than that of the session that asks. The session must ask again
    /// with a higher id: of two sessions with one full JID, the later one has the higher id.
    Behind(u64),
    /// A newer session holds the full JID.
    Replaced,
}

/// A session that has lost its resource to another session. Its client gets the stream error `conflict` (RFC 6120 §7.7.2.2).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replaced {
    /// The session.
    pub session: Session,
    /// The way to its connection.
    pub attachment: Attachment,
}

impl BoundSessions {
    /// Judges a request. The result is `Ok(None)` if the state is already as the request wants it, or if a session ends or sends
    /// a presence after it has lost its full JID.
    pub fn decide(&self, request: &SessionRequest, per_account_max: usize) -> Result<Option<SessionChange>, SessionRefusal> {
        match request {
            SessionRequest::Bind { session, attachment } => self.bind(session, *attachment, per_account_max),
            SessionRequest::Rebind { session, attachment, priority } => self.rebind(session, *attachment, *priority),
            SessionRequest::Unbind { session } => {
                Ok(self.get(session).map(|_| SessionChange::Unbound { session: session.clone() }))
            }
            SessionRequest::Presence { session, priority } => Ok(self
                .get(session)
                .filter(|bound| bound.priority != *priority)
                .map(|_| SessionChange::Priority { session: session.clone(), priority: *priority })),
            SessionRequest::Resumable { session, moves, shards } => Ok(self
                .get(session)
                .filter(|bound| bound.resumption.is_none_or(|resumption| resumption.shards < *shards))
                .map(|_| SessionChange::Resumable { session: session.clone(), moves: *moves, shards: *shards })),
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
            // The sessions of a dead node must not keep an account out.
            None if self.of(&session.jid.to_bare()).filter(|bound| !bound.is_detached()).count() >= per_account_max => {
                return Err(SessionRefusal::TooMany);
            }
            None => None,
        };
        Ok(Some(SessionChange::Bound { session, attachment, priority: None, replaces }))
    }

    /// The session was admitted when it first bound, so the limit does not apply again.
    fn rebind(
        &self,
        session: &Session,
        attachment: Attachment,
        priority: Option<i8>,
    ) -> Result<Option<SessionChange>, SessionRefusal> {
        let session = session.clone();
        match self.holder(&session.jid) {
            // Compare ids only within one node. They come from a clock, and the clock of another node may be wrong.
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

    /// Folds a change. There are no rules here. Returns the sessions that lost their resource to another session.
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
                    if let Some(bound @ BoundSession { resumption: Some(resumption), .. }) = self.take(&session.jid) {
                        self.put(BoundSession { resumption: Some(Resumption { is_detached: true, ..resumption }), ..bound });
                    }
                }
            }
            SessionChange::Resumable { session, moves, shards } => {
                if let Some(bound) = self.get(session).cloned() {
                    let shards = bound.resumption.unwrap_or_default().shards.max(*shards);
                    self.put(BoundSession {
                        resumption: Some(Resumption { moves: *moves, shards, is_detached: false }),
                        ..bound
                    });
                }
            }
            SessionChange::Moved { session, attachment } => {
                if self.get(session).is_some()
                    && let Some(bound) = self.take(&session.jid)
                {
                    let resumption = bound.resumption.map(|resumption| Resumption { is_detached: false, ..resumption });
                    self.put(BoundSession { attachment: *attachment, resumption, ..bound });
                }
            }
            SessionChange::Deleted { account, generation } => self.generations.insert_mut(account.clone(), *generation),
            SessionChange::VCard { account, vcard: Some(vcard) } => self.vcards.insert_mut(account.clone(), vcard.clone()),
            SessionChange::VCard { account, vcard: None } => {
                self.vcards.remove_mut(account);
            }
        }
        Vec::new()
    }

    /// Reports the session that holds the full JID here, not the one that the change names. So every session that is replaced is
    /// told.
    fn apply_bound(&mut self, session: &Session, attachment: Attachment, priority: Option<i8>) -> Vec<Replaced> {
        let held = self.take(&session.jid);
        self.put(BoundSession { session: session.clone(), attachment, priority, resumption: None });
        let replaced = held.filter(|held| held.session.id != session.id);
        replaced.map(|held| Replaced { session: held.session, attachment: held.attachment }).into_iter().collect()
    }

    /// For each name whose account was ever deleted, the lowest generation that may still use it.
    pub fn generations(&self) -> &RedBlackTreeMapSync<BareJid, u64> {
        &self.generations
    }

    /// The vCards of the accounts.
    pub fn vcards(&self) -> &VCards {
        &self.vcards
    }

    /// The session that holds a full JID.
    pub fn holder(&self, jid: &FullJid) -> Option<&BoundSession> {
        self.accounts.get(&jid.to_bare())?.get(jid)
    }

    /// The entry of a session, if it is bound.
    pub fn get(&self, session: &Session) -> Option<&BoundSession> {
        self.holder(&session.jid).filter(|bound| bound.session.id == session.id)
    }

    /// The sessions of an account, by resource.
    pub fn of(&self, account: &BareJid) -> impl Iterator<Item = &BoundSession> {
        self.accounts.get(account).into_iter().flat_map(|sessions| sessions.values())
    }

    /// All sessions, by account and resource.
    pub fn iter(&self) -> impl Iterator<Item = &BoundSession> {
        self.accounts.values().flat_map(|sessions| sessions.values())
    }

    /// The sessions that are bound by way of an attachment, by full JID.
    pub fn of_attachment(&self, attachment: Attachment) -> Vec<Session> {
        let jids = self.attached.get(&attachment).into_iter().flat_map(|jids| jids.iter());
        jids.filter_map(|jid| self.holder(jid)).map(|bound| bound.session.clone()).collect()
    }

    /// All attachments by way of which a session is bound. Detached sessions do not count.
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

    /// Puts back a session that was stored.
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
    }

    /// The sessions of all accounts that may differ from another state. Accounts that both states share in memory are passed
    /// over.
    pub fn unlike<'a>(&'a self, other: &'a BoundSessions) -> impl Iterator<Item = &'a BoundSession> {
        let same = |there: &RedBlackTreeMapSync<FullJid, BoundSession>, here: &RedBlackTreeMapSync<FullJid, BoundSession>| {
            there.ptr_eq(here)
        };
        let accounts = self.accounts.iter();
        let unlike = accounts.filter(move |(account, here)| !other.accounts.get(*account).is_some_and(|there| same(there, here)));
        unlike.flat_map(|(_, sessions)| sessions.values())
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
        Some(bound)
    }
}
