//! Routes the stanzas that a session with the account features sends to accounts and their sessions.

use conclave_accounts::AccountIq;
use conclave_accounts::features::conversations::ListRequest;
use conclave_accounts::features::registration::Registration;
use conclave_accounts::features::{self, caps, discovery, invitation, messages};
use conclave_xmpp::{Condition, Feature, FullJid, Iq, IqKind, Stanza, StanzaError, ns};

use super::{Destination, RoutingContext, account_at, to_own_account};
use crate::room_search::RoomSearch;

/// Queries go to the shard of the queried account. Everything else passes the sender's own shard, and so keeps its order.
pub(super) fn route(sender: &FullJid, stanza: Stanza, context: &RoutingContext) -> Destination {
    let to = stanza.head().to.as_ref();
    match (&stanza, to) {
        (Stanza::Iq(iq), _) if to.is_none_or(|to| to.resource().is_none()) => match AccountIq::of(sender, iq) {
            Some(request) => request_to_account(&request, stanza, context),
            None if caps::is_answer(iq) && to.is_none_or(|to| sender.to_bare() == *to) => {
                Destination::Accounts(sender.to_bare(), stanza)
            }
            None => Destination::Reply(None),
        },
        (Stanza::Iq(iq), _) if is_push(iq) => Destination::Reply(stanza.error_reply(&forged_push())),
        (Stanza::Presence(_), None) => to_own_account(sender, stanza),
        // A chat state is not logged, unless the sender's home must check its blocklist.
        (Stanza::Message(message), Some(to)) if messages::is_transient(message) && !(context.has_blocklist)() => {
            Destination::User(to.clone(), stanza)
        }
        _ => Destination::Accounts(sender.to_bare(), stanza),
    }
}

/// A client must ignore a push from another user (RFC 6121 §2.1.6), but many have failed to check the sender.
pub(super) fn is_push(iq: &Iq) -> bool {
    iq.kind == IqKind::Set && iq.payload().is_some_and(|payload| matches!(payload.namespace(), ns::ROSTER | ns::BLOCKING))
}

/// RFC 6121 §8.5.3.2.3 prescribes this error for an absent session. Another one for a bound session would tell who is online.
pub(super) fn forged_push() -> StanzaError {
    StanzaError::new(Condition::ServiceUnavailable).text("only the server may push a list to a client")
}

fn request_to_account(request: &AccountIq, stanza: Stanza, context: &RoutingContext) -> Destination {
    let (AccountIq { account, sender, iq }, own) = (request, request.sender.to_bare());
    let asks_for_info = iq.kind == IqKind::Get
        && iq.payload().is_some_and(|query| query.is("query", ns::DISCO_INFO) && query.attribute("node").is_none());
    let has_push = || (context.service)().has_gateway();
    match features::check(request) {
        Ok(()) if iq.payload().is_some_and(|payload| payload.namespace() == ns::PUSH) && !has_push() => {
            let error = StanzaError::new(Condition::ServiceUnavailable).text("this server cannot reach push services");
            Destination::Reply(stanza.error_reply(&error))
        }
        Ok(()) if asks_for_info && *account == own => {
            let info = discovery::own_info(has_push(), (context.service)().feature_level);
            Destination::Reply(Some(iq.result(Some(&info))))
        }
        Ok(()) => Destination::Accounts(if request.is_query() { account.clone() } else { own }, stanza),
        Err(_) if *account == own => to_own_account(sender, stanza),
        Err(error) => Destination::Reply(stanza.error_reply(&error)),
    }
}

/// Routes a request for an account's list of conversations, or for a search in many rooms; `None` for any other stanza.
pub(super) fn many_rooms(sender: &FullJid, stanza: &Stanza, context: &RoutingContext) -> Option<Destination> {
    let Stanza::Iq(iq) = stanza else { return None };
    let payload = iq.payload().filter(|_| iq.is_request())?;
    let feature = match payload.namespace() {
        ns::UNREAD => None,
        ns::ROOM_SEARCH => Some(Feature::RoomSearches),
        _ => return None,
    };
    let account = account_at(iq.head.to.as_ref(), sender, context)?;

    let service = (context.service)();
    let is_offered =
        context.has_account_features && feature.is_none_or(|feature| service.has(feature)) && !service.is_guest(sender);
    let answered = Iq { head: iq.head.clone(), kind: iq.kind, payloads: Vec::new() };
    let destination = match iq.kind {
        _ if !is_offered || account != sender.to_bare() => Err(StanzaError::new(Condition::ServiceUnavailable)),
        IqKind::Get if payload.namespace() == ns::UNREAD => {
            ListRequest::parse(payload).map(|request| Destination::Conversations(Box::new(request), answered))
        }
        IqKind::Get => RoomSearch::parse(payload).map(|search| Destination::RoomSearch(Box::new(search), answered)),
        _ => Err(StanzaError::new(Condition::BadRequest).text("this request must be an IQ get")),
    };
    Some(destination.unwrap_or_else(|error| Destination::Reply(stanza.error_reply(&error))))
}

/// Routes a request of XEP-0077, which a client sends to its server or to its own account; `None` for any other IQ.
pub(super) fn registration(sender: &FullJid, iq: &Iq, context: &RoutingContext) -> Option<Destination> {
    let query = iq.payload().filter(|query| iq.is_request() && query.is("query", ns::REGISTER))?;
    let account =
        Some(sender.to_bare()).filter(|account| iq.head.to.as_ref().is_none_or(|to| account == to || context.domain == to))?;
    Some(match Registration::parse(&account, iq.kind, query, (context.service)().users_delete_accounts) {
        Ok(registration) => Destination::Registration(registration, Iq { payloads: Vec::new(), ..iq.clone() }),
        Err(error) => Destination::Reply(Stanza::Iq(iq.clone()).error_reply(&error)),
    })
}

/// Routes a request about the ad-hoc commands of the domain; `None` for any other IQ.
pub(super) fn invitation(iq: &Iq, context: &RoutingContext) -> Option<Destination> {
    let asked = invitation::request(iq).filter(|_| iq.head.to.as_ref().is_some_and(|to| context.domain == to))?;
    Some(Destination::Registration(Registration::Command(asked.clone()), Iq { payloads: Vec::new(), ..iq.clone() }))
}
