//! The commands of the service (XEP-0050): requests that reach no room. `spec/xep-0050` plays those that do.

use conclave_muc::Service;
use conclave_muc::discovery::{CommandCaller, check_command_answer, plan_command};
use conclave_xmpp::{BareJid, Condition, Stanza};

/// The number of rooms that an admin's command asks, or the most specific name of its error.
fn run(admins_own_rooms: bool, node: &str, action: &str, fields: &str) -> Result<usize, String> {
    let (account, domain) = (BareJid::parse("dora@h").unwrap(), BareJid::parse("c").unwrap());
    let service = Service { admins: vec![account.clone()], admins_own_rooms, ..Service::default() };
    let iq = format!(
        "<iq type='set' id='1' to='c'><command xmlns='http://jabber.org/protocol/commands' action='{action}' \
         node='http://prosody.im/protocol/muc#{node}'><x xmlns='jabber:x:data' type='submit'>{fields}</x></command></iq>"
    );
    let caller = CommandCaller { account: &account, service: &service, domain: &domain };
    match plan_command(&Stanza::from_text(iq.as_bytes()).unwrap(), &caller, "id").unwrap() {
        Ok(plan) => Ok(plan.requests.len()),
        Err(error) => Err(error.detail.as_ref().map_or(error.condition.as_str(), |detail| detail.name()).to_owned()),
    }
}

fn rooms(addresses: &[&str]) -> String {
    format!("<field var='rooms'><value>{}</value></field>", addresses.join("</value><value>"))
}

#[test]
fn only_a_completed_command_of_an_admin_with_rights_asks_rooms() {
    let two = rooms(&["a@c", "b@c"]);
    assert_eq!(run(true, "destroy", "complete", &two), Ok(2));
    assert_eq!(run(true, "destroy", "cancel", &two), Ok(0));
    assert_eq!(run(false, "destroy", "complete", &two).unwrap_err(), "forbidden");
    assert_eq!(run(true, "destroy", "prev", &two).unwrap_err(), "bad-action");
    assert_eq!(run(true, "destroy", "burn", &two).unwrap_err(), "malformed-action");
    assert_eq!(run(true, "burn", "complete", &two).unwrap_err(), "item-not-found");
}

#[test]
fn one_wrong_field_stops_the_whole_command() {
    let wrong = ["b@elsewhere", "c", "b@c/Nick", "@", ""].map(|wrong| rooms(&["a@c", wrong]));
    for fields in wrong.into_iter().chain([String::new(), rooms(&["a@c"; 101])]) {
        assert_eq!(run(true, "destroy", "execute", &fields).unwrap_err(), "bad-payload", "{fields}");
    }
    let only_room = "<field var='room'><value>a@c</value></field>";
    assert_eq!(run(true, "set-affiliation", "execute", only_room).unwrap_err(), "bad-payload");
}

#[test]
fn an_error_names_the_room_and_what_was_done_before() {
    let room = BareJid::parse("b@c").unwrap();
    let gone = b"<iq type='error' id='1'><error type='cancel'><gone xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error></iq>";
    let error = check_command_answer(&room, gone, 1).unwrap_err();
    assert_eq!(error.condition, Condition::ItemNotFound);
    assert_eq!(error.text.unwrap(), "b@c: gone; the command was carried out for the rooms before this one");
    assert_eq!(check_command_answer(&room, b"", 0).unwrap_err().text.unwrap(), "b@c: the outcome is not known");
}
