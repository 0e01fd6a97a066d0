//! A typed message is delivered once, or shows as failed.

use super::tab::{Tab, Team};
use crate::common::RawClient;

#[test]
fn a_message_to_a_room_is_delivered_once_or_shows_as_failed() {
    let team = Team::start();
    talk_through_outages(&team, &mut team.tab(), "type='groupchat' to='hall@conference.localhost'");
}

#[test]
fn a_direct_message_is_delivered_once_or_shows_as_failed() {
    let team = Team::start();
    let mut tab = team.tab();
    tab.open_direct_chat();
    talk_through_outages(&team, &mut tab, "type='chat' to='user@localhost'");
}

fn talk_through_outages(team: &Team, tab: &mut Tab, reply_attributes: &str) {
    let mut colleague = team.colleague();
    tab.say("ordinary");
    assert_next(&mut colleague, "ordinary");

    // The session ends. Only the archive can tell which of two messages has arrived.
    tab.lose_received();
    tab.say("arrived");
    assert_next(&mut colleague, "arrived");
    colleague.send(&format!("<message {reply_attributes} id='r'><body xml:lang='en'>missed reply</body></message>"));
    tab.await_frame("missed reply");
    tab.lose_sent();
    tab.say("lost");
    tab.lose_session(team);
    tab.read("missed reply");
    tab.await_failed(&["lost"]);

    // A tab that becomes visible pings the node, and resumes after the timeout.
    tab.lose_sent();
    tab.say("resent");
    tab.await_failed(&["lost", "resent"]);
    tab.page.eval("document.dispatchEvent(new Event('visibilitychange'))");
    tab.await_frame("<resumed");
    assert_next(&mut colleague, "resent");
    tab.await_failed(&["lost"]);

    tab.lose_sent();
    tab.say("reloaded");
    tab.reload_after(|| ());
    assert_next(&mut colleague, "reloaded");
    tab.read("reloaded");

    tab.lose_sent();
    tab.say("overnight");
    tab.reload_after(|| team.run("session end user"));
    tab.await_failed(&["lost", "overnight"]);

    tab.say("farewell");
    assert_next(&mut colleague, "farewell");
}

/// Skips the colleague's own reply, whose body has a language.
#[track_caller]
fn assert_next(colleague: &mut RawClient, text: &str) {
    colleague.until("<body>");
    assert_eq!(colleague.until("</body>"), format!("{text}</body>"));
}

#[test]
fn an_acknowledgement_confirms_a_direct_message_unless_it_bounces() {
    let team = Team::start();
    let mut colleague = team.colleague();
    let mut tab = team.tab();
    tab.open_direct_chat();

    tab.page.eval("window.stallAt = 'delayed'");
    tab.say("delayed");
    tab.await_failed(&["delayed"]);
    tab.page.eval("socket.endStall()");
    tab.await_failed(&[]);
    assert_next(&mut colleague, "delayed");

    let block = "<iq type='set' id='block'><block xmlns='urn:xmpp:blocking'><item jid='user@localhost'/></block></iq>";
    colleague.ask(block, "id='block'");
    tab.lose_received();
    tab.say("bounced");
    tab.page.until("/<message [^>]*type='error'/.test(socket.received)");
    tab.reload_after(|| ());
    tab.await_failed(&["bounced"]);
}

#[test]
fn a_lost_correction_keeps_its_text_and_can_be_repeated() {
    let team = Team::start();
    let mut colleague = team.colleague();
    let mut tab = team.tab();
    tab.say("at noon");
    assert_next(&mut colleague, "at noon");

    // The reply follows the original in the archive, so it shows that the page has read both.
    tab.lose_received();
    colleague.say("hall", "so early?");
    tab.lose_sent();
    correct(&mut tab, "at dusk");
    tab.lose_session(&team);
    tab.read("so early?");
    tab.await_failed(&["at dusk"]);

    correct(&mut tab, "at nightfall");
    assert_next(&mut colleague, "at nightfall");
    tab.await_failed(&[]);
}

fn correct(tab: &mut Tab, text: &str) {
    tab.page.eval("one('.chat-textarea').dispatchEvent(new KeyboardEvent('keydown', { key: 'ArrowUp' }))");
    tab.page.until("one('.chat-textarea.correcting').value");
    tab.say(text);
}
