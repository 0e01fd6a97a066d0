//! Work that a home hands to its node, because it waits for a disk, a peer or the backend.
//!
//! The home serves on while a job runs. So a result can arrive after later entries, after the results of later jobs, or in a later
//! activation. The node must end each job with one result, even if the job fails.

use conclave_muc::archive::LookedUp;
use conclave_muc::consent::{NoVerdict, Verdict};
use conclave_muc::trimming::PartEnds;
use conclave_muc::{BackendSettings, Context, EntryRules};
use conclave_xmpp::{Encoded, StanzaError};

use super::{
    AccountRead, Consulting, Counting, FeedRead, FindingHidden, Home, HomeOutput, LookingUp, QuestionId, ReadResult, Reading,
};
use crate::delivery::request::RequestKind;
use crate::feed::ShardPage;
use crate::room_quota::ReplicaCount;
use crate::shard::Shard;

/// Work for the home's node. Each variant ends with the [`JobResult`] of the same name.
#[derive(Clone, PartialEq, Debug)]
pub enum Job {
    /// Run a query on a room's archive.
    Read(Reading),
    /// Read a page of the feed from the archive.
    ReadFeed(Box<FeedRead>),
    /// Read from an account's archive or from the state store.
    ReadAccount(Box<AccountRead>),
    /// Find a message and its corrections in a room's archive.
    LookUp(LookingUp),
    /// Find the last message of a room's archive that the room's limits hide.
    FindHidden(Box<FindingHidden>),
    /// Ask the other nodes for their rooms.
    Count(Counting),
    /// Ask the backend, and wait for at most [`VERDICT_MS_MAX`](super::VERDICT_MS_MAX).
    Consult(Box<Consulting>),
    /// Get the service's settings from meta's leader.
    ConfirmSettings {
        /// The epoch of the home that asks.
        epoch: u64,
    },
    /// Send this batch of envelopes to the home of a shard.
    Envelopes(u16, Box<RequestKind>),
}

/// How a [`Job`] has ended.
#[derive(Debug)]
pub enum JobResult {
    /// The reply to the query, or an error if the archive could not be read.
    Read(Reading, Result<Vec<Encoded>, StanzaError>),
    /// The page; `None` if the archive could not be read.
    ReadFeed(Box<FeedRead>, Option<ShardPage>),
    /// What the node has read, or why it could not.
    ReadAccount(Box<AccountRead>, Result<ReadResult, StanzaError>),
    /// The message and its corrections, or why they were not found.
    LookUp(LookingUp, LookedUp),
    /// The last such message of each part. `None` if the archive is incomplete, or could not be read.
    FindHidden(Box<FindingHidden>, Option<PartEnds>),
    /// The rooms of the other nodes.
    Count {
        /// The count that has ended.
        asked: Counting,
        /// The answers that came in time.
        answers: Vec<ReplicaCount>,
        /// The maximum number of rooms in the service.
        rooms_max: u64,
    },
    /// The backend's verdict, or the reason why the request to it failed.
    Consult(QuestionId, Result<Verdict, NoVerdict>),
    /// The answer of meta's leader.
    ConfirmSettings {
        /// The epoch of the home that asked.
        epoch: u64,
        /// `None` if the leader did not answer.
        settings: Option<BackendSettings>,
        /// `None` also if this node has yet to learn the leader's settings.
        entry_rules: Option<EntryRules>,
    },
    /// The answer to a batch of envelopes.
    Envelopes {
        /// The receiving shard.
        to: u16,
        /// The number of the last envelope that it has logged; `None` if it did not answer.
        heard: Option<u64>,
    },
}

impl Home {
    /// Continues the work that waited for a job.
    pub fn job_finished(&mut self, shard: &Shard, result: JobResult, context: &Context, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        let parts = &mut self.parts;

        match result {
            JobResult::Read(reading, stanzas) => parts.rooms.was_read(home, reading, stanzas),
            JobResult::ReadFeed(read, page) => home.end_feed_read(&read, page),
            JobResult::ReadAccount(read, result) => parts.accounts.account_was_read(home, *read, result),
            JobResult::LookUp(asked, revisions) => parts.looked_up(home, &asked, revisions),
            JobResult::FindHidden(asked, last) => parts.rooms.hidden_found(home, &asked, last),
            JobResult::Count { asked, answers, rooms_max } => parts.counted(home, &asked, answers, rooms_max),
            JobResult::Consult(id, answer) => parts.consulted(home, id, answer, context),
            // Since an earlier activation asked, another home may have used newer settings.
            JobResult::ConfirmSettings { epoch, .. } if home.shared.epoch != Some(epoch) => {}
            JobResult::ConfirmSettings { settings, entry_rules, .. } => {
                home.settings_confirmed(settings);
                entry_rules.inspect(|rules| parts.rooms.entry_rules_confirmed(rules));
            }
            JobResult::Envelopes { to, heard } => parts.accounts.envelopes_heard(home, to, heard),
        }

        home.send_questions();
    }
}
