//! What the page shows, and what it marks as read.

use std::time::Duration;

use conclave_testkit::within;

use super::history::FLOOD;
use super::tab::Team;
use crate::screen::{Screen, on_both_screens};

on_both_screens!(badges_have_the_counts_of_the_server, a_page_that_returns_shows_present_presences);

fn await_count(team: &Team, count: &str) {
    let is_listed = || team.0.dev.user(&["conversations", "user"]).contains(&format!(" {count} unread")).then_some(());
    within(Duration::from_secs(30), &format!("{count} unread"), is_listed);
}

#[test]
fn only_the_open_chat_is_marked_as_read() {
    let team = Team::start();
    let mut colleague = team.colleague();
    let mut tab = team.tab();

    colleague.say("hall", "first");
    tab.read("first");
    await_count(&team, "0");

    tab.open_direct_chat();
    colleague.say("hall", "second");
    colleague.send("<message type='chat' to='user@localhost'><body>direct</body></message>");
    tab.page.until("sent.some((frame) => frame.includes('mds:displayed') && frame.includes('user2@localhost'))");
    await_count(&team, "1");
}

#[test]
fn a_purge_leaves_one_row_and_an_absent_member_has_a_name() {
    let team = Team::start();
    team.0.dev.user(&["name", "user3", "Ann Lee"]);
    let mut colleague = team.colleague();
    let mut tab = team.tab();
    tab.page.until("texts('.occupant-nick').includes('Ann Lee')");

    ["spam 1", "spam 2", "spam 3"].into_iter().for_each(|line| colleague.say("hall", line));
    tab.read("spam 3");
    team.run("room purge --sender user2 --since 1h --yes");
    tab.page.until("copies('spam') === 0 && document.querySelectorAll('.retraction').length === 1");
}

#[test]
fn the_conversation_before_a_large_purge_stays_in_sight() {
    let team = Team::start();
    let mut colleague = team.colleague();
    let mut tab = team.tab();
    tab.say("meet at ten");
    colleague.until("meet at ten");

    (0..120).for_each(|number| colleague.say("hall", &format!("spam {number}")));
    tab.read("spam 119");
    team.run("room purge --sender user2 --since 1h --yes");
    tab.page.until("copies('spam') === 0 && copies('meet at ten') === 1");

    colleague.say("hall", "afterwards");
    tab.read("afterwards");
}

fn badges_have_the_counts_of_the_server(screen: Screen) {
    const ROOM_BADGE: &str = "[data-room-jid^=annex] .badge";

    let team = Team::with(1, &FLOOD);
    let mut colleague = team.colleague();
    let mut tab = team.tab_on(screen);
    team.run("group create Annex --room annex");
    team.run("group add Annex user user2");
    tab.open_room("annex");
    tab.open_room("hall");
    colleague.enter("annex", "user2");

    tab.reload_after(|| {
        team.run("session end user");
        for number in 0..30 {
            colleague.send(&format!("<message type='chat' id='{number}' to='user@localhost'><body>{number}</body></message>"));
            colleague.say("annex", &format!("line {number}"));
        }
    });
    tab.show_lists();
    tab.page.until(&format!("sight.text('{ROOM_BADGE}') === '30' && sight.text('[data-group=Team] .badge') === '30'"));

    colleague.say("annex", "one more");
    tab.page.sees_in(ROOM_BADGE, "31");

    // Another device reads the room.
    let mut phone = team.0.bind("user", "phone");
    let (newest, _) = phone.archive("annex").pop().unwrap();
    phone.mark_read("annex", &newest);
    tab.page.until(&format!("!one('{ROOM_BADGE}')"));
}

#[test]
fn a_slow_list_of_direct_chats_does_not_hold_back_the_counts_of_rooms() {
    const ROOM_BADGE: &str = "[data-room-jid^=annex] .badge";
    const LOSE_DIRECT_LISTS: &str = "(() => {
        const send = socket.send.bind(socket);
        socket.send = (frame) => /<conversations[^>]* direct=.true/.test(frame) || send(frame);
    })()";

    let team = Team::start();
    let mut colleague = team.colleague();
    let mut tab = team.tab();
    tab.page.eval(LOSE_DIRECT_LISTS);

    team.run("group create Annex --room annex");
    team.run("group add Annex user user2");
    tab.open_room("annex");
    tab.open_room("hall");
    colleague.enter("annex", "user2");
    ["one", "two", "three"].into_iter().for_each(|line| colleague.say("annex", line));
    tab.page.sees_in(ROOM_BADGE, "3");

    let mut phone = team.0.bind("user", "phone");
    let (second, _) = phone.archive("annex").into_iter().find(|(_, text)| text == "two").unwrap();
    phone.mark_read("annex", &second);
    tab.page.sees_in(ROOM_BADGE, "1");

    colleague.say("annex", "four");
    tab.page.sees_in(ROOM_BADGE, "2");
}

#[test]
fn a_new_room_does_not_cover_the_lists_of_a_phone() {
    let team = Team::start();
    let mut colleague = team.colleague();
    let mut tab = team.tab_on(Screen::Phone);
    tab.show_lists();

    team.run("group create Annex --room annex");
    team.run("group add Annex user user2");
    tab.page.sees_in(".open-room[data-room-jid^=annex]", "Annex");
    colleague.enter("annex", "user2");
    colleague.say("annex", "welcome");
    tab.page.sees_in("[data-room-jid^=annex] .badge", "1");
}

fn a_page_that_returns_shows_present_presences(screen: Screen) {
    let team = Team::start();
    team.0.dev.user(&["name", "user", "Ada Lee"]);
    let _colleague = team.colleague();
    let mut tab = team.tab_on(screen);
    if screen == Screen::Desktop {
        tab.page.sees_in(".occupant-nick", "user2");
        assert_eq!(tab.page.text_of(".occupant-badges"), "");
    }

    tab.show_lists();
    tab.page.sees_in("converse-user-profile", "Ada Lee");
    tab.page.sees_in(".contact-name--online", "user2");

    tab.reload_after(|| ["session end user", "session end user2"].into_iter().for_each(|command| team.run(command)));
    tab.show_lists();
    tab.page.sees_in(".contact-name--offline", "user2");
}
