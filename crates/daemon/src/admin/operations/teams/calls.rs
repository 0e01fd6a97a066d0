//! The endpoints below `/groups`.

use conclave_meta::{ApiRight, Team};
use conclave_node::edge::hub::teams::TeamReport;
use conclave_xmpp::BareJid;
use serde_json::json;

use super::replies::GroupShown;
use super::{GroupAdd, GroupAttach, GroupCreate, GroupDelete, GroupDetach, GroupList, GroupRemove, GroupSet, GroupShow};
use crate::admin::api::calls::{Call, Verb};

pub(crate) fn calls() -> Vec<Call> {
    let example = example();
    let is_pending = GroupShown::is_pending;
    vec![
        Call::of::<GroupList>(Verb::Get, "/groups", ApiRight::Groups)
            .named("list_groups", "group list", "List all groups or those of an account, sorted by name")
            .lists(json!(example.line)),
        Call::of::<GroupShow>(Verb::Get, "/groups/{group}", ApiRight::Groups)
            .named("show_group", "group show", "Show a group, the shards that lag, and what did not fit")
            .gives(json!(example))
            .fails(&[404]),
        Call::of::<GroupCreate>(Verb::Post, "/groups", ApiRight::Groups)
            .named("create_group", "group create", "Create a group, with its first members and rooms")
            .gives_or_accepts(json!(example), is_pending)
            .restricts("rooms", ApiRight::Rooms)
            .restricts("ldap_filter", ApiRight::Settings)
            .fails(&[404, 409, 422]),
        Call::of::<GroupSet>(Verb::Patch, "/groups/{group}", ApiRight::Groups)
            .named("set_group", "group set", "Change the name or options of a group; the others keep their values")
            .gives_or_accepts(json!(example), is_pending)
            // A filter can ask the directory about any attribute.
            .restricts("ldap_filter", ApiRight::Settings)
            .fails(&[404, 409, 422]),
        Call::of::<GroupDelete>(Verb::Delete, "/groups/{group}", ApiRight::Groups)
            .named("delete_group", "group del", "Delete a group, which waits in the trash; its accounts and rooms stay")
            .gives_or_accepts(json!(example), is_pending),
        Call::of::<GroupAdd>(Verb::Post, "/groups/{group}/members", ApiRight::Groups)
            .named("add_group_members", "group add", "Add accounts to a group: all of them, or none")
            .gives_or_accepts(json!(example), is_pending),
        Call::of::<GroupRemove>(Verb::Delete, "/groups/{group}/members/{account}", ApiRight::Groups)
            .named("remove_group_member", "group remove", "Remove a member, who loses what the group gave")
            .gives_or_accepts(json!(example), is_pending),
        Call::of::<GroupAttach>(Verb::Put, "/groups/{group}/rooms/{room}", ApiRight::Groups)
            .named("attach_group_room", "group attach", "Give the members a room; requires the permission `rooms` too")
            .gives_or_accepts(json!(example), is_pending)
            .restricts("room", ApiRight::Rooms),
        Call::of::<GroupDetach>(Verb::Delete, "/groups/{group}/rooms/{room}", ApiRight::Groups)
            .named("detach_group_room", "group detach", "Take a room from the members; the room stays")
            .gives_or_accepts(json!(example), is_pending),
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
