//! `--exact`: no stanza may come that no line expects.
//!
//! Each stanza that a step passes over, and each that is left at the end, needs an entry of its own in the `.extra` file.

use std::collections::{BTreeMap, BTreeSet};

use conclave_client::ConnectionError;
use conclave_xmpp::{Element, Jid, ns};

use crate::extra::Extra;
use crate::ledger::{Arrivals, Fate};
use crate::outcome::FailureReason;
use crate::pairing::pair;
use crate::play::{Options, Player, Seat};
use crate::script::{Script, ScriptStep};

/// How the ids of the pings begin.
const PING_ID: &str = "scansion-drain";

/// Reads, for every client, all stanzas that follow from what was sent so far.
///
/// Each client pings its own server and every entity that the script speaks to, and waits for the answers. An entity's answer
/// comes after everything that the entity had sent before. This happens twice. After the first round the server has dealt with
/// everything that the clients have sent. The second round then reads what the others received because of that.
pub(crate) async fn drain(player: &mut Player<'_>) -> Result<(), FailureReason> {
    for _ in 0..2 {
        player.ping_rounds += 1;
        let round = player.ping_rounds;
        let mut asked = Vec::new();
        for client in 0..player.seats.len() {
            asked.push(ask(player, client, round).await);
        }
        for (client, open) in asked.into_iter().enumerate() {
            await_answers(player, client, open).await?;
        }
    }
    Ok(())
}

/// Sends the pings of one client. Returns the addresses that it pinged, by the id of the ping.
async fn ask(player: &mut Player<'_>, client: usize, round: usize) -> BTreeMap<String, String> {
    let deadline = player.deadline();
    let mut open = BTreeMap::new();
    let contacts = unbound_resources(player);
    let Seat::Online(connection) = &mut player.seats[client] else { return open };
    for (number, to) in
        entities(player.script, connection.jid().domain(), player.options.reads_all).into_iter().chain(contacts).enumerate()
    {
        let id = format!("{PING_ID}-{round}-{number}");
        let ping = Element::new("iq", ns::CLIENT).with("type", "get").with("id", &id).with("to", &to);
        let ping = ping.with_child(Element::new("ping", ns::PING));
        if connection.send(&ping, deadline).await.is_err() {
            // The server has closed the connection. The client still reads what came before that.
            break;
        }
        open.insert(id, to);
    }
    open
}

/// An unbound resource of each online account, if the script approves a subscription. A server may delay presences to contacts,
/// but a ping to such a resource must not overtake them (RFC 6120 §10.1).
fn unbound_resources(player: &Player<'_>) -> BTreeSet<String> {
    if !sent_by(player.script).any(|stanza| stanza.attribute("type") == Some("subscribed")) {
        return BTreeSet::new();
    }

    let accounts = player.seats.iter().filter_map(|seat| match seat {
        Seat::Online(connection) => Some(connection.jid().to_bare()),
        _ => None,
    });
    accounts.map(|account| format!("{account}/{PING_ID}")).collect()
}

fn sent_by(script: &Script) -> impl Iterator<Item = &Element> {
    script.steps.iter().flat_map(ScriptStep::sent)
}

/// The server itself, and the bare addresses on this server or at renamed domains to which the script sends. With
/// `is_alone`, the server has no federation, so it answers for every domain.
fn entities(script: &Script, domain: &str, is_alone: bool) -> BTreeSet<String> {
    let addresses = sent_by(script).filter_map(|stanza| Jid::parse(stanza.attribute("to")?).ok());
    let is_renamed = |jid: &Jid| script.renames.iter().any(|rename| rename.new == jid.domain());
    let ours = |jid: &Jid| is_alone || is_renamed(jid) || jid.domain() == domain || jid.domain().ends_with(&format!(".{domain}"));
    let mut entities: BTreeSet<String> = addresses.filter(ours).map(|jid| jid.to_bare().as_str().to_owned()).collect();
    entities.insert(domain.to_owned());
    entities
}

async fn await_answers(player: &mut Player<'_>, client: usize, mut open: BTreeMap<String, String>) -> Result<(), FailureReason> {
    let deadline = player.deadline();
    let Seat::Online(connection) = &mut player.seats[client] else { return Ok(()) };
    while let Some(to) = open.values().next().cloned() {
        match connection.next(deadline).await {
            Ok(Some(stanza)) if is_answer(&stanza) && open.remove(stanza.attribute("id").unwrap_or_default()).is_some() => {}
            Ok(Some(stanza)) => player.ledger.enter(client, stanza, Fate::Waiting).map_err(FailureReason::Flood)?,
            Ok(None) => return Err(FailureReason::NotDrained { client: player.script.clients[client].name.clone(), to }),
            Err(ConnectionError::Closed | ConnectionError::Broken(_)) => return Ok(()),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// An error is an answer too: an entity may not know pings.
fn is_answer(stanza: &Element) -> bool {
    stanza.is("iq", ns::CLIENT) && matches!(stanza.attribute("type"), Some("result" | "error"))
}

/// The first answer to a ping is not in the ledger, so any that is there is a repeat.
pub(crate) fn is_allowed_repeat(ledger: &Arrivals, number: usize, options: &Options) -> bool {
    let stanza = ledger.stanza(number);
    let answers_ping = is_answer(stanza) && stanza.attribute("id").is_some_and(|id| id.starts_with(PING_ID));
    options.allow_repeats && (answers_ping || ledger.is_repeat(number))
}

/// Pairs the stanzas that no line of the script expects with entries of the `.extra` file, as many as possible.
pub(crate) fn judge(ledger: &mut Arrivals, extra: Extra, clients: usize, options: &Options) -> Option<FailureReason> {
    let mut stale = Vec::new();
    let mut unexpected = 0;
    let mut by_client: Vec<Vec<_>> = (0..clients).map(|_| Vec::new()).collect();
    for entry in extra.entries {
        by_client[entry.client].push(entry);
    }
    for (client, entries) in by_client.into_iter().enumerate() {
        let came = ledger.unexpected(client);
        let partners =
            pair(entries.len(), came.len(), |e, c| options.matching.satisfies(ledger.stanza(came[c]), &entries[e].stanza));
        for number in (0..came.len()).filter(|at| !partners.contains(&Some(*at))).map(|at| came[at]) {
            match is_allowed_repeat(ledger, number, options) {
                true => ledger.settle(number, Fate::Repeated),
                false => unexpected += 1,
            }
        }
        for (entry, partner) in entries.into_iter().zip(partners) {
            match partner {
                Some(partner) => ledger.settle(came[partner], Fate::Allowed(entry.line)),
                None => stale.push(entry),
            }
        }
    }
    (unexpected > 0 || !stale.is_empty()).then_some(FailureReason::NotExact { unexpected, stale })
}
