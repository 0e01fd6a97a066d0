//! A members-only room that reaches its absent members: by invitations, by mentions, and by a push.

use conclave_accounts::remote;
use conclave_xmpp::{Element, ns};

use super::Play;
use super::client_stream::State;
use super::session::shard_of_account;
use crate::simulation::stanzas;
use crate::traffic::client::{is_error, stanza};

const GROUP: &str = "group@rooms.example.org";

/// The first phone owns the room, and is its only occupant. The others are online.
pub struct PrivateGroup {
    pub play: Play,
    invitations: Vec<Invitation>,
}

struct Invitation {
    id: String,
    /// A position among the phones.
    invitee: usize,
}

impl PrivateGroup {
    pub fn start(seed: u64) -> PrivateGroup {
        let mut play = Play::start(seed);
        play.phones.iter_mut().for_each(|phone| phone.stream.send(stanza("<presence/>")));

        let owner = &mut play.phones[0].stream;
        owner.send(stanzas::join(GROUP, "Owner", None));
        owner.send(stanzas::configure(GROUP, "open", &[("membersonly", "1"), ("forwardmentions", "1")]));
        play.settle();
        PrivateGroup { play, invitations: Vec::new() }
    }

    /// The owner invites each of the others, which makes them members.
    pub fn invite_all(&mut self) {
        for invitee in 1..self.play.phones.len() {
            let id = format!("invitation-{}", self.invitations.len());
            let to = self.play.phones[invitee].session.jid.to_bare();
            let invite = format!("<x xmlns='{}'><invite to='{to}'/></x>", ns::MUC_USER);
            self.play.phones[0].stream.send(stanza(&format!("<message to='{GROUP}' id='{id}'>{invite}</message>")));
            self.invitations.push(Invitation { id, invitee });
        }
    }

    /// Each invitation arrives once. It may be missing only if the owner has got an error.
    pub fn check_invitations(&mut self) {
        self.play.settle();
        let phones = &self.play.phones;
        assert!(phones.iter().all(|phone| phone.stream.state == State::Online), "I17: a client cannot resume");

        for Invitation { id, invitee } in &self.invitations {
            let has_id = |stanza: &&Element| stanza.attribute("id") == Some(id);
            let arrivals = phones[*invitee].others.iter().filter(has_id).count();
            assert!(arrivals <= 1, "I4: {id} arrives {arrivals} times");
            assert!(arrivals == 1 || phones[0].others.iter().filter(has_id).any(is_error), "I3: {id} is lost without an error");
        }
    }

    /// A message reaches the member that it mentions, and wakes one that has logged out. A failover may lose both.
    pub fn check_mention_and_push(&mut self) {
        let shard = self.play.log_out_with_push(&[GROUP]);
        let pushes_before = self.play.pushes(shard);

        // XEP-0452 §2: only a member with a registered nick hears of mentions.
        let member = self.play.phones[1].session.jid.to_bare();
        let query = format!("<query xmlns='{}'><item affiliation='member' jid='{member}' nick='Member'/></query>", ns::MUC_ADMIN);
        self.play.phones[0].stream.send(stanza(&format!("<iq type='set' id='nick' to='{GROUP}'>{query}</iq>")));

        let uri = format!("xmpp:{member}");
        let mention = Element::new("reference", ns::REFERENCE).with("type", "mention").with("uri", &uri);
        self.play.phones[0].stream.send(stanzas::say(GROUP, "talk").with_child(mention));

        let is_mention = |stanza: &Element| stanza.child("mentions", ns::MENTIONS).is_some();
        self.play.run_until("the mention", |play| play.phones[1].others.iter().any(is_mention));
        self.play.run_until("the push", |play| play.pushes(shard) > pushes_before);
    }
}

impl Play {
    /// A number that grows with each push of a shard.
    pub(super) fn pushes(&self, shard: u16) -> u64 {
        let world = self.cluster.shards[usize::from(shard)].borrow();
        world.outbox().map_or(0, |outbox| outbox.with(remote::LANE).posted)
    }

    /// The last phone bookmarks the rooms, enables push, and logs out. Returns the shard of its account.
    pub(super) fn log_out_with_push(&mut self, rooms: &[&str]) -> u16 {
        let bookmark = |room: &&str| {
            let item = format!("<item id='{room}'><conference xmlns='{}' autojoin='true'/></item>", ns::BOOKMARKS);
            format!("<pubsub xmlns='{}'><publish node='{}'>{item}</publish></pubsub>", ns::PUBSUB, ns::BOOKMARKS)
        };
        let enable = format!("<enable xmlns='{}' jid='push.example.net' node='app'/>", ns::PUSH);
        let last = self.phones.len() - 1;
        for payload in rooms.iter().map(bookmark).chain([enable]) {
            self.phones[last].stream.send(stanza(&format!("<iq type='set' id='set'>{payload}</iq>")));
        }
        self.settle();

        let phone = self.phones.remove(last);
        phone.stream.log_out();
        self.settle();
        shard_of_account(&phone.session)
    }
}
