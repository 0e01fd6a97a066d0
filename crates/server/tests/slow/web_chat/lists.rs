//! The lists of contacts, rooms and members follow the server.

use super::bookmark;
use super::tab::Team;

#[test]
fn contacts_and_rooms_follow_changes_that_the_page_has_missed() {
    let team = Team::start();
    let mut tab = team.tab();
    tab.page.until("one('.open-chat[data-jid^=user3]')");

    tab.reload_after(|| team.run("group remove Team user3"));
    tab.page.until("one('.open-chat[data-jid^=user2]') && !one('.open-chat[data-jid^=user3]')");

    tab.lose_received();
    team.run("group remove Team user2");
    team.run("group create Sales --room annex");
    team.run("group add Sales user user3");
    tab.lose_session(&team);
    tab.page.until("one('.open-chat[data-jid^=user3]') && !one('.open-chat[data-jid^=user2]')");
    tab.page.until("one('[data-room-jid^=annex]')");
}

#[test]
fn a_member_is_listed_once() {
    let team = Team::start();

    // The page meets this member in the archive, and the other one by a presence.
    let mut absent = team.0.bind("user3", "desk");
    absent.enter("hall", "user3");
    absent.say("hall", "good night");
    absent.ask("<presence type='unavailable' to='hall@conference.localhost/user3'/>", "type='unavailable'");

    let mut tab = team.tab();
    tab.read("good night");
    let _colleague = team.colleague();
    tab.page.until("texts('.occupant-nick') === 'user,user2,user3'");

    tab.reload_after(|| ());
    tab.page.until("texts('.occupant-nick') === 'user,user2,user3'");
}

#[test]
fn the_page_joins_a_room_that_is_given_back() {
    let team = Team::start();
    let mut tab = team.tab();

    // The events of the bookmarks must also reach a later connection.
    tab.resume();
    team.run("group remove Team user");
    tab.page.until("one('.disconnect-msg')");
    team.run("group add Team user");
    tab.page.until("one('.chat-textarea')");

    // The account's shard can follow a group sooner than the room's.
    team.run("group remove Team user");
    tab.page.until("one('.disconnect-msg')");
    bookmark(&mut team.0.bind("user", "phone"), "hall");
    tab.await_frame("<registration-required");
    team.run("group add Team user");
    tab.page.until("one('.chat-textarea')");
}
