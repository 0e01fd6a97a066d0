//! The nodes and their edges. Requests and frames pass the wire codecs.

use conclave_accounts::features::offline::Untaken;
use conclave_cluster::delivery::SharedFrame;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::{Request, RequestKind};
use conclave_cluster::edge::{Bounce, EdgeOutput, PATIENCE_MS, Undelivered};
use conclave_cluster::home::JobResult;
use conclave_cluster::replica::Subscription;
use conclave_cluster::wire::delivery::{Subscribe, ToEdge, ToHome};
use conclave_cluster::{Edge, EncodedFrame, Frame};
use conclave_meta::Incarnation;
use conclave_muc::Context;
use conclave_xmpp::{FullJid, Session, Stanza};

use super::clients::OfNode;
use super::{Lane, World, shard_of};

/// The id of the session under which node 1 sends batches and bounces.
const OWN: u64 = u64::MAX;

pub struct Node {
    pub me: Incarnation,
    pub is_living: bool,
    /// The first incarnation of the node's process.
    first: u32,
    edges: [Edge<usize>; 2],
}

impl Node {
    pub fn new(node: u32, number: u32) -> Node {
        Node { me: Incarnation { node, number }, is_living: true, first: number, edges: [Edge::new(node), Edge::new(node)] }
    }
}

impl World {
    fn at_edge(&mut self, shard: usize, node: u32, call: impl FnOnce(&mut Edge<usize>, &OfNode, &mut Vec<EdgeOutput>)) {
        let mut out = Vec::new();
        call(&mut self.nodes.get_mut(&node).unwrap().edges[shard], &OfNode(node, &self.clients), &mut out);
        for output in out {
            match output {
                EdgeOutput::Ask(request) => self.send_home(shard, node, &ToHome::Request(request.into())),
                EdgeOutput::Acknowledge(index) => self.send_home(shard, node, &ToHome::Acknowledge(index)),
                EdgeOutput::Taken(reports) => {
                    if self.nodes[&node].edges[shard].is_subscribed() {
                        self.send_home(shard, node, &ToHome::Taken(reports));
                    }
                }
                EdgeOutput::Bounce(bounce) => self.bounce(&bounce),
                EdgeOutput::Answered { session: OWN, number, verdict } => {
                    let Some(from) = self.batches.remove(&number) else { continue };
                    let heard = if let Some(HomeReply::Heard(heard)) = verdict { Some(heard) } else { None };
                    self.later(from, Lane::Confirmations, move |world| {
                        world.finish_job(from, JobResult::Envelopes { to: shard as u16, heard })
                    });
                }
                EdgeOutput::Answered { session, number, .. } => {
                    self.clients[session as usize].answered.insert(number, self.nodes[&node].edges[shard].have().unwrap());
                }
            }
        }
    }

    /// Sends a request, and returns its number.
    pub(super) fn request(&mut self, (shard, node): (usize, u32), session: Session, generation: u64, kind: RequestKind) -> u64 {
        self.last_number += 1;
        let number = self.last_number;
        let request = Request { session, generation, login_version: 0, stream: None, number, floor: number, kind };
        self.at_edge(shard, node, |edge, clients, out| {
            edge.report_before(&request, clients, out);
            edge.ask(request, 0, out);
        });
        number
    }

    pub fn ask_own(&mut self, shard: usize, kind: RequestKind) -> u64 {
        self.request((shard, 1), Session { jid: FullJid::parse("o/node").unwrap(), id: OWN }, 0, kind)
    }

    fn send_home(&mut self, shard: usize, node: u32, message: &ToHome) {
        let (from, bytes) = (self.nodes[&node].me, message.encode());
        self.later(shard, Lane::Requests, move |world| {
            let context = Context { disk_full: world.homes[shard].is_disk_full, ..world.context.clone() };
            world.at_home(shard, |replica, out| match ToHome::decode(&bytes).unwrap() {
                ToHome::Request(request) => replica.request(from, &request, &context, out),
                ToHome::Acknowledge(index) => replica.acknowledged(node, index),
                ToHome::Taken(reports) => replica.taken(&reports, out),
                other => panic!("{other:?}"),
            });
        });
    }

