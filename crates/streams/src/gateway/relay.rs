//! Moves the stanzas of accounts and the letters of rooms from the gateway's own session to the domain sessions.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use conclave_accounts::RemoteStanza;
use conclave_accounts::remote::can_bounce;
use conclave_cluster::edge::{Bounce, PATIENCE_MS, Undelivered};
use conclave_cluster::gateway::domain_session;
use conclave_cluster::gateway::writing::KEEP_ALL;
use conclave_node::locks::Locked;
use conclave_xmpp::BareJid;
use conclave_xmpp::backlog::{Backlog, Outgoing};
use futures_util::future::join_all;
use tokio::time::timeout;

use super::Gateway;
use super::addresses::Address;
use super::link::Link;
use crate::peers::RemoteKind;

/// The relay binds the domain sessions for this many stanzas at once.
const BATCH_STANZAS: usize = 256;

/// How many of the streams that are being opened one account may cause. Each costs lookups and sockets for up to a minute.
const OPENING_PER_ACCOUNT_MAX: usize = 200;

/// The links that each sender has caused, while their first attempt lasts.
type Opening = HashMap<BareJid, Vec<Weak<Link>>>;

/// The domain session for a stanza, and whether the stanza could go back to its sender.
type Way = Result<(Arc<Address>, bool), Undelivered>;

impl Gateway {
    /// Never returns.
    pub(super) async fn relay(self: &Arc<Self>) {
        let mut opening = Opening::new();
        loop {
            self.is_ready(&self.own).await;
            opening.retain(|_, links| {
                links.retain(|link| link.upgrade().is_some_and(|link| link.is_untried()));
                !links.is_empty()
            });
            let (stanzas, count) = self.own.outbound().with(take_batch);
            self.own.outbound().written();
            let ways: Vec<_> = stanzas.iter().map(|stanza| self.way_of(stanza, &mut opening)).collect();
            let distinct: BTreeMap<_, _> = ways.iter().flatten().map(|(address, _)| (&address.jid, address)).collect();
            let bindings: Vec<_> = distinct.values().filter_map(|address| address.ask_to_bind()).collect();
            let _ = timeout(Duration::from_millis(PATIENCE_MS), join_all(bindings)).await;
            for bounce in self.pass_on(stanzas.into_iter().zip(ways), count) {
                self.hub.bounce(bounce).await;
            }
        }
    }

    fn way_of(self: &Arc<Self>, stanza: &[u8], opening: &mut Opening) -> Way {
        let RemoteStanza { from, to, stanza } = RemoteStanza::from_text(stanza).ok_or(Undelivered::NoServer)?;
        // After a change of the setting `accounts`, the host would end the stream for a sender of its own domain.
        let kind = self.transport.kind_of(to.domain()).filter(|_| !self.domains.is_remote(&from)).ok_or(Undelivered::NoServer)?;
        let can_bounce = can_bounce(&stanza);
        if kind == RemoteKind::Component && can_bounce && self.link(&from, &to).is_absent() {
            return Err(Undelivered::Crowded);
        }
        let (jid, mut addresses) = (domain_session(&to, &from), self.addresses.locked());
        let (links, is_new) = (opening.entry(from.to_bare()).or_default(), addresses.get(&jid).is_none());
        if is_new && links.len() >= OPENING_PER_ACCOUNT_MAX {
            return Err(Undelivered::Crowded);
        }
        let address = addresses.admit(self, jid).map_err(|_| Undelivered::Crowded)?;
        links.extend(is_new.then(|| Arc::downgrade(&address.link)));
        // A push may use the reserve of the queue, so that one user cannot crowd out the pushes of all.
        Ok((address, can_bounce && self.domains.accounts != from))
    }

    /// Queues the stanzas and acknowledges them in one journal batch, so that the standby has each exactly once.
    fn pass_on(&self, stanzas: impl Iterator<Item = (Bytes, Way)>, count: u64) -> Vec<Bounce> {
        let _moment = self.hub.journal.moment();
        let refused = stanzas.filter_map(|(stanza, way)| {
            let why = match way {
                Ok((address, can_bounce)) if address.send(&stanza, can_bounce) => return None,
                Ok(_) => Undelivered::Crowded,
                Err(why) => why,
            };
            Some(Bounce { session: self.own.session.clone(), stanza: stanza.to_vec(), why })
        });
        let bounces = refused.collect();
        // This fails only if the session has ended.
        let _ = self.own.outbound().with(|backlog| backlog.acknowledge(count as u32));
        self.own.touch();
        bounces
    }
}

/// The next stanzas, and the number of the last one.
fn take_batch(backlog: &mut Backlog) -> (Vec<Bytes>, u64) {
    let mut stanzas = Vec::new();
    while stanzas.len() < BATCH_STANZAS
        && let Some(outgoing) = backlog.write_next(KEEP_ALL)
    {
        if let Outgoing::Whole(stanza) | Outgoing::Copy(stanza) = &*outgoing {
            stanzas.push(stanza.clone());
        }
    }
    (stanzas, backlog.progress().0)
}
