//! The data and the backups of released versions still open, and nothing of them is missing: see `../released/README.md`.

mod level_20;
mod level_21;
mod level_22;

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use conclave_meta::{FEATURE_LEVEL_MIN, Meta, UnixSeconds};
use conclave_node::storage::backup::BackupReader;
use conclave_testkit::fixtures::{files_in, unpack_all};
use conclave_testkit::loopback::own_address;
use conclave_testkit::{Execute, Serving, WITHOUT_TLS, net};
use conclave_xmpp::{BareJid, FullJid};
use tempfile::TempDir;

use crate::common::account::request;
use crate::common::files::web;
use crate::common::peer::last;
use crate::common::{CONCLAVE, DevServer, RawClient, Reach, join};

/// These releases kept only a room's history, which names no accounts.
const WITHOUT_ARCHIVES: [&str; 3] = ["017f495", "6f18778", "1e0c760"];

/// These releases were recorded without a vCard, pictures and an archive that never expires.
const WITHOUT_MEDIA: [&str; 4] = ["017f495", "6f18778", "1e0c760", "f96fe42"];
/// These later ones had no rosters, PEP or archives of accounts yet.
const WITHOUT_ACCOUNTS: [&str; 5] = ["835eb63", "9743c4d", "2a893e6", "6bf13b2", "24f8572"];

/// These later ones had no uploaded files or outside accounts yet.
const WITHOUT_FILES: [&str; 2] = ["c5933f7", "6d9da96"];

/// This later one had no imports or suspensions yet.
const WITHOUT_IMPORTS: &str = "3f3d55e";

/// These later ones had no offline messages outside the archive yet.
const WITHOUT_UNARCHIVED: [&str; 3] = ["6b768df", "0381c844", "25ed71a1"];

/// These later ones had no events or guards yet.
const WITHOUT_EVENTS: [&str; 3] = ["7ba8f9fb", "aab13eaf", "eca980ed"];

/// This later one had no groups or console admins yet.
const WITHOUT_GROUPS: &str = "f240349a";

/// This later one had no full names, bans or audit trail yet.
const WITHOUT_NAMES: &str = "5c0d26c4";

/// This later one had no trash, site-only rooms or imported direct messages yet.
const WITHOUT_TRASH: &str = "2e358767";

/// This later one had no accounts or files in the trash, and no older parts of archives yet.
const WITHOUT_OLDER_PARTS: &str = "b5c69f2d";

/// This second recording of a release has other data in its accounts, and neither files nor imports.
const WITH_OTHER_ACCOUNTS: &str = "0381c844-second";

const PICTURE: &str = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAIAAACQd1PeAAAADElEQVR42mM4Y2wMAAMBATP6P6i/AAAAAElFTkSuQmCC";

/// The directories are opened one after the other, because some of them have the same addresses.
#[test]
fn what_released_versions_have_stored_still_opens() {
    let (mut opened, mut restored) = (0, 0);
    for release in unpack_all(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released")) {
        for path in files_in(release.path()) {
            let name = path.file_name().unwrap().to_str().unwrap();
            println!("{}: {name}", release.commit);
            let dir = tempfile::tempdir().unwrap();
            if path.is_dir() {
                fs::rename(&path, dir.path()).unwrap();
                // The data must be served from the first moment on.
                let nodes = name.rsplit_once("nodes").unwrap().1;
                let server = open(dir, nodes);
                check_level(&release.commit, &server.dev.node_dir(1));
                check(&release.commit, server.c2s, server.web(1), &server.dev.node_dir(1), false);
                opened += 1;
            } else {
                let node = restore(&path, dir.path());
                check_level(&release.commit, &node.dir);
                check(&release.commit, node.status().addresses.c2s[0], web(&node), &node.dir, true);
                restored += 1;
            }
        }
    }
    assert!(opened >= 12 && restored >= 3, "{opened} directories, {restored} backups");
}

