//! Moves sessions between processes: executes the outputs of `FetchDriver`, `MoveDriver` and `Offers`.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use conclave_cluster::delivery::answer::BoundAt;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::journal::SnapshotHeader;
use conclave_cluster::journal::adoption::Adopted;
use conclave_cluster::journal::arrival::{ARRIVING_MAX, MoveDriver, MoveOutput};
use conclave_cluster::journal::counts::Counts;
use conclave_cluster::journal::fetch::{ANSWER_MAX, FetchDriver, FetchOutput, Fetched, Given, NotResumed, SETTLING_MAX, Wanted};
use conclave_cluster::journal::migration::{self, LAST_BATCH_MAX, MIGRATION_CALL_MAX, MIGRATION_MAX, Offers};
use conclave_cluster::journal::mirror::SessionParts;
use conclave_cluster::wire::journal::{decode_snapshot, encode_snapshot};
use conclave_xmpp::{Session, Timestamp};
use futures_util::future::join_all;

use super::connection::Line;
use super::process::Process;
use super::session::{End, HeldSession, shard_of_account};
use super::tasks::{filled, unless, until};

impl Process {
    /// Moves a session here. `client` is the connection that resumes it, and how many stanzas the client has.
    pub async fn arrive(self: &Rc<Self>, at: BoundAt, client: Option<(&Line, u32)>) -> Result<Rc<HeldSession>, NotResumed> {
        let (wanted, tasks) = (Wanted::of(at, client.map(|(_, has)| has))?, &self.cluster.tasks);
        until(|| self.find(wanted.session.id).is_none()).await;
        let Some(snapshot) = self.fetch(&wanted).await? else {
            return Err(wanted.why_missing(self.locate(&wanted.session).await?));
        };
        let (driver, pause) = MoveDriver::new(&snapshot, wanted.has, shard_of_account(&wanted.session), Timestamp(tasks.now()))?;
        tasks.sleep(pause.as_millis() as u64).await;
        let held = HeldSession::new(wanted.session.id, driver.header().clone(), self.journal.is_urgent.clone());
        held.adopted.set(Adopted::of(&wanted, driver.header(), tasks.elapsed()));
        held.queue.borrow_mut().begin_arrival(snapshot.backlog);
        held.counts.replace(Counts::of(snapshot.handled));
        self.move_here(driver, &held, client.map(|(line, _)| line)).await.inspect_err(|_| held.end(End::Lost))?;
        Ok(held)
    }

    async fn move_here(
        self: &Rc<Self>,
        mut driver: MoveDriver,
        held: &Rc<HeldSession>,
        line: Option<&Line>,
    ) -> Result<(), NotResumed> {
        let (tasks, is_ended) = (&self.cluster.tasks, || held.is_ended());
        let ask = |(shard, resume)| filled(self.ask(held, shard, RequestKind::Resume(resume), None));
        loop {
            match driver.next_output().expect("each wait ends with an event for the driver") {
                MoveOutput::List => self.list(held),
                MoveOutput::StartMirroring => self.journal.add(held),
                MoveOutput::Flush => match unless(is_ended, tasks.timeout(ARRIVING_MAX, self.journal.flush())).await {
                    Some(Some(())) => driver.flushed(line.is_some_and(|line| line.is_closed.get())),
                    _ => driver.abort(),
                },
                MoveOutput::Ask(requests) => match unless(is_ended, join_all(requests.into_iter().map(ask))).await {
                    Some(verdicts) => driver.answered(verdicts),
                    None => driver.abort(),
                },
                MoveOutput::Bound => held.is_bound.set(true),
                MoveOutput::StopMirroring => held.stop_mirroring(),
                MoveOutput::OpenQueue => held.queue.borrow_mut().end_arrival(tasks.elapsed()),
                MoveOutput::Complete => {
                    held.queue.borrow_mut().end_arrival(tasks.elapsed());
                    held.change_header(SnapshotHeader::follow_edges);
                }
                MoveOutput::Abandon => held.end(End::Moved),
                MoveOutput::Done(outcome) => return outcome,
            }
        }
    }

