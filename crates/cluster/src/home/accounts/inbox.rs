//! Takes the envelopes of other shards. The entry that handles an envelope also records its number, so a retry changes nothing.
//!
//! A home takes envelopes even if its own outbox is full. Otherwise two full shards would wait for each other.

use conclave_accounts::{AccountStep, Content, Decision, Envelope, remote};
use conclave_muc::Context;
use conclave_xmpp::{Attachment, Condition, Session, StanzaError};

use super::barrier::Unlogged;
use super::decisions::{BATCH_BYTES, too_large};
use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::delivery::answer::{Answer, Verdict};
use crate::gateway;
use crate::planted::{self, Bug};
use crate::shard::Shard;

/// The answer to a batch, which waits for the batch's entries. There is about one for each sending shard.
#[derive(Debug)]
pub(super) struct Confirmation {
    /// How many proposals of this activation must be committed first.
    after: u64,
    answer: (Answer, Attachment),
}

impl Home {
    pub(super) fn take_envelopes(
        &mut self,
        shard: &Shard,
        (from, envelopes): (u16, &[Envelope]),
        Asking { request, at }: Asking<'_>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        self.time = self.time.max(context.now);
        let heard = |home: &Home| home.ahead.sessions(shard).outbox().with(from).heard;
        let is_known = |envelope: &Envelope| envelope.number <= heard(self) && !planted::is(Bug::HeardIgnored);
        let mut rest = &envelopes[envelopes.partition_point(is_known)..];
        let is_remote = from & remote::LANE != 0;
        let gateway = if is_remote { self.gateway(shard) } else { None };
        if is_remote && gateway.is_none() && context.service.domains.has_gateway {
            // The envelopes wait in their outbox for the next gateway.
            rest = &[];
        }
        let open = |decision: &mut Decision, envelope| match &gateway {
            Some(gateway) => decision.pass_to_gateway(envelope, gateway),
            None if is_remote => decision.refuse(envelope, &StanzaError::new(Condition::RemoteServerNotFound)),
            None => decision.open(envelope),
        };
        while self.has_capacity()
            && let Some(first) = rest.first().filter(|first| !self.must_wait(shard, first))
        {
            let (mut decision, mut taken) = (self.decision(shard, context.disk_full), 1);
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
            if !self.log_decision(decision, None, out) {
                self.refused.size += 1;
                self.decide(shard, out, |decision| {
                    decision.refuse(first, &too_large());
                    decision.push(step);
                });
            }
            rest = &rest[taken..];
        }
        let answer = Answer { session: request.session.id, number: request.number, verdict: Verdict::Heard(heard(self)) };
        self.confirmations.push_back(Confirmation { after: self.ahead.proposed(), answer: (answer, at) });
        self.confirm_envelopes(shard, out);
    }

    /// The gateway's session, if it belongs to this shard and its node runs.
    pub(super) fn gateway(&self, shard: &Shard) -> Option<Session> {
        let holder = self.ahead.sessions(shard).holder(&gateway::own_jid(&self.directory.domains.rooms));
        holder.filter(|bound| !bound.is_detached()).map(|bound| bound.session.clone())
    }

    /// Whether the envelope must stay in its outbox until its receiver has fetched the offline messages.
    fn must_wait(&self, shard: &Shard, envelope: &Envelope) -> bool {
        let is_busy = |account| {
            self.fetches.is_catching_up(&account) || self.ahead.sessions(shard).would_evict_awaited(&account, envelope.bytes())
        };
        is_stanza(envelope) && envelope.to.iter().any(|to| is_busy(to.to_bare()))
    }

    /// Confirms the batches whose entries are committed. That needs no barrier, because a committed number stays true.
    pub(super) fn confirm_envelopes(&mut self, shard: &Shard, out: &mut Vec<HomeOutput>) {
        while self
            .confirmations
            .front()
            .is_some_and(|first| first.after <= self.ahead.committed() || planted::is(Bug::HeardUnlogged))
        {
            let answers = Vec::from_iter(self.confirmations.pop_front().map(|confirmation| confirmation.answer));
            self.send_now(shard, Unlogged { answers, ..Unlogged::default() }, out);
        }
    }
}

fn is_stanza(envelope: &Envelope) -> bool {
    matches!(envelope.content, Content::Stanza(_))
}
