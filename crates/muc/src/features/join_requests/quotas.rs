//! The limits on requests. A domain makes addresses and subdomains for free, so strangers also have limits as a whole.

use conclave_xmpp::{BareJid, Condition, ErrorKind};

use super::RequestChange;
use crate::change::Change;
use crate::domains::registered_domain;
use crate::refusal::Refusal;
use crate::request::Service;
use crate::room::{Outcome, Room, RoomState};

/// The most requests of one room. An admin who joins gets a form for each.
const ROOM_MAX: usize = 100;

/// The most requests of strangers in one room. The other half stays free for the site's users.
const ROOM_STRANGERS: StrangerLimits = StrangerLimits { domain_max: 10, all_max: ROOM_MAX / 2 };

/// The most requests of one account in the rooms of a shard. A person waits for a few rooms, and a spammer for all.
const SHARD_ACCOUNT_MAX: usize = 10;

/// The most requests of strangers in the rooms of a shard. They take a few megabytes at most.
const SHARD_STRANGERS: StrangerLimits = StrangerLimits { domain_max: 200, all_max: 1000 };

/// Numbers of requests.
struct StrangerLimits {
    /// From one registered domain.
    domain_max: usize,
    /// From all of them.
    all_max: usize,
}

/// One text for all limits, so that an outsider does not learn whose requests wait.
const TOO_MANY: &str = "too many requests to join are waiting; try again later";

impl StrangerLimits {
    fn check<'a>(&self, others: impl Iterator<Item = &'a BareJid>, jid: &BareJid, service: &Service) -> Result<(), Refusal> {
        if !service.is_stranger(jid) {
            return Ok(());
        }

        let strangers: Vec<&BareJid> = others.filter(|other| service.is_stranger(other)).collect();
        let neighbours = strangers.iter().filter(|other| registered_domain(other) == registered_domain(jid));
        if neighbours.count() >= self.domain_max || strangers.len() >= self.all_max {
            return Err(refusal(TOO_MANY));
        }
        Ok(())
    }
}

pub(super) fn refusal(text: &'static str) -> Refusal {
    Refusal::new(Condition::ResourceConstraint, text).kind(ErrorKind::Wait)
}

pub(super) fn check_room(existing: &RoomState, jid: &BareJid, service: &Service) -> Result<(), Refusal> {
    if existing.join_requests.size() >= ROOM_MAX {
        return Err(refusal(TOO_MANY));
    }
    ROOM_STRANGERS.check(existing.join_requests.keys(), jid, service)
}

impl Outcome {
    /// The account whose request to join would begin to wait.
    pub fn applicant(&self) -> Option<&BareJid> {
        match self {
            Outcome::Log(Change::Request(RequestChange::Made(request))) => Some(&request.jid),
            _ => None,
        }
    }
}

/// Refuses a further request of `jid` if it exceeds a limit of the shard. `rooms` must have each room with requests once.
pub fn check_shard_requests(rooms: &[&Room], jid: &BareJid, service: &Service) -> Result<(), Refusal> {
    let states = || rooms.iter().filter_map(|room| room.existing.as_deref());

    if states().filter(|existing| existing.request_of(jid).is_some()).count() >= SHARD_ACCOUNT_MAX {
        return Err(refusal("too many of your requests to join are waiting; try again when one is answered"));
    }
    SHARD_STRANGERS.check(states().flat_map(|existing| existing.join_requests.keys()), jid, service)
}
