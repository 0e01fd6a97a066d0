//! The search at the server, and the way from a hit to its place.

use super::history::{FLOOD, scroll_to};
use super::tab::{INPUT, Tab, Team};
use crate::screen::{Screen, on_both_screens};

const LATE_SCROLL_REPORT: &str = "(() => {
    const { ui } = one('converse-muc').model;
    ui.once('change:target', () => queueMicrotask(() => ui.set({ scrolled: false })));
})()";

const MARKUP: &str = "the budget <b id=injected>&amp;";

const HITS: &str = "#conclave-search-hits";

on_both_screens!(a_hit_leads_to_its_place_in_the_history);

fn a_hit_leads_to_its_place_in_the_history(screen: Screen) {
    let team = Team::with(1, &FLOOD);
    let mut colleague = team.colleague();
    for number in 0..260 {
        colleague.say("hall", &format!("{} {number}", if number == 70 { "budget" } else { "number" }));
    }

    let body = MARKUP.replace('&', "&amp;").replace('<', "&lt;");
    colleague.send(&format!("<message type='chat' id='d' to='user@localhost'><body>{body}</body></message>"));
    colleague.say("hall", "good night");

    let mut tab = team.tab_on(screen);
    tab.open_room("hall");
    tab.click(INPUT);
    tab.page.type_text("/search budget\n");
    tab.page.sees_in(HITS, "budget 70");
    assert!(!tab.page.text_of(HITS).contains(MARKUP));

    tab.page.press("budget 70");
    tab.page.sees_in(".conclave-target", "budget 70");
    let seen = scroll_to(&mut tab, 259, 1);
    assert_eq!(Vec::from_iter((70..260).filter(|number| !seen.contains(number))), [] as [u32; 0]);

    // A button leads back to the present, and so does a new line.
    for leave in [|tab: &mut Tab| tab.page.press("Newest"), |tab: &mut Tab| tab.say("back again")] {
        tab.page.press("Search");
        tab.page.press("budget 70");
        tab.page.sees_in(".conclave-target", "budget 70");
        leave(&mut tab);
        tab.page.sees("good night");
    }

    // Converse's report of an earlier scroll to the end can come between the click and the jump.
    tab.page.press("Search");
    tab.page.eval(LATE_SCROLL_REPORT);
    tab.page.press("budget 70");
    tab.page.sees_in(".conclave-target", "budget 70");

    tab.page.press("Search");
    tab.page.press("In all chats");
    tab.page.sees_in(HITS, "budget 70");
    tab.page.press(MARKUP);
    tab.page.sees_in("converse-chat .conclave-target", "the budget");
    assert_eq!(tab.page.eval("one('#injected')"), serde_json::Value::Null);

    tab.page.press("Search");
    tab.page.fill("Words to find", "a b c d e f g h i j k\n");
    tab.page.sees_in("#conclave-search-status", "10 words");
    tab.page.fill("Words to find", "nowhere\n");
    tab.page.sees("No message has these words.");

    assert!(!colleague.archive("hall").iter().any(|(_, text)| text.contains("/search")));
}

#[test]
fn one_request_searches_all_rooms_for_each_page_of_hits() {
    let team = Team::with(1, &FLOOD);
    let mut colleague = team.colleague();
    let mut tab = team.tab();
    team.run("group create Annex --room annex");
    team.run("group add Annex user user2");
    team.run("group create Unkept --room unkept");
    team.run("room set unkept enablearchiving=0");
    team.run("group add Unkept user");
    ["annex", "unkept", "hall"].into_iter().for_each(|room| tab.open_room(room));

    colleague.enter("annex", "user2");
    for number in 10..35 {
        colleague.say(if number % 2 == 0 { "hall" } else { "annex" }, &format!("budget {number}"));
    }

    tab.page.press("Search");
    tab.page.press("In all chats");
    tab.page.fill("Words to find", "budget\n");
    tab.page.finds("#conclave-search-status", "Unkept has no archive");
    let shown = |tab: &mut Tab| tab.page.eval(&format!("texts('{HITS} span')"));
    let hits_from = |first: u32| Vec::from_iter((first..35).map(|number| format!("budget {number}"))).join(",");
    assert_eq!(shown(&mut tab), hits_from(15));

    tab.page.press("Older hits");
    tab.page.finds(HITS, "budget 10");
    assert_eq!(shown(&mut tab), hits_from(10));

    assert_eq!(tab.page.eval("sent.filter((frame) => frame.includes('urn:conclave:search:1')).length"), 2);
    assert_eq!(tab.page.eval("sent.filter((frame) => frame.includes('}fulltext') && frame.includes('@conference')).length"), 0);

    tab.page.press("budget 11");
    tab.page.sees_in(".conclave-target", "budget 11");
}
