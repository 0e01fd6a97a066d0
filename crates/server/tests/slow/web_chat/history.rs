//! A reader who scrolls meets every line.

use std::collections::BTreeSet;

use conclave_testkit::{STEP_LIMIT, within};

use super::tab::{HISTORY, Tab, Team};
use crate::screen::{Screen, on_both_screens};

/// The settings with which one client can fill an archive.
pub const FLOOD: [(&str, &str); 1] = [("CONCLAVE_SESSION_STANZAS_PER_SECOND", "0")];

/// Less than half of a screen, so that a jump shows.
const SCROLL_PIXELS: i32 = 200;

/// Whether any placeholder of a history is on the screen.
const SHOWS_GAP: &str = "(history) => [...history.querySelectorAll('converse-mam-placeholder')]
    .map((gap) => gap.getBoundingClientRect())
    .some(({ top, bottom }) => bottom >= 0 && top <= innerHeight)";

on_both_screens!(missed_lines_come_back_even_after_a_reload);

fn missed_lines_come_back_even_after_a_reload(screen: Screen) {
    let team = Team::with(1, &FLOOD);
    let mut colleague = team.colleague();
    let mut tab = team.tab_on(screen);
    tab.say("number 0");
    colleague.until("number 0");

    tab.reload_after(|| {
        team.run("session end user");
        (1..=130).for_each(|number| colleague.say("hall", &format!("number {number}")));
    });
    tab.page.until("isStored('number 130')");
    tab.reload_after(|| ());
    tab.page.sees("number 130");

    assert_eq!(scroll_to(&mut tab, 0, -1), BTreeSet::from_iter(0..=130));
}

/// Scrolls up or down until a line shows. Returns the numbers of all lines that were on the screen.
pub fn scroll_to(tab: &mut Tab, goal: u32, direction: i32) -> BTreeSet<u32> {
    let mut seen = BTreeSet::new();
    within(STEP_LIMIT, "the last line", || {
        // A person waits for a spinner. The last scroll may still be under way, so one look takes in both.
        let text = tab.page.eval(&format!("({SHOWS_GAP})(one('{HISTORY}')) ? null : sight.text('.chat-msg__text')"));

        seen.extend(text.as_str()?.split(' ').filter_map(|word| word.parse::<u32>().ok()));
        tab.page.scroll(HISTORY, direction * SCROLL_PIXELS);
        seen.contains(&goal).then_some(())
    });
    seen
}
