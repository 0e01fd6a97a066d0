//! A model of the gateway, as far as `streams/src/gateway/gaps.rs` concerns it. It uses a node's real edges, and the real [`Gaps`].

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

use conclave_accounts::features::remote_rooms::moves_cursor;
use conclave_accounts::{RemoteStanza, SessionRequest};
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::gateway::gaps::{Gaps, Report};
use conclave_cluster::gateway::{domain_session, own_jid};
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_xmpp::{BareJid, FullJid, Session};
use futures_util::future::{join_all, join3};

use super::far_room::{DOMAIN, FarRoom, Stream};
use crate::simulation::edge_task::Bound;
use crate::simulation::resumption::cluster::Cluster;
use crate::simulation::resumption::meta::shard_of;
use crate::simulation::resumption::process::{Process, SHARDS};
use crate::simulation::resumption::tasks::{filled, until};

/// How long a stream or a gateway stays away at most, in milliseconds.
const OUTAGE_MS_MAX: u64 = 2000;

/// The longest pause in a stream, in milliseconds. It leaves stanzas under way for a break to lose.
const PAUSE_MS_MAX: u64 = 60;

/// The gateway repeats unanswered reports this often, in milliseconds.
const RETRY_MS: u64 = 1000;

/// Above the ids of all clients and processes.
const FIRST_SESSION_ID: u64 = 1 << 48;

pub struct Gateway {
    cluster: Rc<Cluster>,
    pub room: RefCell<FarRoom>,
    gaps: RefCell<Gaps>,
    /// What the domain session has yet to do. A gap keeps its place among the stanzas.
    inbox: RefCell<VecDeque<Work>>,
    sessions_begun: Cell<u64>,
    /// The lines that an edge has given up.
    pub timeouts: Cell<usize>,
}

enum Work {
    Route(Box<RemoteStanza>),
    ReportGap,
}

impl Gateway {
    pub fn start(cluster: &Rc<Cluster>) -> Rc<Gateway> {
        let gateway = Rc::new(Gateway {
            cluster: cluster.clone(),
            room: RefCell::default(),
            gaps: RefCell::default(),
            inbox: RefCell::default(),
            sessions_begun: Cell::default(),
            timeouts: Cell::default(),
        });
        cluster.tasks.spawn(gateway.clone().run());
        gateway
    }

    /// Loses the stanzas of both directions. The room may drop seats, and its word of that is lost too.
    pub fn break_stream(&self) {
        let mut room = self.room.borrow_mut();
        room.stream = None;
        room.seats.retain(|_| !self.cluster.once_in(4));
    }

    /// Whether the stream is open and empty, and the homes know of all gaps.
    pub fn is_idle(&self) -> bool {
        let is_empty = |stream: &Stream| stream.to_room.is_empty() && stream.from_room.is_empty();
        self.room.borrow().stream.as_ref().is_some_and(is_empty) && self.inbox.borrow().is_empty() && self.unreported().is_empty()
    }

    /// Any node is the gateway until it dies. Its successor inherits nothing.
    async fn run(self: Rc<Self>) {
        loop {
            if let Some(process) = self.cluster.pick_serving() {
                process.while_alive(self.serve(&process)).await;

                self.break_stream();
                self.gaps.take();
                self.inbox.take();
            }
            self.pause(OUTAGE_MS_MAX).await;
        }
    }

    async fn serve(self: &Rc<Self>, process: &Rc<Process>) {
        let own = self.bind(process).await;

        // No stream opens before the homes know what the former gateway may have lost.
        self.gaps.borrow_mut().note(None, SHARDS, self.cluster.tasks.now());
        while !self.unreported().is_empty() {
            self.send_reports(process, self.unreported()).await;
        }

        join3(self.keep_stream(&own), self.work_off_inbox(process), self.retry_reports(process)).await;
    }

    /// Binds the session that gets the accounts' stanzas to remotes.
    async fn bind(&self, process: &Process) -> Rc<Bound> {
        let rooms = &self.cluster.service.domains.rooms;
        let shard = shard_of(rooms);

        loop {
            let session = self.new_session(own_jid(rooms));
            let own = Rc::new(Bound::new(session.clone()));
            process.with_edge(shard, |edge, _| edge.sessions().bound.insert(session.id, own.clone()));

            let bind = SessionRequest::Bind { session: session.clone(), attachment: Default::default(), options: None };
            if filled(process.ask_as_gateway(session.clone(), shard, RequestKind::Session(bind))).await == Some(HomeReply::Done) {
                return own;
            }

            // A bind that has timed out may still commit, and the home would then refuse all later ones.
            process.with_edge(shard, |edge, _| edge.sessions().bound.remove(&session.id));
            let unbind = SessionRequest::Unbind { session: session.clone() };
            filled(process.ask_as_gateway(session, shard, RequestKind::Session(unbind))).await;
        }
    }