    async fn fetch(self: &Rc<Self>, wanted: &Wanted) -> Fetched {
        let (living, tasks) = (self.living().iter().map(|life| life.node).collect(), &self.cluster.tasks);
        let driver = Rc::new(RefCell::new(FetchDriver::new(wanted.holder, living, tasks.elapsed())));
        loop {
            driver.borrow_mut().wake(tasks.elapsed());
            let output = driver.borrow_mut().next_output();
            match output {
                Some(FetchOutput::Ask(node)) => {
                    let (driver, wanted) = (driver.clone(), wanted.clone());
                    self.spawn(async move |process| {
                        let given =
                            process.call_within(ANSWER_MAX, node, async move |other| Some(other.give(&wanted).await)).await;
                        driver.borrow_mut().answered(node, given);
                    });
                }
                Some(FetchOutput::Done(fetched)) => return fetched,
                None => tasks.sleep(1).await,
            }
        }
    }

    async fn give(&self, wanted: &Wanted) -> Given {
        let id = wanted.session.id;
        let given = match self.find(id).filter(|held| held.moves() == wanted.moves) {
            _ if wanted.holder != self.node => self.journals.borrow_mut().give(wanted, self.me()),
            Some(held) => self.give_own(&held, wanted.has).await,
            None => Given::Nothing,
        };
        let Given::Snapshot(number, snapshot) = given else { return given };
        decode_snapshot(id, &encode_snapshot(id, number, *snapshot)).expect("a snapshot can be read")
    }

    async fn give_own(&self, held: &HeldSession, has: Option<u32>) -> Given {
        if let Some(refusal) = held.backlog(|backlog| Given::refusal(backlog, has, held.has_moved())) {
            assert!(!matches!(refusal, Given::TooHigh(_)), "I17: the true count of {} is too high", held.session.jid);
            return refusal;
        }
        let (tasks, begun) = (&self.cluster.tasks, held.counts.borrow().begun());
        held.queue.borrow_mut().give(tasks.elapsed());
        tasks.timeout(SETTLING_MAX, until(|| held.counts.borrow().handled() >= begun)).await;
        let snapshot = held.mirror.borrow().snapshot(held, |shard| self.journal.position(shard));
        Given::of_holder(snapshot.filter(|_| !held.is_ended()), held.has_moved())
    }

    /// Migrates the sessions of a stopping process, and closes its journal.
    pub async fn migrate(self: &Rc<Self>) {
        let (journal, tasks) = (&self.journal, &self.cluster.tasks);
        if migration::is_needed(!journal.mirrored().is_empty(), journal.mode()) {
            tasks.timeout(MIGRATION_MAX, self.offer_all()).await;
            if migration::can_wait_at_standby(tasks.timeout(LAST_BATCH_MAX, journal.flush()).await.is_some(), journal.mode()) {
                journal.mirrored().iter().for_each(|held| held.end(End::Moved));
            }
        }
        journal.is_closed.set(true);
    }

    async fn offer_all(self: &Rc<Self>) {
        let bytes = |held: &Rc<HeldSession>| migration::bytes(&held.queue.borrow().backlog);
        let (mut offers, from) = (Offers::new(self.journal.mirrored(), bytes, self.successors(), Duration::ZERO), self.node);
        while let Some((target, share)) = offers.current() {
            let sessions: Vec<Session> = share.iter().map(|held| held.session.clone()).collect();
            let adopt_all = async move |target: Rc<Process>| {
                target.is_serving().then_some(())?;
                Some(join_all(sessions.iter().map(|session| target.adopt(from, session))).await)
            };
            offers.answered(self.call_within(MIGRATION_CALL_MAX, target, adopt_all).await.is_some());
        }
    }

    /// Takes a session from the node `from`, unless its client has already resumed it.
    async fn adopt(self: &Rc<Self>, from: u32, session: &Session) {
        let at = self.locate(session).await.ok().flatten().filter(|at| at.node == from);
        if let Some(at) = at {
            _ = self.arrive_unclaimed(at).await;
        }
    }

    /// Moves a session here without its client, unless this process has it or a connection wants it.
    pub async fn arrive_unclaimed(self: &Rc<Self>, at: BoundAt) -> Result<(), NotResumed> {
        let id = at.session.id;
        if self.claims.count(id) > 0 || self.find(id).is_some() {
            return Err(NotResumed::NotNow);
        }

        let _turn = self.claims.take_turn(id).await;
        self.arrive(at, None).await.map(drop)
    }
}
