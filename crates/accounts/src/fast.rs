//! FAST tokens (XEP-0484). An account stores two slots for each client, but no token: a token is a keyed hash of its slot.
//!
//! The client's node reads the slots from the account's home, and decides the login. The home stores the new slots only if the old
//! ones are unchanged, so a concurrent login cannot bring an invalidated token back. All times are milliseconds of the shard clock.

use std::sync::Arc;

use conclave_xmpp::sasl::{Denial, Hidden, TokenBinding, TokenProof};
use conclave_xmpp::stream::TokenWish;
use conclave_xmpp::timestamp::DAY_MS;
use conclave_xmpp::{BareJid, keyed_hash};

use crate::planted::{self, Bug};
use crate::{Account, DataChange, Decision};

/// How long a token lasts. A device may stay off for a holiday.
const LIFETIME_MS: u64 = 21 * DAY_MS;
/// The age at which a login gets the next token. Each renewal takes two log entries.
const RENEW_AFTER_MS: u64 = DAY_MS;
/// How long the token of an outside account lasts. Its directory or issuer may have locked the user out since.
const OUTSIDE_LIFETIME_MS: u64 = DAY_MS;
/// For how long after a change of the slots a node may be behind in meta. It is bounded, because a restore begins a new log.
const META_LAG_MS_MAX: u64 = 5 * 60 * 1000;
/// The entropy of a token. 128 bits cannot be guessed.
const TOKEN_BYTES: usize = 16;
/// The maximum number of clients with tokens, per account. Each browser profile is one.
const AGENTS_MAX: usize = 20;

/// What an account stores of one token.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TokenSlot {
    /// Makes the token unique.
    pub nonce: [u8; 32],
    /// The token's mechanism.
    pub binding: TokenBinding,
    /// When the token expires.
    pub until: u64,
}

/// The tokens of one client (§5.1).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct TokenSlots {
    /// The token that the client has used last.
    pub current: Option<TokenSlot>,
    /// A newer token, which the client may never have received.
    pub new: Option<TokenSlot>,
    /// The time of the last change. It grows with each change, also within one millisecond.
    pub version: u64,
    /// How many of meta's entries the node of that change had applied.
    pub meta_applied: u64,
}

/// A node's request to the home of an account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TokenRequest {
    /// The account.
    pub account: BareJid,
    /// The account's generation at the login.
    pub generation: u64,
    /// See [`TokenWish::agent`].
    pub agent: Arc<str>,
    /// The version that the node has read, and the slots that replace it. `None` reads the slots.
    pub change: Option<(u64, TokenSlots)>,
}

/// How a client has logged in.
#[derive(Clone, Copy, Debug)]
pub enum Evidence<'a> {
    /// With a FAST token, which has yet to be checked.
    Token(&'a TokenProof),
    /// With a password, or with a token of an issuer that is valid for this many further milliseconds.
    Source(Option<u64>),
}

/// A login that uses a token or asks for one.
#[derive(Clone, Copy)]
pub struct TokenLogin<'a> {
    /// The cluster's key for tokens.
    pub secret: [u8; 32],
    /// The account's address.
    pub jid: &'a BareJid,
    /// The account against which the login is checked.
    pub account: &'a Account,
    /// How many of meta's entries this node has applied.
    pub meta_applied: u64,
    /// What the client asks for.
    pub wish: &'a TokenWish,
    /// How the client has logged in.
    pub evidence: Evidence<'a>,
}

/// The consequences of a valid login.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TokenOutcome {
    /// The slots that the home must commit before the client learns of its success; `None` if they stay the same.
    pub slots: Option<TokenSlots>,
    /// The server's proof that it knows the client's token.
    pub answer: Option<Vec<u8>>,
    /// A new token, and its lifetime.
    pub issued: Option<(Hidden, u64)>,
}

