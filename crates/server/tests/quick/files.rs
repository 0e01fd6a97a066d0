//! Uploads and downloads over HTTP (XEP-0363).

use std::io::Write;
use std::net::Shutdown;

use conclave_testkit::net::talk;
use conclave_testkit::{STEP_LIMIT, within};

use crate::common::files::{Response, Slot, bytes, connect, on_disk, serve, uploader, web};
use crate::common::{CONCLAVE, between};

#[test]
fn a_bad_upload_gets_its_reason_and_stores_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let node = serve(dir.path(), "", &[]);
    let (mut client, web) = (uploader(&node), web(&node));
    let [slot, other] = [(); 2].map(|()| client.slot(5, "text/plain").unwrap());
    slot.put(web, b"four").is(400, "the slot is for 5 bytes");
    slot.put(web, &bytes(8_000_000)).is(413, "the slot is for 5 bytes");
    slot.request(web, "PUT", "Content-Length: 5\r\n").is(403, "Authorization");
    Slot { url: slot.url.clone(), ..other.clone() }.put(web, b"hello").is(403, "Authorization");
    Slot { url: "http://localhost/files/../identity/node.json".to_owned(), ..other }.get(web).is(404, "no such file");
    slot.request(web, "DELETE", "").is(405, "Allow: GET, HEAD, PUT, OPTIONS");

    let mut cut = slot.begin_put(web, 5);
    slot.put(web, b"hello").is(409, "under way");
    cut.write_all(b"hel").and_then(|()| cut.shutdown(Shutdown::Write)).unwrap();
    Response::after(cut, b"").is(400, "shorter than its Content-Length");
    slot.get(web).is(404, "no such file");
    assert_eq!(on_disk(&node.dir).len(), 0);

    Response::after(slot.begin_put(web, 5), b"hello, and bytes after the request").is(201, "");
    slot.put(web, b"hello").is(201, "");
    slot.put(web, b"other").is(409, "already has another file");
    slot.get(web).has(b"hello");

    let _idle = [(); 64].map(|()| client.slot(5, "").unwrap().begin_put(web, 5));
    client.slot(5, "").unwrap().put(web, b"hello").is(503, "too many transfers");
    slot.get(web).has(b"hello");
}

#[test]
fn a_file_is_served_as_its_record_says_until_it_is_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let node = serve(dir.path(), "", &[]);
    let (mut client, web, picture) = (uploader(&node), web(&node), bytes(600_000));
    let slot = client.upload(web, &picture);
    let renamed = Slot { url: slot.url.strip_suffix("/my%20caf%C3%A9").unwrap().to_owned() + "/page.html", ..slot.clone() };
    renamed.get(web).is(200, "image/png\r\nContent-Disposition: inline; filename*=UTF-8''my%20caf%C3%A9\r").has(&picture);
    slot.request(web, "HEAD", "").is(200, "Content-Length: 600000\r").has(b"");
    slot.request(web, "GET", "Range: bytes=7-300006\r\n").is(206, "bytes 7-300006/600000\r").has(&picture[7..300_007]);
    slot.request(web, "GET", "Range: bytes=600000-\r\n").is(416, "bytes */600000\r");
    slot.request(web, "OPTIONS", "").is(204, "Allow-Headers: Authorization, Content-Type");
    for media_type in ["image/svg+xml", "text/html"] {
        let page = client.slot(9, media_type).unwrap();
        page.put(web, b"<script/>").is(201, "");
        page.get(web).is(200, "application/octet-stream\r\nContent-Disposition: attachment;");
    }

    let delete = |url: &str| CONCLAVE.run(&node.dir, &["file", "delete", url]);
    let deleted = delete(&slot.url).success();
    assert!(deleted.starts_with("deleted \"my café\" (600000 bytes) of user@localhost\n"), "{deleted}");
    slot.get(web).is(404, "no such file");
    slot.put(web, &picture).is(409, "was deleted");

    let id = between(&deleted, "`conclave trash undo ", "`");
    assert!(node.admin().run("trash list").success().contains(&id));
    node.admin().succeeds(&format!("trash undo {id}"), "its link works again");
    slot.get(web).has(&picture);

    delete(&slot.url).success();
    node.admin().succeeds(&format!("trash erase {id}"), "is erased");
    assert!(delete(&slot.url).failure().contains("no such file") && delete("picture").failure().contains("/files/ID/NAME"));
    CONCLAVE.run(&node.dir, &["settings", "set", "files_url", ""]).success();
    within(STEP_LIMIT, "the end of uploads", || client.slot(1, "").err());
    CONCLAVE.run(&node.dir, &["user", "del", "user", "--now", "--erase-files"]).success();
    within(STEP_LIMIT, "the deletion of the bytes", || on_disk(&node.dir).is_empty().then_some(()));
}

#[test]
fn a_file_waits_in_the_trash_once_no_room_has_its_uploaders_link() {
    let dir = tempfile::tempdir().unwrap();
    let node = serve(dir.path(), "", &[]);
    let (mut client, web) = (uploader(&node), web(&node));
    let [shared, purged] = [(); 2].map(|()| client.upload(web, b"note"));
    let await_end =
        |slot: &Slot| within(STEP_LIMIT, "the end of the link", || slot.get(web).head.contains(" 404 ").then_some(()));

    let head = |room: &str, id: &str| format!("<message type='groupchat' to='{room}@conference.localhost' id='{id}'>");
    for room in ["hall", "garden"] {
        node.admin().run(&format!("room create {room}")).success();
        client.enter(room, "User");
        client.ask(&format!("{}<body>{}</body></message>", head(room, "link"), shared.url), "id='link'");
    }
    let mut retract = |room: &str| {
        client.ask(&format!("{}<retract xmlns='urn:xmpp:message-retract:1' id='link'/></message>", head(room, "r")), "id='r'")
    };

    retract("hall");
    shared.get(web).has(b"note");
    retract("garden");
    await_end(&shared);
    node.admin().succeeds("trash list", "uploaded by user@localhost; its message was retracted");

    // This message has no id, and leaves the history.
    client.say("hall", &purged.url);
    (0..30).for_each(|line| client.say("hall", &format!("line {line}")));
    node.admin().run("room purge --sender user --since 2h --yes").success();
    await_end(&purged);

    node.admin().run("settings set undo_hours 0 --now").success();
    within(STEP_LIMIT, "the deletion of the bytes", || on_disk(&node.dir).is_empty().then_some(()));
}

