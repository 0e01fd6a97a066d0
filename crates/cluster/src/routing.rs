//! Decides which room, account or service gets a stanza (RFC 6120 §10). The caller carries the decision out.

mod accounts;
pub mod addresses;
pub mod bounce;
mod direct_messages;
mod domain;
mod guests;
mod push_services;
mod remote;
#[cfg(test)]
mod tests;
mod uploads;

use std::sync::Arc;

use conclave_accounts::features::conversations::ListRequest;
use conclave_accounts::features::registration::Registration;
use conclave_accounts::own;
use conclave_muc::Service;
use conclave_muc::discovery::{self, CommandCaller, CommandPlan, ServiceReply};
use conclave_muc::listing::{HiddenRooms, RoomQuery};
use conclave_xmpp::{
    BareJid, Condition, Element, Encoded, FullJid, Iq, Jid, Presence, PresenceKind, Stanza, StanzaError, Timestamp,
};

use crate::room_search::RoomSearch;

pub use domain::caps;
pub use push_services::ExcludedPushService;
pub use remote::{RemoteDestination, route_component, route_remote};

/// What routing needs to know about the server. The functions are lazy, because each costs a lock or a system
/// call. Routing a stanza to a room of the first domain calls none of them.
#[derive(Clone, Copy)]
pub struct RoutingContext<'a> {
    /// The XMPP domain of the local accounts.
    pub domain: &'a BareJid,
    /// The domain of the MUC service.
    pub service_domain: &'a BareJid,
    /// Returns the current settings of the service.
    pub service: &'a dyn Fn() -> Arc<Service>,
    /// Returns the wall-clock time.
    pub now: fn() -> Timestamp,
    /// Returns unpredictable bytes.
    pub random: fn() -> [u8; 32],
    /// Returns for how many seconds the node has run.
    pub uptime: &'a dyn Fn() -> u64,
    /// Whether the sender has the account features. Guests and the sessions of the gateway lack them.
    pub has_account_features: bool,
    /// Returns whether the sender's account blocks anybody.
    pub has_blocklist: &'a dyn Fn() -> bool,
    /// Returns the domains of the components.
    pub components: &'a dyn Fn() -> Vec<BareJid>,
}

/// What the caller does with a stanza.
#[derive(Debug)]
pub enum Destination {
    /// Send this answer to the stanza's sender. `None` means: drop the stanza without an answer.
    Reply(Option<Encoded>),
    /// Send the stanza to the home of this room.
    Room(BareJid, Stanza),
    /// Send the stanza to the home of the account that this address belongs to.
    User(Jid, Stanza),
    /// Send the stanza to the home of this account, as `RequestKind::AccountStanza`.
    Accounts(BareJid, Stanza),
    /// Carry out this request about the sender's account, and answer the IQ.
    Registration(Registration, Iq),
    /// Answer the IQ with the STUN and TURN servers (XEP-0215).
    ExternalServices(Iq),
    /// Answer the IQ with the list of the sender's conversations.
    Conversations(Box<ListRequest>, Iq),
    /// Answer the IQ with the hits of a search in many rooms.
    RoomSearch(Box<RoomSearch>, Iq),
    /// Broadcast the sender's presence to the sessions of its account.
    Broadcast {
        /// The presence to broadcast. It has no `to`.
        presence: Presence,
        /// The sender's new priority; `None` if the sender becomes unavailable.
        priority: Option<i8>,
        /// If set, the sender then leaves all its rooms, with these payloads in its unavailable presence.
        leave_rooms: Option<Vec<Element>>,
    },
    /// Run an ad-hoc command for the given account. Send the `CommandPlan`'s requests to the rooms, then answer the stanza.
    Command(BareJid, CommandPlan, Stanza),
    /// Query the public rooms of all shards, and answer the stanza with the requested page of that list.
    RoomList(Box<RoomQuery>, Stanza),
}

/// Routes one stanza. `sender` is the authenticated session of a local client or of a remote user.
pub fn route(sender: &FullJid, stanza: Stanza, context: &RoutingContext) -> Destination {
    match further_room_domain(&stanza, context) {
        Some(domain) => route_within(sender, stanza, &RoutingContext { service_domain: &domain, ..*context }),
        None => route_within(sender, stanza, context),
    }
}

/// The domain of `more_service_domains` to which a stanza goes.
fn further_room_domain(stanza: &Stanza, context: &RoutingContext) -> Option<BareJid> {
    let usual = [context.domain, context.service_domain];
    let to = stanza.head().to.as_ref().filter(|to| usual.iter().all(|domain| domain.as_str() != to.domain()))?;
    (context.service)().domains.room_domain(to.domain()).cloned()
}

