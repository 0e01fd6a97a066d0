//! The driver hands the home's I/O to its caller, and passes the results back to the home.

use conclave_muc::BackendSettings;

use super::{Moment, ReplicaDriver};
use crate::beat;
use crate::home::{HomeOutput, Job, JobResult, Notice};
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
    /// Run a job, and pass its result to [`ReplicaDriver::job_finished`].
    Job(Job),
    /// Pass this on. Nothing waits for an answer.
    Notice(Notice),
}

impl<O: Copy + PartialEq> ReplicaDriver<O> {
    /// The next output for the caller to execute.
    pub fn next_output(&mut self) -> Option<ReplicaDriverOutput<O>> {
        self.out.pop_front()
    }

    /// Passes the result of a job to the home.
    pub fn job_finished(&mut self, result: JobResult, at: Moment) {
        let context = self.context(at);
        self.replica.job_finished(result, &context, &mut self.decided);
        self.work(at);
    }

    /// Takes the backend's settings from this node's replica of meta.
    pub fn note_backend_settings(&mut self, settings: BackendSettings, at: Moment) {
        self.replica.note_backend_settings(settings, &mut self.decided);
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
                (HomeOutput::Propose(entry), Some(leadership)) => {
                    self.out.push_back(ReplicaDriverOutput::Propose { leadership, entry })
                }
                (HomeOutput::Barrier, Some(_)) => {
                    self.barriers += 1;
                    self.barrier = Some(self.barriers);
                    self.out.push_back(ReplicaDriverOutput::Barrier(self.barriers));
                }
                (HomeOutput::Propose(_) | HomeOutput::Barrier, None) => {}
                (HomeOutput::AwaitBeat, _) => self.beat_at = Some(beat::next(at.now, at.time)),
                (HomeOutput::Frame(frame), _) => self.send(&frame),
                (HomeOutput::Job(job), _) => self.out.push_back(ReplicaDriverOutput::Job(job)),
                (HomeOutput::Notice(notice), _) => self.out.push_back(ReplicaDriverOutput::Notice(notice)),
            }
        }

        self.decided = decided;
        self.waits_since = (self.replica.in_flight() > 0).then(|| self.waits_since.unwrap_or(at.now));
    }
}
