//! The page of `conclave dev` in a real browser, operated by keyboard.

use conclave_testkit::{Dev, is_gone};
use rustix::process::Signal;
use serde_json::json;

use crate::chromium::Chromium;
use crate::common::CONCLAVE;

const MARKUP: &str = "<img src=x onerror=alert(1)></body><b>&amp; 'Zoë' 🌱";

#[test]
fn the_page_survives_a_kill_of_the_home_and_counts_what_really_arrives() {
    let mut page = Chromium::start();
    let dev = CONCLAVE.dev(&["--nodes", "3"]);
    page.open(&dev.page_url(), include_str!("page_probe.js"));
    page.until("text('#delivered') >= 3");
    assert_eq!(page.eval("all('.where').map((where) => where.textContent)"), json!(["on node 1", "on node 2", "on node 3"]));

    say(&mut page, 2, MARKUP);
    page.until(&format!("copies({}) === 3", json!(MARKUP)));
    assert_eq!(page.eval("all('.log p > *').every((element) => /^(Ada|Bruno|Chiara)$/.test(element.innerHTML))"), true);

    fail_over(&mut page, &dev);
    page.eval("document.querySelector('#chatter').click()");
    settle(&mut page, "after the restart");
    assert_eq!(figures(&mut page), [0, 0, 0, 0]);
    page.until("text('#sent') === `of ${text('#delivered')} sent`");

    // Each fault raises its own counter. The drop precedes the duplicate, so that no client acknowledges more than was sent.
    for (fault, expected) in [("delay", [0, 0, 1, 0]), ("drop", [1, 0, 1, 0]), ("double", [1, 1, 1, 0])] {
        say(&mut page, 1, &format!("fault:{fault}"));
        settle(&mut page, &format!("after {fault}"));
        let [lost, duplicated, reordered, left] = figures(&mut page);
        // Depending on timing, one or both of two swapped messages count as reordered.
        assert_eq!([lost, duplicated, reordered.min(1), left], expected, "{fault}");
    }
    dev.on(1, &["room", "kick", "garden", "Bruno"]);
    page.until("text('#left') === '3'");

    lose_all_nodes(&mut page);
    flood(&mut page);
    assert_eq!(page.exceptions, [] as [serde_json::Value; 0]);
    let logged = dev.said().len();
    let ended = dev.end(Signal::TERM);
    let while_stopping = std::fs::read_to_string(ended.dir.path().join("stderr")).unwrap().split_off(logged);
    assert!(ended.status.success() && !while_stopping.contains("could not migrate"), "{while_stopping}");
    page.until("text('#status').includes('does not respond')");
}

/// Kills the home while its client has an unacknowledged message, and restarts it.
fn fail_over(page: &mut Chromium, dev: &Dev) {
    page.until("all('.home').some((badge) => !badge.hidden)");
    let home = page.eval("all('.home').findIndex((badge) => !badge.hidden) + 1").as_u64().unwrap() as usize;
    let process = dev.process_of(home - 1);
    page.eval(&format!("mute({})", dev.nodes()[home - 1]["websocket"]));
    say(page, home, "sent into a dead connection");
    press(page, home, "Kill");
    page.until("text('#status').includes('The chat continued after') && copies('sent into a dead connection') >= 3");
    assert!(is_gone(process));
    assert_eq!(page.eval("/^[0-9.]+ m?s$/.test(text('#pause'))"), true);
    assert_eq!(page.eval("received.some((frame) => frame.startsWith('<resumed'))"), true);

    press(page, home, "Restart");
    page.until(&format!("text('#node-{home} .clients')"));
    page.until(&format!("text('#status').startsWith('Node {home} runs again')"));
    assert_eq!(page.eval("received.filter((frame) => frame.startsWith('<enabled')).length"), 3, "nobody logged in again");
}

/// No session survives this, so the clients must log in and join again.
fn lose_all_nodes(page: &mut Chromium) {
    press(page, 1, "Kill");
    press(page, 2, "Kill");
    page.until("text('#status').startsWith('No majority')");
    press(page, 3, "Kill");
    page.until("text('#status').startsWith('No node is running')");
    say(page, 3, "typed during the outage");
    (1..=3).for_each(|node| press(page, node, "Restart"));
    page.until("all('.where').every((where) => where.textContent.startsWith('on node'))");
    page.until("copies('typed during the outage') === 3");
    assert_eq!(page.eval("received.filter((frame) => frame.startsWith('<enabled')).length >= 6"), true);
}

/// The logs drop their oldest lines, and keep showing the newest.
fn flood(page: &mut Chromium) {
    for batch in 0..5 {
        page.eval("for (let i = 0; i < 40; i++) { all('form input')[0].value = `line ${i}`; all('form')[0].requestSubmit() }");
        settle(page, &format!("end of batch {batch}"));
    }
    assert_eq!(page.eval("all('.log').map((log) => log.childElementCount)"), json!([150, 150, 150]));
    page.until("all('.log').every((log) => log.scrollHeight - log.scrollTop - log.clientHeight < 2)");
}

fn say(page: &mut Chromium, person: usize, text: &str) {
    page.enter(&format!(".person:nth-child({person}) input"), text);
}

fn press(page: &mut Chromium, node: usize, label: &str) {
    let button = format!("#node-{node} button");
    page.until(&format!("text('{button}') === '{label}' && all('{button}')[0].ariaDisabled === 'false'"));
    page.enter(&button, "");
    page.until(&format!("text('{button}') !== '{label}'"));
}

/// Waits until a further message of each person has reached everyone, and the figures have been redrawn.
fn settle(page: &mut Chromium, marker: &str) {
    (1..=3).for_each(|person| say(page, person, marker));
    page.until(&format!("copies('{marker}') >= 9"));
    page.eval("window.drawn = false; requestAnimationFrame(() => (window.drawn = true))");
    page.until("drawn");
}

/// Lost, duplicated, reordered, and seen leaving.
fn figures(page: &mut Chromium) -> [u64; 4] {
    ["lost", "duplicated", "reordered", "left"].map(|id| page.eval(&format!("Number(text('#{id}'))")).as_u64().unwrap())
}