/// Checks all that the release `commit` has recorded. This changes the data, so it works only once.
pub fn check(commit: &str, c2s: SocketAddr, web: SocketAddr, node: &Path, is_restored: bool) {
    check_room(c2s);
    if WITHOUT_ARCHIVES.contains(&commit) {
        check_purge_by_nick(node);
    }
    if WITHOUT_MEDIA.contains(&commit) {
        return;
    }
    check_media(c2s);
    if WITHOUT_ACCOUNTS.contains(&commit) {
        return;
    }
    if commit == WITH_OTHER_ACCOUNTS {
        return check_other_accounts(c2s);
    }
    check_accounts(c2s);
    if WITHOUT_FILES.contains(&commit) {
        return;
    }
    check_file_and_source(c2s, web, node);
    if commit == WITHOUT_IMPORTS {
        return;
    }
    check_imported_room(c2s);

    // Exports, events and backups read every shard, and may fail while a home moves.
    CONCLAVE.admin(node).await_balanced();
    check_second_import(node);
    check_imported_and_suspended_accounts(c2s);
    if WITHOUT_UNARCHIVED.contains(&commit) {
        return;
    }
    RawClient::after(c2s, 4, "admin", "unarchived").ask("<presence/>", "Burn this.");
    if WITHOUT_EVENTS.contains(&commit) {
        return;
    }
    check_events_and_guard(c2s, node);
    if commit == WITHOUT_GROUPS {
        return;
    }
    check_admin_invitation_and_token(node, is_restored);
    if commit != WITHOUT_NAMES {
        level_20::check(c2s, node, is_restored);
    }
    if ![WITHOUT_NAMES, WITHOUT_TRASH].contains(&commit) {
        level_21::check(c2s, node);
    }
    if !is_below_level_22(commit) {
        level_22::check(c2s, web, node);
    }

    // This comes last, because it removes a member.
    check_group(c2s, node);
}

pub fn open(dir: TempDir, nodes: &str) -> DevServer {
    // Only a node with a CA shows its certificate. This CA never answers, so it cannot replace a lost one.
    let ca = format!("https://{}/dir", own_address());

    let mut environment = Vec::new();
    if dir.path().join(level_20::CERTIFICATE_STATUS).exists() {
        environment.extend([("CONCLAVE_ACME_DIRECTORY", ca.as_str()), ("CONCLAVE_ACME_LISTEN", "127.0.0.1:0")]);
    }

    DevServer::of(CONCLAVE.unbalanced_dev_in(dir, &["--nodes", nodes], &environment))
}

fn restore(backup: &Path, dir: &Path) -> Serving {
    CONCLAVE.command(&["backup", "restore"]).arg(backup).arg("--dir").arg(dir.join("data")).execute().success();
    CONCLAVE.serve(dir, &format!("websocket = ['127.0.0.1:0']\n{WITHOUT_TLS}"))
}

fn is_below_level_22(commit: &str) -> bool {
    let lists: [&[&str]; 6] = [
        &WITHOUT_MEDIA,
        &WITHOUT_ACCOUNTS,
        &WITHOUT_FILES,
        &WITHOUT_UNARCHIVED,
        &WITHOUT_EVENTS,
        &[WITHOUT_IMPORTS, WITHOUT_GROUPS, WITHOUT_NAMES, WITHOUT_TRASH, WITHOUT_OLDER_PARTS, WITH_OTHER_ACCOUNTS],
    ];
    lists.iter().any(|list| list.contains(&commit))
}

/// The level rises no further than it must, and only a cluster that was founded at level 22 has that level's defaults.
fn check_level(commit: &str, node: &Path) {
    let has_new_defaults = !is_below_level_22(commit);

    let level = if has_new_defaults { level_22::LEVEL } else { FEATURE_LEVEL_MIN };
    assert_eq!(CONCLAVE.admin(node).status().unwrap()["feature_level"], level.max(FEATURE_LEVEL_MIN));

    let settings = CONCLAVE.run(node, &["settings", "list"]).success();
    let value_of = |key: &str| settings.lines().find_map(|line| line.strip_prefix(key)).unwrap().trim().to_owned();

    // No default may close the rooms of an older cluster.
    assert_eq!(value_of("site_only_rooms"), has_new_defaults.to_string(), "{settings}");

    // A program of level 21 cannot read `archive`, and must be able to run an older cluster.
    assert_eq!(value_of("files_days") == "archive", has_new_defaults, "{settings}");
}

fn check_purge_by_nick(node: &Path) {
    let admin = CONCLAVE.admin(node);
    admin.await_balanced();

    let purge = "room purge library --since 2020-01-01T00:00:00Z --sender";
    admin.fails(&format!("{purge} user2@localhost"), "name only a nick");
    admin.succeeds(&format!("{purge} user@localhost --nick Ada"), "found 1 message");
    admin.succeeds(&format!("{purge} user2@localhost --nick Ada --yes"), "retracted 1 message");
}

