//! The driver hands the home's I/O to its caller, and passes the results back to the home.

use conclave_accounts::features::push::PushRequest;
use conclave_accounts::features::reports::Report;
use conclave_muc::archive::Revision;
use conclave_muc::consent::{NoVerdict, Verdict};
use conclave_muc::{BackendSettings, Letter};
use conclave_xmpp::{BareJid, Encoded, StanzaError};

use super::{Moment, ReplicaDriver};
use crate::beat;
use crate::delivery::request::RequestKind;
use crate::edge::Bounce;
use crate::feed::ShardPage;
use crate::home::{self, AccountRead, Counting, FeedRead, LookingUp, ReadResult, Reading};
use crate::meta::TeamRequest;
use crate::room_quota::ReplicaCount;
use crate::wire::delivery::ToEdge;

/// An action for the node or simulation that runs the driver. Actions must be executed in order. `O` identifies one period of
/// Raft leadership.
#[derive(Clone, PartialEq, Debug)]
pub enum ReplicaDriverOutput<O> {
    /// Append an entry to the log, if this node still holds the given leadership.
    Propose {
        /// The period of Raft leadership in which the home decided the entry.
        leadership: O,
        /// The encoded log entry.
        entry: Vec<u8>,
    },
    /// Run a barrier, and pass its result to `barrier_ended` together with this number.
    Barrier(u64),
    /// Send a message on an edge's stream. If the stream does not accept it, treat the edge as disconnected.
    Say {
        /// The id of the edge's stream.
        stream_id: u64,
        /// The message for the edge.
        said: ToEdge,
    },
    /// Close the edge's stream that has this id, after the messages already sent on it.
    Close(u64),
    /// Send a stanza back to the user who sent it.
    Bounce(Bounce),
    /// Deliver a room's letter to its receiver, whose account may belong to any shard.
    Letter(Box<Letter>),
    /// Report to meta that all rooms of this shard have forgotten this deleted account. The `u64` identifies the deletion.
    Cleared(BareJid, u64),
    /// Send this request about groups to meta's leader. Nothing waits for its answer.
    AskMeta(Box<TeamRequest>),
    /// Write this report of spam to the node's log.
    AbuseReported(Box<Report>),
    /// Run a query on the archive files, and pass the result to [`ReplicaDriver::was_read`].
    Read(Reading),
    /// Read a page of the feed from the archive files, and pass it to [`ReplicaDriver::feed_was_read`].
    ReadFeed(Box<FeedRead>),
    /// Get the backend's settings from meta's leader, and pass them to [`ReplicaDriver::settings_confirmed`].
    ConfirmSettings {
        /// The epoch of the home that asks.
        epoch: u64,
    },
    /// Find a message and its corrections in the archive files, and pass them to [`ReplicaDriver::looked_up`].
    LookUp(LookingUp),
    /// Ask the other nodes for their rooms. Call [`ReplicaDriver::counted`] even if none answers.
    Count(Counting),
    /// Ask the backend. Call [`ReplicaDriver::consulted`] in any case, after [`home::VERDICT_MS_MAX`] at the latest.
    Consult(Box<home::Consulting>),
    /// Read from an account's archive or from the state store, and pass the result to [`ReplicaDriver::account_was_read`].
    ReadAccount(Box<AccountRead>),
    /// Send this batch of envelopes to the home of a shard, and pass its answer to [`ReplicaDriver::envelopes_heard`].
    Envelopes(u16, Box<RequestKind>),
    /// Send this request to the home of a shard. Nothing waits for its answer.
    Push(u16, PushRequest),
}

impl<O: Copy + PartialEq> ReplicaDriver<O> {
    /// The next output for the caller to execute.
    pub fn next_output(&mut self) -> Option<ReplicaDriverOutput<O>> {
        self.out.pop_front()
    }

    /// Handles a finished archive query. `stanzas` is the reply, or an error if the archive could not be read.
    pub fn was_read(&mut self, reading: Reading, stanzas: Result<Vec<Encoded>, StanzaError>, at: Moment) {
        self.replica.was_read(reading, stanzas, &mut self.decided);
        self.work(at);
    }

    /// Handles the result of an archive lookup. `revisions` has the message and its corrections, or is empty if the archive could
    /// not be read.
    pub fn looked_up(&mut self, asked: &LookingUp, revisions: Vec<Revision>, at: Moment) {
        self.replica.looked_up(asked, revisions, &mut self.decided);
        self.work(at);
    }

    /// Handles the other nodes' answers to a count of rooms. `rooms_max` is the limit of the service.
    pub fn counted(&mut self, asked: &Counting, answers: Vec<ReplicaCount>, rooms_max: u64, at: Moment) {
        self.replica.counted(asked, answers, rooms_max, &mut self.decided);
        self.work(at);
    }

