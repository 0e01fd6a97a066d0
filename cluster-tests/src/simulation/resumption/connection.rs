//! A client's connection, and the task that serves it at a process.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use conclave_accounts::features::push::PushRequest;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::journal::SnapshotHeader;
use conclave_cluster::journal::arrival::MOVING_MAX;
use conclave_cluster::journal::fetch::NotResumed;
use conclave_cluster::journal::mirror::SessionParts;
use conclave_xmpp::backlog::{Backlog, Outgoing};
use conclave_xmpp::{Session, Stanza};

use super::lifetime::Login;
use super::process::Process;
use super::session::{End, HeldSession, LIMITS, shard_of_account};
use super::tasks::{unless, until};

/// A connection. Whatever a side has not read when it leaves is lost.
#[derive(Default)]
pub struct Line {
    pub up: RefCell<VecDeque<Up>>,
    pub down: RefCell<VecDeque<Down>>,
    pub is_closed: Cell<bool>,
    /// Whether the attempt to resume is over at the node.
    pub is_decided: Cell<bool>,
}

pub enum Up {
    Stanza(Box<Stanza>),
    Acknowledged(u32),
    Active(bool),
    /// The client closes its stream, and so ends its session.
    Close,
}

pub enum Down {
    /// The stream begins, with the count of stanzas that the server has handled.
    Resumed(u64),
    Refused,
    Stanza(Outgoing),
    Acknowledged(u64),
}

/// The queue of the connections that want a session: how many have entered it, and how many have left it.
#[derive(Default)]
pub struct Claims(RefCell<BTreeMap<u64, (u64, u64)>>);

/// Owns a session, or the right to fetch it, until it is dropped.
pub struct Turn<'a>(&'a Claims, u64);

impl Claims {
    pub fn count(&self, session: u64) -> u64 {
        self.0.borrow().get(&session).map_or(0, |(entered, left)| entered - left)
    }

    pub async fn take_turn(&self, session: u64) -> Turn<'_> {
        self.0.borrow_mut().entry(session).or_default().0 += 1;
        let (place, _) = self.0.borrow()[&session];
        until(|| self.0.borrow()[&session].1 + 1 == place).await;
        Turn(self, session)
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.0.borrow_mut().entry(self.1).or_default().1 += 1;
    }
}

impl Process {
    /// Accepts a client that has received `has` stanzas; `None` for a new session.
    pub fn accept(self: &Rc<Self>, login: Login, has: Option<u32>) -> Rc<Line> {
        let of_client = Rc::new(Line::default());
        let line = of_client.clone();
        self.spawn(async move |process| {
            let _turn = process.claims.take_turn(login.session.id).await;
            let held = match has {
                None => process.bind(login).await.ok_or(NotResumed::Lost),
                Some(has) => process.resume(&login.session, has, &line).await,
            };
            line.is_decided.set(true);
            match held {
                Ok(held) => process.serve(&held, &line).await,
                Err(NotResumed::NotNow) => {}
                Err(_) => line.down.borrow_mut().push_back(Down::Refused),
            }
            line.is_closed.set(true);
        });
        of_client
    }

    async fn resume(self: &Rc<Self>, session: &Session, has: u32, line: &Line) -> Result<Rc<HeldSession>, NotResumed> {
        let at = self.locate(session).await?.ok_or(NotResumed::Lost)?;
        let held = match self.find(session.id) {
            Some(held) if at.node == self.node && at.moves == Some(held.moves()) => held,
            outdated => {
                outdated.inspect(|held| held.end(End::Moved));
                self.arrive(at, Some((line, has))).await?
            }
        };
        let is_acknowledged = || held.counts(|counts| counts.acknowledged() >= counts.begun());
        let is_over = || held.is_ended() || line.is_closed.get() || self.is_stopping.get();
        let settled = async {
            until(is_acknowledged).await;
            self.outlast_moves(&held).await
        };
        if unless(is_over, settled).await != Some(true) {
            return Err(NotResumed::NotNow);
        }

        held.queue.borrow_mut().resume(has, session.jid.domain()).map_err(|_| NotResumed::Lost)?;
        held.touch();
        Ok(held)
    }

    async fn outlast_moves(&self, held: &Rc<HeldSession>) -> bool {
        let last_given = || held.queue.borrow().given();

        while let Some(given) = last_given() {
            until(|| self.cluster.tasks.elapsed() >= given + MOVING_MAX).await;
            if last_given() != Some(given) {
                continue;
            }

            held.change_header(SnapshotHeader::revoke_snapshots);
            if !self.publish_revision(held).await {
                return false;
            }
            if last_given() == Some(given) {
                break;
            }
        }
        true
    }

    async fn serve(&self, held: &Rc<HeldSession>, line: &Line) {
        let mut acknowledged = held.counts.borrow().begun();
        line.down.borrow_mut().push_back(Down::Resumed(acknowledged));
        let is_wanted = || held.queue.borrow().given().is_some() || self.claims.count(held.session.id) > 1;
        while !line.is_closed.get() && !held.is_ended() && !self.is_stopping.get() && !is_wanted() {
            while let Some(stanza) = held.queue.borrow_mut().backlog.write_next(LIMITS) {
                line.down.borrow_mut().push_back(Down::Stanza(stanza.into_owned()));
            }
            if acknowledged < held.counts.borrow().acknowledged() {
                acknowledged = held.counts.borrow().acknowledged();
                line.down.borrow_mut().push_back(Down::Acknowledged(acknowledged));
            }
            let next = held.counts.borrow().has_capacity().then(|| line.up.borrow_mut().pop_front());
            match next.flatten() {
                Some(said) => self.read(held, said).await,
                None => self.cluster.tasks.sleep(1).await,
            }
        }
    }

    async fn read(&self, held: &Rc<HeldSession>, said: Up) {
        if !held.backlog(|backlog| backlog.is_proven()) {
            held.backlog(Backlog::prove);
            held.touch();
        }
        match said {
            Up::Stanza(stanza) => _ = unless(|| held.is_ended(), self.route(held, *stanza)).await,
            Up::Acknowledged(has) => {
                held.backlog(|backlog| backlog.acknowledge(has)).expect("I17: the server accepts a true count");
                held.is_touched.set(true);
            }
            Up::Close => {
                held.stop_mirroring();
                held.queue.borrow_mut().end_counting();
                // A node sends this only for a session with push. For any other, the home has nothing to change.
                let closed = RequestKind::Push(PushRequest::Closed(held.session.clone()));
                self.ask_own(shard_of_account(&held.session), closed).await;
                held.end(End::Lost);
            }
            Up::Active(is_active) => {
                held.backlog(|backlog| backlog.set_active(is_active));
                held.touch();
            }
        }
    }
}
