//! Founds a cluster: from empty directories to accounts that can log in at every node.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use conclave_node::membership;
use conclave_preload::Orders;

use super::doors::Doors;
use super::entrance::ClientProxy;
use super::flow::lock;
use super::ground::Base;
use super::net::Net;
use super::place::{NodeSite, free_address};
use super::program::Program;
use super::side_ports::SidePorts;
use super::wait::{START_LIMIT, mark_set_up_timeout, within};
use super::{Arena, Ground, Node};
use crate::traffic::ACCOUNTS;

impl Arena {
    /// Founds a cluster, starts its nodes behind their fronts, and waits until it is whole and every node knows all [`ACCOUNTS`].
    pub fn start(ground: Ground) -> Result<Arena, String> {
        let arena = Arena::without_nodes(ground.clone())?;
        // The library of the tests founds clusters of several nodes as the newest program does. A released program must do that
        // itself, so its first node begins alone and invites the others.
        let founders = if arena.other.is_some() { 1 } else { ground.nodes };
        let numbers: Vec<u32> = (1..=founders).collect();
        let places: Vec<NodeSite> = numbers.iter().map(|node| NodeSite::new(arena.node_dir(*node), free_address())).collect();
        introduce(&places)?;
        numbers.iter().zip(places).try_for_each(|(node, place)| arena.place(*node, place))?;

        // A node that has exited, or an account that a node lacks, may be a bug. So these errors get no mark.
        let marked = |error| if arena.deaths().is_empty() { mark_set_up_timeout(error) } else { error };
        arena.restart_all(&numbers, START_LIMIT).map_err(marked)?;
        (founders..ground.nodes).try_for_each(|_| arena.take_in()).map_err(marked)?;
        arena.add_accounts(&ACCOUNTS)?;
        arena.await_whole(START_LIMIT).map_err(marked)?;
        Ok(arena)
    }

    pub(super) fn without_nodes(ground: Ground) -> Result<Arena, String> {
        let dir = tempfile::tempdir().map_err(|error| format!("cannot make a directory for the cluster: {error}"))?;
        let said = ground.said.unwrap_or_else(|| dir.path().to_owned());
        let other = ground.other.map(|path| Program { path, settings: ground.settings.clone() });
        let program = Program { path: ground.program, settings: ground.settings };
        let (nodes, doors, deaths) = (Mutex::default(), Doors::default(), Mutex::default());
        let has_side_ports = ground.has_side_ports;
        if has_side_ports {
            SidePorts::prepare(dir.path())?;
        }
        let net = Net::new(dir.path())?;
        let node_settings = ground.node_settings;
        Ok(Arena { nodes, net, program, other, node_settings, doors, has_side_ports, deaths, log_copies: None, said, dir })
    }

    /// Gives a node its settings and its fronts.
    pub(super) fn place(&self, node: u32, place: NodeSite) -> Result<(), String> {
        let side_ports = self.has_side_ports.then(|| SidePorts::new(node));
        place.write_settings(&side_ports.map(|ports| ports.settings(self.dir())).unwrap_or_default())?;
        side_ports.into_iter().for_each(|ports| self.doors.add_side_ports(ports));
        self.net.stand_before(node, place.peers.found_at, place.peers.behind);
        let entrance: Arc<ClientProxy> = Arc::default();
        let entered = entrance.clone();
        self.net.serve(place.clients, move |_| Some(entered.enter()));
        let (base, orders) = (Base::under(&place.dir)?, Orders::default());
        let new = Node {
            place,
            process: None,
            runs_other: false,
            entrance,
            base,
            orders,
            started: false,
            exit_code: None,
            gone: false,
        };
        lock(&self.nodes).insert(node, new);
        Ok(())
    }

    /// Adds a node, and waits until it serves.
    fn take_in(&self) -> Result<(), String> {
        let invitation = self.by_any(None, |by| self.invite(by))?;
        self.join(&invitation)?;
        self.restart(invitation.node, START_LIMIT)
    }

    /// Adds accounts, and waits until all nodes know them.
    pub(super) fn add_accounts(&self, names: &[&str]) -> Result<(), String> {
        let known_at = |node: u32, name: &str| {
            if self.knows_account(node, name)? { Ok(()) } else { Err(format!("node {node} does not know {name}")) }
        };
        for name in names {
            within(START_LIMIT, &format!("the account {name}"), || {
                // The cluster may have added the account although the answer was lost.
                self.add_account(1, name).or_else(|refused| known_at(1, name).map_err(|_| refused))
            })?;
        }
        within(START_LIMIT, "accounts that all nodes know", || {
            self.nodes().into_iter().try_for_each(|node| names.iter().try_for_each(|name| known_at(node, name)))
        })
    }
}

/// Tells the nodes of a new cluster about each other. A single node needs only its settings.
fn introduce(places: &[NodeSite]) -> Result<(), String> {
    if places.len() == 1 {
        return Ok(());
    }
    let found_at = |place: &NodeSite| (place.dir.clone(), place.peers.found_at.to_string());
    let nodes: Vec<(PathBuf, String)> = places.iter().map(found_at).collect();
    membership::prepare(&nodes, None).map_err(|error| error.to_string())
}
