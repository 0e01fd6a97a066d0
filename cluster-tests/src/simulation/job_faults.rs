//! Decides which jobs are late and which fail, and records what each kind of job has met.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use conclave_cluster::edge::PATIENCE_MS;
use conclave_cluster::home::{Job, JobResult};
use conclave_muc::archive::LookedUp;
use conclave_muc::consent::NoVerdict;
use conclave_xmpp::StanzaError;

use crate::dice::Dice;

/// One job in this many fails.
const FAILURE_EVERY: u64 = 6;

/// The longest short delay, in milliseconds. A few entries commit meanwhile.
const SHORT_MS_MAX: u64 = 100;

/// The longest slow delay, in milliseconds. It can outlast an activation.
const SLOW_MS_MAX: u64 = 1000;

/// The delay at a disk that hangs, in milliseconds. It outlasts the timeouts of the home and the edge.
const HUNG_MS: u64 = PATIENCE_MS + 500;

const NO_VERDICTS: [NoVerdict; 4] = [NoVerdict::NotAsked, NoVerdict::Invalid, NoVerdict::Paused, NoVerdict::Failed];

/// Defines `JobKind` from one list, which the compiler compares with `Job` and `JobResult`.
macro_rules! kinds {
    ($($kind:ident)*) => {
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum JobKind {
            $($kind,)*
        }

        impl JobKind {
            const ALL: &[JobKind] = &[$(JobKind::$kind),*];

            pub fn of_job(job: &Job) -> JobKind {
                match job {
                    $(Job::$kind { .. } => JobKind::$kind,)*
                }
            }

            pub fn of_result(result: &JobResult) -> JobKind {
                match result {
                    $(JobResult::$kind { .. } => JobKind::$kind,)*
                }
            }
        }
    };
}

kinds! { Read ReadFeed ReadAccount LookUp FindHidden Count Consult ConfirmSettings Envelopes }

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum JobFault {
    Delayed,
    /// A later result has reached the replica first.
    Reordered,
    Failed,
}

/// The faults of one play. All clones share their state.
#[derive(Clone)]
pub struct JobFaults(Rc<RefCell<State>>);

struct State {
    /// These are not the world's dice, so that a change here leaves the seeds of all other trials alone.
    dice: Dice,
    unmet: BTreeSet<(JobKind, JobFault)>,
}

impl JobFaults {
    pub fn new(seed: u64) -> JobFaults {
        let of_kind = |kind: &JobKind| [JobFault::Delayed, JobFault::Reordered, JobFault::Failed].map(|fault| (*kind, fault));
        let unmet = JobKind::ALL.iter().flat_map(of_kind).collect();
        JobFaults(Rc::new(RefCell::new(State { dice: Dice::new(seed ^ 0x10b5_10b5), unmet })))
    }

    /// What has not happened yet.
    #[cfg(test)]
    pub fn unmet(&self) -> BTreeSet<(JobKind, JobFault)> {
        self.0.borrow().unmet.clone()
    }

    pub fn note(&self, kind: JobKind, fault: JobFault) {
        self.0.borrow_mut().unmet.remove(&(kind, fault));
    }

    /// Draws the delay of a job or of its result, in milliseconds.
    pub fn delay(&self, kind: JobKind) -> u64 {
        // The node times out its calls, but not its reads.
        let can_hang =
            matches!(kind, JobKind::Read | JobKind::ReadFeed | JobKind::ReadAccount | JobKind::LookUp | JobKind::FindHidden);
        match self.below(40) {
            0 if can_hang => HUNG_MS,
            0..6 => self.below(SLOW_MS_MAX),
            6..24 => self.below(SHORT_MS_MAX),
            _ => 0,
        }
    }

    pub fn draws_failure(&self) -> bool {
        self.below(FAILURE_EVERY) == 0
    }

    /// The result that a node returns if it cannot do `job`.
    pub fn fail(&self, job: Job) -> JobResult {
        self.note(JobKind::of_job(&job), JobFault::Failed);

        let unreadable = StanzaError::wait("the archive cannot be read");
        match job {
            Job::Read(reading) => JobResult::Read(reading, Err(unreadable)),
            Job::ReadFeed(read) => JobResult::ReadFeed(read, None),
            Job::ReadAccount(read) => JobResult::ReadAccount(read, Err(unreadable)),
            Job::LookUp(asked) => JobResult::LookUp(asked, LookedUp::Failed),
            Job::FindHidden(asked) => JobResult::FindHidden(asked, None),
            Job::Count(asked) => JobResult::Count { asked, answers: Vec::new(), rooms_max: u64::MAX },
            Job::Consult(asked) => JobResult::Consult(asked.id, Err(*self.0.borrow_mut().dice.pick(&NO_VERDICTS))),
            Job::ConfirmSettings { epoch } => JobResult::ConfirmSettings { epoch, settings: None, entry_rules: None },
            Job::Envelopes(to, _) => JobResult::Envelopes { to, heard: None },
        }
    }

    /// Now and then loses the answer to a batch that its receiver has logged. No other job changes a shard.
    pub fn may_lose_answer(&self, result: &mut JobResult) {
        if let JobResult::Envelopes { heard, .. } = result
            && self.draws_failure()
        {
            *heard = None;
        }
    }

    fn below(&self, bound: u64) -> u64 {
        self.0.borrow_mut().dice.below(bound)
    }
}
