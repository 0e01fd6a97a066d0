//! Corrections, reactions, replies and retractions leave each line in its place, and under its author.

use super::tab::{HISTORY, INPUT, Tab, Team};
use crate::common::RawClient;
use crate::screen::{Screen, on_both_screens};

on_both_screens!(
    a_corrected_line_gets_reactions_and_replies,
    a_reaction_changes_neither_authors_nor_order,
    a_retracted_text_leaves_a_row_and_no_quote,
    the_user_types_on_after_a_choice_in_the_menu,
);

/// At 390 px, Converse's own menu of a message crashes the tab.
fn a_corrected_line_gets_reactions_and_replies(screen: Screen) {
    let team = Team::start();
    let mut ada = team.tab_on(screen);
    let mut bruno = ada.beside("user2");

    ada.say("lunch at noon");
    ada.act_on("lunch at noon", "Edit");
    ada.say("lunch at one");

    bruno.act_on("lunch at one", "Add Reaction");
    bruno.page.click(".reaction-picker button", "👍");
    bruno.act_on("lunch at one", "Reply");
    bruno.page.type_text("fine by me\n");

    ada.page.sees_in(".chat-msg__reactions", "👍");
    ada.page.sees_in(".chat-msg__reply-context", "lunch at one");
    assert_eq!(authors(&mut ada), "user user2");

    // Another client may name the correction.
    let mut chiara = team.0.bind("user3", "desk");
    chiara.enter("hall", "user3");
    let (correction, _) = chiara.archive("hall").into_iter().find(|(_, text)| text == "lunch at one").unwrap();
    react(&mut chiara, &correction, "🎉");
    ada.page.sees_in(".chat-msg__reactions", "🎉");
    bruno.page.sees_in(".chat-msg__reactions", "🎉");
}

fn a_reaction_changes_neither_authors_nor_order(screen: Screen) {
    let team = Team::start();
    let mut colleague = team.colleague();
    let mut tab = team.tab_on(screen);
    colleague.say("hall", "which day?");
    tab.page.sees("which day?");
    tab.say("on Friday");
    colleague.until("on Friday");

    tab.reload_after(|| {
        team.run("session end user");
        let (question, _) = colleague.archive("hall").remove(0);
        react(&mut colleague, &question, "👍");
        react(&mut colleague, "a message that the page lacks", "👍");
        colleague.say("hall", "agreed");
    });

    tab.page.sees("agreed");
    assert_eq!(tab.page.text_of(".chat-msg__text"), "which day? on Friday agreed");
    assert_eq!(authors(&mut tab), "user2 user user2");
}

fn a_retracted_text_leaves_a_row_and_no_quote(screen: Screen) {
    let team = Team::start();
    let mut tab = team.tab_on(screen);
    tab.say("the code is 1234");
    tab.page.until("socket.received.includes('the code is 1234')");
    tab.act_on("the code is 1234", "Reply");
    tab.page.type_text("please forget it\n");
    tab.page.sees_in(".chat-msg__reply-context", "1234");

    retract(&mut tab, "the code is 1234");
    tab.page.until(&format!("!sight.text('{HISTORY}').includes('1234')"));

    tab.open_direct_chat();
    tab.say("meant for another");
    retract(&mut tab, "meant for another");
    tab.page.until("storedRecords().some((record) => record?.type === 'chat' && record.retracted && !record.is_ephemeral)");
    tab.click(INPUT);
}

fn the_user_types_on_after_a_choice_in_the_menu(screen: Screen) {
    let team = Team::start();
    let mut tab = team.tab_on(screen);
    tab.say("lunch");

    tab.act_on("lunch", "Edit");
    tab.page.type_text(" at one\n");
    tab.read("lunch at one");

    tab.act_on("lunch at one", "Edit");
    tab.page.type_text("\x1b");
    tab.page.until(&format!("document.querySelector({INPUT:?}).value === ''"));
    tab.page.type_text("or two\n");
    tab.read("or two");
    assert_eq!(tab.page.text_of(".chat-msg__text"), "lunch at one or two");

    tab.act_on("or two", "Quote");
    tab.page.type_text("fine\n");
    tab.await_frame("&gt; or two\nfine");

    retract(&mut tab, "lunch at one");
    tab.click(".conclave-search");
    tab.page.type_text("fine\n");
    tab.page.sees_in("#conclave-search-hits", "fine");

    // The archive has a tombstone for the line, and another for its correction.
    let mut colleague = tab.beside("user2");
    colleague.read("fine");
    assert_eq!(colleague.page.text_of(HISTORY).matches("removed a message").count(), 1);
}

fn retract(tab: &mut Tab, text: &str) {
    tab.act_on(text, "Retract");
    tab.click("converse-confirm-modal button[type=submit]");
    tab.page.sees_in(HISTORY, "removed a message");
}

fn react(client: &mut RawClient, id: &str, emoji: &str) {
    let reaction = format!("<reactions xmlns='urn:xmpp:reactions:0' id='{id}'><reaction>{emoji}</reaction></reactions>");
    let store = "<store xmlns='urn:xmpp:hints'/>";
    let message = format!("<message type='groupchat' to='hall@conference.localhost'>{reaction}{store}</message>");
    client.ask(&message, &format!("{emoji}</reaction>"));
}

fn authors(tab: &mut Tab) -> String {
    tab.page.text_of(".chat-msg__author")
}