#[test]
fn a_purge_takes_and_names_its_senders_file_whose_links_were_not_counted() {
    let dir = tempfile::tempdir().unwrap();
    let node = serve(dir.path(), "", &[]);
    let (mut client, web) = (uploader(&node), web(&node));
    let [uncounted, counted] = [(); 2].map(|()| client.upload(web, b"note"));

    for room in ["hall", "garden"] {
        node.admin().run(&format!("room create {room}")).success();
        client.enter(room, "User");
        client.say(room, &counted.url);
    }
    (0..100).for_each(|line| client.say("garden", &format!("{line} {}", uncounted.url)));
    client.say("hall", &uncounted.url);

    let purged = node.admin().run("room purge hall --sender user --since 2h --yes").success();
    uncounted.get(web).is(404, "no such file");
    counted.get(web).has(b"note");

    node.admin().succeeds(&format!("trash undo {}", between(&purged, "`conclave trash undo ", "`")), "its link works again");
    uncounted.get(web).has(b"note");
}

#[test]
fn chunks_must_fill_their_slot_exactly() {
    let dir = tempfile::tempdir().unwrap();
    let node = serve(dir.path(), "", &[]);
    let web = web(&node);
    let slot = uploader(&node).slot(300_001, "audio/ogg").unwrap();
    let head = slot.head("PUT", &format!("Authorization: {}\r\nTransfer-Encoding: chunked\r\n", slot.authorization));
    let first = "a".repeat(300_000);

    for (second, status) in [("", 400), ("2\r\nbc\r\n", 413), ("1\r\nbc\r\n", 400), ("1\r\nb\r\n", 201)] {
        let request = format!("{head}{:x}\r\n{first}\r\n{second}0\r\n\r\n", first.len());
        Response::after(connect(web), request.as_bytes()).is(status, "Date: ");
        assert_eq!(on_disk(&node.dir).len(), usize::from(status == 201));
    }
    slot.get(web).has((first + "b").as_bytes());
}

#[test]
fn a_connection_serves_a_hundred_requests_or_becomes_a_web_socket() {
    const UPGRADE: &str = "GET /xmpp-websocket HTTP/1.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
                           Sec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: xmpp\r\n\
                           Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";
    let dir = tempfile::tempdir().unwrap();
    let node = serve(dir.path(), "", &[]);
    let slot = uploader(&node).slot(5, "").unwrap();
    let put = slot.keep_alive_head("PUT", &format!("Authorization: {}\r\nContent-Length: 5\r\n", slot.authorization));
    let preflight = slot.keep_alive_head("OPTIONS", "");

    let mut tcp = connect(web(&node));
    talk(&mut tcp, &preflight, "Connection: keep-alive");
    talk(&mut tcp, &format!("{put}hello{}", slot.keep_alive_head("GET", "")), "\r\n\r\nhello");
    talk(&mut tcp, UPGRADE, "101 Switching Protocols");

    let first = Response::after(connect(web(&node)), preflight.repeat(101).as_bytes());
    let others = String::from_utf8(first.body).unwrap();
    assert_eq!(others.matches("204 No Content").count(), 99);
    assert!(others.rsplit_once("204 No Content").unwrap().1.contains("Connection: close\r\n"));
}

#[test]
fn a_suspended_or_deleted_account_fills_no_slot() {
    let dir = tempfile::tempdir().unwrap();
    let node = serve(dir.path(), "", &[]);
    let (mut client, web) = (uploader(&node), web(&node));
    let [slot, other] = [(); 2].map(|()| client.slot(5, "").unwrap());
    let user = |verb| CONCLAVE.run(&node.dir, &["user", verb, "user"]).success();

    let under_way = slot.begin_put(web, 5);
    user("suspend");
    Response::after(under_way, b"hello").is(403, "suspended");
    slot.put(web, b"hello").is(403, "suspended");
    slot.get(web).is(404, "");

    user("unsuspend");
    slot.put(web, b"hello").is(201, "");

    let under_way = other.begin_put(web, 5);
    user("del");
    Response::after(under_way, b"hello").is(403, "suspended");
    other.get(web).is(404, "");
}

#[test]
fn a_wrong_setting_is_named() {
    let dir = tempfile::tempdir().unwrap();
    for (flags, reason) in [
        ("--files-url https://localhost", "URL that ends in /files"),
        ("--files-s3 http://localhost", "`files_s3_bucket` must be set"),
        ("--files-s3-bucket ../other", "the name of a bucket"),
        ("--files-s3 http://localhost --files-s3-bucket b --files-s3-keys-file missing", "`files_s3_keys_file`"),
    ] {
        let words = format!("serve --check --domain localhost --c2s 127.0.0.1:0 --plain-without-tls loopback {flags}");
        let (is_fine, said) = CONCLAVE.run(dir.path(), &Vec::from_iter(words.split(' '))).outcome();
        assert!(!is_fine && said.contains(reason), "{flags}: {said}");
    }
}
