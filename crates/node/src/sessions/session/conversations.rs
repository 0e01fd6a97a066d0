//! Gathers the list of an account's conversations, or the hits of a search in many rooms, from the homes.

use std::collections::BTreeMap;
use std::time::Duration;

use conclave_accounts::AccountIq;
use conclave_accounts::features::conversations::{ListRequest, Positions, RoomError, RoomPage};
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::{RequestKind, UnreadRequest};
use conclave_cluster::room_search::{Hits, RoomSearch};
use conclave_xmpp::{BareJid, Element, Head, Iq, IqKind, Session, StanzaError, stanza_text};
use futures_util::stream::{BoxStream, SelectAll};
use futures_util::{StreamExt, stream};
use tokio::time::{Instant, timeout_at};

use super::ack_counter::Turn;
use super::handle::SessionHandle;
use crate::edge::hub::Hub;

/// After this time, the rooms that have not answered are `unavailable`. It outlasts a failover.
const LIST_MAX: Duration = Duration::from_secs(4);

/// How many rooms are asked at once. Each shard has its own share, of at least one, so a shard without a home holds up no other.
const ROOMS_AT_ONCE: usize = 16;

/// The payloads of a room's reply.
type RoomAnswer = Result<Vec<Element>, RoomError>;

/// Who asks for a list or a search.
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
        let count = |listed: &BareJid, room, after| {
            let is_vouched_for = self.is_backend && request.names(listed);
            RequestKind::Unread(UnreadRequest { room, after, is_vouched_for })
        };

        let mut answers = BTreeMap::new();
        let mut pending = self.ask_rooms(&page.rooms, count);
        while let Ok(Some((room, answer))) = timeout_at(deadline, pending.next()).await {
            answers.insert(room, answer.and_then(|mut payloads| payloads.pop().ok_or(RoomError::Unavailable)));
        }
        Ok(page.finish(answers))
    }

    pub async fn search(self, search: &RoomSearch) -> Element {
        let deadline = Instant::now() + LIST_MAX;
        let find = |_: &BareJid, room, before| RequestKind::Hits(Box::new(search.for_home(room, before)));

        let mut hits = Hits::new(search);
        let mut pending = self.ask_rooms(&search.rooms, find);
        while let Ok(Some((room, answer))) = timeout_at(deadline, pending.next()).await {
            hits.add(room, answer);
        }
        hits.finish()
    }

    /// Gives each room's answer as it comes. `request` gets the room as listed, as its home spells it, and its position.
    fn ask_rooms<'r>(
        self,
        rooms: &'r Positions,
        request: impl Fn(&BareJid, BareJid, Option<String>) -> RequestKind,
    ) -> SelectAll<BoxStream<'r, (&'r BareJid, RoomAnswer)>>
    where
        Self: 'r,
    {
        let mut refused = Vec::new();
        let mut shards: BTreeMap<u16, Vec<_>> = BTreeMap::new();
        for (listed, position) in rooms {
            match self.own_room(listed) {
                Ok(room) => {
                    let shard = self.hub.shard_of(&room);
                    let kind = request(listed, room, position.clone());
                    let answer = async move { (listed, self.ask(shard, kind).await.map_err(|error| RoomError::of(&error))) };
                    shards.entry(shard).or_default().push(answer);
                }
                Err(reason) => refused.push((listed, Err(reason))),
            }
        }

        let share = (ROOMS_AT_ONCE / shards.len().max(1)).max(1);
        let mut pending = SelectAll::new();
        pending.push(stream::iter(refused).boxed());
        for rooms in shards.into_values() {
            pending.push(stream::iter(rooms).buffer_unordered(share).boxed());
        }
        pending
    }

    /// The room's address as its home spells it.
    fn own_room(self, listed: &BareJid) -> Result<BareJid, RoomError> {
        let service = self.hub.service_domain.as_str();
        let room = listed.spelt_like([service]).to_bare();
        if room.domain() != service {
            return Err(RoomError::Remote);
        }

        room.check_strict().map_err(|_| RoomError::Gone)?;
        Ok(room)
    }

    async fn ask_account(self, payload: Element) -> Result<Element, StanzaError> {
        let sender = self.handle.session.jid.clone();
        let account = sender.to_bare();
        let shard = self.hub.shard_of(&account);

        let iq = Iq { head: Head { id: Some("list".into()), ..Head::default() }, kind: IqKind::Get, payloads: vec![payload] };
        let mut payloads = self.ask(shard, RequestKind::AccountIq(Box::new(AccountIq { account, sender, iq }))).await?;
        payloads.pop().ok_or_else(unanswered)
    }

    /// Returns the payloads of all stanzas of the home's reply. The last is that of the IQ result.
    async fn ask(self, shard: u16, kind: RequestKind) -> Result<Vec<Element>, StanzaError> {
        let stanzas = match self.hub.ask(self.handle, shard, kind, Turn::default()).await {
            Ok(Some(HomeReply::AccountReply(reply))) => stanza_text::elements(&reply.for_receiver(self.hub.domain.as_str())),
            Ok(Some(HomeReply::Hits(xml))) => stanza_text::elements(&xml),
            _ => return Err(unanswered()),
        };
        let stanzas = stanzas.map_err(|_| unanswered())?;

        let iq = stanzas.last().ok_or_else(unanswered)?;
        if iq.attribute("type") != Some("result") {
            return Err(iq.children().last().map_or_else(unanswered, read_error));
        }
        Ok(stanzas.into_iter().flat_map(Element::into_children).collect())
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
