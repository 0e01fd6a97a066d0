//! The clients. Their stanzas take the routes of the real router.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use conclave_accounts::{BindOptions, Profile, SessionRequest};
use conclave_cluster::Sessions;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::journal::marks::Progress;
use conclave_cluster::routing::{Destination, RoutingContext, route};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Encoded, Session, Stanza, Timestamp};

use super::{World, account, shard_of};
use crate::accounts::stanzas::{BLOCKLIST, ROSTER, presence};

/// One session. Its id is its position among the world's clients.
pub struct Client {
    pub name: String,
    pub session: Session,
    pub node: u32,
    generation: u64,
    has_account_features: bool,
    pub has_ended: Cell<bool>,
    /// Whether the queue refuses the stanzas that it may refuse.
    pub is_crowded: Cell<bool>,
    /// Whether the client has stopped acknowledging.
    pub is_parked: Cell<bool>,
    taken: Cell<u64>,
    /// All stanzas that the client has got.
    pub inbox: RefCell<Vec<String>>,
    pub profile: RefCell<Profile>,
    read: Cell<usize>,
    /// The numbers of the answered requests, each with the log index that the edge had reached.
    pub answered: BTreeMap<u64, u64>,
}

/// The clients as the edges of one node see them.
pub struct OfNode<'a>(pub u32, pub &'a [Client]);

impl Sessions for OfNode<'_> {
    type Handle = usize;

    fn find(&self, session: &Session) -> Option<usize> {
        Some(session.id as usize)
            .filter(|at| self.1.get(*at).is_some_and(|client| client.node == self.0 && !client.has_ended.get()))
    }

    fn send(&self, to: &usize, stanza: &Encoded) {
        self.1[*to].take(stanza);
    }

    fn send_whole(&self, to: &usize, bytes: &[u8]) -> bool {
        (!self.1[*to].is_crowded.get()).then(|| self.1[*to].take_whole(bytes)).is_some()
    }

    fn queue(&self, to: &usize, stanza: Outgoing) {
        match stanza {
            Outgoing::Whole(bytes) | Outgoing::Copy(bytes) => self.1[*to].take_whole(&bytes),
            Outgoing::Stanza(stanza) => self.1[*to].take(&stanza),
        }
    }

    fn mark(&self, session: &usize, index: u64) {
        let client = &self.1[*session];
        if !client.is_parked.get() {
            client.taken.set(index);
        }
    }

    fn progress(&self, session: &usize) -> Progress {
        Progress { taken: self.1[*session].taken.get(), has_more: false }
    }

    fn note_profile(&self, session: &usize, profile: &Profile) {
        self.1[*session].profile.replace(profile.clone());
    }

    fn replaced(&self, session: &usize) {
        self.1[*session].has_ended.set(true);
    }
}

impl Client {
    fn take(&self, stanza: &Encoded) {
        self.take_whole(&stanza.for_receiver(self.session.jid.as_str()));
    }

    fn take_whole(&self, bytes: &[u8]) {
        self.inbox.borrow_mut().push(str::from_utf8(bytes).unwrap().to_owned());
    }

    fn read(&self) -> String {
        let inbox = self.inbox.borrow();
        inbox[self.read.replace(inbox.len())..].join("\n")
    }
}

impl World {
    /// The newest client of this name.
    pub fn client(&self, who: &str) -> &Client {
        self.clients.iter().rfind(|client| client.name == who).unwrap()
    }

    /// Without `options`, the session is one of feature level 9.
    pub fn bind(&mut self, who: &str, options: Option<BindOptions>) {
        let (name, node) = who.split_once('/').unwrap();
        let session = Session { jid: account(name).with_resource(node).unwrap(), id: self.clients.len() as u64 };
        self.clients.push(Client {
            name: who.to_owned(),
            session: session.clone(),
            node: node.parse().unwrap(),
            generation: self.meta.accounts.get(&account(name)).unwrap().generation,
            has_account_features: options.is_some(),
            has_ended: false.into(),
            is_crowded: false.into(),
            is_parked: false.into(),
            taken: 0.into(),
            inbox: RefCell::default(),
            profile: RefCell::default(),
            read: 0.into(),
            answered: BTreeMap::new(),
        });
        self.change_binding(who, |session| SessionRequest::Bind { session, attachment: Default::default(), options });
    }

