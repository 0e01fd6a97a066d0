use std::path::Path;

use conclave_cluster::delivery::answer::FoundRoom;
use conclave_cluster::delivery::request::Search;
use conclave_cluster::delivery::room_list::WhichRooms;
use conclave_daemon::admin::addresses::Domains;
use conclave_daemon::admin::room_actions::NotDone;
use conclave_daemon::admin::rooms::{RoomRow, RoomShown, Rooms};
use conclave_daemon::admin::{AdminError, AdminRequest, Line, Target};
use conclave_muc::change::Destruction;
use conclave_muc::service_request::ServiceRequest;
use conclave_xmpp::{BareJid, Element};
use expect_test::expect;

use crate::cli::program;
use crate::scripted_node;

/// A node with this many rooms. Only the first two have something special.
struct House(usize);

fn room(number: usize) -> RoomRow {
    let (persistent, detached) = (number == 0, u64::from(number == 1));
    let traits = if number == 0 { vec!["members-only".to_owned(), "password".to_owned()] } else { Vec::new() };
    RoomRow {
        room: format!("r{number:04}@conference.localhost"),
        occupants: number as u64 + 1,
        detached,
        persistent,
        traits,
        title: None,
    }
}

impl House {
    /// It has no trash.
    async fn answer(self, request: AdminRequest) -> Line {
        if matches!(request, AdminRequest::TrashItems(_)) {
            return AdminError::invalid("unknown request").encode();
        }
        request.answer(&self).await
    }
}

impl Target for House {
    fn node(&self) -> &conclave_node::Node {
        unreachable!("only room requests are sent")
    }

    fn has_audit_trail(&self) -> bool {
        false
    }

    fn rooms(&self) -> &dyn Rooms {
        self
    }
}

#[tonic::async_trait]
impl Rooms for House {
    fn shards(&self) -> usize {
        1
    }

    fn domains(&self) -> Domains {
        Domains {
            accounts: BareJid::parse("localhost").unwrap(),
            rooms: BareJid::parse("conference.localhost").unwrap(),
            more_rooms: Vec::new(),
            has_gateway: false,
        }
    }

    fn may_exist(&self, account: &BareJid) -> bool {
        account.local() == Some("ann")
    }

    fn has_account(&self, account: &BareJid) -> bool {
        self.may_exist(account)
    }

    fn groups_of(&self, _: &BareJid) -> Vec<String> {
        Vec::new()
    }

    async fn list(&self, _: WhichRooms) -> Result<(Vec<RoomRow>, bool), String> {
        Ok(((0..self.0).rev().map(room).collect(), false))
    }

    async fn show(&self, asked: BareJid) -> Result<RoomShown, String> {
        let exists = (0..self.0).map(room).find(|line| line.room == asked.as_str());
        let (home, epoch) = if asked.as_str().starts_with("lost") { (None, None) } else { (Some(2), Some(17)) };
        Ok(RoomShown { room: asked.to_string(), shard: 3, home, epoch, exists, home_answered: home.is_some() })
    }

    /// Refuses with the request in its text, so that the test can see it.
    async fn act(&self, asked: BareJid, request: ServiceRequest) -> Result<Result<Option<Element>, NotDone>, String> {
        let exists = (0..self.0).map(room).any(|line| line.room == asked.as_str());
        match request {
            _ if !exists => Ok(Err(NotDone::NoRoom)),
            ServiceRequest::Preview(_) => Ok(Ok(None)),
            ServiceRequest::Destroy { end, idle_days: None } if end == Destruction::default() => Ok(Ok(None)),
            request => Err(format!("{asked} is asked to {request:?}")),
        }
    }

    async fn fetch(&self, asked: BareJid, request: ServiceRequest) -> Result<Result<String, NotDone>, String> {
        Ok(self.act(asked, request).await?.map(|_| String::new()))
    }

    async fn search(&self, _: Search) -> Result<Vec<FoundRoom>, String> {
        Ok(Vec::new())
    }

    async fn invite(&self, _: BareJid, _: BareJid, _: Option<BareJid>, _: Element) -> Result<bool, String> {
        Ok(false)
    }
}

fn typed(words: &str, dir: &Path) -> String {
    program::typed("room", words, dir)
}

