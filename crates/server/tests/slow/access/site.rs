//! A node with two private rooms, and a subject who holds every grant.

use conclave_testkit::within;

use super::party::Party;
use super::table::Holder;
use crate::common::files::Slot;
use crate::common::peer::MUC;
use crate::common::{DevServer, LIMIT, components, resumption};
use crate::fast;

/// The subject has a seat here.
pub const HALL: &str = "hall@conference.localhost";
/// The subject uses this room from outside.
pub const VAULT: &str = "vault@conference.localhost";

pub const OWNER: &str = "user2@localhost";
/// It never answers the subscription requests that it gets.
pub const BYSTANDER: &str = "admin";

pub const FILE: &[u8] = b"hello";

pub struct Site {
    pub server: DevServer,
    pub holder: Holder,
    pub owner: Party,
    pub subject: Party,
    /// It has the subject's rights, and no sanction. Once a text has reached it, an earlier one for the subject is decided.
    pub control: Party,
    /// A component with the second addresses, and with a remote room.
    pub partner: Party,
    pub secrets: Secrets,
    /// The link of a lockout.
    pub link: String,
    markers: u32,
}

/// What the subject keeps from the time before the sanction.
#[derive(Default)]
pub struct Secrets {
    pub own_token: String,
    pub older_token: String,
    pub fast_token: String,
    pub resumption: String,
    /// One for each phase.
    pub slots: Vec<Slot>,
    /// The text of its subscription request.
    pub request: String,
}

impl Site {
    pub fn start(holder: Holder, settings: &[(&str, &str)]) -> Site {
        // One shard puts all effects into one order.
        let domains = ["subject.localhost", "control.localhost", "partner.localhost"];
        let (server, listener) = components::start_for(&domains, &[&[("CONCLAVE_SHARDS", "1")], settings].concat());

        let party = |name, nick| match holder {
            Holder::Stranger => Party::remote(listener, &format!("{name}@{nick}.localhost"), nick),
            _ => Party::local(server.c2s, name, nick),
        };
        let mut site = Site {
            owner: Party::local(server.c2s, "user2", "owner"),
            subject: party("user", "subject"),
            control: party("user3", "control"),
            partner: Party::remote(listener, "den@partner.localhost", "partner"),
            secrets: Secrets::default(),
            link: String::new(),
            markers: 0,
            holder,
            server,
        };

        site.furnish_rooms();
        site.make_contacts();
        if holder != Holder::Stranger {
            site.furnish_device();
        }
        site
    }

    #[track_caller]
    pub fn run(&self, command: &str) -> String {
        self.server.dev.on(1, &Vec::from_iter(command.split(' ')))
    }

    pub fn marker(&mut self) -> String {
        self.markers += 1;
        format!("marker-{}-end", self.markers)
    }

    /// Gives the party the holder's rights in both rooms.
    pub fn admit(&self, Party { account, nick, .. }: &Party) {
        match self.holder {
            Holder::Member | Holder::Stranger => {
                for room in [HALL, VAULT] {
                    self.run(&format!("room affiliate {room} {account} member --nick {nick}"));
                }
            }
            Holder::GroupMember => _ = self.run(&format!("group add Team {account}")),
            Holder::ServiceAdmin => _ = self.run(&format!("settings set admins {account} {}", self.control.account)),
        }
    }

    fn furnish_rooms(&mut self) {
        for room in [HALL, VAULT] {
            self.run(&format!("room create {room} membersonly=1 forwardmentions=1 allowinvites=1 --owner {OWNER}"));
            assert!(self.owner.ask("presence", &format!("to='{room}/owner'"), MUC));
        }
        if self.holder == Holder::GroupMember {
            self.run("group create Team");
            self.run(&format!("group attach Team {HALL}"));
            self.run(&format!("group attach Team {VAULT}"));
        }

        if self.holder != Holder::ServiceAdmin {
            self.admit(&self.control);
        }
        self.admit(&self.subject);

        for party in [&mut self.subject, &mut self.control] {
            let seat = format!("to='{HALL}/{}'", party.nick);
            within(LIMIT, "a seat", || party.ask("presence", &seat, MUC).then_some(()));
        }

        self.secrets.own_token = self.subject.issue_token(VAULT);
        self.secrets.older_token = self.owner.issue_token(VAULT);
    }

    fn make_contacts(&mut self) {
        self.secrets.request = self.marker();
        let status = format!("<status>{}</status>", self.secrets.request);
        self.subject.send("presence", &format!("type='subscribe' to='{BYSTANDER}@localhost'"), &status);

        let markers = [self.marker(), self.marker()];
        for (party, marker) in [&mut self.subject, &mut self.control].into_iter().zip(markers) {
            party.send("presence", &format!("type='subscribe' to='{OWNER}'"), &format!("<status>{marker}</status>"));
            self.owner.hear(&marker);

            self.owner.send("presence", &format!("type='subscribed' to='{}'", party.account), "");
            let item = format!("<item jid='{}'><group>Family</group></item>", party.account);
            assert!(self.owner.ask("iq", "type='set'", &format!("<query xmlns='jabber:iq:roster'>{item}</query>")));
            party.hear("type='subscribed'");
        }
    }

    fn furnish_device(&mut self) {
        self.secrets.fast_token = fast::issue_plain(&self.server);

        let mut parked = self.server.bind("user", "parked");
        self.secrets.resumption = resumption::enable(&mut parked);

        let mut uploader = self.server.bind("user", "uploader");
        self.secrets.slots = (0..2).map(|_| uploader.slot(FILE.len(), "text/plain").unwrap()).collect();
    }
}