fn check_media(c2s: SocketAddr) {
    let mut owner = RawClient::after(c2s, 4, "user", "media");
    let mut vcard =
        |of: &str| owner.ask(&format!("<iq type='get' id='vcard' to='{of}'><vCard xmlns='vcard-temp'/></iq>"), "</iq>");
    let (of_room, of_account) = (vcard("library@conference.localhost"), vcard("user@localhost"));
    assert!(of_room.contains(PICTURE), "{of_room}");
    assert!(of_account.contains(PICTURE) && of_account.contains("<FN>Ada of the Library</FN>"), "{of_account}");
    owner.ask("<iq type='set' id='set'><vCard xmlns='vcard-temp'><FN>Ada</FN></vCard></iq>", "id='set' type='result'");
    owner.ask("<iq type='get' id='get'><vCard xmlns='vcard-temp'/></iq>", "<FN>Ada</FN></vCard></iq>");
    let archived = owner.archive("library");
    assert!(archived.iter().any(|(_, body)| body == "The first book is here."), "{archived:?}");
}

fn check_accounts(c2s: SocketAddr) {
    let [mut ada, mut bruno] = ["user", "user2"].map(|name| RawClient::after(c2s, 4, name, "accounts"));
    let stored = [
        ("get", "<query xmlns='jabber:iq:roster'/>", "jid='user2@localhost' subscription='from' name='Bruno' ask='subscribe'"),
        ("get", "<blocklist xmlns='urn:xmpp:blocking'/>", "user3@localhost"),
        ("get", "<query xmlns='jabber:iq:private'><shelf xmlns='urn:example:shelf'/></query>", "Poetry"),
        ("get", "<prefs xmlns='urn:xmpp:mam:2'/>", "user4@localhost"),
        ("get", &pubsub("<items node='urn:xmpp:bookmarks:1'/>"), "The Library"),
        ("get", &pubsub("<items node='urn:example:notes'/>"), "A note"),
        ("get", &pubsub("<items node='urn:example:keys'/>"), &"k".repeat(5000)),
        ("set", "<query xmlns='urn:xmpp:mam:2'/>", "Your book is due."),
    ];
    for (kind, payload, expected) in stored {
        check_answer(&mut ada, kind, payload, expected);
    }
    let waiting = bruno.ask("<presence/>", "Your book is due.");
    assert!(waiting.contains("type='subscribe'"), "{waiting}");
    let note =
        pubsub("<publish node='urn:example:notes'><item><entry xmlns='urn:example:notes'>Another</entry></item></publish>");
    ada.send(&format!("<iq type='set' id='note'>{note}</iq>"));
    bruno.until("Another");
}

fn check_other_accounts(c2s: SocketAddr) {
    let mut ada = RawClient::after(c2s, 4, "user", "accounts");
    for (kind, payload, expected) in [
        ("get", "<query xmlns='jabber:iq:roster'/>", "<group>Readers</group>"),
        ("get", "<blocklist xmlns='urn:xmpp:blocking'/>", "tybalt@example.org"),
        ("get", &pubsub("<items node='urn:xmpp:bookmarks:1'/>"), "The Library"),
        ("get", &pubsub("<items node='urn:example:notes'/>"), &"Silence in the reading room. ".repeat(199)),
        ("set", "<query xmlns='urn:xmpp:mam:2'/>", "The key is under the mat."),
    ] {
        check_answer(&mut ada, kind, payload, expected);
    }
}

fn pubsub(request: &str) -> String {
    format!("<pubsub xmlns='http://jabber.org/protocol/pubsub'>{request}</pubsub>")
}

fn check_answer(client: &mut RawClient, kind: &str, payload: &str, expected: &str) {
    let answer = client.ask(&format!("<iq type='{kind}' id='stored'>{payload}</iq>"), "</iq>");
    assert!(answer.contains(expected), "{payload}: {answer}");
}

fn check_file_and_source(c2s: SocketAddr, web: SocketAddr, node: &Path) {
    let query = "<iq type='get' id='file'><query xmlns='jabber:iq:private'><file xmlns='urn:example:file'/></query></iq>";
    let note = RawClient::after(c2s, 4, "user", "files").ask(query, "</iq>");
    let response = net::get(web, last(&note, "path"), None);
    assert!(response.ends_with(PICTURE), "{response}");
    assert!(CONCLAVE.run(node, &["user", "source", "clerk"]).success().contains("4711"));
}

