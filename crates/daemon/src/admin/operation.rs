//! What an operation must say about itself, and what it works on. The admin socket and the HTTP API run the same operations.

use conclave_meta::Actor;
use conclave_node::Node;
use tokio_util::sync::CancellationToken;

use super::changes::ApiCall;
use super::cluster::Membership;
use super::rooms::Rooms;
use super::{AdminResult, Audit, Effect};

/// Pairs a request with its output. The table in `operations.rs` implements this for the requests of the admin socket.
pub trait Request: Send + Sync + Sized + 'static {
    type Output: Send + 'static;
}

/// A request that changes something, or reads people's messages.
pub trait Operation: Request {
    /// It has no default, so that no change escapes the audit trail.
    fn audit(&self) -> Audit;

    /// Replaces the sentence of `audit` by one with names in place of ids. It is read before the change.
    fn sentence(&self, _: &Node) -> impl Future<Output = Option<String>> + Send {
        std::future::ready(None)
    }

    /// The id of the invitation or reset link that was created or withdrawn.
    fn link(_: &Self::Output) -> Option<&str> {
        None
    }

    /// What the request has done. One that has changed nothing gets no row.
    fn effect(_: &Self::Output) -> Effect {
        Effect::default()
    }

    fn run(self, context: &AdminContext<'_>) -> impl Future<Output = AdminResult<Self::Output>> + Send;
}

/// A request that changes nothing and reads no archive. The audit trail omits it.
pub(crate) trait Query: Request {
    fn read(self, context: &AdminContext<'_>) -> impl Future<Output = AdminResult<Self::Output>> + Send;
}

impl<Q: Query> Operation for Q {
    fn audit(&self) -> Audit {
        Audit::Never
    }

    fn run(self, context: &AdminContext<'_>) -> impl Future<Output = AdminResult<Q::Output>> + Send {
        self.read(context)
    }
}

pub struct AdminContext<'a> {
    pub target: &'a dyn Target,
    pub actor: &'a Actor,
    /// `None` for a command.
    pub call: Option<&'a ApiCall>,
}

impl AdminContext<'_> {
    pub fn of_socket(target: &dyn Target) -> AdminContext<'_> {
        AdminContext { target, actor: &Actor::Socket, call: None }
    }

    pub fn node(&self) -> &Node {
        self.target.node()
    }

    pub fn rooms(&self) -> &dyn Rooms {
        self.target.rooms()
    }
}

/// What admin requests operate on: a real node, or a test double with fake rooms or a fake cluster.
pub trait Target: Sync {
    fn node(&self) -> &Node;

    /// The login user that a command has named. Nobody has verified it.
    fn login_user(&self) -> Option<&str> {
        None
    }

    /// Is cancelled when the command has closed its connection. Work that changes nothing can end then.
    fn hang_up(&self) -> CancellationToken {
        CancellationToken::new()
    }

    /// Only a test double has none.
    fn has_audit_trail(&self) -> bool {
        true
    }

    fn rooms(&self) -> &dyn Rooms {
        self.node()
    }

    fn membership(&self) -> &dyn Membership {
        self.node()
    }
}

impl Target for Node {
    fn node(&self) -> &Node {
        self
    }
}
