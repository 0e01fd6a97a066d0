//! The queue between a home and its jobs. Each job passes it before it runs, and each result before the home gets it.
//!
//! A late job sees a disk that has changed since the home asked. A late result finds a home that has changed since the read.
//! Without faults, both pass at once. A crash drops the queue.

use conclave_cluster::home::{Job, JobResult};

use super::ReplicaTask;
use crate::simulation::job_faults::{JobFault, JobKind};
use crate::simulation::log::SimulatedLog;
use crate::simulation::net::{AgendaEvent, SimulatedNet};

pub(super) struct Queued {
    item: Item,
    due_at: u64,
    is_overtaken: bool,
}

enum Item {
    Job(Job),
    Result(JobResult),
}

impl Item {
    fn kind(&self) -> JobKind {
        match self {
            Item::Job(job) => JobKind::of_job(job),
            Item::Result(result) => JobKind::of_result(result),
        }
    }
}

impl ReplicaTask {
    pub(super) fn start_job(&mut self, job: Job, net: &mut SimulatedNet) {
        let Some(faults) = net.job_faults.as_ref().filter(|faults| faults.draws_failure()) else {
            return self.enqueue(Item::Job(job), net);
        };

        match faults.fail(job) {
            // A node with too many counts ends a further one at once, ahead of the others.
            count @ JobResult::Count { .. } => self.release(Item::Result(count), self.job_queue.len(), net),
            failure => self.enqueue(Item::Result(failure), net),
        }
    }

    pub(super) fn return_result(&mut self, mut result: JobResult, net: &mut SimulatedNet) {
        if let Some(faults) = &net.job_faults {
            faults.may_lose_answer(&mut result);
        }
        self.enqueue(Item::Result(result), net);
    }

    /// Ends all delays now.
    pub fn flush_jobs(&mut self, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        self.job_queue.iter_mut().for_each(|queued| queued.due_at = net.now);
        self.release_due_jobs(net, log);
    }

    /// Releases the jobs and results whose delay is over.
    pub fn release_due_jobs(&mut self, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        while let Some(position) = self.job_queue.iter().position(|queued| queued.due_at <= net.now) {
            let Queued { item, is_overtaken, .. } = self.job_queue.remove(position);
            if let (Item::Result(_), Some(faults)) = (&item, &net.job_faults) {
                faults.note(item.kind(), JobFault::Delayed);
                if is_overtaken {
                    faults.note(item.kind(), JobFault::Reordered);
                }
            }

            self.release(item, position, net);
            self.carry_out(net, log);
        }
    }

    fn enqueue(&mut self, item: Item, net: &mut SimulatedNet) {
        let kind = item.kind();
        let delay = net.job_faults.as_ref().map_or(0, |faults| faults.delay(kind));

        // A node answers its counts in order.
        let ahead = self.job_queue.iter().rfind(|queued| kind == JobKind::Count && queued.item.kind() == kind);
        if delay == 0 && ahead.is_none() {
            return self.release(item, self.job_queue.len(), net);
        }

        let due_at = ahead.map_or(0, |ahead| ahead.due_at).max(net.now + delay);
        self.job_queue.push(Queued { item, due_at, is_overtaken: false });
        net.after(due_at - net.now, AgendaEvent::JobsDue(self.node));
    }

    /// `position` is the number of older items that stay in the queue.
    fn release(&mut self, item: Item, position: usize, net: &mut SimulatedNet) {
        match item {
            Item::Job(job) => self.run_job(job, net),
            Item::Result(result) => {
                self.job_queue[..position].iter_mut().for_each(|older| older.is_overtaken = true);
                self.driver.job_finished(result, self.at(net));
            }
        }
    }
}