#[test]
fn rooms_are_listed_and_shown() {
    let dir = tempfile::tempdir().unwrap();
    // They do not fit into one answer.
    let count = 6000;
    scripted_node::serve(dir.path(), move |ask| Box::pin(House(count).answer(ask)));
    let listed = typed("list --dir DIR", dir.path());
    let json: Vec<RoomRow> = serde_json::from_str(&typed("list --json --dir DIR", dir.path())).unwrap();
    assert_eq!(json, (0..count).map(room).collect::<Vec<_>>());
    let mut said: String = listed.lines().take(3).map(|line| format!("{line}\n")).collect();
    for words in [
        "show r0000 --dir DIR",
        "show r0001@conference.localhost --json --dir DIR",
        "show --dir DIR nowhere",
        "show lost --dir DIR",
        "show garden@localhost --dir DIR",
        "show garden@conference.localhost/nick --dir DIR",
        "show conference.localhost --dir DIR",
        "destroy r0001 --dir DIR",
        "destroy nowhere --dir DIR",
        "destroy r0001 --reason flood --alternate r0002 --dir DIR",
        "destroy r0001 --alternate meadow@rooms.example --dir DIR",
        "destroy r0001 --alternate r0002/nick --dir DIR",
        "destroy garden@localhost --dir DIR",
        "create r0001 roomname=a=b presencebroadcast=visitor presencebroadcast=none --owner Ann --affiliate b=x@h=admin --dir DIR",
        "set r0001 roomname= --dir DIR",
        "affiliate r0001 example.org outcast --domain --reason spam --dir DIR",
        "affiliate r0001 ann outcast --for 2h --dir DIR",
        "role r0001 Ann visitor --for 7d --dir DIR",
        "audit r0001 --dir DIR",
        "kick r0001 Ann --dir DIR",
        "kick nowhere Ann --dir DIR",
        "say r0001 hello --id 7 --dir DIR",
        "invite r0001 ann@elsewhere --dir DIR",
        "idle 30 --dir DIR",
    ] {
        said += &format!("- {words}\n{}", typed(words, dir.path()));
    }
    expect![[r#"
        r0000@conference.localhost: 1 occupant; persistent, members-only, password
        r0001@conference.localhost: 2 occupants, 1 of them detached; temporary
        r0002@conference.localhost: 3 occupants; temporary
        - show r0000 --dir DIR
        r0000@conference.localhost: 1 occupant; persistent, members-only, password
        home: node 2 (shard 3, epoch 17)
        - show r0001@conference.localhost --json --dir DIR
        {
          "room": "r0001@conference.localhost",
          "shard": 3,
          "home": 2,
          "epoch": 17,
          "exists": {
            "room": "r0001@conference.localhost",
            "occupants": 2,
            "detached": 1,
            "persistent": false,
            "traits": []
          },
          "home_answered": true
        }
        - show --dir DIR nowhere
        not done: there is no room nowhere@conference.localhost; its home would be node 2 (shard 3, epoch 17)
        - show lost --dir DIR
        not done: cannot tell whether lost@conference.localhost exists: its home is not responding; home: none right now (shard 3)
        - show garden@localhost --dir DIR
        not done: garden@localhost is not a room of this server, whose room domain is conference.localhost
        - show garden@conference.localhost/nick --dir DIR
        not done: "garden@conference.localhost/nick" is not a valid room address: "garden@conference.localhost/nick" is not a JID: it must not have a resource
        - show conference.localhost --dir DIR
        not done: there is no room conference.localhost@conference.localhost; its home would be node 2 (shard 3, epoch 17)
        - destroy r0001 --dir DIR
        r0001@conference.localhost destroyed
        - destroy nowhere --dir DIR
        not done: there is no room nowhere@conference.localhost
        - destroy r0001 --reason flood --alternate r0002 --dir DIR
        not done: r0001@conference.localhost is asked to Destroy { end: Destruction { alternate: Some(r0002@conference.localhost), password: None, reason: Some("flood"), tombstone_until: None }, idle_days: None }
        - destroy r0001 --alternate meadow@rooms.example --dir DIR
        not done: r0001@conference.localhost is asked to Destroy { end: Destruction { alternate: Some(meadow@rooms.example), password: None, reason: None, tombstone_until: None }, idle_days: None }
        - destroy r0001 --alternate r0002/nick --dir DIR
        not done: "r0002/nick" is not a valid room address: "r0002/nick@conference.localhost" is not a JID: it must not have a resource
        - destroy garden@localhost --dir DIR
        not done: garden@localhost is not a room of this server, whose room domain is conference.localhost
        - create r0001 roomname=a=b presencebroadcast=visitor presencebroadcast=none --owner Ann --affiliate b=x@h=admin --dir DIR
        not done: r0001@conference.localhost is asked to Create { options: {"presencebroadcast": ["visitor", "none"], "roomname": ["a=b"]}, affiliations: [(b=x@h, "admin"), (ann@localhost, "owner")] }
        - set r0001 roomname= --dir DIR
        not done: r0001@conference.localhost is asked to Configure({"roomname": [""]})
        - affiliate r0001 example.org outcast --domain --reason spam --dir DIR
        not done: r0001@conference.localhost is asked to Affiliate { jid: example.org, affiliation: "outcast", reason: Some("spam"), seconds: None, nick: None }
        - affiliate r0001 ann outcast --for 2h --dir DIR
        not done: r0001@conference.localhost is asked to Affiliate { jid: ann@localhost, affiliation: "outcast", reason: None, seconds: Some(7200), nick: None }
        - role r0001 Ann visitor --for 7d --dir DIR
        not done: r0001@conference.localhost is asked to GiveRole { nick: "Ann", role: "visitor", reason: None, seconds: Some(604800) }
        - audit r0001 --dir DIR
        not done: r0001@conference.localhost is asked to ListModerations
        - kick r0001 Ann --dir DIR
        not done: r0001@conference.localhost is asked to GiveRole { nick: "Ann", role: "none", reason: None, seconds: None }
        - kick nowhere Ann --dir DIR
        not done: there is no room nowhere@conference.localhost
        - say r0001 hello --id 7 --dir DIR
        not done: r0001@conference.localhost is asked to Say { body: "hello", id: Some("7"), nick: None }
        - invite r0001 ann@elsewhere --dir DIR
        not done: ann@elsewhere is not an account of this server, whose domain is localhost
        - idle 30 --dir DIR
    "#]].assert_eq(&said);
}
