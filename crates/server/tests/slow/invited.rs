//! Two invitees race for one invitation.

use conclave_testkit::within;

use crate::common::account::{CHOSEN, chooser, registration, request};
use crate::common::invitations::{command, present};
use crate::common::{DevServer, LIMIT, between};

#[test]
fn one_invitation_at_two_nodes_makes_one_account_which_is_a_contact_of_its_inviter() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[("CONCLAVE_WHO_INVITES", "users")]);
    let mut inviter = server.bind("user", "desk");
    let token = between(&command(&mut inviter, "invite", ""), "xmpp:user@localhost?roster;preauth=", ";ibr=y");
    let mut rivals = [(1, "ann"), (2, "bob")].map(|(node, name)| (node, name, present(&server, node, &token, "type='result'/>")));
    rivals.iter_mut().for_each(|(_, name, client)| client.send(&registration(name, CHOSEN)));
    let mut answers = rivals.map(|(node, name, mut client)| (client.until("/>"), node, name));
    answers.sort();
    let [(refusal, _, loser), (result, node, winner)] = answers;
    assert!(refusal.contains("item-not-found") && result.contains("type='result'"), "{refusal} {result}");
    assert!(!server.dev.user(&["list"]).contains(loser));
    (0..3).for_each(|node| drop(present(&server, node, &token, "item-not-found")));

    for mut client in [inviter, chooser(server.dev.address(node, "c2s"), winner)] {
        within(LIMIT, "a contact", || {
            request(&mut client, "get", "<query xmlns='jabber:iq:roster'/>").contains("subscription='both'").then_some(())
        });
    }
}
