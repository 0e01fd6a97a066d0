//! Every command about rooms, accounts and sessions, against nodes with clients in a room.

use expect_test::expect;

use crate::common::DevServer;
use crate::common::commands::typed;

const NODES: usize = 2;

/// Runs the commands one after the other, each at another node, and shows everything.
fn play(server: &DevServer, script: &str) -> String {
    let lines = script.lines().map(str::trim).filter(|line| !line.is_empty());
    let said = lines.enumerate().map(|(place, line)| {
        let (done, out, error) = typed(server, place % NODES + 1, line);
        format!("> {line}\n{out}{error}{}", if done { "" } else { "(failed)\n" })
    });
    said.collect()
}

#[test]
fn people_who_run_the_service_can_do_everything_without_a_client() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 2, &[("CONCLAVE_ADMINS_IN_ROOMS", "anyone")]);
    let (done, out, error) = typed(&server, 2, "room show garden");
    assert!(!done && out.is_empty() && error.contains("there is no room garden@conference.localhost;"), "{error}");
    let made = play(
        &server,
        "room list
         room create garden roomname=The_garden membersonly=1 --owner user --affiliate user2=member
         room create garden
         room create hill colour=red
         room set garden roomdesc=Tea whois=anyone
         room set garden whois=nobody
         room set nowhere whois=anyone
         room affiliations garden
         room occupants garden
         room affiliate garden user3 friend
         room affiliate garden example.org outcast --domain --reason spam",
    );
    expect![[r#"
        > room list
        conclave: there are no rooms
        > room create garden roomname=The_garden membersonly=1 --owner user --affiliate user2=member
        garden@conference.localhost created
        > room create garden
        conclave: garden@conference.localhost: the room already exists
        (failed)
        > room create hill colour=red
        conclave: hill@conference.localhost: colour is not a room configuration field; valid fields are roomname, roomdesc, lang, persistentroom, publicroom, membersonly, allowinvites, getmemberlist, passwordprotectedroom, roomsecret, maxusers, moderatedroom, whois, presencebroadcast, allowpm, forwardmentions, changesubject, slow_mode_duration, historylength, defaulthistorymessages, enablearchiving, archivedays, archivemessages, keeparchive, archivesincemembership, reservednick, showoccupants, contactjid, logs, guests, siteonly, joinrequests
        (failed)
        > room set garden roomdesc=Tea whois=anyone
        garden@conference.localhost changed; before: roomdesc, whois=moderators
        > room set garden whois=nobody
        conclave: garden@conference.localhost: muc#roomconfig_whois must be one of: moderators, anyone
        (failed)
        > room set nowhere whois=anyone
        conclave: there is no room nowhere@conference.localhost
        (failed)
        > room affiliations garden
        user2@localhost: member
        user@localhost: owner
        > room occupants garden
        conclave: this room has no occupants
        > room affiliate garden user3 friend
        conclave: garden@conference.localhost: unknown affiliation "friend"; use owner, admin, member, outcast or none
        (failed)
        > room affiliate garden example.org outcast --domain --reason spam
        garden@conference.localhost: the affiliation of example.org is outcast now; before: no affiliation
    "#]].assert_eq(&made);

    let mut owner = server.bind("user", "spade");
    let mut guest = server.bind("user3", "rake");
    // What follows the presence is answered when that is in force.
    guest.ask("<presence/><iq type='get' id='ping' to='localhost'><ping xmlns='urn:xmpp:ping'/></iq>", "id='ping'");
    owner.enter("garden", "Ada");
    let there = play(
        &server,
        "room occupants garden
         room say garden Tea_is_ready --id 7
         room say garden Tea_is_ready --id 7
         room invite garden user3 --reason tea
         room invite garden user2
         room invite garden nobody
         user rooms user3
         user rooms user
         user rooms nobody
         user check user
         user check nobody
         session list
         session end nobody
         room idle 1
         room idle 1 --destroy",
    );
    expect![[r#"
        > room occupants garden
        Ada: user@localhost, moderator, owner
        > room say garden Tea_is_ready --id 7
        garden@conference.localhost: message sent
        > room say garden Tea_is_ready --id 7
        garden@conference.localhost: message sent
        > room invite garden user3 --reason tea
        garden@conference.localhost: user3 is invited
        > room invite garden user2
        garden@conference.localhost: user2 is invited
        > room invite garden nobody
        conclave: garden@conference.localhost: there is no account nobody@localhost
        (failed)
        > user rooms user3
        garden@conference.localhost: member
        > user rooms user
        garden@conference.localhost: owner, joined as Ada
        > user rooms nobody
        conclave: there is no account nobody@localhost
        (failed)
        > user check user
        the password of user is correct
        > user check nobody
        conclave: wrong password, or there is no account nobody, or it is suspended
        (failed)
        > session list
        user3@localhost/rake on node 1
        user@localhost/spade on node 1
        > session end nobody
        conclave: nobody@localhost is not online
        (failed)
        > room idle 1
        conclave: no room has been idle that long
        > room idle 1 --destroy
        conclave: no room has been idle that long
    "#]]
    .assert_eq(&there);
    let invitation = guest.until("</message>");
    assert!(invitation.contains(" from='garden@conference.localhost'"), "{invitation}");
    let asked = "<x xmlns='jabber:x:conference' jid='garden@conference.localhost' reason='tea'/>";
    assert!(invitation.contains(asked), "{invitation}");
    guest.enter("garden", "Eve");
    let heard = owner.until("garden@conference.localhost/Eve'");
    assert_eq!(heard.matches("<body>Tea is ready</body>").count(), 1, "{heard}");
    assert!(heard.contains(" from='garden@conference.localhost' id='7' type='groupchat'>"), "{heard}");

    expect![[r#"
        > room kick garden Eve --reason flood
        garden@conference.localhost: Eve was kicked
        > room kick garden Eve
        conclave: garden@conference.localhost: no occupant has that nickname
        (failed)
    "#]]
    .assert_eq(&play(&server, "room kick garden Eve --reason flood\nroom kick garden Eve"));
    assert!(guest.until("</presence>").contains("<status code='307'/>"));
    expect![[r#"
        > session end user3/rake
        1 session closed
        > session end user
        1 session closed
        > session list
        conclave: there are no sessions
        > room destroy garden
        garden@conference.localhost destroyed
        conclave: the room waits in the trash for 72 h: `conclave trash undo 3-1`
        > room list
        conclave: there are no rooms
    "#]]
    .assert_eq(&play(&server, "session end user3/rake\nsession end user\nsession list\nroom destroy garden\nroom list"));
    let told = guest.rest();
    assert!(told.contains("<policy-violation xmlns='urn:ietf:params:xml:ns:xmpp-streams'/>"), "{told}");
    assert!(told.contains("an administrator has ended this session"), "{told}");
    assert!(owner.rest().contains("<policy-violation "));
}
