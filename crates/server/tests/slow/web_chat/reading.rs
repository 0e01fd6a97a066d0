//! What the page shows, and what it marks as read.

use std::time::Duration;

use conclave_testkit::within;

use super::tab::Team;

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
