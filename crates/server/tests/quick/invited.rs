//! Clients invite people (XEP-0401), who then create their accounts (XEP-0445).

use conclave_testkit::mock_directory::{Fault, MockDirectory, person};
use conclave_testkit::within;

use crate::common::account::{CHOSEN, chooser, registration, request};
use crate::common::conversations::add_user;
use crate::common::invitations::{command, present};
use crate::common::{DevServer, LIMIT, between};

fn register(name: &str) -> String {
    registration(name, CHOSEN)
}

#[test]
fn a_refused_name_does_not_use_the_invitation_and_only_a_bad_token_is_a_failed_login() {
    let server = DevServer::start();
    let mut admin = server.bind("admin", "desk");
    let mut invite = |name| {
        let form = format!("<x xmlns='jabber:x:data' type='submit'><field var='username'><value>{name}</value></field></x>");
        command(&mut admin, "create-account", &form)
    };
    assert!(invite("user").contains("<conflict"));
    let for_ann = between(&invite("Ann"), "xmpp:ann@localhost?register;preauth=", "<");
    let for_anybody = between(&invite(""), "xmpp:localhost?register;preauth=", "<");
    let guest = &*format!("guest-{:032}", 0);
    for (token, rows) in [
        (
            for_anybody,
            &[("user", "<conflict"), ("ann", "<conflict"), ("a b", "<not-acceptable"), (guest, "error"), ("bob", "result")][..],
        ),
        (for_ann, &[("eve", "<not-acceptable"), ("ann", "result")]),
    ] {
        let mut client = present(&server, 0, &token, "type='result'/>");
        for (name, expected) in rows {
            client.ask(&register(name), "id='r'");
            client.until(expected);
        }
    }
    let roster = request(&mut chooser(server.dev.address(0, "c2s"), "ann"), "get", "<query xmlns='jabber:iq:roster'/>");
    assert!(!roster.contains("<item"), "{roster}");
    present(&server, 0, "guess", "item-not-found");
    assert!(server.metrics().contains("\nconclave_login_failures_total 1\n"));
}

#[test]
fn an_invitee_chooses_only_a_name_that_the_directory_is_known_to_lack() {
    let directory = MockDirectory::start(person("ann", "1"));
    let settings = [("CONCLAVE_LDAP_URLS", directory.url.as_str()), ("CONCLAVE_LDAP_BASE", "dc=test")];
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 1, &settings);
    let token_of = |words: &[&str]| between(&server.dev.user(words), "preauth=", "\n");
    let attempt = |token: &str, name: &str| present(&server, 0, token, "type='result'/>").ask(&register(name), "/>");
    let for_anybody = token_of(&["invite"]);

    let answer = attempt(&for_anybody, "Ann");
    assert!(answer.contains("<conflict"), "{answer}");

    directory.state().fault = Some(Fault::Closes);
    let answer = attempt(&for_anybody, "bob");
    assert!(answer.contains("type='wait'"), "{answer}");
    let answer = attempt(&token_of(&["invite", "eve", "--local"]), "eve");
    assert!(answer.contains("type='result'"), "an admin's choice needs no directory: {answer}");

    directory.state().fault = None;
    directory.state().matches_names = true;
    let answer = attempt(&for_anybody, "bob");
    assert!(answer.contains("type='result'"), "{answer}");
}

#[test]
fn a_withdrawal_by_id_or_link_stops_even_an_invitee_who_has_shown_the_token() {
    let server = DevServer::start();
    for is_by_link in [false, true] {
        let link = server.dev.user(&["invite", "ann"]);
        let token = between(&link, "preauth=", "\n");
        let mut invitee = present(&server, 0, &token, "type='result'/>");

        let list = server.dev.user(&["invitations"]);
        let (id, _) = list.split_once(" for ann@localhost, from an operator, until 2").unwrap();
        assert!(!server.dev.user(&["invitations", "--json"]).contains(&token));
        present(&server, 0, id, "item-not-found");

        let said = server.dev.user(&["uninvite", if is_by_link { &link } else { id }]);
        assert_eq!(said, format!("invitation {id} withdrawn\n"));
        invitee.ask(&register("ann"), "item-not-found");
    }
}

#[test]
fn the_invite_token_of_a_suspended_or_deleted_account_admits_nobody_to_a_room() {
    let server = DevServer::start();
    let make_owner = |jid| server.dev.on(1, &["room", "affiliate", "vault", jid, "owner"]);
    server.dev.on(1, &["room", "create", "vault"]);
    make_owner("admin@localhost");
    make_owner("user@localhost");

    let request = "<iq type='set' id='t' to='vault@conference.localhost'><request xmlns='urn:xmpp:muc-token-invite:0'/></iq>";
    let issued = between(&server.bind("user", "desk").ask(request, "</iq>"), "<token", "</token>");
    let (_, token) = issued.split_once('>').unwrap();

    // Each attempt takes a new account, because the token would refuse a removed member anyway.
    let mut attempts = 0;
    let mut becomes_member = || {
        attempts += 1;
        let name = format!("stranger{attempts}");
        add_user(&server.dev.admin(1), &name);

        let x = format!("<x xmlns='http://jabber.org/protocol/muc'><password>{token}</password></x>");
        let join = format!("<presence to='vault@conference.localhost/{name}'>{x}</presence>");
        let joined = server.bind(&name, "desk").ask(&join, "<subject");
        let own = joined.split("<presence").find(|presence| presence.contains("code='110'")).unwrap();
        own.contains("affiliation='member'")
    };

    // The room's home learns of each change a moment after the command has ended.
    server.dev.user(&["suspend", "user"]);
    within(LIMIT, "the suspension to stop the token", || (!becomes_member()).then_some(()));
    server.dev.user(&["unsuspend", "user"]);
    within(LIMIT, "the token to work again", || becomes_member().then_some(()));

    server.dev.user(&["del", "user", "--now"]);
    server.dev.user(&["source", "user", "ldap"]);
    make_owner("user@localhost");
    assert!(!becomes_member(), "deleted");
}
