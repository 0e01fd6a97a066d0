//! Carries envelopes, pushes, letters, bounces and reports of deletions from one shard to their receivers, as a node does.

use std::rc::Rc;

use conclave_accounts::remote;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::Bounce;
use conclave_cluster::home::{JobResult, Notice};
use conclave_cluster::journal::counts::Begun;
use conclave_cluster::journal::numbers;
use conclave_cluster::routing::bounce::{BounceContext, WayBack, request_to_user, way_back};
use conclave_muc::Letter;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Element, Session, Stanza, ns};
use futures_util::future::join_all;

use super::meta::shard_of;
use super::process::{Process, SHARDS};
use super::session::HeldSession;
use super::tasks::filled;
use crate::simulation::edge_task::Bound;
use crate::simulation::replica_task::Dispatch;

impl Process {
    pub fn carry_dispatches(self: &Rc<Self>) {
        for shard in SHARDS {
            let dispatches = self.cluster.shards[usize::from(shard)].borrow_mut().take_dispatches(self.node);
            for dispatch in dispatches {
                self.spawn(async move |process| process.carry(shard, dispatch).await);
            }
        }
    }

    async fn carry(&self, from: u16, dispatch: Dispatch) {
        match dispatch {
            Dispatch::Envelopes { to, batch } => self.carry_envelopes(from, to, *batch).await,
            Dispatch::Notice(Notice::Push(to, request)) => _ = self.ask_own(to, RequestKind::Push(request)).await,
            Dispatch::Notice(Notice::Letter(letter)) => {
                // It only tells of a mention, so no sender waits for an error.
                self.carry_letter(*letter, numbers::of_letter(self.id, self.next_number(), 0)).await;
            }
            Dispatch::Notice(Notice::Copies(copies)) => unreachable!("no member wishes for copies, but a home sends {copies:?}"),
            Dispatch::Notice(Notice::Bounce(bounce)) => self.bounce(bounce),
            Dispatch::Notice(Notice::AbuseReported(_) | Notice::PrivilegeUsed(_) | Notice::OwnerActed(_)) => {}
            Dispatch::Notice(Notice::AskMeta(request)) => unreachable!("this meta has no groups, but a home asks {request:?}"),
            Dispatch::Notice(Notice::Cleared(account, number)) => {
                if self.cluster.meta.borrow().awaits(&account, number, from) {
                    self.cluster.change_meta(|meta| meta.note_cleared(&account, from));
                }
            }
        }
    }

    async fn carry_envelopes(&self, from: u16, to: u16, batch: RequestKind) {
        let shard = if to == remote::LANE { shard_of(&self.cluster.service.domains.rooms) } else { to };
        let heard = match self.ask_own(shard, batch).await {
            Some(HomeReply::Heard(number)) => Some(number),
            _ => None,
        };

        let mut sender = self.cluster.shards[usize::from(from)].borrow_mut();
        sender.with_replica(self.node, |task, net, log| task.job_finished(JobResult::Envelopes { to, heard }, net, log));
    }

    pub fn bounce(&self, Bounce { session, stanza, why }: Bounce) {
        let service = &self.cluster.service;
        let context =
            BounceContext { node: &self.jid, domain: &service.domains.accounts, service_domain: &service.domains.rooms, service };
        if let Some(WayBack { from, at, kind }) = way_back(&context, session, &stanza, why) {
            self.ask_as(Session { jid: from, id: self.id }, self.next_number(), shard_of(&at), kind);
        }
    }

    /// Carries the letters in the answer to the request `number`. The client's stanza counts as handled only afterwards.
    pub fn carry_letters(self: &Rc<Self>, held: Rc<HeldSession>, stanza: Begun, number: u64, letters: Vec<Letter>) {
        self.spawn(async move |process| {
            let id = |place| numbers::of_letter(held.session.id, number, place);
            let carried = letters.into_iter().enumerate().map(|(place, letter)| process.carry_letter(letter, id(place)));
            for error in join_all(carried).await.into_iter().flatten() {
                held.push(None, error);
            }
            held.finish(stanza);
        });
    }

    /// Returns the error for the sender, if the letter was not delivered. The receiver's shard detects a duplicate by `id`.
    async fn carry_letter(&self, letter: Letter, id: u64) -> Option<Outgoing> {
        let Letter { room, mut message, undelivered } = letter;
        if let Some(sender) = undelivered.as_ref().and_then(|error| error.head.to.as_ref()) {
            message.payloads.push(Element::new("inviter", ns::INVITER).with("jid", sender.as_str()));
        }

        if self.send_as_room(&room, id, Stanza::Message(message)).await {
            return None;
        }
        undelivered.map(|error| Outgoing::Stanza(Stanza::Message(error).relayed_from(room.as_str())))
    }

    /// Sends a message from a temporary session. Returns false if an error comes back.
    async fn send_as_room(&self, room: &BareJid, id: u64, message: Stanza) -> bool {
        let to = message.head().to.clone().expect("a letter has a receiver");
        let shard = shard_of(&to.to_bare());
        let session = Session { jid: room.with_resource("administration").expect("it is a resource"), id };
        let receiver = Rc::new(Bound::new(session.clone()));

        self.with_edge(shard, |edge, _| edge.sessions().bound.insert(id, receiver.clone()));
        filled(self.ask_as(session, 1, shard, request_to_user(&self.cluster.service, room, to, message))).await;
        self.with_edge(shard, |edge, _| edge.sessions().bound.remove(&id));

        receiver.inbox.borrow().is_empty()
    }
}