    /// Binds, fetches both lists, and becomes available. It runs no task.
    pub fn log_in(&mut self, who: &str) {
        self.bind(who, Some(BindOptions::default()));
        self.send_all(who, [ROSTER, BLOCKLIST, "<presence/>"]);
    }

    pub fn log_out(&mut self, who: &str) {
        self.client(who).has_ended.set(true);
        self.change_binding(who, |session| SessionRequest::Unbind { session });
    }

    pub fn change_binding(&mut self, who: &str, request: impl FnOnce(Session) -> SessionRequest) {
        let session = self.client(who).session.clone();
        self.put(who, &session.jid.to_bare(), RequestKind::Session(request(session)));
    }

    pub fn put(&mut self, who: &str, at: &BareJid, kind: RequestKind) -> u64 {
        let client = self.client(who);
        self.request((shard_of(at), client.node), client.session.clone(), client.generation, kind)
    }

    /// Sends a stanza, and runs no task. Returns the number of its request, or 0 if the router answers it.
    pub fn send(&mut self, who: &str, xml: &str) -> u64 {
        let (client, stanza) = (self.client(who), Stanza::from_text(xml.as_bytes()).unwrap());
        let own = client.session.jid.to_bare();
        let context = RoutingContext {
            domain: &BareJid::from_stored(own.domain()),
            service_domain: &BareJid::from_stored("rooms"),
            service: &|| self.context.service.clone(),
            now: Timestamp::default,
            random: Default::default,
            uptime: &|| 0,
            has_account_features: client.has_account_features,
            components: &Vec::new,
            has_blocklist: &|| self.data(own.local().unwrap()).profile().has_blocklist,
        };
        match route(&client.session.jid, stanza, &context) {
            Destination::Reply(reply) => {
                reply.inspect(|reply| client.take(reply));
                0
            }
            Destination::Accounts(at, stanza) => self.put(who, &at, RequestKind::AccountStanza(stanza)),
            Destination::User(to, stanza) => self.put(who, &to.to_bare(), RequestKind::DirectStanza(to, stanza)),
            Destination::Broadcast { presence, .. } if client.has_account_features => {
                self.put(who, &own, RequestKind::AccountStanza(Stanza::Presence(presence)))
            }
            Destination::Broadcast { presence, priority, .. } => {
                self.change_binding(who, |session| SessionRequest::Presence { session, priority });
                self.put(who, &own, RequestKind::DirectStanza(own.clone().into(), Stanza::Presence(presence)))
            }
            other => panic!("the bench has no route for {other:?}"),
        }
    }

    pub fn send_all(&mut self, who: &str, stanzas: impl IntoIterator<Item = impl AsRef<str>>) {
        stanzas.into_iter().for_each(|xml| _ = self.send(who, xml.as_ref()));
    }

    /// Settles, and returns the client's new stanzas, one a line.
    pub fn read(&mut self, who: &str) -> String {
        self.settle();
        self.client(who).read()
    }

    pub fn read_all(&mut self) {
        self.settle();
        self.clients.iter().for_each(|client| drop(client.read()));
    }

    /// Sends a stanza, and reads.
    pub fn ask(&mut self, who: &str, xml: &str) -> String {
        self.send(who, xml);
        self.read(who)
    }

    /// Subscribes two accounts to each other, through their clients at node 1.
    pub fn befriend(&mut self, one: &str, other: &str) {
        for (asker, asked) in [(one, other), (other, one)] {
            self.ask(&format!("{asker}/1"), &presence(asked, "subscribe"));
            self.ask(&format!("{asked}/1"), &presence(asker, "subscribed"));
        }
        self.read_all();
    }
}
