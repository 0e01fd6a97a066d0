//! Lets the presences of several shards share an entry. A login probes the shards of all contacts, and they answer together.
//!
//! While one entry with presences, probes or events is in flight, further batches of them wait for its commit. They are not
//! confirmed meanwhile, so their senders repeat them to the next home.

use conclave_accounts::{AccountStep, Envelope, remote};
use conclave_xmpp::Attachment;

use super::Accounts;
use super::decisions::BATCH_BYTES;
use super::inbox::{heard, is_stanza, unheard};
use crate::delivery::answer::{Answer, HomeReply};
use crate::home::answers::Asking;
use crate::home::context::HomeContext;

/// The batches that wait for a common entry.
#[derive(Debug, Default)]
pub(super) struct Gathering {
    /// Batches wait until this many proposals of this activation are committed.
    until: u64,
    batches: Vec<Batch>,
    /// Their size, at most [`BATCH_BYTES`].
    bytes: usize,
}

#[derive(Debug)]
struct Batch {
    from: u16,
    envelopes: Vec<Envelope>,
    answer: (Answer, Attachment),
}

impl Gathering {
    /// Lets further batches wait for the entry that the home has just proposed.
    pub fn begin(&mut self, home: &HomeContext) {
        if self.batches.is_empty() {
            self.until = home.shared.ahead.proposed();
        }
    }

    /// Keeps a batch for the common entry. Returns false if the caller must decide it now.
    pub fn keeps(&mut self, home: &HomeContext, from: u16, envelopes: &[Envelope], asking: Asking<'_>) -> bool {
        let is_open = home.shared.ahead.committed() < self.until;
        if !is_open || from & remote::LANE != 0 || envelopes.is_empty() || envelopes.iter().any(is_stanza) {
            return false;
        }

        let bytes = self.bytes + envelopes.iter().map(Envelope::bytes).sum::<usize>();
        if bytes > BATCH_BYTES {
            return false;
        }

        self.bytes = bytes;
        self.batches.push(Batch { from, envelopes: envelopes.to_vec(), answer: asking.answer(HomeReply::Done) });
        true
    }
}

impl Accounts {
    /// Decides the gathered batches, once the entry before them is committed.
    pub(super) fn open_gathered(&mut self, home: &mut HomeContext) {
        if self.gathering.batches.is_empty() || home.shared.ahead.committed() < self.gathering.until {
            return;
        }

        let batches = std::mem::take(&mut self.gathering).batches;
        if home.has_capacity() {
            self.log_together(home, &batches);
        }

        for Batch { from, envelopes, answer: (answer, at) } in batches {
            // The common entry may have had no room for some envelopes.
            self.open_envelopes(home, from, &envelopes, None, home.shared.disk_full);

            let verdict = HomeReply::Heard(heard(home.speculative_accounts(), from));
            self.confirm_later(home, (Answer { verdict, ..answer }, at));
        }
    }

    fn log_together(&mut self, home: &mut HomeContext, batches: &[Batch]) {
        let mut decision = self.decision(home, home.shared.disk_full);
        for Batch { from, envelopes, .. } in batches {
            let mut last = None;
            for envelope in unheard(&decision.state, *from, envelopes) {
                if decision.weight() >= BATCH_BYTES {
                    break;
                }

                decision.open(envelope);
                last = Some(envelope.number);
            }

            if let Some(last) = last {
                decision.push(AccountStep::Heard(*from, last));
            }
        }

        self.log_decision(home, decision, None);
        self.gathering.begin(home);
    }
}