impl TokenLogin<'_> {
    /// Decides the login; `None` if its token is not valid. `nonce` must be random.
    pub fn decide(&self, stored: TokenSlots, now: u64, nonce: [u8; 32]) -> Option<TokenOutcome> {
        let (mut slots, mut answer, mut wanted) = (stored, None, self.wish.requested);
        if let Evidence::Token(proof) = self.evidence {
            let proven = |slot: TokenSlot| Some((slot, proof.answer(&self.token(&slot).0, slot.binding)?));
            let (used, own_proof) = stored.valid(now).find_map(proven)?;
            (slots.current, slots.new, answer) = (Some(used), stored.new.filter(|new| *new != used), Some(own_proof));
            if self.wish.invalidates && !planted::is(Bug::FastInvalidationLost) {
                (slots.current, slots.new) = (None, None);
            } else if used.until - now <= LIFETIME_MS - RENEW_AFTER_MS {
                wanted = wanted.or(Some(used.binding));
            }
        }
        let lifetime = self.lifetime();
        let new = wanted.filter(|_| lifetime > 0).map(|binding| TokenSlot { nonce, binding, until: now + lifetime });
        slots.new = new.or(slots.new);
        let slots = (slots != stored).then(|| TokenSlots {
            version: now.max(stored.version + 1),
            meta_applied: self.meta_applied,
            ..slots
        });
        Some(TokenOutcome { slots, answer, issued: new.map(|new| (self.token(&new), lifetime)) })
    }

    /// The lifetime of a new token. Only a login at its source gives an outside account one.
    fn lifetime(&self) -> u64 {
        match self.evidence {
            _ if !self.account.source.is_outside() => LIFETIME_MS,
            Evidence::Source(valid_for) => valid_for.unwrap_or(u64::MAX).min(OUTSIDE_LIFETIME_MS),
            Evidence::Token(_) => 0,
        }
    }

    /// Each password has another salt, so a new password ends all tokens.
    fn token(&self, slot: &TokenSlot) -> Hidden {
        let salt = if planted::is(Bug::FastSaltIgnored) { String::new() } else { hex::encode(&self.account.credentials.salt) };
        let named = format!("{} {} {} {} {salt}", self.jid, self.account.generation, self.wish.agent, hex::encode(slot.nonce));
        Hidden(hex::encode(&keyed_hash(&self.secret, &named)[..TOKEN_BYTES]))
    }
}

impl TokenSlots {
    /// The answer to a token that does not fit. A node that is behind in meta may lack the account or its new salt.
    pub fn denial(&self, meta_applied: u64, now: u64) -> Denial {
        if meta_applied < self.meta_applied && now < self.version + META_LAG_MS_MAX { Denial::TryLater } else { Denial::Refused }
    }

    fn valid(&self, now: u64) -> impl Iterator<Item = TokenSlot> {
        [self.new, self.current].into_iter().flatten().filter(move |slot| now < slot.until)
    }
}

impl Decision {
    /// Decides the change of `request`, and returns whether the account has the new slots afterwards. Empty slots stay stored,
    /// because their version refuses a late duplicate of an earlier request.
    pub fn store_tokens(&mut self, request: &TokenRequest) -> bool {
        let TokenRequest { account, generation, agent, change: Some((version, slots)) } = request else { return false };
        let (all, now) = (self.data(account).fast_tokens, self.at.clock);
        let stored = all.get(agent);
        let is_outdated = stored.map_or(0, |stored| stored.version) != *version || self.state.has_ended(account, *generation);
        if is_outdated || (stored.is_none() && self.check_disk().is_err()) {
            // A retry finds its own change.
            return stored == Some(slots);
        }
        if stored.is_none()
            && all.entries().len() >= AGENTS_MAX
            && let Some((idlest, _)) = all.entries().iter().min_by_key(|(_, old)| (old.valid(now).next().is_some(), old.version))
        {
            self.change(account, DataChange::FastTokens(idlest.clone(), None));
        }
        self.change(account, DataChange::FastTokens(agent.clone(), Some(*slots)));
        true
    }
}
