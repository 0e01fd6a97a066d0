//! A person makes a room, and learns of its end and its return.

use serde_json::Value;

use super::tab::Team;
use crate::screen::{Screen, on_both_screens};

on_both_screens!(a_person_names_a_new_room);

fn a_person_names_a_new_room(screen: Screen) {
    let team = Team::start();
    let mut tab = team.tab_on(screen);

    for (name, room) in [("Coffee Corner", "coffee-corner"), ("Кухня", "кухня")] {
        tab.show_lists();
        tab.click("converse-rooms-list .dropdown-toggle");
        tab.page.press("Add groupchat");
        tab.click("input[name=chatroom]");
        tab.page.type_text(name);
        tab.page.press("Join");

        tab.page.sees_in(".chat-head", name);
        tab.say(&format!("first in {room}"));
        tab.await_frame(&format!("first in {room}"));
        assert!(team.0.dev.on(1, &["room", "messages", room]).contains("first in"));

        let shown: Value = serde_json::from_str(&team.0.dev.on(1, &["room", "show", room, "--json"])).unwrap();
        assert_eq!(shown["exists"]["persistent"], true, "{shown}");
    }

    team.run("room destroy кухня");
    tab.page.sees("This groupchat no longer exists");

    team.run("trash undo кухня");
    tab.read("first in кухня");
    tab.say("back again");
    tab.await_frame("back again");
}
