//! Requests to join (§7.10, §9.9). Since feature level 22.
//!
//! A request waits in the room's state until it is closed. It then stays until the home has sent the applicant its outcome, so a
//! failover loses neither the request nor that message.

pub(crate) mod answering;
pub(crate) mod asking;
pub(crate) mod closing;
pub(crate) mod forms;
pub(crate) mod quotas;

use std::sync::Arc;

use conclave_xmpp::{BareJid, Feature, FormError, Nick, Timestamp};
use rpds::RedBlackTreeMapSync;

use crate::change::{Actor, Change, Entry};
use crate::clock::Expiry;
use crate::config::{ConfigField, RoomConfig, show_boolean};
use crate::effect::Effect;
use crate::features::audit;
use crate::refusal::Refusal;
use crate::room::{Room, RoomState};

pub(crate) const FIELD: ConfigField = ConfigField {
    var: "muc#roomconfig_joinrequests",
    needs: Some(Feature::JoinRequests),
    show: |var, config| show_boolean(var, "Users may ask the admins for membership", config.takes_requests),
    set: |config, field, _| {
        config.takes_requests = field.boolean()?;
        Ok(())
    },
};

/// A temporary room ends when its last admin leaves, and the requests would end unanswered with it.
pub(crate) fn check(config: &RoomConfig) -> Result<(), FormError> {
    if config.takes_requests && !config.persistent {
        return Err(FormError::new(FIELD.var, "needs a persistent room, in which requests can wait"));
    }
    Ok(())
}

/// Waiting requests outlast the option, so they too keep their room persistent.
pub(crate) fn check_waiting(existing: &RoomState, config: &RoomConfig) -> Result<(), Refusal> {
    if !config.persistent && existing.waiting_requests().next().is_some() {
        return Err(Refusal::conflict("requests to join are waiting; answer them before you make the room temporary"));
    }
    Ok(())
}

/// The requests of a room, by applicant.
pub type JoinRequests = RedBlackTreeMapSync<BareJid, Arc<JoinRequest>>;

/// An account asks to become a member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JoinRequest {
    /// The applicant.
    pub jid: BareJid,
    /// The nick that it wants. The room reserves it only with the approval.
    pub nick: Nick,
    /// Its text for the admins; may be empty.
    pub text: String,
    /// When it asked.
    pub asked: Timestamp,
    /// When the request expires.
    pub until: Expiry,
    /// `None` while the request waits.
    pub outcome: Option<RequestOutcome>,
}

/// Why a request waits no longer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RequestOutcome {
    /// The applicant has become a member, admin or owner, by any means.
    Approved,
    /// An admin has declined the request, or has banned the applicant.
    Declined,
    /// No admin has answered in time.
    Expired,
    /// The applicant's account was deleted. Only an event has this outcome.
    Deleted,
}

impl RequestOutcome {
    const ALL: [RequestOutcome; 4] =
        [RequestOutcome::Approved, RequestOutcome::Declined, RequestOutcome::Expired, RequestOutcome::Deleted];

    /// The name in records and in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            RequestOutcome::Approved => "approved",
            RequestOutcome::Declined => "declined",
            RequestOutcome::Expired => "expired",
            RequestOutcome::Deleted => "deleted",
        }
    }

    /// The reverse of [`RequestOutcome::as_str`].
    pub fn parse(name: &str) -> Option<RequestOutcome> {
        RequestOutcome::ALL.into_iter().find(|outcome| outcome.as_str() == name)
    }
}

/// A change of a room's requests. An approval is logged as a change of affiliation, which closes the request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RequestChange {
    /// The request begins to wait.
    Made(Arc<JoinRequest>),
    /// An admin declines the request.
    Declined {
        /// The applicant.
        jid: BareJid,
        /// The admin.
        actor: Actor,
    },
    /// The request of this applicant expires.
    Expired(BareJid),
    /// The room drops the request of this applicant, who has been told or deleted.
    Dropped(BareJid),
}

impl JoinRequest {
    pub(crate) fn is_waiting(&self) -> bool {
        self.outcome.is_none()
    }
}

impl Room {
    /// Whether a request to join waits for an answer.
    pub fn has_waiting_requests(&self) -> bool {
        self.existing.as_deref().is_some_and(|existing| existing.waiting_requests().next().is_some())
    }
}

impl RoomState {
    /// The request of an account, in either spelling of its domain.
    pub(crate) fn request_of(&self, account: &BareJid) -> Option<&JoinRequest> {
        account.spellings().find_map(|spelling| self.join_requests.get(&spelling)).map(Arc::as_ref)
    }

    /// The requests that wait, in the order of their JIDs.
    pub(crate) fn waiting_requests(&self) -> impl Iterator<Item = &JoinRequest> {
        self.join_requests.values().map(Arc::as_ref).filter(|request| request.is_waiting())
    }

    /// Tells a request from a later one of the same name, whose account may be another person's.
    fn request_id(&self, request: &JoinRequest) -> Arc<str> {
        self.occupant_id_of(&format!("request {} {} {}", request.jid, request.asked.0, request.until.clock.0))
    }
}

impl Room {
    /// Whether the room stores any request, waiting or closed.
    pub fn has_join_requests(&self) -> bool {
        self.existing.as_deref().is_some_and(|existing| !existing.join_requests.is_empty())
    }
}

/// The change that drops the request of a deleted account.
pub(crate) fn forgetting(existing: &RoomState, account: &BareJid) -> Option<Change> {
    existing.request_of(account).map(|request| Change::Request(RequestChange::Dropped(request.jid.clone())))
}

pub(crate) fn apply(room: &mut Room, change: &RequestChange, entry: &Entry) -> Vec<Effect> {
    let address = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };

    match change {
        RequestChange::Made(request) => {
            existing.join_requests.insert_mut(request.jid.clone(), request.clone());
            return forms::for_present_admins(&address, existing, request);
        }
        RequestChange::Declined { jid, actor } => {
            closing::close(existing, jid, RequestOutcome::Declined);
            audit::note_decline(existing, jid, actor, entry.time);
        }
        RequestChange::Expired(jid) => closing::close(existing, jid, RequestOutcome::Expired),
        RequestChange::Dropped(jid) => _ = existing.join_requests.remove_mut(jid),
    }
    Vec::new()
}

/// What any other change means for the requests. `before` is the room before that change.
pub(crate) fn follow(room: &BareJid, before: &RoomState, existing: &mut RoomState, change: &Change) -> Vec<Effect> {
    if let Change::Join(join) = change {
        return forms::for_newcomer(room, existing, &join.seat.session);
    }
    if existing.derived.index.changed.is_empty() && !matches!(change, Change::Configure(_)) {
        return Vec::new();
    }

    closing::close_by_affiliation(existing);
    forms::for_new_admins(room, before, existing)
}
