//! Carries a client's stanza to the destination that the server's own routing chooses.

use std::rc::Rc;

use conclave_accounts::SessionRequest;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::journal::counts::Begun;
use conclave_cluster::routing::bounce::request_to_user;
use conclave_cluster::routing::{self, Destination, RoutingContext};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Stanza, Timestamp};

use super::meta::shard_of;
use super::process::Process;
use super::session::{HeldSession, shard_of_account};
use super::tasks::filled;

impl Process {
    pub async fn route(&self, held: &Rc<HeldSession>, stanza: Stanza) {
        let begun = held.counts.borrow_mut().begin(Some(&stanza), held.is_resumable.get());
        if begun.is_duplicate {
            return held.finish(begun);
        }

        match self.destination(held, stanza) {
            Destination::Reply(reply) => {
                if let Some(reply) = reply {
                    held.push(None, Outgoing::Stanza(reply));
                }
                held.finish(begun);
            }
            Destination::Room(room, stanza) => self.ask_room(held, room, stanza, begun).await,
            Destination::User(to, stanza) => {
                let shard = shard_of(&to.to_bare());
                self.ask(held, shard, request_to_user(&self.cluster.service, &held.session.jid, to, stanza), Some(begun));
            }
            Destination::Accounts(account, stanza) => {
                self.ask(held, shard_of(&account), RequestKind::AccountStanza(stanza), Some(begun));
            }
            Destination::Broadcast { presence, priority, leave_rooms: None } => {
                held.change_header(|header| header.priority = priority);
                let request = RequestKind::AccountStanza(Stanza::Presence(presence));
                filled(self.ask(held, shard_of_account(&held.session), request, Some(begun))).await;
            }
            other => panic!("the simulation does not carry out {other:?}"),
        }
    }

    fn destination(&self, held: &HeldSession, stanza: Stanza) -> Destination {
        let service = &self.cluster.service;
        let context = RoutingContext {
            domain: &service.domains.accounts,
            service_domain: &service.domains.rooms,
            service: &|| service.clone(),
            has_account_features: held.mirror.borrow().header().has_account_features,
            has_blocklist: &|| held.profile.borrow().has_blocklist,
            // The rest matters only for queries to the server, which no client sends.
            components: &Vec::new,
            uptime: &|| 0,
            now: Timestamp::default,
            random: Default::default,
        };
        routing::route(&held.session.jid, stanza, &context)
    }

    async fn ask_room(&self, held: &Rc<HeldSession>, room: BareJid, stanza: Stanza, begun: Begun) {
        let shard = shard_of(&room);
        if !held.shards.borrow().contains(&shard) {
            held.change_header(|header| header.shards.extend([(shard, None)]));
            if !self.publish_revision(held).await {
                return held.finish(begun);
            }
            held.shards.borrow_mut().insert(shard);
        }
        self.ask(held, shard, RequestKind::Room(room, stanza.into()), Some(begun));
    }

    /// Tells the standby, and then the account's shard, the revision of the session's snapshots.
    pub async fn publish_revision(&self, held: &Rc<HeldSession>) -> bool {
        self.journal.flush().await;
        let revision = held.mirror.borrow().header().revision();
        let request = SessionRequest::Resumable { session: held.session.clone(), moves: held.moves(), revision };
        filled(self.ask_account(held, request)).await == Some(HomeReply::Done)
    }
}
