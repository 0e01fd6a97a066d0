//! Two clients race for one reset of a password.

use conclave_xmpp::FullJid;

use crate::common::account::{CHOSEN, link_token, registration, resume_as_chooser};
use crate::common::invitations::present;
use crate::common::resumption::enable;
use crate::common::{DevServer, RawClient};

#[test]
fn one_reset_at_two_nodes_sets_one_password_and_ends_the_logins_at_the_third() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[]);
    let token = link_token(&server.dev.user(&["reset", "user"]));
    assert!(server.dev.user(&["invitations"]).contains(" resets user@localhost, "));
    let mut unbound = server.log_in("user");
    let mut thief = server.bind("user", "stolen");

    let mut rivals = [(1, "the first rival"), (2, "the second rival")]
        .map(|(node, new)| (new, present(&server, node, &token, "type='result'/>")));
    rivals.iter_mut().for_each(|(new, client)| client.send(&registration("user", new)));
    let mut answers = rivals.map(|(new, mut client)| (client.until("/>"), new));
    answers.sort();
    let [(refusal, _), (result, password)] = answers;
    assert!(refusal.contains("item-not-found") && result.contains("type='result'"), "{refusal} {result}");

    thief.until("the password was changed");
    unbound
        .ask("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>", "the password was changed or reset");

    // A later session may change the password, and takes its count of resets along to another node.
    let jid = FullJid::parse("user@localhost/phone").unwrap();
    let mut owner = RawClient::logging_in(server.dev.address(1, "c2s"), 4, &jid, password);
    owner.ask(&registration("user", CHOSEN), "type='result'");
    let parked = enable(&mut owner);
    drop(owner);
    resume_as_chooser(server.dev.address(0, "c2s"), &parked).until("<resumed");
}
