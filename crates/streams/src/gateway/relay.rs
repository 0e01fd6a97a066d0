//! Moves the stanzas of accounts and the letters of rooms from the gateway's own session to the domain sessions.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use conclave_accounts::RemoteStanza;
use conclave_accounts::features::remote_rooms::is_leave_after_gap;
use conclave_accounts::remote::{can_bounce, is_offline_copy};
use conclave_cluster::edge::{Bounce, PATIENCE_MS, Undelivered};
use conclave_cluster::gateway::writing::KEEP_ALL;
use conclave_cluster::gateway::{bans, domain_session};
use conclave_node::locks::Locked;
use conclave_xmpp::backlog::{Backlog, Outgoing};
use conclave_xmpp::{BareJid, IqKind, Jid, Stanza};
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

/// Copies for absent members are dropped above this length of a server's queue, so that they crowd out no invitation or push.
const QUEUE_BYTES_FOR_COPIES: usize = 128 * 1024;

/// The links that each sender has caused, while their first attempt lasts.
type Opening = HashMap<BareJid, Vec<Weak<Link>>>;

/// Where a stanza goes.
struct Target {
    /// The domain session.
    address: Arc<Address>,
    /// Whether the stanza could go back to its sender.
    can_bounce: bool,
    /// What a banned receiver gets in place of the stanza.
    replacement: Option<Bytes>,
}

struct Batch {
    stanzas: Vec<Bytes>,
    /// The number of the last stanza.
    count: u64,
}

impl Gateway {
    /// Never returns.
    pub(super) async fn relay(self: &Arc<Self>) {
        let mut opening = Opening::new();
        loop {
            self.wait_for_stanzas(&self.own).await;
            opening.retain(|_, links| {
                links.retain(|link| link.upgrade().is_some_and(|link| link.is_untried()));
                !links.is_empty()
            });

            let batch = self.own.outbound().with(take_batch);
            self.own.outbound().written();

            let targets: Vec<_> = batch.stanzas.iter().map(|stanza| self.admit_target(stanza, &mut opening)).collect();
            let distinct: BTreeMap<_, _> =
                targets.iter().flatten().map(|target| (&target.address.jid, &target.address)).collect();
            let bindings: Vec<_> = distinct.values().filter_map(|address| address.ask_to_bind()).collect();
            let _ = timeout(Duration::from_millis(PATIENCE_MS), join_all(bindings)).await;

            for bounce in self.pass_on(batch, targets) {
                self.hub.bounce(bounce).await;
            }
        }
    }

    fn admit_target(self: &Arc<Self>, stanza: &[u8], opening: &mut Opening) -> Result<Target, Undelivered> {
        let remote = RemoteStanza::from_text(stanza).ok_or(Undelivered::NoServer)?;
        let RemoteStanza { from, to, stanza } = &remote;
        self.check_push_only(to, stanza)?;

        // After a change of the setting `accounts`, the host would end the stream for a sender of its own domain.
        let kind = self.transport.kind_of(to.domain()).filter(|_| !self.domains.is_remote(from)).ok_or(Undelivered::NoServer)?;
        let replacement = bans::outwards(&self.sanctions(), &remote)?.map(Bytes::from);

        let can_bounce = can_bounce(stanza);
        if kind == RemoteKind::Component && can_bounce && self.link(from, to).is_absent() {
            return Err(Undelivered::Crowded);
        }

        let jid = domain_session(to, from);
        let mut addresses = self.addresses.locked();
        let links = opening.entry(from.to_bare()).or_default();
        let is_new = addresses.get(&jid).is_none();
        if is_new && links.len() >= OPENING_PER_ACCOUNT_MAX {
            return Err(Undelivered::Crowded);
        }

        let address = addresses.admit(self, jid).map_err(|_| Undelivered::Crowded)?;
        if is_new {
            links.push(Arc::downgrade(&address.link));
        }
        if is_offline_copy(stanza) && address.queued_bytes() > QUEUE_BYTES_FOR_COPIES {
            self.hub.metrics.offline_copies_dropped.inc();
            return Err(Undelivered::Crowded);
        }
        if kind == RemoteKind::Component && is_leave_after_gap(stanza) {
            // The client's new join must wait for the component to reconnect.
            address.link.assume_reachable();
        }

        // A push may use the reserve of the queue, so that one user cannot crowd out the pushes of all.
        Ok(Target { address, can_bounce: can_bounce && self.domains.accounts != *from, replacement })
    }

    /// Only IQs pass, because neither an answer nor an error could come back for any other stanza.
    fn check_push_only(&self, to: &Jid, stanza: &Stanza) -> Result<(), Undelivered> {
        if !self.transport.is_push_only(to.domain()) {
            return Ok(());
        }

        let Stanza::Iq(iq) = stanza else { return Err(Undelivered::PushOnly) };
        if !self.transport.push_only_excludes(to.domain()) {
            return Ok(());
        }

        // Some apps register with their service first, and send no `<enable/>` if that fails.
        if iq.kind == IqKind::Set && to.local().is_none() {
            self.transport.note_excluded_push_service(to.domain());
        }
        Err(Undelivered::PushOnly)
    }

    /// Queues the stanzas and acknowledges them in one journal batch, so that the standby has each exactly once.
    fn pass_on(&self, batch: Batch, targets: Vec<Result<Target, Undelivered>>) -> Vec<Bounce> {
        let _moment = self.hub.journal.moment();

        let mut bounces = Vec::new();
        for (stanza, target) in batch.stanzas.into_iter().zip(targets) {
            let why = match target {
                Ok(target) if target.address.send(target.replacement.as_ref().unwrap_or(&stanza), target.can_bounce) => continue,
                Ok(_) => Undelivered::Crowded,
                Err(why) => why,
            };
            bounces.push(Bounce { session: self.own.session.clone(), stanza: stanza.to_vec(), why });
        }

        // This fails only if the session has ended.
        let _ = self.own.outbound().with(|backlog| backlog.acknowledge(batch.count as u32));
        self.own.touch();
        bounces
    }
}

fn take_batch(backlog: &mut Backlog) -> Batch {
    let mut stanzas = Vec::new();
    while stanzas.len() < BATCH_STANZAS
        && let Some(outgoing) = backlog.write_next(KEEP_ALL)
    {
        if let Outgoing::Whole(stanza) | Outgoing::Copy(stanza) = &*outgoing {
            stanzas.push(stanza.clone());
        }
    }

    Batch { stanzas, count: backlog.progress().0 }
}
