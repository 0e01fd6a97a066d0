//! Where a client's stanza goes: its account, the server, a user, the service, a room.

use std::sync::Arc;

use conclave_accounts::{own, vcard};
use conclave_cluster::delivery::request::Ask;
use conclave_muc::discovery::commands::{self, Caller, Plan};
use conclave_muc::discovery::{self, Reply};
use conclave_node::hub::Hub;
use conclave_node::seed;
use conclave_node::session::asking_as::ask_as;
use conclave_node::session::requests::Requests;
use conclave_node::ticks::wall_clock;
use conclave_xmpp::{BareJid, Condition, Encoded, Jid, Presence, PresenceKind, Stanza, StanzaError};

use crate::domain;

/// Routes the session's next stanza. Waits while the session leaves too much unanswered. It may sit in `rooms_max` rooms.
pub async fn route(requests: &mut Requests, stanza: Stanza, rooms_max: usize) {
    let hub = requests.hub();
    hub.metrics.stanzas_in.inc();
    let Some(stanza) = requests.within_budget(stanza) else { return };
    if let Some(iq) = vcard::request(&stanza)
        && hub.service().feature_level >= vcard::SINCE_LEVEL
        && let Some(account) = account_at(requests, iq.head.to.as_ref())
    {
        // In a box, so that the task of each connection does not grow by it.
        return Box::pin(requests.ask_vcard(account, iq.clone())).await;
    }
    let Some(to) = stanza.head().to.clone() else {
        return for_account(requests, stanza).await;
    };
    if to.domain() == hub.service_domain.domain() {
        return for_service(requests, &to, stanza, rooms_max).await;
    }
    if to.domain() != hub.domain.domain() {
        let text = format!("\"{}\" is not served here, and federation is not supported", to.domain());
        return requests.reply(stanza.error_reply(&StanzaError::new(Condition::RemoteServerNotFound).text(text)));
    }
    if to.local().is_none() {
        return requests.reply(domain::answer(&stanza, &hub.service_domain, &hub.service().contacts, wall_clock()));
    }
    let is_own = to.to_bare() == requests.handle().session.jid.to_bare();
    if let (Stanza::Iq(iq), None) = (&stanza, to.resource()) {
        if is_own {
            return for_account(requests, stanza).await;
        }
        if let Some(items) = own::items_of_another(iq) {
            return requests.reply(Some(iq.result(Some(&items))));
        }
    }
    requests.ask_user(to, stanza).await;
}

/// The account that an address names; `None` if it names a session, a room, or a server.
fn account_at(requests: &Requests, to: Option<&Jid>) -> Option<BareJid> {
    let Some(to) = to else { return Some(requests.handle().session.jid.to_bare()) };
    (to.local().is_some() && to.resource().is_none() && to.domain() == requests.hub().domain.domain()).then(|| to.to_bare())
}

/// RFC 6120 §10.3: a stanza without `to` is for the account itself.
async fn for_account(requests: &mut Requests, stanza: Stanza) {
    match &stanza {
        Stanza::Presence(presence) => own_presence(requests, presence).await,
        Stanza::Iq(iq) if iq.is_request() => requests.reply(match own::own(iq) {
            Ok(payload) => Some(iq.result(payload.as_ref())),
            Err(error) => stanza.error_reply(&error),
        }),
        Stanza::Iq(_) => {}
        Stanza::Message(_) => requests.ask_user(Jid::from(requests.handle().session.jid.to_bare()), stanza).await,
    }
}

/// An unavailable presence without `to` also leaves all rooms.
async fn own_presence(requests: &mut Requests, presence: &Presence) {
    if let Some(priority) = own::priority(presence) {
        // In a box, so that the task of each connection does not grow by it.
        Box::pin(requests.broadcast(presence.clone(), priority)).await;
    }
    if presence.kind == PresenceKind::Unavailable {
        requests.leave_rooms(&presence.payloads_alone()).await;
    }
}

async fn for_service(requests: &mut Requests, to: &Jid, stanza: Stanza, rooms_max: usize) {
    if to.local().is_some() {
        return requests.ask_room(to.to_bare(), stanza, rooms_max).await;
    }
    let hub = requests.hub();
    let (service, account, name) = (hub.service(), requests.handle().session.jid.to_bare(), unused_name());
    let caller = Caller { account: &account, service: &service, domain: &hub.service_domain };
    if let Some(plan) = commands::plan(&stanza, &caller, &name) {
        let result = Box::pin(async { run_command(hub, &account, plan?).await }).await;
        return requests.reply(result.map_or_else(|error| stanza.error_reply(&error), Some));
    }
    let answer = match discovery::reply(&stanza, &service.contacts, &name) {
        Reply::Now(answer) => answer,
        Reply::Rooms(query) => match hub.room_page(&query).await {
            Ok(page) => discovery::list(&stanza, &query, &page),
            Err(_) => stanza.error_reply(&StanzaError::wait("not all rooms can be listed at the moment; try again")),
        },
    };
    requests.reply(answer);
}

/// Asks the rooms in the admin's name, so that they judge the admin's rights and note who decided.
async fn run_command(hub: &Arc<Hub>, admin: &BareJid, plan: Plan) -> Result<Encoded, StanzaError> {
    for (done, (room, request)) in plan.requests.iter().enumerate() {
        let answer = ask_as(hub, admin, hub.shard_of(room), Ask::Room(room.clone(), request.stanza(room))).await;
        commands::check_answer(room, &answer.unwrap_or_default(), done)?;
    }
    Ok(plan.result)
}

/// 128 random bits, so no room has had this name.
fn unused_name() -> String {
    seed::fresh()[..16].iter().map(|byte| format!("{byte:02x}")).collect()
}
