//! Runs the jobs of a home, and returns their results.

use conclave_cluster::home::{Counting, Job, JobResult};

use super::{Dispatch, ReplicaTask};
use crate::simulation::log::SimulatedLog;
use crate::simulation::net::{AgendaEvent, SimulatedNet};

/// How long a count of rooms takes, in milliseconds. It is fixed, because a node answers its counts in order.
const COUNT_PAUSE: u64 = 10;

/// How long a read for an account takes at most, in milliseconds. Entries can commit meanwhile.
const READ_PAUSE_MAX: u64 = 30;

impl ReplicaTask {
    pub(super) fn run_job(&mut self, job: Job, net: &mut SimulatedNet) {
        match job {
            Job::Read(reading) => {
                let stanzas = self.store.read(&reading.query);
                self.return_result(JobResult::Read(reading, Ok(stanzas)), net);
            }
            Job::LookUp(asked) => {
                let revisions = self.store.look_up(&asked.lookup);
                self.return_result(JobResult::LookUp(asked, revisions), net);
            }
            Job::FindHidden(asked) => {
                let last = self.store.find_hidden(&asked.query);
                self.return_result(JobResult::FindHidden(asked, last), net);
            }
            Job::ReadAccount(read) => {
                self.reads.push(*read);
                let delay = net.up_to(READ_PAUSE_MAX);
                net.after(delay, AgendaEvent::AccountRead(self.node));
            }
            Job::Count(asked) => net.after(COUNT_PAUSE, AgendaEvent::Counted(self.node, asked)),
            Job::Envelopes(to, batch) => self.dispatches.push(Dispatch::Envelopes { to, batch }),
            Job::ReadFeed(_) | Job::Consult(_) | Job::ConfirmSettings { .. } => self.backend_jobs.push(job),
        }
    }

    /// Ends a count of rooms. The simulation has one shard, so the other nodes add nothing.
    pub fn end_count(&mut self, asked: Counting, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        self.job_finished(JobResult::Count { asked, answers: Vec::new(), rooms_max: u64::MAX }, net, log);
    }

    /// Completes a random pending read, because a node runs reads in separate tasks. A restart drops all pending reads.
    pub fn end_account_read(&mut self, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        if self.reads.is_empty() {
            return;
        }

        let read = self.reads.swap_remove(net.dice.below(self.reads.len()));
        let result = self.store.read_account(&read.job);
        self.job_finished(JobResult::ReadAccount(Box::new(read), Ok(result)), net, log);
    }

    pub fn job_finished(&mut self, result: JobResult, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        self.return_result(result, net);
        self.carry_out(net, log);
    }
}
