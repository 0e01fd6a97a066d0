//! The web chat accepts the passwords that the server does, and keeps them no longer than its session.

use conclave_testkit::Execute;

use super::tab::{Tab, Team};
use crate::chromium::Chromium;
use crate::common::{CONCLAVE, between};
use crate::screen::{Screen, on_both_screens};

on_both_screens!(a_second_login_in_a_tab_works, a_new_password_brings_the_plain_form, an_invitee_ends_in_the_chat);

#[test]
fn a_password_that_saslprep_changes_logs_in() {
    const PASSWORD: &str = "Geht´s\u{1680}２０\u{ad}２７";

    let team = Team::start();
    CONCLAVE.at(&team.0.dev.node_dir(1), &["user", "passwd", "user"]).env("CONCLAVE_PASSWORD", PASSWORD).execute().success();

    let mut tab = Tab::open(Chromium::start(), &team, "");
    tab.log_in("user", PASSWORD);

    // This login uses the stored keys.
    tab.reload_after(|| ());
    tab.await_frame("<success");
}

#[test]
fn a_logout_forgets_the_login() {
    forgets_the_login(|_, tab| tab.log_out());
}

#[test]
fn a_lockout_forgets_the_login() {
    forgets_the_login(|team, _| team.run("user lockout user"));
}

#[test]
fn a_suspension_forgets_the_login() {
    forgets_the_login(|team, _| team.run("user suspend user"));
}

#[test]
fn a_deletion_forgets_the_login() {
    forgets_the_login(|team, _| team.run("user del user"));
}

#[track_caller]
fn forgets_the_login(end: impl FnOnce(&Team, &mut Tab)) {
    let team = Team::start();
    let mut tab = team.tab();
    tab.page.until("hasStoredKeys()");

    tab.page.eval("window.hasYetToReload = true");
    end(&team, &mut tab);

    tab.page.until("!window.hasYetToReload && !hasStoredKeys() && one('input[name=password]')");
    assert_eq!(tab.page.eval("one('input[name=jid]').value + one('input[name=password]').value"), "");
    assert_eq!(tab.page.eval("'conversejs-session-jid' in localStorage"), false);
}

#[test]
fn each_kind_of_reconnection_keeps_the_login() {
    let team = Team::start();
    let mut tab = team.tab();

    tab.resume();
    tab.lose_session(&team);

    let frames = tab.page.eval("window.broken = socket; socket.received");
    let resource = between(frames.as_str().unwrap(), "<jid>user@localhost/", "<");
    let _usurper = team.0.bind("user", &resource);
    tab.await_reconnection("<enabled");

    tab.reload_after(|| ());
    tab.await_frame("<success");
}

#[test]
fn a_logout_leaves_only_the_messages_that_no_archive_gives_back() {
    let team = Team::start();
    let mut colleague = team.colleague();
    let mut tab = team.tab();

    let mut writer = Tab::open(tab.page.incognito(), &team, "#room=hall@conference.localhost");
    writer.log_in("admin", "password");
    writer.click(".toggle-omemo[data-disabled=false]");
    writer.page.until("one('.toggle-omemo .fa-lock')");

    // The plain line lies between two that stay.
    writer.say("first secret");
    tab.read("first secret");
    colleague.say("hall", "plain in the room");
    writer.say("second secret");
    tab.read("second secret");

    tab.open_direct_chat();
    tab.say("plain to a colleague");
    colleague.until("plain to a colleague");
    colleague.send("<message type='chat' to='user@localhost'><body>plain answer</body></message>");
    tab.page.until("isStored('plain answer') && storedRecords().every((record) => !record?.unconfirmed)");

    tab.log_out();
    tab.page.until("!/plain (in|to|answer)/.test(JSON.stringify(storedRecords()))");

    tab.submit_login("user", "password");
    tab.page.until("hasCaughtUp()");
    tab.open_direct_chat();
    ["plain to a colleague", "plain answer"].into_iter().for_each(|text| tab.read(text));
    tab.click(".open-room[data-room-jid^=hall]");
    ["first secret", "plain in the room", "second secret"].into_iter().for_each(|text| tab.read(text));
}

fn a_second_login_in_a_tab_works(screen: Screen) {
    let team = Team::start();
    team.run("group create Annex --room annex");
    team.run("group add Annex user");
    let mut tab = team.tab_on(screen);

    for room in ["hall", "annex", "hall"] {
        tab.log_out();
        tab.submit_login("user", "password");
        tab.page.until("hasCaughtUp()");

        tab.open_room(room);
        let line = format!("back after {} frames", tab.page.eval("Date.now()"));
        tab.say(&line);
        tab.await_frame(&line);
    }
}

fn a_new_password_brings_the_plain_form(screen: Screen) {
    let team = Team::start();
    let mut tab = team.tab_on(screen);
    tab.page.until("hasStoredKeys()");

    tab.show_lists();
    tab.click(".show-profile");
    tab.click("#passwordreset-tab");
    for field in ["password", "password_check"] {
        tab.click(&format!(".modal input[name={field}]"));
        tab.page.type_text("sunshine");
    }
    tab.page.type_text("\n");
    tab.page.sees("among the commonest");

    let change = || CONCLAVE.at(&team.0.dev.node_dir(1), &["user", "passwd", "user"]).env("CONCLAVE_PASSWORD", "other").execute();
    tab.leave_and_return(|| drop(change().success()));
    tab.page.until("performance.getEntriesByType('navigation')[0].type === 'reload'");
    tab.page.until("!hasStoredKeys() && sight.text('label').includes('Username') && !sight.text().includes('incorrect')");

    tab.submit_login("user", "password");
    tab.page.sees("incorrect");
    tab.submit_login("user", "other");
    tab.open_room("hall");
}

/// Somebody else is logged in, in this browser.
fn an_invitee_ends_in_the_chat(screen: Screen) {
    let team = Team::start();
    team.run(&format!("settings set web_url http://{}", team.0.web(1)));
    let mut colleague = team.colleague();
    let mut tab = team.tab_on(screen);
    tab.page.until("hasStoredKeys()");

    tab.page.open(team.0.dev.user(&["invite", "rosalind", "--web", "--group", "Team"]).trim(), "");
    for (password, text) in [("password", "commonest"), ("Rosalind", "your name"), ("12345678", "commonest")] {
        tab.page.fill("New password", &format!("{password}\n"));
        tab.page.finds("#problem", text);
    }

    tab.page.fill("New password", "a walk in Arden\n");
    tab.page.press("Open the web chat");
    tab.page.until("hasCaughtUp()");
    tab.say("hello all");
    assert!(colleague.until("hello all").contains("/rosalind'"));
    assert_eq!(tab.page.eval("JSON.stringify(sessionStorage).includes('Arden')"), false);
}
