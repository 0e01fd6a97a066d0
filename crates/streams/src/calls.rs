//! Tells a client the STUN and TURN servers for its calls (XEP-0215).

use conclave_node::edge::hub::Hub;
use conclave_node::shards::home_settings::NodeHomeSettings;
use conclave_node::ticks::wall_clock;
use conclave_xmpp::external_services::{self, TurnCredentials};
use conclave_xmpp::timestamp::DAY_MS;
use conclave_xmpp::{Encoded, FullJid, Iq, Stanza, StanzaError, keyed_hash};
use tokio::task::spawn_blocking;
use tracing::warn;

use crate::peers::files;

pub(crate) async fn answer(hub: &Hub, sender: &FullJid, iq: Iq) -> Option<Encoded> {
    let NodeHomeSettings { service, known_relays, turn_secret_file, .. } = hub.terms.borrow().clone();
    let query = iq.payload()?;
    let offered = if query.name() == "credentials" { &known_relays } else { &service.turn_urls };
    let servers = offered.clone();
    let now = wall_clock();

    // The task fails only if the process is exiting.
    let answer = match spawn_blocking(move || files::turn_secret(&servers, turn_secret_file.as_deref())).await.ok()? {
        Ok(secret) => {
            // It stays the same for a day, so that the TURN server's quota for one user holds for the account.
            let pseudonym = keyed_hash(&service.secret, &format!("turn {} {}", sender.to_bare(), now.0 / DAY_MS));
            external_services::answer(query, offered, &TurnCredentials::new(&secret, &pseudonym[..8], now))
        }
        Err(fault) => {
            warn!("clients get no credentials for calls: {fault}");
            Err(StanzaError::wait("the server cannot read its secret for TURN; try again later"))
        }
    };
    match answer {
        Ok(payload) => Some(iq.result(Some(&payload))),
        Err(error) => Stanza::Iq(iq).error_reply(&error),
    }
}