    pub(super) fn send_frame(&mut self, shard: usize, node: u32, frame: &Frame) {
        let stream = move |world: &World| world.nodes.get(&node).filter(|to| to.edges[shard].is_subscribed()).map(|to| to.me);
        let Some(to) = stream(self) else { return };
        let bytes = ToEdge::Frame { previous: 0, frame: SharedFrame::new(EncodedFrame::of(frame)) }.encode_for(node);
        self.later(shard, Lane::Frames, move |world| {
            let Ok(ToEdge::Frame { previous, frame }) = ToEdge::decode(&bytes[..]) else { panic!("it is no frame") };
            if stream(world) == Some(to) {
                world.at_edge(shard, node, |edge, clients, out| edge.deliver(previous, &frame.encoded, clients, out).unwrap());
            }
        });
    }

    /// Hands an archived message back to its account. The errors for other stanzas are the node's job, and are left out.
    pub(super) fn bounce(&mut self, Bounce { session, stanza, why }: &Bounce) {
        let (account, parsed) = (session.jid.to_bare(), Stanza::from_text(stanza).unwrap());
        if let Some(untaken) = Untaken::of(&account, &parsed, stanza.len(), *why == Undelivered::CopyGone) {
            self.ask_own(shard_of(&account), RequestKind::Untaken(account, untaken));
        }
    }

    /// Subscribes the edges that have no home.
    pub(super) fn connect(&mut self, shard: usize) {
        for node in [1, 2] {
            let Node { me, first, is_living, ref edges } = self.nodes[&node];
            if !is_living || edges[shard].is_subscribed() {
                continue;
            }
            let (incarnation, lives, after) = (me.number, (first..=me.number).collect(), edges[shard].have());
            let asked =
                Subscribe { shard: 0, incarnation, lives, after, away_from_home: false, asked_others: true, astray: false };
            if let Subscription::Joined { epoch, from, reset, frames } =
                self.at_home(shard, |home, out| home.subscribe(me, &asked, out))
            {
                assert_eq!(reset, after.is_none(), "frames are lost");
                self.at_edge(shard, node, |edge, _, out| edge.subscribed(epoch, from, reset, incarnation, out));
                frames.iter().for_each(|frame| self.send_frame(shard, node, frame));
            }
        }
    }

    pub(super) fn disconnect(&mut self, shard: usize) {
        (1..=2).for_each(|node| self.at_edge(shard, node, |edge, clients, out| edge.unsubscribed(clients, out)));
    }

    pub(super) fn report_taken(&mut self, shard: usize) {
        let now = self.context.now.0;
        (1..=2).for_each(|node| self.at_edge(shard, node, |edge, clients, out| edge.report_taken(now, clients, out)));
    }

    /// The edges give up on their unanswered requests to a shard.
    pub fn time_out(&mut self, shard: usize) {
        (1..=2).for_each(|node| self.at_edge(shard, node, |edge, clients, out| edge.tick(PATIENCE_MS, clients, out)));
    }

    /// Tells the edges the end of the log, if they have all their frames.
    pub(super) fn advance_edges(&mut self, shard: usize) -> bool {
        let have_all = self.nodes.values().all(|node| node.edges[shard].is_subscribed())
            && !self.tasks.iter().any(|(queue, _)| *queue == (shard, Lane::Frames));
        let index = self.homes[shard].log.len() as u64;
        (1..=2).filter(|_| have_all).for_each(|node| self.at_edge(shard, node, |edge, _, out| edge.nothing_until(index, out)));
        have_all
    }

    /// Meta declares a node dead, and the homes stop serving it.
    pub fn declare_dead(&mut self, node: u32) {
        self.nodes.get_mut(&node).unwrap().is_living = false;
        for shard in 0..2 {
            self.at_edge(shard, node, |edge, clients, out| edge.unsubscribed(clients, out));
            self.tell_meta(shard);
        }
    }

    /// The node was alive after all, and goes on with its sessions.
    pub fn revive(&mut self, node: u32) {
        let node = self.nodes.get_mut(&node).unwrap();
        (node.me.number, node.is_living) = (node.me.number + 1, true);
        (0..2).for_each(|shard| self.tell_meta(shard));
    }

    /// The node dies with its sessions, and starts again.
    pub fn kill(&mut self, node: u32) {
        self.clients.iter().filter(|client| client.node == node).for_each(|client| client.has_ended.set(true));
        self.declare_dead(node);
        self.nodes.insert(node, Node::new(node, self.nodes[&node].me.number + 1));
        (0..2).for_each(|shard| self.tell_meta(shard));
    }
}