    /// The accounts' stanzas wait in the gateway's session while no stream is open.
    async fn keep_stream(&self, own: &Bound) {
        loop {
            self.room.borrow_mut().stream = Some(Stream::default());
            while self.exchange_stanzas(own) {
                self.pause(PAUSE_MS_MAX).await;
            }

            self.inbox.borrow_mut().push_back(Work::ReportGap);
            self.pause(OUTAGE_MS_MAX).await;
        }
    }

    /// Returns false if the stream has broken.
    fn exchange_stanzas(&self, own: &Bound) -> bool {
        let mut room = self.room.borrow_mut();
        let Some(stream) = &mut room.stream else { return false };

        // A part stays behind, so that a break can cut a page of the archive in two.
        let arrived = self.cluster.up_to(stream.from_room.len() as u64) as usize;
        self.inbox.borrow_mut().extend(stream.from_room.drain(..arrived).map(|remote| Work::Route(remote.into())));

        let written = own.inbox.take().into_iter().map(|text| RemoteStanza::from_text(&text).expect("a home writes stanzas"));
        stream.to_room.extend(written);

        room.read();
        true
    }

    async fn work_off_inbox(self: &Rc<Self>, process: &Rc<Process>) {
        let domain = BareJid::from_stored(DOMAIN);
        let session = self.new_session(domain_session(&domain, &self.cluster.service.domains.accounts));
        // Each unanswered request holds a clone.
        let unanswered = Rc::new(());

        loop {
            until(|| !self.inbox.borrow().is_empty() && Rc::strong_count(&unanswered) <= UNANSWERED_MAX).await;

            let work = self.inbox.borrow_mut().pop_front().expect("the inbox has work");
            match work {
                Work::Route(remote) => self.route(process, &session, remote, unanswered.clone()),
                Work::ReportGap => {
                    let reports = self.gaps.borrow_mut().note(Some(&domain), SHARDS, self.cluster.tasks.now());
                    self.send_reports(process, reports).await;
                }
            }
        }
    }

    fn route(self: &Rc<Self>, process: &Rc<Process>, session: &Session, remote: Box<RemoteStanza>, unanswered: Rc<()>) {
        let domain = session.jid.to_bare();
        let shard = shard_of(&remote.to.to_bare());
        let is_line = moves_cursor(&remote.stanza);

        // The line would move the cursor past the gap.
        if is_line && self.gaps.borrow().is_unreported(&domain, shard) {
            self.gaps.borrow_mut().note_refusal(&domain, shard, self.cluster.tasks.now());
            return;
        }

        let verdict = process.ask_as_gateway(session.clone(), shard, RequestKind::Remote(remote));
        let gateway = self.clone();
        process.spawn(async move |process| {
            if filled(verdict).await.is_none() && is_line {
                gateway.timeouts.set(gateway.timeouts.get() + 1);
                gateway.gaps.borrow_mut().note_refusal(&domain, shard, process.cluster.tasks.now());
            }
            drop(unanswered);
        });
    }

    async fn retry_reports(&self, process: &Process) {
        loop {
            self.cluster.tasks.sleep(RETRY_MS).await;
            self.send_reports(process, self.unreported()).await;
        }
    }

    /// So few seats fit into one entry, and no report needs a second request.
    async fn send_reports(&self, process: &Process, reports: Vec<Report>) {
        let send = |report: Report| async move {
            let verdict = process.ask_own(report.shard, report.request(self.cluster.tasks.now())).await;
            self.gaps.borrow_mut().answered(&report, verdict.as_ref());
        };
        join_all(reports.into_iter().map(send)).await;
    }

    fn unreported(&self) -> Vec<Report> {
        self.gaps.borrow().reports().collect()
    }

    fn new_session(&self, jid: FullJid) -> Session {
        self.sessions_begun.set(self.sessions_begun.get() + 1);
        Session { jid, id: FIRST_SESSION_ID + self.sessions_begun.get() }
    }

    async fn pause(&self, milliseconds_max: u64) {
        self.cluster.tasks.sleep(1 + self.cluster.up_to(milliseconds_max - 1)).await;
    }
}
