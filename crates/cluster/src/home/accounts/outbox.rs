//! Sends the committed envelopes of this shard's outbox, and collects the receivers' confirmations.
//!
//! Changes of presence wait for the [beat](crate::beat). Any other envelope to the same shard takes them along, so the order stays.

use std::collections::BTreeMap;

use conclave_accounts::{AccountStep, Content, Envelope, remote};
use conclave_xmpp::{BareJid, Encoded};

use super::Accounts;
use crate::delivery::request::RequestKind;
use crate::home::context::HomeContext;
use crate::home::{HomeOutput, Job};

/// A batch has up to this many bytes, or one larger envelope.
const BATCH_BYTES_MAX: usize = 256 * 1024;
/// The home logs confirmations at once when they cover this many bytes, because the envelopes count against the outbox until then.
const UNLOGGED_BYTES_MAX: usize = 1024 * 1024;
/// At most this many envelopes to one shard wait for the beat. More are worth a Raft round of their own.
const HELD_MAX: usize = 32;

/// The progress of sending, which is not logged.
#[derive(Debug, Default)]
pub(super) struct Sending {
    /// By receiving shard.
    lanes: BTreeMap<u16, Lane>,
    /// The size of the envelopes whose confirmation is not logged.
    unlogged_bytes: usize,
    /// Whether the driver will call `beat`.
    awaits_beat: bool,
}

#[derive(Debug, Default)]
struct Lane {
    confirmed: u64,
    /// The envelopes up to this number wait for no further beat.
    released: u64,
    is_under_way: bool,
    /// Whether the last batch made no progress. The next tick retries.
    is_paused: bool,
}

impl Accounts {
    /// Sends a batch to each shard that has unconfirmed envelopes, unless one is under way.
    pub(super) fn send_envelopes(&mut self, home: &mut HomeContext) {
        if !home.serves() {
            return;
        }

        let outbox = home.shard.sessions.outbox();
        for (to, last) in outbox.pending() {
            let lane = self.sending.lanes.entry(to).or_default();
            if lane.is_under_way || lane.is_paused || lane.confirmed >= last {
                continue;
            }

            // A presence to another server may be the leave of a room, and the client waits for that.
            if to != remote::LANE && can_wait(outbox.after(to, lane.confirmed), lane.released) {
                if !std::mem::replace(&mut self.sending.awaits_beat, true) {
                    home.out.push(HomeOutput::AwaitBeat);
                }
                continue;
            }

            let mut bytes = 0;
            let fits = |envelope: &&Envelope| {
                let is_first = bytes == 0;
                bytes += envelope.bytes();
                is_first || bytes <= BATCH_BYTES_MAX
            };
            let envelopes = outbox.after(to, lane.confirmed).take_while(fits).cloned().collect();

            lane.released = last;
            lane.is_under_way = true;
            let batch = RequestKind::Envelopes(home.shared.directory.shard | (to & remote::LANE), envelopes);
            home.start_job(Job::Envelopes(to, Box::new(batch)));
        }
    }

    /// Puts a message of `room` into the outbox.
    pub fn post_for_room(&mut self, home: &mut HomeContext, room: &BareJid, to: &BareJid, stanza: Encoded) {
        self.decide(home, |decision| decision.post_once(room, to, stanza));
    }

    /// Sends the envelopes that have waited for the beat.
    pub fn beat(&mut self, home: &mut HomeContext) {
        self.sending.awaits_beat = false;
        for (to, lane) in &mut self.sending.lanes {
            lane.released = home.shard.sessions.outbox().with(*to).posted;
        }

        self.send_envelopes(home);
    }

    /// Handles the answer of the shard `to` to a batch; `None` if there was no answer.
    pub fn envelopes_heard(&mut self, home: &mut HomeContext, to: u16, heard: Option<u64>) {
        let Some(lane) = self.sending.lanes.get_mut(&to) else { return };
        let outbox = home.shard.sessions.outbox();
        let heard = heard.unwrap_or(0);
        let confirmed = outbox.after(to, lane.confirmed).take_while(|envelope| envelope.number <= heard);
        let bytes: usize = confirmed.map(Envelope::bytes).sum();

        *lane = Lane { confirmed: lane.confirmed.max(heard), is_under_way: false, is_paused: bytes == 0, ..*lane };
        self.sending.unlogged_bytes += bytes;

        // A number that this shard has not used means that it has lost entries. It must skip ahead before it posts again.
        if self.sending.unlogged_bytes >= UNLOGGED_BYTES_MAX || heard > outbox.with(to).posted {
            self.log_bookkeeping(home);
        }
        self.send_envelopes(home);
    }

    pub(super) fn tend_outbox(&mut self, home: &mut HomeContext) {
        self.sending.lanes.values_mut().for_each(|lane| lane.is_paused = false);
        self.send_envelopes(home);
    }

    /// Each shard that has yet to confirm envelopes, with the number of the last one. With `only`, an earlier result, this
    /// considers only the envelopes that existed then.
    pub fn unconfirmed(&self, home: &HomeContext, only: Option<&[(u16, u64)]>) -> Vec<(u16, u64)> {
        let outbox = home.speculative_accounts().outbox();
        let confirmed = |to: &u16| self.sending.lanes.get(to).map_or(0, |lane| lane.confirmed).max(outbox.with(*to).delivered);
        let mut all = only.map_or_else(|| outbox.pending().collect(), <[_]>::to_vec);
        // A backup or a deletion must not wait for a gateway.
        all.retain(|(to, last)| *to != remote::LANE && confirmed(to) < *last);
        all
    }
}

impl Sending {
    /// Whether nothing waits for a tick.
    pub fn is_idle(&self) -> bool {
        !self.has_unlogged() && self.lanes.values().all(|lane| !lane.is_paused && !lane.is_under_way)
    }

    /// Whether a confirmation is not logged.
    pub fn has_unlogged(&self) -> bool {
        self.unlogged_bytes > 0
    }

    /// The caller must log the steps.
    pub fn take_confirmations(&mut self, home: &HomeContext) -> Vec<AccountStep> {
        self.unlogged_bytes = 0;

        let outbox = home.speculative_accounts().outbox();
        let news = self.lanes.iter().filter(|(to, lane)| lane.confirmed > outbox.with(**to).delivered);
        news.map(|(to, lane)| AccountStep::Delivered(*to, lane.confirmed)).collect()
    }
}

/// Whether all unconfirmed envelopes to a shard can wait for the next beat.
fn can_wait<'a>(unconfirmed: impl Iterator<Item = &'a Envelope>, released: u64) -> bool {
    unconfirmed.enumerate().all(|(place, envelope)| place < HELD_MAX && envelope.number > released && is_broadcast(envelope))
}

/// Whether the envelope tells contacts of a change of presence. The answer to a probe names the session that waits for it.
fn is_broadcast(envelope: &Envelope) -> bool {
    let is_presence = matches!(envelope.content, Content::Presence(_) | Content::Unavailable(_));
    is_presence && envelope.to.iter().all(|to| to.resource().is_none())
}
