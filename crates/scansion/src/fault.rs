//! The steps by which a script names faults of its cluster. They are not part of the scansion language.

use conclave_xmpp::BareJid;

use crate::cast::ScriptClient;
use crate::script::StepAction;

const HOME: &str = "The home of ";
const NODE: &str = "'s node ";
const RECOVERY: &str = "All nodes recover";

const KINDS: [(&str, FaultKind); 4] = [
    ("is killed", FaultKind::Kill),
    ("freezes", FaultKind::Freeze),
    ("is drained", FaultKind::Drain),
    ("restarts", FaultKind::Restart),
];

/// The node that a fault hits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Victim {
    /// The home of a room or an account.
    HomeOf(BareJid),
    /// The node to which this client has connected last.
    NodeOf(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultKind {
    /// SIGKILL.
    Kill,
    /// SIGSTOP. The node's connections stay open.
    Freeze,
    /// The node hands over its homes and its clients, and keeps running.
    Drain,
    /// The node stops in order, and starts again.
    Restart,
}

/// A node that takes clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Door {
    pub node: usize,
    /// Host and port.
    pub address: String,
}

/// The nodes on which a script plays its faults. Each error is a sentence for the user.
pub trait Cluster {
    /// The nodes that no fault has hit, by number.
    fn doors(&self) -> Vec<Door>;

    fn home_of(&self, jid: &BareJid) -> impl Future<Output = Result<usize, String>>;

    /// Returns when the fault has taken effect.
    fn inject(&mut self, node: usize, kind: FaultKind) -> impl Future<Output = Result<(), String>>;

    /// Ends all faults. Returns when the cluster survives the next one.
    fn recover(&mut self) -> impl Future<Output = Result<(), String>>;
}

/// Stands in where the player knows only the addresses of a server.
pub(crate) struct NoCluster;

pub(crate) const NEEDS_DRILL: &str = "only `conclave drill` plays this step";

impl Cluster for NoCluster {
    fn doors(&self) -> Vec<Door> {
        Vec::new()
    }

    async fn home_of(&self, _: &BareJid) -> Result<usize, String> {
        Err(NEEDS_DRILL.to_owned())
    }

    async fn inject(&mut self, _: usize, _: FaultKind) -> Result<(), String> {
        Err(NEEDS_DRILL.to_owned())
    }

    async fn recover(&mut self) -> Result<(), String> {
        Err(NEEDS_DRILL.to_owned())
    }
}

/// Reads the line of a step. `None` if it is about no node.
pub(crate) fn parse(head: &str, clients: &[ScriptClient]) -> Option<Result<StepAction, String>> {
    if head == RECOVERY {
        return Some(Ok(StepAction::Recover));
    }

    if let Some(rest) = head.strip_prefix(HOME) {
        let (address, verb) = rest.split_once(' ').unwrap_or((rest, ""));
        let room = BareJid::parse(address).ok().filter(|room| room.local().is_some());
        let room = room.ok_or_else(|| format!("`{address}` is not the address of a room; write garden@conference.localhost"));
        return Some(room.and_then(|room| fault(Victim::HomeOf(room), verb)));
    }

    let (name, verb) = head.rsplit_once(NODE)?;
    let client = clients.iter().position(|client| client.name == name)?;
    Some(fault(Victim::NodeOf(client), verb))
}

fn fault(victim: Victim, verb: &str) -> Result<StepAction, String> {
    let verb = verb.trim();
    match KINDS.iter().find(|(words, _)| *words == verb) {
        Some((_, kind)) => Ok(StepAction::Fault(victim, *kind)),
        None => Err(format!("unknown fault `{verb}`; use `is killed`, `freezes`, `is drained` or `restarts`")),
    }
}
