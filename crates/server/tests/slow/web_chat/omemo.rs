//! Encrypted messages stay readable when a connection breaks.

use super::tab::{Tab, Team};

#[test]
fn encrypted_messages_are_readable_after_outages() {
    let team = Team::start();
    let mut colleague = team.colleague();
    let mut reader = team.tab();

    // A service admin is on none of the room's lists, and has no bookmark.
    let mut writer = Tab::open(reader.page.incognito(), &team, "#room=hall@conference.localhost");
    writer.log_in("admin", "password");
    writer.click(".toggle-omemo[data-disabled=false]");
    writer.page.until("one('.toggle-omemo .fa-lock')");

    // The first message has a key exchange, so its copy from the archive can overtake it.
    reader.lose_received();
    writer.say("before the resumption");
    reader.await_frame("<payload");
    reader.resume();
    reader.read("before the resumption");

    reader.page.eval("window.stallAt = 'disco#info'; socket.close()");
    reader.page.until("socket.stalled.length");
    writer.say("during the join");
    reader.await_frame("<payload");
    colleague.say("hall", "the catch-up starts here");
    reader.await_frame("the catch-up starts here");
    reader.page.eval("socket.endStall()");
    reader.read("during the join");

    reader.reload_after(|| {
        team.run("session end user");
        writer.say("in the archive");
    });
    reader.read("in the archive");

    // The writer cannot decrypt its own messages, yet their copies confirm them.
    writer.lose_sent();
    writer.say("lost");
    writer.await_failed(&["lost"]);
    assert_eq!(writer.page.eval("sent.some((frame) => frame.includes('in the archive'))"), false);
}
