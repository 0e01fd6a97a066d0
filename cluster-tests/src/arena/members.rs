//! Adds nodes to the cluster and removes them, by the commands that people have.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use conclave_node::membership::JoinToken;

use super::place::{NodeSite, free_address};
use super::wait::within;
use super::{Arena, queries};

/// How long a decision of the cluster may take: the cluster may have to elect a leader of meta first.
const DECIDED_MAX: Duration = Duration::from_secs(60);

/// What a new node needs to join.
pub struct Invitation {
    /// The number that the node will have.
    pub node: u32,
    found_at: SocketAddr,
    /// The output of `conclave cluster invite`.
    token: String,
}

impl Arena {
    /// Runs a command of the program that the node has, and returns its output. The error is the command's complaint.
    pub fn tell(&self, node: u32, words: &[&str]) -> Result<String, String> {
        let program = self.with(node, |life| self.program_of(life).cloned())?;
        program.told(&self.node_dir(node), words).map_err(|error| format!("node {node}: {error}"))
    }

    /// Runs `conclave user add` at the node `by`.
    pub fn add_account(&self, by: u32, name: &str) -> Result<(), String> {
        self.tell(by, &["user", "add", name]).map(drop)
    }

    pub(super) fn knows_account(&self, node: u32, name: &str) -> Result<bool, String> {
        Ok(queries::accounts(&self.node_dir(node))?.iter().any(|account| account.split('@').next() == Some(name)))
    }

    /// Deletes an account and adds it again, while faults come and go. A command may take effect although it fails, so this goes
    /// on until one node has been seen without the account, and then with it.
    pub(super) fn recreate_account(&self, name: &str, limit: Duration) -> Result<(), String> {
        let seen_without = RefCell::new(BTreeSet::new());
        let advance = |node: u32| {
            let mut seen_without = seen_without.borrow_mut();
            if seen_without.is_empty() && self.knows_account(node, name)? {
                self.tell(node, &["user", "del", name])?;
            }
            if !self.knows_account(node, name)? {
                seen_without.insert(node);
                return self.add_account(node, name);
            }
            if seen_without.contains(&node) { Ok(()) } else { Err(format!("node {node} still knows {name}")) }
        };
        within(limit, &format!("a new account {name}"), || self.by_any(None, advance))
    }

    /// Runs `conclave cluster drain` at the node `by`.
    pub fn drain(&self, by: u32, node: u32) -> Result<(), String> {
        self.tell(by, &["cluster", "drain", &node.to_string()]).map(drop)
    }

    /// Drains a node as `conclave cluster drain --when-safe --wait` does it at the node `by`.
    pub fn drain_when_safe(&self, by: u32, node: u32, limit: Duration) -> Result<(), String> {
        within(limit, &format!("node {node} is drained"), || queries::drain_when_safe(&self.node_dir(by), node))
    }

    /// Runs `conclave cluster remove` at the node `by`. The process of the removed node ends when it has handed over everything.
    pub fn remove(&self, by: u32, node: u32) -> Result<(), String> {
        // This fails if the node does not run, which does not matter.
        let _ = self.expect_end(node);

        // The command would refuse the very loss that the judge is to find.
        let accept_loss = self.program.has_planted("file-uncopied").then_some("--accept-loss");

        // In a run with mixed versions, the program of `by` may not know the flag.
        let yes = self.tell(by, &["cluster", "remove", "--help"])?.contains("--yes").then_some("--yes");
        self.tell(by, &[&["cluster", "remove", &node.to_string()][..], accept_loss.as_slice(), yes.as_slice()].concat())?;
        self.strike_off(node)
    }

    /// Runs `conclave cluster invite` at the node `by`.
    pub fn invite(&self, by: u32) -> Result<Invitation, String> {
        self.invite_to(by, free_address())
    }

    /// As [`Arena::invite`], for a node with this peer address.
    pub(super) fn invite_to(&self, by: u32, found_at: SocketAddr) -> Result<Invitation, String> {
        let token = self.tell(by, &["cluster", "invite", &found_at.to_string()])?;
        let node = JoinToken::parse(&token).map_err(|error| error.to_string())?.node();
        Ok(Invitation { node, found_at, token })
    }

    /// Runs `conclave cluster join`. The new node does not run yet: see [`Arena::restart`].
    pub fn join(&self, invitation: &Invitation) -> Result<(), String> {
        let node = invitation.node;
        let token = self.node_dir(node).with_extension("token");
        fs::write(&token, &invitation.token).map_err(|error| format!("{}: {error}", token.display()))?;
        self.place(node, NodeSite::new(self.node_dir(node), invitation.found_at))?;
        let said = self.tell(node, &["cluster", "join", "--token-file", &token.to_string_lossy()])?;
        if said.contains(&format!("is node {node} now")) { Ok(()) } else { Err(format!("it is not node {node}: {said}")) }
    }

    /// Asks one node after the other, except the node `but`, until one of them succeeds. All refuse while meta has no leader.
    pub fn by_any<T>(&self, but: Option<u32>, ask: impl Fn(u32) -> Result<T, String>) -> Result<T, String> {
        within(DECIDED_MAX, "a decision of the cluster", || {
            let mut last = "no other node runs".to_owned();
            for node in self.awake().into_iter().filter(|node| Some(*node) != but) {
                match ask(node) {
                    Ok(answer) => return Ok(answer),
                    Err(error) => last = error,
                }
            }
            Err(last)
        })
    }

    /// Whether a removed node has ended, and the others do not list it any more.
    pub fn has_left(&self, node: u32) -> bool {
        !self.up().contains(&node) && self.is_forgotten(node)
    }

    /// Returns an error if a removed node has not left yet. If the node was killed before it could leave, this starts it again,
    /// as people would do: perhaps no other disk has what this node has.
    pub fn see_off(&self, node: u32) -> Result<(), String> {
        if self.has_left(node) {
            return Ok(());
        }
        Err(self.spawn(node, true).err().unwrap_or_else(|| "it had been killed, and was started again".to_owned()))
    }

    /// Whether none of the others lists a node any more. One of them is not enough: it may not have heard of the node yet.
    pub(super) fn is_forgotten(&self, node: u32) -> bool {
        let others = self.awake().into_iter().filter(|other| *other != node);
        let statuses: Vec<_> = others.filter_map(|other| self.status_at(other).ok()).collect();
        !statuses.is_empty() && statuses.iter().flat_map(|status| &status.nodes).all(|line| line.node != node)
    }

    /// Notes that the node is no member of the cluster any more. It cannot be started again.
    pub(super) fn strike_off(&self, node: u32) -> Result<(), String> {
        self.with(node, |node| {
            node.gone = true;
            if let Some(process) = &mut node.process {
                process.may_end = true;
            }
            Ok(())
        })
    }
}
