//! The example's list of conversations, and its notifications.

use std::fs;
use std::process::Command;

use conclave_testkit::{Execute, STEP_LIMIT, send_signal, within};
use rustix::process::Signal;
use serde_json::{Value, json};

use super::{LiveChat, MARKUP, say};
use crate::chromium::Chromium;
use crate::common::between;
use crate::web_chat::{PROBE, converse};

const ROOM: &str = "cast@conference.localhost";
const ROW: &str = "nav [value^=cast]";

#[test]
fn a_badge_rises_without_a_join_and_stays_cleared_through_a_kill() {
    let chat = LiveChat::start(&[]);
    let home = chat.settled_home(ROOM);
    let survivor = home % 3 + 1;
    let mut desk = chat.viewer("Ada", home);
    await_badge(&mut desk, 0);

    // Her browser is killed, so the node parks her session.
    drop(chat.viewer("Carla", survivor));

    let mut bruno = chat.viewer("Bruno", survivor);
    open_room(&mut bruno);
    say(&mut bruno, "first");
    await_badge(&mut desk, 1);
    say(&mut bruno, MARKUP);
    await_badge(&mut desk, 2);

    assert_eq!(desk.eval(&format!("text('{ROW} small')")), format!("bruno: {MARKUP}"));
    assert!(has_received(&mut desk, &format!("<activity>{ROOM}<")));
    assert_is_accessible(&mut desk);

    let notification = format!("To viewer-carla@localhost: 2 unread in {ROOM}");
    within(STEP_LIMIT, &notification, || chat.printed().contains(&notification).then_some(()));
    assert!(!chat.printed().contains("To viewer-ada"), "{}", chat.printed());

    let mut phone = chat.viewer("Ada", survivor);
    open_room(&mut phone);
    await_badge(&mut desk, 0);
    drop(phone);
    assert!(!has_received(&mut desk, &format!("{ROOM}/")), "the page has joined the room");

    send_signal(chat.read("nodes.json")[home - 1]["pid"].as_u64().unwrap() as u32, Signal::KILL);
    desk.until("received.some((frame) => frame.includes('<resumed'))");
    list_again(&mut desk);
    await_badge(&mut desk, 0);

    say(&mut bruno, "after the kill");
    await_badge(&mut desk, 1);
    assert_eq!(desk.exceptions, [] as [Value; 0]);
}

/// Converse publishes no marker in the account. It sends one to the room (XEP-0333).
#[test]
fn a_message_that_converse_has_shown_counts_as_read_at_another_node() {
    let chat = LiveChat::start(&[("CONCLAVE_WEB_CHAT_DIR", &converse())]);
    let mut ada = chat.viewer("Ada", 1);
    let mut bruno = chat.viewer("Bruno", 2);
    open_room(&mut bruno);
    say(&mut bruno, "unread");
    await_badge(&mut ada, 1);

    let nodes = chat.read("nodes.json");
    let host = between(nodes[2]["websocket"].as_str().unwrap(), "://", "/");
    let mut web_chat = ada.incognito();
    web_chat.open(&format!("http://{host}/chat/#room={ROOM}"), PROBE);
    web_chat.until("one('input[name=jid]')");

    let login = ada.resolve("fetch('login?name=ada', { method: 'POST' }).then((response) => response.json())");
    web_chat.eval(&format!("one('input[name=jid]').value = {}", login["username"]));
    web_chat.enter("input[name=password]", login["password"].as_str().unwrap());
    web_chat.until("copies('unread') && hasCaughtUp()");

    // Converse marks no message that it takes from the archive.
    say(&mut bruno, "seen live");
    web_chat.until("copies('seen live') && socket.received.includes('<displayed')");

    list_again(&mut ada);
    await_badge(&mut ada, 0);
}

fn open_room(page: &mut Chromium) {
    page.eval(&format!("all('{ROW}')[0].click()"));
}

/// Clears the badge, so that only a further list can fill it.
fn list_again(page: &mut Chromium) {
    page.eval(&format!("all('{ROW} .badge')[0].textContent = ''"));
    page.eval("document.dispatchEvent(new Event('visibilitychange'))");
}

#[track_caller]
fn await_badge(page: &mut Chromium, count: usize) {
    page.until(&format!("text('{ROW} .badge') === '{count}'"));
}

fn has_received(page: &mut Chromium, part: &str) -> bool {
    page.eval(&format!("received.some((frame) => frame.includes({part:?}))")) == true
}

fn assert_is_accessible(page: &mut Chromium) {
    let axe = Command::new("../../.ci/axe").execute().success();
    page.eval(&fs::read_to_string(axe.trim()).unwrap());

    let serious = "axe.run().then(({ violations }) => violations.filter(({ impact }) => /serious|critical/.test(impact)))";
    assert_eq!(page.resolve(serious), json!([]));
}
