//! What a node does for its home in tasks of their own. Entries commit and homes change meanwhile, and a crash ends them.

use conclave_cluster::feed::{self, ShardPage};
use conclave_cluster::home::{Consulting, FeedRead, Job, JobResult, VERDICT_MS_MAX};
use conclave_daemon::backend::question_json;
use conclave_muc::BackendSettings;
use conclave_muc::consent::{Assignment, NoVerdict, Verdict};

use super::{Context, Hazard};
use crate::judge::{BackendAnswer, BackendEvent};

/// The longest time of a job without a fault, in milliseconds.
const PROMPT_MS_MAX: u64 = 20;

/// The longest time of a slow read of the archive or of meta, in milliseconds. It can outlast an activation.
const SLOW_MS_MAX: u64 = 1500;

const OTHER_ANSWERS: [BackendAnswer; 4] =
    [BackendAnswer::No, BackendAnswer::Late, BackendAnswer::Nonsense, BackendAnswer::Silence];

#[derive(Default)]
pub(super) struct Jobs {
    running: Vec<Running>,
}

struct Running {
    node: u32,
    process: Option<u64>,
    ends_at: u64,
    outcome: Outcome,
}

enum Outcome {
    /// The archive is read at the end, when it differs most from what the home has noted.
    Read(Box<FeedRead>),
    /// Meta is read at the beginning, so the settings may be old when they arrive.
    Settings {
        epoch: u64,
        settings: Option<BackendSettings>,
    },
    Answer {
        asked: Box<Consulting>,
        since: u64,
        answer: BackendAnswer,
    },
}

impl Jobs {
    /// `settings` are those of meta's leader.
    pub fn step(&mut self, settings: &BackendSettings, context: &mut Context<'_>) {
        for node in context.world.replica_nodes() {
            let mut jobs = Vec::new();
            context.world.with_replica(node, |task, _, _| jobs.append(&mut task.backend_jobs));

            for job in jobs {
                let outcome = Outcome::of(job, settings, context);
                self.running.push(Running { node, process: context.process(node), ends_at: outcome.time(context), outcome });
            }
        }

        self.running.retain(|job| context.process(job.node) == job.process);
        while let Some(position) = self.running.iter().position(|job| job.ends_at <= context.world.now()) {
            self.running.remove(position).end(context);
        }
    }
}

impl Outcome {
    fn of(job: Job, settings: &BackendSettings, context: &mut Context<'_>) -> Outcome {
        match job {
            Job::ReadFeed(read) => Outcome::Read(read),
            Job::ConfirmSettings { epoch } => {
                Outcome::Settings { epoch, settings: (!context.fails_once_in(5)).then(|| settings.clone()) }
            }
            Job::Consult(asked) => {
                let answer =
                    if context.fails_once_in(3) { *context.world.net.dice.pick(&OTHER_ANSWERS) } else { BackendAnswer::Yes };
                Outcome::Answer { asked, since: context.world.now(), answer }
            }
            other => unreachable!("the backend has no part in {other:?}"),
        }
    }

    fn time(&self, context: &mut Context<'_>) -> u64 {
        match self {
            // Half of these come after the timeout, as at a node that was frozen.
            Outcome::Answer { answer: BackendAnswer::Late, .. } => context.within(VERDICT_MS_MAX) + VERDICT_MS_MAX / 2,
            Outcome::Answer { answer: BackendAnswer::Silence, since, .. } => since + VERDICT_MS_MAX,
            Outcome::Answer { .. } => context.within(PROMPT_MS_MAX),
            Outcome::Read(_) | Outcome::Settings { .. } => {
                let longest = if context.fails_once_in(10) { SLOW_MS_MAX } else { PROMPT_MS_MAX };
                context.within(longest)
            }
        }
    }
}

impl Running {
    fn end(self, context: &mut Context<'_>) {
        let result = match self.outcome {
            Outcome::Read(read) => {
                let page = read_page(self.node, &read, context);
                JobResult::ReadFeed(read, page)
            }
            Outcome::Settings { epoch, settings } => JobResult::ConfirmSettings { epoch, settings, entry_rules: None },
            Outcome::Answer { asked, since, answer } => {
                let question = serde_json::from_str(&question_json::question(&asked.question)).expect("a question is JSON");
                context.record(BackendEvent::Answered { question, since: since * 1000, answer });
                if let Some(hazard) = hazard(answer, self.ends_at - since) {
                    context.meet(hazard);
                }

                JobResult::Consult(asked.id, verdict(answer))
            }
        };

        context.world.with_replica(self.node, |task, net, log| task.job_finished(result, net, log));
    }
}

/// Fails now and then, as an archive does that awaits its repair.
fn read_page(node: u32, read: &FeedRead, context: &mut Context<'_>) -> Option<ShardPage> {
    if context.fails_once_in(8) {
        return None;
    }
    feed::read(&read.query, read.newest, &context.world.replica_task(node)?.store.feed).ok()
}

fn verdict(answer: BackendAnswer) -> Result<Verdict, NoVerdict> {
    match answer {
        BackendAnswer::Yes | BackendAnswer::Late => Ok(Verdict::Allow(Assignment::default())),
        BackendAnswer::No => Ok(Verdict::deny(Some("not now"))),
        BackendAnswer::Nonsense | BackendAnswer::Silence => Err(NoVerdict::Failed),
    }
}

fn hazard(answer: BackendAnswer, took_ms: u64) -> Option<Hazard> {
    match answer {
        BackendAnswer::Yes | BackendAnswer::Late => (took_ms > VERDICT_MS_MAX).then_some(Hazard::YesAfterTimeout),
        BackendAnswer::No => Some(Hazard::Denial),
        BackendAnswer::Nonsense => Some(Hazard::InvalidAnswer),
        BackendAnswer::Silence => Some(Hazard::NoAnswer),
    }
}
