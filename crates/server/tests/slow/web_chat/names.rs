//! Full names in the lists of contacts and occupants.

use super::tab::Team;

fn rename(team: &Team, account: &str, name: &str) {
    team.0.dev.user(&["name", account, name]);
}

#[test]
fn a_namesake_joins_and_follows_each_new_name() {
    let team = Team::start();
    rename(&team, "user2", "Ann Lee");
    rename(&team, "user", "Ann Lee");
    let mut namesake = team.0.bind("user2", "desk");
    namesake.enter("hall", "Ann Lee");

    let mut tab = team.tab();
    tab.page.until("one('.open-chat[data-jid^=user2]').textContent.includes('Ann Lee')");
    tab.page.until("texts('.occupant-nick').includes('Ann Lee,Ann Lee (user)')");

    rename(&team, "user", "Ann Ray");
    namesake.until("from='hall@conference.localhost/Ann Ray'");
    tab.say("married");

    namesake.send("<presence to='hall@conference.localhost/Annie'/>");
    tab.page.sees("Ann Lee is now called Annie");

    tab.reload_after(|| {
        team.run("session end user");
        rename(&team, "user", "Ann Fox");
    });
    namesake.until("from='hall@conference.localhost/Ann Fox'");
}

#[test]
fn the_page_joins_with_the_login_name_if_an_occupant_has_the_full_name() {
    let team = Team::start();
    rename(&team, "user", "Ann Lee");
    let mut other = team.0.bind("user2", "desk");
    other.enter("hall", "Ann Lee");

    let mut tab = team.tab();
    other.until("from='hall@conference.localhost/user'");
    tab.say("hello");
}