/// Routes a stanza as if `context` had the only domain of rooms.
fn route_within(sender: &FullJid, mut stanza: Stanza, context: &RoutingContext) -> Destination {
    addresses::respell(&mut stanza, context);
    if let Err(error) = addresses::check_recipient(&stanza, context.service) {
        return Destination::Reply(stanza.error_reply(&error));
    }

    if let Some(destination) = accounts::many_rooms(sender, &stanza, context) {
        return destination;
    }
    if let Some(reply) = guests::intercept(sender, &stanza, context) {
        return reply;
    }
    if let Err(error) = direct_messages::check_sent(sender, &mut stanza, context) {
        return Destination::Reply(stanza.error_reply(&error));
    }

    if context.has_account_features {
        if let Stanza::Iq(iq) = &stanza
            && let Some(destination) = accounts::registration(sender, iq, context).or_else(|| accounts::invitation(iq, context))
        {
            return destination;
        }
        if stanza.head().to.as_ref().is_none_or(|to| to.local().is_some() && to.domain() == context.domain.domain()) {
            return accounts::route(sender, stanza, context);
        }
    }

    let Some(to) = &stanza.head().to else { return to_own_account(sender, stanza) };
    if to.domain() == context.service_domain.domain() {
        return if to.local().is_some() { Destination::Room(to.to_bare(), stanza) } else { to_service(sender, stanza, context) };
    }
    if uploads::serves(to, context) {
        return uploads::route(sender, stanza, context);
    }
    if to.domain() != context.domain.domain() {
        if context.has_account_features && (context.service)().has_gateway() {
            return Destination::Accounts(sender.to_bare(), stanza);
        }

        let text = format!("\"{}\" is not served here, and federation is not enabled", to.domain());
        return Destination::Reply(stanza.error_reply(&StanzaError::new(Condition::RemoteServerNotFound).text(text)));
    }
    if to.local().is_none() {
        return domain::route(stanza, context);
    }
    if matches!(stanza, Stanza::Iq(_)) && sender.to_bare() == *to {
        return to_own_account(sender, stanza);
    }
    Destination::User(to.clone(), stanza)
}

/// The local account that an address names; `None` if it names a session, a room, or a server.
fn account_at(to: Option<&Jid>, sender: &FullJid, context: &RoutingContext) -> Option<BareJid> {
    let Some(to) = to else { return Some(sender.to_bare()) };
    (to.local().is_some() && to.resource().is_none() && to.domain() == context.domain.domain()).then(|| to.to_bare())
}

/// Routes a stanza for the sender's own account: one without `to` (RFC 6120 §10.3), or an IQ to the sender's bare JID.
fn to_own_account(sender: &FullJid, stanza: Stanza) -> Destination {
    match stanza {
        Stanza::Presence(presence) => {
            let Some(priority) = own::priority(&presence) else { return Destination::Reply(None) };
            let leave_rooms = (presence.kind == PresenceKind::Unavailable).then(|| presence.payloads_alone());
            Destination::Broadcast { presence, priority, leave_rooms }
        }
        Stanza::Iq(ref iq) if iq.is_request() => Destination::Reply(match own::own(iq) {
            Ok(payload) => Some(iq.result(payload.as_ref())),
            Err(error) => stanza.error_reply(&error),
        }),
        Stanza::Iq(_) => Destination::Reply(None),
        Stanza::Message(_) => Destination::User(Jid::from(sender.to_bare()), stanza),
    }
}

/// Routes a stanza that is addressed to the MUC service itself, not to a room.
fn to_service(sender: &FullJid, stanza: Stanza, context: &RoutingContext) -> Destination {
    let (service, account) = ((context.service)(), sender.to_bare());
    // A name for a new room. It has 128 random bits, so no room has had it before.
    let unused_name = hex::encode(&(context.random)()[..16]);
    let caller = CommandCaller { account: &account, service: &service, domain: context.service_domain };
    match discovery::plan_command(&stanza, &caller, &unused_name) {
        Some(Ok(plan)) => Destination::Command(account, plan, stanza),
        Some(Err(error)) => Destination::Reply(stanza.error_reply(&error)),
        None => match discovery::reply(&stanza, &service.contacts, &unused_name) {
            ServiceReply::Now(answer) => Destination::Reply(answer),
            ServiceReply::Rooms(mut query) => {
                query.hidden = HiddenRooms::for_asker(sender, &service);
                query.domain = (!service.domains.more_rooms.is_empty()).then(|| context.service_domain.clone());
                Destination::RoomList(query, stanza)
            }
        },
    }
}
