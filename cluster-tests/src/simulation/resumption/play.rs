//! A cluster with its clients, and what the clients do while time passes.

use std::rc::Rc;

use super::client_stream::State;
use super::cluster::Cluster;
use super::connection::Up;
use super::phone::Phone;
use super::process::SHARDS;
use super::session::shard_of_account;
use super::tasks::Slot;
use crate::simulation::job_faults::JobFaults;

/// The accounts of the phones. Each shard has every second one.
const PHONES: [&str; 4] = ["ann", "bob", "don", "cat"];

/// The grace period, in milliseconds. It outlasts a play, so no client comes too late.
pub const GRACE_MS: u64 = 120_000;

/// A grace period that a play can outlast, in milliseconds. It allows a standby to hear late of a death.
const SHORT_GRACE_MS: u64 = 6000;

/// Whatever a play waits for happens within this time, in milliseconds. It allows several timeouts in a row.
pub const WAIT_MAX: u64 = 30_000;

/// A frame or a call that is under way arrives within this time, in milliseconds.
const QUIET_MS: u64 = 150;

pub struct Play {
    pub(super) cluster: Rc<Cluster>,
    pub(super) phones: Vec<Phone>,
    pub talk: Talk,
    /// Whether clients leave their connections now and then, also while they resume.
    pub are_restless: bool,
    /// Whether clients that have lost their connections do not come back yet.
    pub stay_away: bool,
    /// Each fault holds a clone until it is over.
    pub(super) faults: Rc<()>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Talk {
    Nothing,
    Messages,
    /// Clients sleep, and change their status. A message would release the presences that are held back.
    Presences,
}

impl Play {
    /// Each client starts in the room of its account's shard, and enters the other room while it talks.
    pub fn start(seed: u64) -> Play {
        Play::with_phones(Cluster::start(seed, &PHONES, GRACE_MS))
    }

    /// Like `start`, but only a parked session outlasts the play.
    pub fn with_short_grace(seed: u64) -> Play {
        let cluster = Cluster::start(seed, &PHONES, SHORT_GRACE_MS);
        cluster.parked_ms.set(GRACE_MS);
        Play::with_phones(cluster)
    }

    fn with_phones(cluster: Rc<Cluster>) -> Play {
        let mut play = Play::without_phones(cluster);
        play.phones = PHONES.into_iter().zip(1..).map(|(name, id)| Phone::new(name, id)).collect();
        play.phones.iter_mut().for_each(|phone| phone.join(shard_of_account(&phone.session)));
        play.settle();
        play
    }

    pub(super) fn without_phones(cluster: Rc<Cluster>) -> Play {
        Play { cluster, phones: Vec::new(), talk: Talk::Nothing, are_restless: false, stay_away: false, faults: Rc::default() }
    }

    /// Gives the jobs of both shards these faults, until the shards heal.
    pub fn disturb_jobs(&self, faults: &JobFaults) {
        self.cluster.each_shard(|world| world.net.job_faults = Some(faults.clone()));
    }

    /// Lets between half of this many milliseconds and all of them pass.
    pub fn run(&mut self, milliseconds: u64) {
        let end = self.cluster.tasks.now() + milliseconds - self.cluster.up_to(milliseconds / 2);
        self.run_until("the time", |play| play.cluster.tasks.now() >= end);
    }

    /// Ends the talk, and waits until all faults are over, all clients are back and awake, and nothing is under way.
    pub fn settle(&mut self) {
        (self.talk, self.are_restless, self.stay_away) = (Talk::Nothing, false, false);
        self.phones.iter().for_each(|phone| phone.stream.write(Up::Active(true)));
        let mut busy_at = self.cluster.tasks.now();
        self.run_until("quiet", |play| {
            if !play.has_recovered() || !play.phones.iter().all(|phone| phone.stream.is_settled()) {
                busy_at = play.cluster.tasks.now();
            }
            play.cluster.tasks.now() > busy_at + QUIET_MS
        });
    }