    /// Handles a finished read of the feed. `page` is `None` if the archive could not be read.
    pub fn feed_was_read(&mut self, read: &FeedRead, page: Option<ShardPage>, at: Moment) {
        self.replica.feed_was_read(read, page, &mut self.decided);
        self.work(at);
    }

    /// Takes the backend's settings from this node's replica of meta.
    pub fn note_backend_settings(&mut self, settings: BackendSettings, at: Moment) {
        self.replica.note_backend_settings(settings, &mut self.decided);
        self.work(at);
    }

    /// Handles the settings that meta's leader had after the home of `epoch` asked; `None` if it gave no answer.
    pub fn settings_confirmed(&mut self, epoch: u64, settings: Option<BackendSettings>, at: Moment) {
        self.replica.settings_confirmed(epoch, settings, &mut self.decided);
        self.work(at);
    }

    /// Handles the end of a question to the backend.
    pub fn consulted(&mut self, id: home::QuestionId, answer: Result<Verdict, NoVerdict>, at: Moment) {
        let context = self.context(at);
        self.replica.consulted(id, answer, &context, &mut self.decided);
        self.work(at);
    }

    /// Handles a finished read for an account.
    pub fn account_was_read(&mut self, read: AccountRead, result: Result<ReadResult, StanzaError>, at: Moment) {
        self.replica.account_was_read(read, result, &mut self.decided);
        self.work(at);
    }

    /// Handles the answer of the shard `to` to a batch of envelopes; `None` if there was no answer.
    pub fn envelopes_heard(&mut self, to: u16, heard: Option<u64>, at: Moment) {
        self.replica.envelopes_heard(to, heard, &mut self.decided);
        self.work(at);
    }

    pub(super) fn pass_on(&mut self, at: Moment) {
        if self.leadership.is_some() && !self.replica.is_home() {
            // Another replica has become the home.
            self.resign();
        }

        let mut decided = std::mem::take(&mut self.decided);
        for output in decided.drain(..) {
            match (output, self.leadership) {
                (home::HomeOutput::Propose(entry), Some(leadership)) => {
                    self.out.push_back(ReplicaDriverOutput::Propose { leadership, entry })
                }
                (home::HomeOutput::Barrier, Some(_)) => {
                    self.barriers += 1;
                    self.barrier = Some(self.barriers);
                    self.out.push_back(ReplicaDriverOutput::Barrier(self.barriers));
                }
                (home::HomeOutput::Propose(_) | home::HomeOutput::Barrier, None) => {}
                (home::HomeOutput::AwaitBeat, _) => self.beat_at = Some(beat::next(at.now, at.time)),
                (home::HomeOutput::Frame(frame), _) => self.send(&frame),
                (home::HomeOutput::Bounce(bounce), _) => self.out.push_back(ReplicaDriverOutput::Bounce(bounce)),
                (home::HomeOutput::Letter(letter), _) => self.out.push_back(ReplicaDriverOutput::Letter(letter)),
                (home::HomeOutput::Cleared(account, number), _) => {
                    self.out.push_back(ReplicaDriverOutput::Cleared(account, number))
                }
                (home::HomeOutput::AbuseReported(report), _) => self.out.push_back(ReplicaDriverOutput::AbuseReported(report)),
                (home::HomeOutput::AskMeta(request), _) => self.out.push_back(ReplicaDriverOutput::AskMeta(request)),
                (home::HomeOutput::ReadAccount(read), _) => self.out.push_back(ReplicaDriverOutput::ReadAccount(read)),
                (home::HomeOutput::ReadFeed(read), _) => self.out.push_back(ReplicaDriverOutput::ReadFeed(read)),
                (home::HomeOutput::ConfirmSettings { epoch }, _) => {
                    self.out.push_back(ReplicaDriverOutput::ConfirmSettings { epoch })
                }
                (home::HomeOutput::Envelopes(to, batch), _) => self.out.push_back(ReplicaDriverOutput::Envelopes(to, batch)),
                (home::HomeOutput::Push(to, request), _) => self.out.push_back(ReplicaDriverOutput::Push(to, request)),
                (home::HomeOutput::Consult(asked), _) => self.out.push_back(ReplicaDriverOutput::Consult(asked)),
                (home::HomeOutput::Count(asked), _) => self.out.push_back(ReplicaDriverOutput::Count(asked)),
                (home::HomeOutput::LookUp(asked), _) => self.out.push_back(ReplicaDriverOutput::LookUp(asked)),
                (home::HomeOutput::Read(reading), _) => self.out.push_back(ReplicaDriverOutput::Read(reading)),
            }
        }

        self.decided = decided;
        self.waits_since = (self.replica.in_flight() > 0).then(|| self.waits_since.unwrap_or(at.now));
    }
}
