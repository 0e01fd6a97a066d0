//! Carries a client's stanza to the destination that `conclave_cluster::routing` chooses.

use std::sync::Arc;

use conclave_accounts::RemoteStanza;
use conclave_accounts::features::push::PushId;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::routing::{self, Destination, ExcludedPushService, RemoteDestination, RoutingContext};
use conclave_muc::discovery::{self, CommandPlan};
use conclave_node::edge::hub::{HomeDecision, Hub};
use conclave_node::locks::Locked;
use conclave_node::seed;
use conclave_node::sessions::registration::Registrar;
use conclave_node::sessions::session::proxy_requests::ask_as;
use conclave_node::sessions::session::requests::Requests;
use conclave_node::ticks::wall_clock;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Encoded, Stanza, StanzaError};

use crate::calls;
use crate::connection::ListenerSettings;
use crate::peers::RemoteKind;

/// Routes the session's next stanza. Waits while the session has too many unanswered requests.
pub async fn route(requests: &mut Requests, stanza: Stanza, terms: &ListenerSettings) {
    requests.hub().metrics.stanzas_in.inc();
    requests.note_client_stanza(&stanza);
    let Some(stanza) = requests.within_budget(stanza) else { return };
    if let Some(error) = refuse_push_service(requests, &stanza, terms) {
        return requests.reply(stanza.error_reply(&error));
    }

    deliver(requests, stanza, terms.rooms_max, Some(&terms.registrar)).await;
}

fn refuse_push_service(requests: &Requests, stanza: &Stanza, terms: &ListenerSettings) -> Option<StanzaError> {
    let transport = terms.transport.as_ref()?;
    let is_excluded = |domain: &str| transport.push_only_excludes(domain);
    let service = in_context(requests, true, |context| ExcludedPushService::of(stanza, context, is_excluded))?;

    transport.note_excluded_push_service(&service.domain);
    Some(service.refusal())
}

/// Routes a stanza that is within its sender's budget. A remote session needs no `registrar`.
pub(crate) async fn deliver(requests: &mut Requests, stanza: Stanza, rooms_max: usize, registrar: Option<&Arc<Registrar>>) {
    let handle = requests.handle();
    let sender = &handle.session.jid;
    // Box the futures for rare destinations. Otherwise they would increase the memory size of every connection's task.
    match in_context(requests, handle.has_account_features(), |context| routing::route(sender, stanza, context)) {
        Destination::Reply(answer) => requests.reply(answer),
        Destination::Room(room, stanza) => requests.ask_room(room, stanza, rooms_max).await,
        Destination::User(to, stanza) => requests.ask_user(to, stanza).await,
        Destination::Accounts(account, stanza) => requests.ask_accounts(&account, stanza).await,
        Destination::Registration(request, iq) => {
            if let Some(registrar) = registrar {
                Box::pin(registrar.carry_out(requests.handle(), request, iq)).await;
            }
        }
        Destination::ExternalServices(iq) => {
            requests.reply(Box::pin(calls::answer(requests.hub(), &handle.session.jid, iq)).await)
        }
        Destination::Conversations(request, iq) => Box::pin(requests.list_conversations(request, iq)).await,
        Destination::RoomSearch(search, iq) => Box::pin(requests.search_rooms(search, iq)).await,
        Destination::Broadcast { presence, priority, leave_rooms } => {
            Box::pin(requests.broadcast(presence, priority)).await;
            if let Some(payloads) = leave_rooms {
                requests.leave_rooms(&payloads).await;
            }
        }
        Destination::Command(admin, plan, stanza) => {
            let result = Box::pin(run_command(requests.hub(), &admin, plan)).await;
            requests.reply(result.map_or_else(|error| stanza.error_reply(&error), Some));
        }
        Destination::RoomList(query, stanza) => {
            let answer = match requests.hub().room_page(&query).await {
                Ok(page) => discovery::list(&stanza, &query, &page),
                Err(_) => stanza.error_reply(&StanzaError::wait("not all rooms can be listed at the moment; try again")),
            };
            requests.reply(answer);
        }
    }
}

/// Routes a peer's stanza that is not for the rooms. `requests` are those of its domain session. Returns the answer of
/// the home, if the stanza goes to one.
pub(crate) async fn route_remote(
    requests: &Requests,
    remote: Box<RemoteStanza>,
    kind: Option<RemoteKind>,
) -> Option<HomeDecision> {
    let handle = requests.handle();
    if let Some(push) = PushId::answered_by(&remote).filter(|push| requests.hub().shards().contains(&push.shard)) {
        return Some(requests.ask(push.shard, RequestKind::Remote(remote)).await);
    }

    let route = if kind == Some(RemoteKind::Component) { routing::route_component } else { routing::route_remote };
    let reply = match in_context(requests, true, |context| route(&remote, context)) {
        RemoteDestination::Home(owner) => {
            return Some(requests.ask(requests.hub().shard_of(&owner), RequestKind::Remote(remote)).await);
        }
        RemoteDestination::ExternalServices(iq) => Box::pin(calls::answer(requests.hub(), &handle.session.jid, iq)).await,
        RemoteDestination::Reply(reply) => reply,
    };
    if let Some(reply) = reply {
        handle.push(None, Outgoing::Copy(reply.for_receiver(remote.from.as_str()).into()));
    }
    None
}

fn in_context<T>(requests: &Requests, has_account_features: bool, route: impl FnOnce(&RoutingContext) -> T) -> T {
    let hub = requests.hub();
    let context = RoutingContext {
        domain: &hub.domain,
        service_domain: &hub.service_domain,
        service: &|| hub.service(),
        now: wall_clock,
        random: seed::fresh,
        uptime: &|| hub.uptime().as_secs(),
        has_account_features,
        components: &|| hub.gateway.components.locked().clone(),
        has_blocklist: &|| requests.handle().profile().has_blocklist,
    };
    route(&context)
}

/// Runs an ad-hoc command by sending its requests to the rooms in the name of `admin`. Each room thus checks the rights of
/// `admin`, and records `admin` as the actor.
async fn run_command(hub: &Arc<Hub>, admin: &BareJid, plan: CommandPlan) -> Result<Encoded, StanzaError> {
    for (done, (room, request)) in plan.requests.iter().enumerate() {
        let answer = ask_as(hub, admin, hub.shard_of(room), RequestKind::Room(room.clone(), request.stanza(room).into())).await;
        discovery::check_command_answer(room, &answer.unwrap_or_default(), done)?;
    }
    Ok(plan.result)
}
