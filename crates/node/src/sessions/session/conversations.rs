//! Gathers the list of an account's conversations from the homes of the account and of its rooms.

use std::collections::BTreeMap;
use std::time::Duration;

use conclave_accounts::AccountIq;
use conclave_accounts::features::conversations::{ListRequest, NoCount, RoomPage};
use conclave_cluster::delivery::answer::Verdict;
use conclave_cluster::delivery::request::{RequestKind, UnreadRequest};
use conclave_xmpp::{BareJid, Element, Head, Iq, IqKind, Session, Stanza, StanzaError};
use futures_util::{StreamExt, stream};
use tokio::time::{Instant, timeout_at};

use super::ack_counter::Turn;
use super::handle::SessionHandle;
use crate::sessions::hub::Hub;

/// After this time, the rooms that have not answered are `unavailable`. It outlasts a failover.
const LIST_MAX: Duration = Duration::from_secs(4);

/// How many rooms are asked at once. Each shard has its own share, of at least one, so a shard without a home holds up no other.
const ROOMS_AT_ONCE: usize = 16;

/// Who asks for a list.
#[derive(Clone, Copy)]
pub(super) struct Asker<'a> {
    pub hub: &'a Hub,
    /// Homes check the rights of this session, and refuse it once its account is deleted.
    pub handle: &'a SessionHandle,
    /// A backend vouches for the rooms that it names.
    pub is_backend: bool,
}

/// The list as a new session of `account` would get it, for the HTTP API and the command.
pub async fn list_for_backend(hub: &Hub, account: &BareJid, request: &ListRequest) -> Result<Element, StanzaError> {
    let jid = account.with_resource("administration").expect("this resource is well-formed");
    let handle = hub.sessions.make(Session { jid, id: hub.sessions.next_id() }, hub.generation_of(account));
    Asker { hub, handle: &handle, is_backend: true }.list(request).await
}

impl Asker<'_> {
    pub async fn list(self, request: &ListRequest) -> Result<Element, StanzaError> {
        let deadline = Instant::now() + LIST_MAX;
        let of_account = timeout_at(deadline, self.ask_account(request.for_home())).await.map_err(|_| unanswered())??;
        if request.is_direct() {
            return Ok(of_account);
        }

        let page = RoomPage::parse(&of_account)?;
        let mut answers = BTreeMap::new();
        let mut shards: BTreeMap<u16, Vec<_>> = BTreeMap::new();
        for (listed, after) in &page.rooms {
            match self.own_room(listed) {
                Ok(room) => {
                    let shard = self.hub.shard_of(&room);
                    let asked =
                        UnreadRequest { room, after: after.clone(), is_vouched_for: self.is_backend && request.names(listed) };
                    shards
                        .entry(shard)
                        .or_default()
                        .push(async move { (listed, self.ask(shard, RequestKind::Unread(asked)).await) });
                }
                Err(reason) => drop(answers.insert(listed, Err(reason))),
            }
        }

        let share = (ROOMS_AT_ONCE / shards.len().max(1)).max(1);
        let mut pending = stream::SelectAll::new();
        for rooms in shards.into_values() {
            pending.push(stream::iter(rooms).buffer_unordered(share).boxed());
        }
        while let Ok(Some((room, answer))) = timeout_at(deadline, pending.next()).await {
            answers.insert(room, answer.map_err(|error| NoCount::of(&error)));
        }
        Ok(page.finish(answers))
    }

    /// The room's address as its home spells it.
    fn own_room(self, listed: &BareJid) -> Result<BareJid, NoCount> {
        let service = self.hub.service_domain.as_str();
        let room = listed.spelt_like([service]).to_bare();
        if room.domain() != service {
            return Err(NoCount::Remote);
        }

        room.check_strict().map_err(|_| NoCount::Gone)?;
        Ok(room)
    }

    async fn ask_account(self, payload: Element) -> Result<Element, StanzaError> {
        let sender = self.handle.session.jid.clone();
        let account = sender.to_bare();
        let shard = self.hub.shard_of(&account);

        let iq = Iq { head: Head { id: Some("list".into()), ..Head::default() }, kind: IqKind::Get, payloads: vec![payload] };
        self.ask(shard, RequestKind::AccountIq(Box::new(AccountIq { account, sender, iq }))).await
    }

    /// Returns the payload of the home's result.
    async fn ask(self, shard: u16, kind: RequestKind) -> Result<Element, StanzaError> {
        let Ok(Some(Verdict::AccountReply(reply))) = self.hub.ask(self.handle, shard, kind, Turn::default()).await else {
            return Err(unanswered());
        };
        let Ok(Stanza::Iq(mut iq)) = Stanza::from_text(&reply.for_receiver(self.hub.domain.as_str())) else {
            return Err(unanswered());
        };

        let payload = iq.payloads.pop().ok_or_else(unanswered)?;
        if iq.kind == IqKind::Result { Ok(payload) } else { Err(read_error(&payload)) }
    }
}

fn read_error(error: &Element) -> StanzaError {
    let text = error.children().find(|child| child.name() == "text").map(Element::text).unwrap_or_default();
    match error.attribute("type") {
        Some("wait") => StanzaError::wait(text),
        _ => StanzaError::new(StanzaError::condition_of(error)).text(text),
    }
}

fn unanswered() -> StanzaError {
    StanzaError::wait("the account's data cannot be read at the moment; try again")
}
