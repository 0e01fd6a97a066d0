//! What the recordings have from feature level 22 on.
//!
//! The trash keeps its items however old a recording is, because only a node's running time counts towards `undo_hours`.

use std::net::SocketAddr;
use std::path::Path;

use conclave_accounts::Source;
use conclave_testkit::{net, within};
use conclave_xmpp::BareJid;
use serde_json::Value;

use super::{check_refused_login, meta_of};
use crate::common::account::request;
use crate::common::{CONCLAVE, LIMIT, RawClient};

pub const LEVEL: u32 = 22;

/// The recorded links begin with this.
const ORIGIN: &str = "https://localhost";

pub fn check(c2s: SocketAddr, web: SocketAddr, node: &Path) {
    check_notes_and_used_name(node);
    check_trashed_account(c2s, node);
    check_trashed_group_and_rooms(node);
    check_room_limits(node);
    check_older_part(node);
    check_direct_messages(c2s);
    check_membership_dates(c2s, node);
    check_request_to_join(node);
    check_trashed_file(web, node);
    check_linked_file(web, node);
}

fn run(node: &Path, command: &str) -> String {
    CONCLAVE.admin(node).run(command).success()
}

/// This must come before any login of `seeker`.
fn check_notes_and_used_name(node: &Path) {
    let admin = CONCLAVE.admin(node);
    admin.succeeds("user list --long --prefix seeker", "last login");
    admin.succeeds("user list --long --prefix sleeper", "on leave");

    let meta = meta_of(node);
    let used = meta.used_name(&BareJid::parse("intern@localhost").unwrap()).unwrap();
    assert_eq!(used.subjects, [Source::Ldap("0815".to_owned())]);
}

fn check_trashed_account(c2s: SocketAddr, node: &Path) {
    check_refused_login(c2s, "leaver", "<not-authorized");

    run(node, "trash undo leaver@localhost");
    CONCLAVE.admin(node).succeeds("user name leaver", "Lea Leaver");
    RawClient::after(c2s, 4, "leaver", "desk");
}

fn check_trashed_group_and_rooms(node: &Path) {
    let admin = CONCLAVE.admin(node);
    admin.succeeds("trash list --temporary", "tent@conference.localhost: not persistent, and ended by courier@localhost");
    run(node, "trash undo tent");
    admin.succeeds("room messages tent", "campfire");

    run(node, "trash undo Choir");
    admin.succeeds("group show Choir", "seeker@localhost");

    // The room returns to the group only if meta has kept the record of its loss.
    run(node, "trash undo loft");
    within(LIMIT, "the group's room", || run(node, "group show Choir").contains("rooms: loft@").then_some(()));
}

/// The limit of `ticker` has erased a message. That of `diary` has only hidden one so far.
fn check_room_limits(node: &Path) {
    let admin = CONCLAVE.admin(node);

    run(node, "room set ticker archivemessages=0");
    let ticker = admin.succeeds("room messages ticker", "Latest news");
    assert!(!ticker.contains("Old news"), "{ticker}");

    let diary = admin.succeeds("room messages diary", "Tuesday");
    assert!(!diary.contains("Monday"), "{diary}");

    run(node, "room set diary archivemessages=0");
    admin.succeeds("room messages diary", "Monday");
}

fn check_older_part(node: &Path) {
    let annals = run(node, "room messages annals");
    let lines = Vec::from_iter(annals.lines());

    for (line, expected) in ["old-flood  Dora: A flood", "old-rumour  Dora: [retracted]", "A harvest"].into_iter().enumerate() {
        assert!(lines[line].contains(expected), "{expected}: {annals}");
    }
}

fn check_direct_messages(c2s: SocketAddr) {
    let [sent, received] = ["courier", "seeker"].map(|user| {
        let mut client = RawClient::after(c2s, 4, user, "direct");
        request(&mut client, "set", "<query xmlns='urn:xmpp:mam:2'/>")
    });

    for archive in [&sent, &received] {
        assert!(archive.contains("<retracted") && !archive.contains("Wrong address"), "{archive}");
    }
    assert!(sent.contains("id='old-postcard'") && sent.contains("A postcard"), "{sent}");
}

/// The membership in `club` has its date from a command, and that in `guild` from an import.
fn check_membership_dates(c2s: SocketAddr, node: &Path) {
    run(node, "room set guild archivesincemembership=1");

    let mut courier = RawClient::after(c2s, 4, "courier", "member");
    for (room, earlier, later) in [("club", "Before your time", "Welcome"), ("guild", "A charter", "A feast")] {
        CONCLAVE.admin(node).succeeds(&format!("room messages {room}"), earlier);

        let visible = courier.archive(room);
        assert_eq!(visible.first().map(|(_, body)| body.as_str()), Some(later), "{visible:?}");
    }
}

/// A request expires after two weeks, and downtime may count. Only a room that has kept the request can report its expiry.
fn check_request_to_join(node: &Path) {
    let events = || run(node, "events --after oldest --no-follow --json");
    let has_event = |kind: &str, part: &str| events().lines().any(|event| event.contains(kind) && event.contains(part));
    assert!(has_event("request.created", "seeker@localhost"), "{}", events());

    within(LIMIT, "the request, or its expiry", || {
        let is_waiting = run(node, "room requests club").contains("seeker@localhost: as Sid");
        (is_waiting || has_event("request.closed", "expired")).then_some(())
    });
}

fn check_trashed_file(web: SocketAddr, node: &Path) {
    let (_, path) = link_to(node, "draft.png");
    let refused = net::get(web, &path, None);
    assert!(refused.starts_with("HTTP/1.1 404"), "{refused}");

    run(node, "trash undo draft.png");
    within(LIMIT, "the file's return", || is_served(web, &path, "draft.png").then_some(()));
}

/// A retraction takes a file along only if the file has kept its links.
fn check_linked_file(web: SocketAddr, node: &Path) {
    let (id, path) = link_to(node, "map.png");
    assert!(is_served(web, &path, "map.png"), "{path}");

    run(node, &format!("room retract club {id}"));
    within(LIMIT, "the file in the trash", || run(node, "trash list").contains("map.png").then_some(()));
}

/// The stanza id of the message that links a file, and the file's path.
fn link_to(node: &Path, name: &str) -> (String, String) {
    let messages: Vec<Value> = serde_json::from_str(&run(node, "room messages club --json")).unwrap();
    let message = messages.iter().find(|message| message["client_id"] == name).unwrap();

    let id = message["id"].as_str().unwrap();
    let path = message["body"].as_str().unwrap().strip_prefix(ORIGIN).unwrap();
    (id.to_owned(), path.to_owned())
}

/// The content of each file is its name.
fn is_served(web: SocketAddr, path: &str, name: &str) -> bool {
    let response = net::get(web, path, None);
    response.starts_with("HTTP/1.1 200") && response.ends_with(name)
}
