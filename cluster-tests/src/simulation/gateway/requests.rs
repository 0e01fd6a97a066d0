//! The requests of one process to the home, and its copy of the gateway's session. It models the node's hub.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use conclave_accounts::SessionRequest;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::{Request, RequestKind, Resume};
use conclave_cluster::gateway;
use conclave_cluster::gateway::election::holder_query;
use conclave_cluster::journal::numbers;
use conclave_meta::Incarnation;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{Attachment, BareJid, Session};

use crate::simulation::World;
use crate::simulation::edge_task::Receiver;

/// What a process wants to learn from an answer.
#[derive(Clone, Copy, Debug)]
pub enum Purpose {
    Locate,
    Move,
    Bind,
    Rebind,
    Prepare,
    Renew { asked_at: u64 },
    Exit,
}

pub struct Answered {
    pub purpose: Purpose,
    /// `None` after a timeout.
    pub verdict: Option<HomeReply>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum End {
    Moved,
    Lost,
}

struct OwnSession {
    session: Session,
    moves: u32,
    end: OnceCell<End>,
}

impl Receiver for OwnSession {
    fn session(&self) -> &Session {
        &self.session
    }

    fn push(&self, _: Outgoing) {}

    fn replaced(&self) {
        self.end.get_or_init(|| End::Lost);
    }

    fn moved(&self, moves: u32) {
        if self.moves < moves {
            self.end.get_or_init(|| End::Moved);
        }
    }
}

pub struct Requests {
    node: u32,
    rooms: BareJid,
    /// The session for the requests of the node itself.
    of_node: Session,
    own: Option<Rc<OwnSession>>,
    /// The incarnation of the edge when the session was last bound.
    bound_as: Incarnation,
    sent: u64,
    /// By the number of the request, which is unique in this process.
    awaited: BTreeMap<u64, Purpose>,
}

impl Requests {
    pub fn new(node: u32, world: &World) -> Requests {
        let rooms = BareJid::from_stored(super::ROOMS);
        let jid = rooms.with_resource("node").expect("it is a resource");
        let of_node = Session { jid, id: session_id(node, world) };
        Requests { node, rooms, of_node, own: None, bound_as: Incarnation::default(), sent: 0, awaited: BTreeMap::new() }
    }

    pub fn take_answers(&mut self, world: &mut World) -> Vec<Answered> {
        let answers = world.with_edge(self.node, |edge, _| std::mem::take(&mut edge.answered));
        let awaited = |(_, number, verdict)| Some(Answered { purpose: self.awaited.remove(&number)?, verdict });
        answers.into_iter().filter_map(awaited).collect()
    }

    pub fn ignore_answers(&mut self) {
        self.awaited.clear();
    }

    pub fn locate_holder(&mut self, purpose: Purpose, world: &mut World) {
        self.ask_as_node(RequestKind::Sessions(holder_query(&self.rooms)), purpose, world);
    }

    pub fn ask_as_node(&mut self, kind: RequestKind, purpose: Purpose, world: &mut World) {
        self.sent += 1;
        self.awaited.insert(self.sent, purpose);

        let request = Request {
            session: self.of_node.clone(),
            generation: 0,
            login_version: 0,
            stream: None,
            number: self.sent,
            floor: self.sent,
            kind,
        };
        world.with_edge(self.node, |edge, net| edge.ask(request, net));
    }

    pub fn bind(&mut self, world: &mut World) {
        let session = Session { jid: gateway::own_jid(&self.rooms), id: session_id(self.node, world) };
        self.open(session.clone(), 0, world);

        let bind = SessionRequest::Bind { session, attachment: Attachment::default(), options: None };
        self.ask_as_gateway(RequestKind::Session(bind), Some(Purpose::Bind), world);
    }

    pub fn make_movable(&mut self, world: &mut World) {
        let resumable = SessionRequest::Resumable { session: self.session(), moves: 0, revision: 1 };
        self.ask_as_gateway(RequestKind::Session(resumable), None, world);
    }

    /// `moves` counts this move too.
    pub fn move_here(&mut self, session: Session, moves: u32, world: &mut World) {
        self.open(session, moves, world);

        let after = world.with_edge(self.node, |edge, _| edge.position()).unwrap_or(0);
        let resume = Resume { moves, after, of_account: true, revision: 1 };
        self.ask_as_gateway(RequestKind::Resume(resume), Some(Purpose::Move), world);
    }

    /// Binds the session again if the node has a new incarnation, or has missed frames.
    pub fn keep_bound(&mut self, world: &mut World) {
        let me = world.with_edge(self.node, |edge, _| edge.me());
        let has_missed = world.with_edge(self.node, |edge, _| std::mem::take(&mut edge.missed));
        if me == self.bound_as && !has_missed {
            return;
        }

        self.bound_as = me;
        let session = self.session();
        let rebind = SessionRequest::Rebind { session, attachment: Attachment::default(), priority: None, has_state: true };
        self.ask_as_gateway(RequestKind::Session(rebind), Some(Purpose::Rebind), world);
    }

    pub fn session(&self) -> Session {
        self.own().session.clone()
    }

    pub fn has_session(&self, session: &Session) -> bool {
        self.own.as_ref().is_some_and(|own| own.session == *session)
    }

    pub fn end_session(&self, end: End) {
        self.own().end.get_or_init(|| end);
    }

    pub fn has_session_ended(&self) -> bool {
        self.own.as_ref().is_some_and(|own| own.end.get().is_some())
    }

    /// Unbinds the session, unless it has moved.
    pub fn drop_session(&mut self, world: &mut World) {
        let session = self.session();
        world.with_edge(self.node, |edge, _| edge.sessions().bound.remove(&session.id));

        if self.own().end.get() == Some(&End::Moved) {
            world.with_edge(self.node, |edge, net| edge.let_go(session.id, net));
        } else {
            self.ask_as_gateway(RequestKind::Session(SessionRequest::Unbind { session }), None, world);
        }

        self.own = None;
        self.ignore_answers();
    }

    fn own(&self) -> &OwnSession {
        self.own.as_ref().expect("the process has a session")
    }

    fn open(&mut self, session: Session, moves: u32, world: &mut World) {
        let own = Rc::new(OwnSession { session, moves, end: OnceCell::new() });
        world.with_edge(self.node, |edge, _| edge.sessions().bound.insert(own.session.id, own.clone()));
        self.bound_as = world.with_edge(self.node, |edge, _| edge.me());
        self.own = Some(own);
    }

    pub fn ask_as_gateway(&mut self, kind: RequestKind, purpose: Option<Purpose>, world: &mut World) {
        let number = numbers::of_node(self.own().moves) + self.sent;
        self.sent += 1;
        if let Some(purpose) = purpose {
            self.awaited.insert(number, purpose);
        }

        let request = Request {
            session: self.session(),
            generation: gateway::GENERATION,
            login_version: 0,
            stream: None,
            number,
            floor: number,
            kind,
        };
        world.with_edge(self.node, |edge, net| edge.ask(request, net));
    }
}

/// Ids rise with the time, and are above those of the world's own clients.
fn session_id(node: u32, world: &World) -> u64 {
    (world.now() << 32) | u64::from(node)
}
