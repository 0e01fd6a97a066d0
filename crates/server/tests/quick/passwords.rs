//! Users change their passwords and delete their accounts from their clients (XEP-0077).

use crate::common::DevServer;
use crate::common::account::chooser;

const CHANGE: &str = "<iq type='set' id='change'><query xmlns='jabber:iq:register'>\
                      <username>user</username><password>a walk in the garden</password></query></iq>";

#[test]
fn a_password_change_ends_the_other_sessions_and_has_a_rate_limit() {
    let server = DevServer::start_with(&[("CONCLAVE_PASSWORD_CHANGES_PER_MINUTE", "1")]);
    let [mut desk, mut phone] = ["desk", "phone"].map(|resource| server.bind("user", resource));
    desk.ask(CHANGE, "id='change' type='result'");
    phone.until("the password was changed");
    desk.ask(CHANGE, "changed too often (`password_changes_per_minute`)");
    chooser(server.dev.address(0, "c2s"), "user");
}

#[test]
fn a_user_who_deletes_the_account_gets_the_result_before_the_stream_ends() {
    let server = DevServer::start_with(&[("CONCLAVE_USERS_DELETE_ACCOUNTS", "true")]);
    let remove = "<iq type='set' id='remove'><query xmlns='jabber:iq:register'><remove/></query></iq>";
    let heard = server.bind("user", "desk").ask(remove, "this account was deleted");
    assert!(heard.contains("id='remove' type='result'"), "{heard}");
}