fn check_imported_room(c2s: SocketAddr) {
    let mut visitor = RawClient::after(c2s, 4, "user", "imports");
    visitor.ask(&join("attic", "Ada"), "<subject>Dust</subject>");
    let messages = [("1556668800000001", "A map"), ("q7-Lk_2w", "A globe")];
    assert_eq!(visitor.archive("attic"), messages.map(|(id, body)| (id.to_owned(), body.to_owned())));
    let query = "<iq type='set' id='page' to='attic@conference.localhost'><query xmlns='urn:xmpp:mam:2'>\
                 <set xmlns='http://jabber.org/protocol/rsm'><after>1556668800000001</after></set></query></iq>";
    let page = visitor.ask(query, "</iq>");
    assert!(!page.contains("A map"), "{page}");
    for said in ["A globe", "2020-05-01T00:00:00", "/Dora'", "id='old-dora'", "jid='dora@example.net"] {
        assert!(page.contains(said), "{said}: {page}");
    }
}

/// An import changes only a room and an account that are still marked as imported. A login of the account would prevent that.
fn check_second_import(node: &Path) {
    let dir = tempfile::tempdir().unwrap();
    let run = |command| CONCLAVE.at(node, &[command, "--accept-loss"]).arg(dir.path()).execute().success();
    run("export");
    for file in ["accounts", "rooms"].into_iter().flat_map(|kind| files_in(&dir.path().join(kind))) {
        let text = fs::read_to_string(&file).unwrap();
        if text.contains("Attic") {
            assert!(!text.contains("SCRAM-SHA-256"), "{text}");
            fs::write(file, text.replace("Attic", "Loft")).unwrap();
        } else {
            fs::remove_file(file).unwrap();
        }
    }
    assert_eq!(run("import"), "accounts: 1 changed\nrooms: 1 changed\nmessages: 2 unchanged\n");
}

fn check_imported_and_suspended_accounts(c2s: SocketAddr) {
    let mut carla = RawClient::logging_in(c2s, 4, &FullJid::parse("carla@localhost/desk").unwrap(), "pencil");
    let roster = carla.ask("<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>", "</iq>");
    for said in ["'dora@example.net' subscription='both' name='Dora'><group>Binders<", "'emil@example.net' subscription='to'"] {
        assert!(roster.contains(said), "{said}: {roster}");
    }
    check_refused_login(c2s, "debtor", "<account-disabled");
}

fn check_refused_login(c2s: SocketAddr, user: &str, condition: &str) {
    let login = STANDARD.encode(format!("\0{user}\0password"));
    let auth = format!("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{login}</auth>");
    RawClient::after(c2s, 1, user, "desk").ask(&auth, condition);
}

fn check_events_and_guard(c2s: SocketAddr, node: &Path) {
    CONCLAVE.run(node, &["room", "say", "stage", "A retry.", "--id", "curtain"]).success();
    let events = CONCLAVE.run(node, &["events", "--after", "oldest", "--no-follow", "--json"]).success();
    assert!(events.contains("Curtain up.") && !events.contains("A retry."), "{events}");

    // The node has no backend to ask.
    RawClient::after(c2s, 4, "user2", "guarded").ask(&join("stage", "Bruno"), "type='wait'");
}

fn check_admin_invitation_and_token(node: &Path, is_restored: bool) {
    let meta = meta_of(node);
    let is_admin = |account| meta.accounts().get(&BareJid::parse(account).unwrap()).unwrap().is_admin;
    assert!(is_admin("warden@localhost") && !is_admin("editor@localhost"));

    // No command lists an invitation a week after the recording. At the time 0, none has expired.
    let apprentice = BareJid::parse("apprentice@localhost").ok();
    let invited = meta.pending_invitations(UnixSeconds(0)).find(|pending| pending.invitation.account == apprentice);
    assert_eq!(invited.is_none(), is_restored, "only a restore ends the invitation");
    assert!(invited.is_none_or(|invited| invited.is_open && invited.invitation.teams == [1]));

    let tokens = CONCLAVE.run(node, &["token", "list"]).success();
    assert!(tokens.contains("console: groups, operate, settings, announce;"), "{tokens}");
}

