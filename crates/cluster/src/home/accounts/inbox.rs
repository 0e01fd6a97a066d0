//! Takes the envelopes of other shards. The entry that handles an envelope also records its number, so a retry changes nothing.
//!
//! A home takes envelopes even if its own outbox is full. Otherwise two full shards would wait for each other.

use conclave_accounts::{AccountStep, BoundSessions, Content, Decision, Envelope, remote};
use conclave_muc::Context;
use conclave_xmpp::{Attachment, Condition, Session, StanzaError};

use super::Accounts;
use super::decisions::BATCH_BYTES;
use crate::delivery::answer::{Answer, HomeReply};
use crate::gateway;
use crate::home::answers::Asking;
use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;
use crate::home::proposals::too_large;
use crate::planted::{self, Bug};

/// The answer to a batch, which waits for the batch's entries. There is about one for each sending shard.
#[derive(Debug)]
pub(super) struct Confirmation {
    /// How many proposals of this activation must be committed first.
    after: u64,
    answer: (Answer, Attachment),
}

impl Accounts {
    pub fn take_envelopes(
        &mut self,
        home: &mut HomeContext,
        from: u16,
        envelopes: &[Envelope],
        asking: Asking<'_>,
        context: &Context,
    ) {
        home.advance_time(context.now);
        if self.gathering.keeps(home, from, envelopes, asking) {
            return;
        }

        let is_remote = from & remote::LANE != 0;
        let gateway = if is_remote { self.gateway(home) } else { None };

        // Such envelopes wait in their outbox for the next gateway.
        let lacks_gateway = is_remote && gateway.is_none() && context.service.domains.has_gateway;
        if !lacks_gateway {
            self.open_envelopes(home, from, envelopes, gateway.as_ref(), context.disk_full);
        }

        self.confirm_later(home, asking.answer(HomeReply::Heard(heard(home.speculative_accounts(), from))));
        self.confirm_envelopes(home);
    }

    /// Logs the new envelopes of a batch, as far as the home has capacity.
    pub(super) fn open_envelopes(
        &mut self,
        home: &mut HomeContext,
        from: u16,
        envelopes: &[Envelope],
        gateway: Option<&Session>,
        disk_full: bool,
    ) {
        let mut rest = unheard(home.speculative_accounts(), from, envelopes);
        let is_remote = from & remote::LANE != 0;
        let open = |decision: &mut Decision, envelope| match gateway {
            Some(gateway) => decision.pass_to_gateway(envelope, gateway),
            None if is_remote => decision.refuse(envelope, &StanzaError::new(Condition::RemoteServerNotFound)),
            None => decision.open(envelope),
        };

        while home.has_capacity()
            && let Some(first) = rest.first().filter(|first| !self.must_wait(home, first))
        {
            let mut decision = self.decision(home, disk_full);
            let mut taken = 1;
            open(&mut decision, first);

            // Presences, probes and events share an entry. A user's stanza has its own, whose index becomes its stanza id.
            while !is_stanza(first)
                && decision.weight() < BATCH_BYTES
                && let Some(next) = rest.get(taken).filter(|next| !is_stanza(next))
            {
                open(&mut decision, next);
                taken += 1;
            }

            let step = AccountStep::Heard(from, rest[taken - 1].number);
            decision.push(step.clone());
            if !self.log_decision(home, decision, None) {
                home.shared.refused.size += 1;
                self.decide(home, |decision| {
                    decision.refuse(first, &too_large());
                    decision.push(step);
                });
            }

            if !is_stanza(first) {
                self.gathering.begin(home);
            }
            rest = &rest[taken..];
        }
    }

    /// Queues the answer to a batch behind the entries in flight.
    pub(super) fn confirm_later(&mut self, home: &HomeContext, answer: (Answer, Attachment)) {
        self.confirmations.push_back(Confirmation { after: home.shared.ahead.proposed(), answer });
    }

    /// The gateway's session, if it belongs to this shard and its node runs.
    pub fn gateway(&self, home: &HomeContext) -> Option<Session> {
        let holder = home.speculative_accounts().holder(&gateway::own_jid(&home.shared.directory.domains.rooms));
        holder.filter(|bound| !bound.is_detached()).map(|bound| bound.session.clone())
    }

    /// Whether the envelope must stay in its outbox until its receiver has fetched the offline messages.
    fn must_wait(&self, home: &HomeContext, envelope: &Envelope) -> bool {
        let is_busy = |account| {
            self.fetches.is_catching_up(&account) || home.speculative_accounts().would_evict_awaited(&account, envelope.bytes())
        };
        is_stanza(envelope) && envelope.to.iter().any(|to| is_busy(to.to_bare()))
    }

    /// Confirms the batches whose entries are committed. That needs no barrier, because a committed number stays true.
    pub(super) fn confirm_envelopes(&mut self, home: &mut HomeContext) {
        while self
            .confirmations
            .front()
            .is_some_and(|first| first.after <= home.shared.ahead.committed() || planted::is(Bug::HeardUnlogged))
        {
            let answers = Vec::from_iter(self.confirmations.pop_front().map(|confirmation| confirmation.answer));
            home.send_now(Unlogged { answers, ..Unlogged::default() });
        }
    }
}

/// The number of the last envelope from the shard `from` that `state` has handled.
pub(super) fn heard(state: &BoundSessions, from: u16) -> u64 {
    state.outbox().with(from).heard
}

pub(super) fn unheard<'a>(state: &BoundSessions, from: u16, envelopes: &'a [Envelope]) -> &'a [Envelope] {
    let is_known = |envelope: &Envelope| envelope.number <= heard(state, from) && !planted::is(Bug::HeardIgnored);
    &envelopes[envelopes.partition_point(is_known)..]
}

pub(super) fn is_stanza(envelope: &Envelope) -> bool {
    matches!(envelope.content, Content::Stanza(_))
}
