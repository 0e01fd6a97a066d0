//! Nothing that a person types gets lost.

use std::thread;

use conclave_testkit::{STEP_LIMIT, send_signal, within};
use rustix::process::Signal;
use serde_json::Value;

use super::tab::{HISTORY, INPUT, Tab, Team};
use crate::chromium::Chromium;
use crate::common::between;
use crate::common::trial_page::Page;
use crate::screen::{Screen, on_both_screens};

const KILLS: usize = 10;

on_both_screens!(a_refusal_has_its_reason_and_keeps_the_draft, direct_lines_wait_for_the_connection);

#[test]
fn every_character_is_sent_once_through_ten_kills() {
    let team = Team::with(3, &[("CONCLAVE_SESSION_STANZAS_PER_SECOND", "0")]);

    // The port of the uploads leads to the first living node.
    let slot = team.0.bind("user2", "phone").slot(1, "image/png").unwrap();
    let url = format!("http://{}/chat/", between(&slot.url, "http://", "/"));
    let mut tab = Tab::at(Chromium::start(), Screen::Desktop, url);
    tab.log_in("user", "password");
    tab.click(INPUT);

    let mut typed = Vec::new();
    thread::scope(|scope| {
        let killer = scope.spawn(|| (0..KILLS).for_each(|_| kill_node_of_user(&team)));
        while !killer.is_finished() {
            let line = format!("line {} of a person who never pauses", typed.len());
            tab.page.type_text(&format!("{line}\n"));
            typed.push(line);
        }
    });

    tab.page.type_text("unfinished");
    assert_eq!(tab.page.eval(&format!("one('{INPUT}').value")), "unfinished");
    tab.page.until(&format!("socket.received.includes({:?}) && failed() === ''", typed.last().unwrap()));

    let archive = team.0.dev.on(1, &["room", "messages", "hall", "--json", "--limit", "10000"]);
    let archive: Vec<Value> = serde_json::from_str(&archive).unwrap();
    assert_eq!(Vec::from_iter(archive.iter().filter_map(|message| message["body"].as_str())), typed);
}

/// Returns once the node runs again, and the page is at another one.
fn kill_node_of_user(team: &Team) {
    let dev = &team.0.dev;

    // The page is never at the third node, because one of the first two always runs. But that node may adopt its parked session.
    let node_of_user = || {
        let listed = dev.admin(3).command("session").args(["list", "--account", "user", "--parked", "--json"]).output().ok()?;
        let sessions: Value = serde_json::from_slice(&listed.stdout).ok()?;
        sessions[0]["node"].as_u64().filter(|_| sessions[0]["parked"] == false)
    };

    let node = within(STEP_LIMIT, "the user's session", node_of_user);
    send_signal(dev.process_of(node as usize - 1), Signal::KILL);
    within(STEP_LIMIT, "the session's move", || node_of_user().filter(|now| *now != node));

    let page = Page::of(dev);
    page.call(&format!("POST /nodes/{node}/start"));
    within(STEP_LIMIT, "the node's return", || (page.cluster()["nodes"][node as usize - 1]["state"] == "up").then_some(()));
    dev.on(3, &["cluster", "wait"]);
}

fn a_refusal_has_its_reason_and_keeps_the_draft(screen: Screen) {
    let team = Team::start();
    let mut tab = team.tab_on(screen);
    tab.click(INPUT);
    tab.page.type_text("see the file");

    let dir = tempfile::tempdir().unwrap();
    for (name, bytes, reason) in [("film.mp4", 120_000_000, "which is 104.86 MB"), ("empty.txt", 0, "empty.txt was not sent.")] {
        let file = dir.path().join(name);
        std::fs::File::create(&file).unwrap().set_len(bytes).unwrap();
        tab.page.pick_file("converse-muc input.fileupload", &file);
        tab.page.sees_in(HISTORY, reason);
    }
    tab.page.sees_in(".chat-error .reason", "size");
    tab.page.until("storedRecords().filter((record) => record?.type === 'error' && !record.is_ephemeral).length === 2");
    assert_eq!(tab.page.eval(&format!("one('{INPUT}').value")), "see the file");

    team.run("room set hall slow_mode_duration=600");
    tab.say("the first line");
    tab.page.type_text("too soon\n");
    tab.page.sees_in(".chat-msg__error", "slow mode");
    tab.page.until(&format!("one('{INPUT}').value === 'too soon'"));
}

fn direct_lines_wait_for_the_connection(screen: Screen) {
    let team = Team::start();
    let mut colleague = team.colleague();
    let mut tab = team.tab_on(screen);
    tab.open_direct_chat();
    tab.click(INPUT);

    tab.page.eval("window.stallAt = '<resume'; socket.close()");
    tab.page.until("socket.stalled.length");
    tab.page.type_text("/etc/hosts is wrong\nand so is the clock\nbut");
    tab.page.sees("Reconnecting");
    tab.page.sees_in(HISTORY, "and so is the clock");

    tab.page.eval("socket.endStall()");
    let heard = colleague.until("and so is the clock");
    assert_eq!(heard.matches("/etc/hosts is wrong").count(), 1, "{heard}");
    assert_eq!(tab.page.eval("document.activeElement.value"), "but");
}
