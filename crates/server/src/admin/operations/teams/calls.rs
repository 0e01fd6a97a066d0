//! The endpoints below `/groups`.

use conclave_cluster::meta::{ApiRight, Team};
use conclave_node::sessions::hub::teams::TeamReport;
use conclave_xmpp::BareJid;
use serde_json::json;

use super::replies::{GroupLine, GroupShown};
use crate::admin::AdminRequest;
use crate::http::api::calls::{Call, Verb};

pub(crate) fn calls() -> Vec<Call> {
    let example = example();
    let mut calls = vec![
        Call::new(Verb::Get, "/groups", ApiRight::Groups, AdminRequest::GroupList)
            .named("list_groups", "group list", "List all groups or those of an account, sorted by name")
            .lists::<GroupLine>("groups", json!(example.line)),
        Call::new(Verb::Get, "/groups/{group}", ApiRight::Groups, AdminRequest::GroupShow)
            .named("show_group", "group show", "Show a group, the shards that lag, and what did not fit")
            .gives::<GroupShown>(json!(example))
            .fails(&[404]),
    ];
    calls.extend(changes().into_iter().map(|call| call.gives::<GroupShown>(json!(example)).may_be_pending()));
    calls
}

fn changes() -> Vec<Call> {
    vec![
        Call::new(Verb::Post, "/groups", ApiRight::Groups, AdminRequest::GroupCreate)
            .named("create_group", "group create", "Create a group, with its first members and rooms")
            .restricts("rooms", ApiRight::Rooms)
            .fails(&[404, 409, 422]),
        Call::new(Verb::Patch, "/groups/{group}", ApiRight::Groups, AdminRequest::GroupSet)
            .named("set_group", "group set", "Change the name or options of a group; the others keep their values")
            .fails(&[404, 409, 422]),
        Call::new(Verb::Delete, "/groups/{group}", ApiRight::Groups, AdminRequest::GroupDelete).named(
            "delete_group",
            "group del",
            "Delete a group; its accounts and rooms stay",
        ),
        Call::new(Verb::Post, "/groups/{group}/members", ApiRight::Groups, AdminRequest::GroupAdd).named(
            "add_group_members",
            "group add",
            "Add accounts to a group: all of them, or none",
        ),
        Call::new(Verb::Delete, "/groups/{group}/members/{account}", ApiRight::Groups, AdminRequest::GroupRemove).named(
            "remove_group_member",
            "group remove",
            "Remove a member, who loses what the group gave",
        ),
        Call::new(Verb::Put, "/groups/{group}/rooms/{room}", ApiRight::Groups, AdminRequest::GroupAttach)
            .named("attach_group_room", "group attach", "Give the members a room; requires the permission `rooms` too")
            .restricts("room", ApiRight::Rooms),
        Call::new(Verb::Delete, "/groups/{group}/rooms/{room}", ApiRight::Groups, AdminRequest::GroupDetach).named(
            "detach_group_room",
            "group detach",
            "Take a room from the members; the room stays",
        ),
    ]
}

fn example() -> GroupShown {
    let team = Team {
        id: 1,
        name: "Gardeners".to_owned(),
        has_contacts: true,
        members: [BareJid::from_stored("romeo@example.org")].into(),
        rooms: [(BareJid::from_stored("garden@conference.example.org"), None)].into(),
        ..Team::default()
    };
    GroupShown::new(&team, TeamReport::default())
}
