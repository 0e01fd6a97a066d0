//! A session at a process, from its bind to its end.

use std::rc::Rc;
use std::time::Duration;

use conclave_accounts::{BindOptions, SessionRequest};
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::Bounce;
use conclave_cluster::journal::mirror::SessionParts;
use conclave_cluster::journal::{SnapshotHeader, numbers};
use conclave_xmpp::backlog::Backlog;
use conclave_xmpp::{Session, Timestamp};

use super::process::{Process, SHARDS};
use super::session::{End, FromShard, HeldSession, shard_of_account};
use super::tasks::{filled, until};

/// How long an ended session waits for its unbind before its stanzas bounce, as on a real node.
const LEAVE_MAX: Duration = Duration::from_secs(5);

/// What a client asks for when it logs in.
#[derive(Clone)]
pub struct Login {
    pub session: Session,
    pub options: BindOptions,
    pub is_resumable: bool,
}

impl Process {
    /// Begins a session; `None` if the account does not exist, or its home does not confirm the session.
    pub async fn bind(self: &Rc<Self>, login: Login) -> Option<Rc<HeldSession>> {
        let Login { session, options, is_resumable } = login;
        let header = SnapshotHeader {
            resets: 0,
            login_version: 0,
            generation: self.generation_of(&session.jid.to_bare())?,
            has_account_features: true,
            has_push: false,
            jid: session.jid.clone(),
            moves: 0,
            revocations: 0,
            seconds: (self.cluster.parked_ms.get() / 1000) as u32,
            priority: None,
            shards: [(shard_of_account(&session), None)].into(),
            moves_level: Timestamp::default(),
        };
        let held = HeldSession::new(session.id, header, self.journal.is_urgent.clone());
        self.list(&held);

        let rebindings = self.rebindings.get();
        let request = SessionRequest::Bind { session, attachment: Default::default(), options: Some(options) };
        if filled(self.ask_account(&held, request)).await != Some(HomeReply::Done) || held.is_ended() {
            held.end(End::Lost);
            return None;
        }
        held.is_bound.set(true);
        if rebindings != self.rebindings.get() {
            // That rebinding skipped this session, so the home may have a former incarnation for it.
            self.rebind(held.clone());
        }

        if is_resumable {
            held.backlog(Backlog::begin_counting);
            self.journal.add(&held);
            // A node serves the client also if this fails. The session may then be unable to move.
            self.publish_revision(&held).await;
        }
        Some(held)
    }

    pub fn rebind(self: &Rc<Self>, held: Rc<HeldSession>) {
        if held.is_ended() {
            return;
        }

        let request = SessionRequest::Rebind {
            session: held.session.clone(),
            attachment: Default::default(),
            priority: held.mirror.borrow().header().priority,
            has_state: true,
        };
        let verdict = self.ask_account(&held, request);
        self.spawn(async move |_| match filled(verdict).await {
            Some(HomeReply::Replaced) => held.end(End::Replaced),
            Some(HomeReply::Missed) => held.end(End::Lost),
            Some(HomeReply::Moved) => held.end(End::Moved),
            _ => {}
        });
    }

    /// Lets the edges find a session, until it ends.
    pub fn list(self: &Rc<Self>, held: &Rc<HeldSession>) {
        let id = held.session.id;
        self.sessions.borrow_mut().insert(id, held.clone());
        for shard in SHARDS {
            self.with_edge(shard, |edge, _| edge.sessions().bound.insert(id, Rc::new(FromShard(shard, held.clone()))));
        }

        let held = held.clone();
        self.spawn(async move |process| {
            process.await_end(&held).await;
            process.remove(&held).await;
        });
    }

    /// Waits until a session has ended. Ends it if its account is deleted, or if its client stays away for too long.
    async fn await_end(&self, held: &HeldSession) {
        let account = held.session.jid.to_bare();
        let tasks = &self.cluster.tasks;
        let mut connected_at = tasks.now();
        until(|| {
            // A stopping node leaves its sessions to the grace period.
            if self.claims.count(held.session.id) > 0 || self.is_stopping.get() {
                connected_at = tasks.now();
            }
            let parked_max = if held.is_resumable.get() { self.cluster.parked_ms.get() } else { 0 };
            let has_expired = tasks.now() > connected_at + parked_max;
            held.is_ended() || has_expired || self.generation_of(&account) != Some(held.generation())
        })
        .await;
        held.end(End::Lost);
    }

    /// Removes an ended session. Unless it has moved, it leaves its rooms and gives up its JID, and its unread stanzas bounce.
    async fn remove(self: &Rc<Self>, held: &Rc<HeldSession>) {
        let id = held.session.id;
        held.stop_mirroring();
        held.next_number.set(numbers::ENDING);

        if held.has_moved() {
            held.queue.borrow_mut().shut();
            self.unlist(id);
            SHARDS.for_each(|shard| self.with_edge(shard, |edge, net| edge.let_go(id, net)));
            return self.hear_edges();
        }

        self.leave_rooms(held.clone());
        let unbound = self.ask_account(held, SessionRequest::Unbind { session: held.session.clone() });
        self.cluster.tasks.timeout(LEAVE_MAX, filled(unbound)).await;
        self.unlist(id);

        let unread = held.queue.borrow_mut().close();
        for bounce in unread.iter().filter_map(|stanza| Bounce::of_unread(&held.session, stanza)) {
            self.bounce(bounce);
        }
    }

    fn leave_rooms(self: &Rc<Self>, held: Rc<HeldSession>) {
        let delay = held.leave_delay(self.cluster.grace(), self.cluster.tasks.elapsed());
        let leave = move |process: &Process| {
            for shard in SHARDS {
                process.ask(&held, shard, RequestKind::LeaveRooms(Vec::new()), None);
            }
        };

        if delay.is_zero() {
            return leave(self);
        }
        self.spawn(async move |process| {
            process.cluster.tasks.sleep(delay.as_millis() as u64).await;
            leave(&process);
        });
    }

    fn unlist(&self, id: u64) {
        self.sessions.borrow_mut().remove(&id);
        for shard in SHARDS {
            self.with_edge(shard, |edge, _| edge.sessions().bound.remove(&id));
        }
    }
}