/// The node's present meta, which is the first section of a backup.
fn meta_of(node: &Path) -> Meta {
    let dir = tempfile::tempdir().unwrap();
    let backup = dir.path().join("present.backup");
    CONCLAVE.at(node, &["backup", "create"]).arg(&backup).execute().success();

    let (_, mut reader) = BackupReader::open(fs::File::open(backup).unwrap()).unwrap();
    reader.next_section().unwrap();
    let records: Vec<_> = reader.pairs().map(Result::unwrap).collect();
    Meta::read(&records).unwrap()
}

/// The removal shows that the marks were kept: a contact, a bookmark or a membership without its mark would stay.
fn check_group(c2s: SocketAddr, node: &Path) {
    let shown = CONCLAVE.run(node, &["group", "show", "Press"]).success();
    assert!(shown.contains("Press (id 1): 2 members"), "{shown}");

    let mut printer = RawClient::after(c2s, 4, "printer", "groups");
    let lists = |client: &mut RawClient| {
        let roster = request(client, "get", "<query xmlns='jabber:iq:roster'/>");
        roster + &request(client, "get", &pubsub("<items node='urn:xmpp:bookmarks:1'/>"))
    };
    let given = lists(&mut printer);
    for said in ["jid='editor@localhost' subscription='both'", "<group>Press</group>", "press@conference.localhost"] {
        assert!(given.contains(said), "{said}: {given}");
    }
    assert!(!given.contains("binder@"), "{given}");

    // The account and the room follow in any order, so each has its own session.
    let mut occupant = RawClient::after(c2s, 4, "printer", "room");
    occupant.ask(&join("press", "Printer"), "affiliation='member'");

    CONCLAVE.run(node, &["group", "remove", "Press", "printer"]).success();
    occupant.until("code='321'");
    occupant.ask(&join("press", "Printer"), "<registration-required ");
    printer.until("jid='editor@localhost' subscription='remove'");
    let left = lists(&mut printer);
    assert!(!left.contains("editor@") && !left.contains("press@"), "{left}");
}

pub fn check_room(c2s: SocketAddr) {
    // The accounts exist, with their passwords.
    let [mut owner, mut member, mut banned, _admin] =
        ["user", "user2", "user3", "admin"].map(|name| RawClient::after(c2s, 4, name, "desk"));
    let room = ask(&mut owner, "http://jabber.org/protocol/disco#info", "");
    for said in ["name='The Library'", "'muc_persistent'", "'muc_membersonly'", "'muc_passwordprotected'"] {
        assert!(room.contains(said), "{said}: {room}");
    }
    let listed = |client: &mut RawClient, affiliation: &str| {
        ask(client, "http://jabber.org/protocol/muc#admin", &format!("<item affiliation='{affiliation}'/>"))
    };
    let owners = listed(&mut owner, "owner");
    assert!(owners.contains("jid='user@localhost'"), "{owners}");
    let members = listed(&mut owner, "member");
    assert!(members.contains("jid='user2@localhost'") && members.contains("nick='Bruno'"), "{members}");
    let outcasts = listed(&mut owner, "outcast");
    assert!(outcasts.contains("jid='user3@localhost'") && outcasts.contains("<reason>too loud</reason>"), "{outcasts}");

    // In a members-only room, an outcast is told no more than every stranger.
    let refused = enter(&mut banned, "quiet", "</presence>");
    assert!(refused.contains("<registration-required "), "{refused}");
    let refused = enter(&mut member, "loud", "</presence>");
    assert!(refused.contains("<not-authorized "), "{refused}");
    let shown = enter(&mut member, "quiet", "</subject>");
    for said in ["affiliation='member'", "<body>The first book is here.</body>", "<subject>Silence</subject>"] {
        assert!(shown.contains(said), "{said}: {shown}");
    }
}

fn ask(client: &mut RawClient, namespace: &str, about: &str) -> String {
    client.send(&format!(
        "<iq type='get' id='ask' to='library@conference.localhost'><query xmlns='{namespace}'>{about}</query></iq>"
    ));
    client.until("</iq>")
}

fn enter(client: &mut RawClient, password: &str, until: &str) -> String {
    client.send(&format!(
        "<presence to='library@conference.localhost/Reader'><x xmlns='http://jabber.org/protocol/muc'>\
         <password>{password}</password></x></presence>"
    ));
    client.until(until)
}
