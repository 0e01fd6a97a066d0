//! The journal of a process, and the task that executes the outputs of its `HolderDriver`.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use conclave_cluster::journal::Batch;
use conclave_cluster::journal::holder::{self, HolderDriver, HolderOutput, LIGHT_EVERY, NextBatch, StandbyRisk};
use conclave_cluster::journal::mirror::{Mark, Mode};
use conclave_cluster::journal::standby::{BatchId, HolderId};
use conclave_cluster::wire::journal::{decode, encode};
use conclave_meta::Incarnation;

use super::process::Process;
use super::session::HeldSession;
use super::tasks::{Slot, until};

type Marks = Vec<(Rc<HeldSession>, Mark)>;

#[derive(Default)]
pub struct Writer {
    /// The mirrored sessions, and those whose removal the next batch reports.
    sessions: RefCell<Vec<Rc<HeldSession>>>,
    positions: [Cell<u64>; 2],
    mode: Cell<Option<Mode>>,
    pub is_urgent: Rc<Cell<bool>>,
    pub is_closed: Cell<bool>,
    pub made: Cell<u64>,
    confirmed: Cell<u64>,
}

#[derive(Default)]
struct Replicator {
    driver: HolderDriver,
    standby: Option<Rc<Process>>,
    /// The last batch that the standby has confirmed on the current stream.
    last: Option<BatchId>,
    /// The outcome of the batch that is under way, and its timeout.
    call: Option<(Slot<Option<BatchId>>, Duration)>,
    marks: Marks,
    /// The version of the register from which the driver has its candidates; `None` if it needs them again.
    heard: Option<usize>,
    tick_at: Duration,
}

impl Writer {
    pub fn mode(&self) -> Mode {
        self.mode.get().unwrap_or(Mode::Alone)
    }

    pub fn positions(&self) -> impl Iterator<Item = u64> {
        self.positions.iter().map(Cell::get)
    }

    pub fn position(&self, shard: u16) -> u64 {
        self.positions[usize::from(shard)].get()
    }

    pub fn set_position(&self, shard: u16, index: u64) {
        self.positions[usize::from(shard)].set(index);
    }

    pub fn add(&self, held: &Rc<HeldSession>) {
        held.is_resumable.set(true);
        self.sessions.borrow_mut().push(held.clone());
        self.mode().apply_to(&**held);
        held.touch();
    }

    pub fn mirrored(&self) -> Vec<Rc<HeldSession>> {
        self.sessions.borrow().iter().filter(|held| !held.mirror.borrow().is_over()).cloned().collect()
    }

    /// Waits until a standby has confirmed all changes so far, or until no other node is alive.
    pub async fn flush(&self) {
        let made = self.made.get();
        self.is_urgent.set(true);
        until(|| self.confirmed.get() > made || self.mode() == Mode::Alone).await;
    }

    fn batch(&self, next: &NextBatch) -> (Batch, Marks) {
        self.is_urgent.set(false);
        self.made.set(next.number);
        let (mut pages, mut marks) = (Vec::new(), Vec::new());
        for held in self.sessions.replace(self.mirrored()) {
            if held.mirror.borrow().is_over() {
                pages.push((held.session.id, None));
            } else if held.is_touched.take() || next.is_whole {
                let (page, mark) = held.mirror.borrow_mut().take_update(&*held, next.is_whole);
                pages.push((held.session.id, Some(page)));
                marks.push((held, mark));
            }
        }
        (next.with(pages, self.positions()), marks)
    }
}

impl Process {
    pub fn successors(&self) -> Vec<Incarnation> {
        let living = self.living().into_iter().map(|life| (life, self.cluster.process(life.node).is_stopping.get()));
        let members = self.cluster.processes.borrow();

        let mut successors = holder::successors(self.node, living);
        holder::sort_by_risk(&mut successors, self.node, members.keys().copied(), |node| self.risk(node));
        successors
    }

    /// There are three zones, so a fourth node shares that of the third.
    fn risk(&self, node: u32) -> StandbyRisk {
        StandbyRisk { shares_zone: node.min(3) == self.node.min(3), ..StandbyRisk::default() }
    }

    pub async fn replicate(self: &Rc<Self>) {
        let mut replicator = Replicator::default();
        while !self.journal.is_closed.get() {
            let now = self.cluster.tasks.elapsed();
            replicator.hear_standby(now);
            if replicator.call.is_none() && replicator.driver.deadline().is_none() {
                replicator.carry_out(self, now);
                replicator.look_for_work(self, now);
            }
            replicator.driver.wake(now);
            replicator.carry_out(self, now);
            self.cluster.tasks.sleep(1).await;
        }
    }
}

impl Replicator {
    fn hear_standby(&mut self, now: Duration) {
        let Some((outcome, timeout)) = &self.call else { return };
        match outcome.take() {
            Some(Some(batch)) => {
                self.last = Some(batch);
                self.driver.confirmed(now);
            }
            Some(None) => self.driver.failed(false),
            None if now >= *timeout => self.driver.failed(true),
            None => return,
        }
        (self.call, self.heard) = (None, None);
    }

    fn look_for_work(&mut self, process: &Process, now: Duration) {
        let (journal, heard) = (&process.journal, process.cluster.shards[0].borrow().heard_by(process.node));
        if self.heard.replace(heard) != Some(heard) {
            self.driver.note_candidates(process.successors(), !journal.mirrored().is_empty());
            self.driver.reconsider(|node| process.risk(node), now);
        }
        if self.standby.as_ref().is_some_and(|standby| !standby.is_alive.get() && !standby.has_vanished.get()) {
            self.driver.link_broke();
        } else if journal.is_urgent.get() {
            self.driver.hurry();
        } else if now >= self.tick_at && !journal.sessions.borrow().is_empty() {
            self.tick_at = now + LIGHT_EVERY;
            self.driver.tick(journal.sessions.borrow().iter().any(|held| held.is_touched.get()), journal.positions());
        }
    }

    fn carry_out(&mut self, process: &Rc<Process>, now: Duration) {
        let journal = &process.journal;
        while let Some(output) = self.driver.next_output() {
            match output {
                HolderOutput::SetMode(mode) => {
                    journal.mode.set(Some(mode));
                    journal.mirrored().iter().for_each(|held| mode.apply_to(&**held));
                }
                HolderOutput::Send(next) => self.send(process, &next, now),
                HolderOutput::Release(number) => {
                    self.marks.drain(..).for_each(|(held, mark)| mark.confirm(&*held));
                    journal.confirmed.set(number);
                }
                HolderOutput::Close => (self.standby, self.last) = (None, None),
                HolderOutput::Forget { node, number } => {
                    let last = BatchId { process: process.id, number };
                    process.call(process.cluster.process(node), async move |former| former.journals.borrow_mut().take(last));
                }
            }
        }
    }

    fn send(&mut self, process: &Rc<Process>, next: &NextBatch, now: Duration) {
        let (batch, marks) = process.journal.batch(next);
        let bytes = encode(&batch);
        let from = HolderId { incarnation: process.me(), process: process.id, start: process.id };
        let last = self.last;
        let timeout = now + self.driver.sending(&batch, bytes.len(), now);
        let standby = self.standby.get_or_insert_with(|| process.cluster.process(next.standby.node));
        let outcome = process.call(standby.clone(), async move |standby| {
            let me = Some(standby.me()).filter(|me| me.number != 0)?;
            standby.journals.borrow_mut().apply(from, last, decode(&bytes).expect("a batch can be read"), me).ok()
        });
        (self.call, self.marks) = (Some((outcome, timeout)), marks);
    }
}