    /// Ends the talk, and waits until all faults are over and each node has a standby. The next crash is then a single failure.
    pub fn recover(&mut self) {
        self.talk = Talk::Nothing;
        self.run_until("the end of the faults", Play::has_recovered);
        for process in self.cluster.running() {
            let flushed = Slot::default();
            let slot = flushed.clone();
            process.spawn(async move |process| {
                process.journal.flush().await;
                slot.set(Some(()));
            });
            self.run_until("a standby", |_| flushed.take().is_some());
        }
    }

    /// Recovers, and waits until every grace period is over.
    pub fn outlast_grace(&mut self) {
        self.recover();
        let end = self.cluster.tasks.now() + self.cluster.grace_ms + QUIET_MS;
        self.run_until("the end of the grace period", |play| play.cluster.tasks.now() >= end);
    }

    /// Each client without a connection forgets its session, binds the same resource, and joins its first room again.
    pub fn log_in_anew(&mut self) {
        let away = self.phones.iter_mut().zip(PHONES).filter(|(phone, _)| phone.stream.state == State::Away);
        for (phone, name) in away {
            let id = phone.session.id + PHONES.len() as u64;
            *phone = Phone { nick: phone.nick.clone(), ..Phone::new(name, id) };
            phone.join(shard_of_account(&phone.session));
        }
        self.settle();
    }

    /// Each user whose client is away logs in with a second device, and joins its first room under the same nick.
    pub fn join_with_second_devices(&mut self) {
        for (at, name) in PHONES.into_iter().enumerate() {
            let first = &self.phones[at];
            let Some(process) = self.cluster.pick_serving().filter(|_| first.stream.state == State::Away) else { continue };

            let id = first.session.id + PHONES.len() as u64;
            let mut second = Phone { nick: first.nick.clone(), ..Phone::with_resource(name, "second", id) };
            second.join(shard_of_account(&second.session));
            second.stream.connect(&process);
            self.phones.push(second);
        }
    }

    pub(super) fn has_recovered(&self) -> bool {
        let mut shards = self.cluster.shards.iter().map(|world| world.borrow());
        Rc::strong_count(&self.faults) == 1 && shards.all(|world| world.is_register_known() && world.is_quiet())
    }

    pub(super) fn run_until(&mut self, what: &str, mut holds: impl FnMut(&Play) -> bool) {
        let end = self.cluster.tasks.now() + WAIT_MAX;
        while !holds(self) {
            assert!(self.cluster.tasks.now() < end, "I13: waited in vain for {what}:\n{}", self.unrest());
            self.cluster.step();
            (0..self.phones.len()).for_each(|phone| self.act(phone));
        }
    }

    /// One throw of the dice decides what a client does in a step.
    fn act(&mut self, phone: usize) {
        let (cluster, phone) = (&self.cluster, &mut self.phones[phone]);
        let throw = cluster.up_to(399);
        let shard = throw as u16 % SHARDS.end;
        match (throw, phone.stream.state, self.talk) {
            (200.., ..) => phone.read(),
            (0..20, State::Away, _) if !self.stay_away => {
                if let Some(process) = cluster.pick_serving() {
                    phone.stream.connect(&process);
                }
            }
            (20..23, ..) if self.are_restless => phone.stream.disconnect(cluster.once_in(2)),
            (_, _, Talk::Nothing) | (_, State::Away | State::Resuming | State::Refused, _) => {}
            (30..40, ..) => phone.stream.acknowledge(),
            (40..52, ..) => phone.join(shard),
            (60..90, _, Talk::Messages) if phone.is_in(shard) => phone.say(shard),
            (60..90, _, Talk::Presences) => phone.stream.write(Up::Active(false)),
            (90..94, ..) if phone.is_in(shard) => phone.change_status(shard),
            _ => {}
        }
    }

    pub(super) fn unrest(&self) -> String {
        let phones = self
            .phones
            .iter()
            .filter(|phone| !phone.stream.is_settled())
            .map(|phone| format!("{} is {:?}", phone.nick, phone.stream.state));
        phones.chain(self.cluster.shards.iter().map(|world| world.borrow().unrest())).collect::<Vec<_>>().join("\n")
    }
}

impl Drop for Play {
    /// Tasks and processes refer to the cluster that owns them.
    fn drop(&mut self) {
        self.cluster.tasks.clear();
        self.cluster.processes.take();
    }
}
