//! Any archive takes older history, and imported messages can be retracted.

use std::fs;
use std::path::{Path, PathBuf};

use conclave_testkit::{Admin, Execute, STEP_LIMIT, within};
use conclave_xmpp::ns;

use crate::common::account::request;
use crate::common::{CONCLAVE, DevServer, RawClient};
use crate::moving_accounts::{host, put, run};
use crate::moving_messages::{
    IN_2020, bodies, from_tybalt, letter, message, offline_messages, page, put_ann, result, results, start_site,
};

const DAY_MS: u64 = 86_400_000;

/// A cluster, and the folder with the file of its room `hall`.
struct Hall {
    server: DevServer,
    folder: PathBuf,
}

impl Hall {
    fn start(archive_days: &str) -> Hall {
        let server = DevServer::start_with(&[("CONCLAVE_ARCHIVE_DAYS", archive_days), ("CONCLAVE_SHARDS", "1")]);
        Hall { folder: server.dir().join("site"), server }
    }

    fn admin(&self) -> Admin {
        self.server.dev.admin(1)
    }

    /// Writes the file. Returns the command that imports it.
    fn import(&self, results: &[String], flags: &str) -> String {
        let owner = format!("<item xmlns='{}' jid='user@localhost' affiliation='owner'/>", ns::MUC_ADMIN);
        let form = "<x xmlns='jabber:x:data' type='form'/>";
        let file =
            format!("<room xmlns='urn:conclave:room:1' jid='hall@conference.localhost'>{form}{owner}{}</room>", results.concat());

        fs::create_dir_all(self.folder.join("rooms")).unwrap();
        fs::write(self.folder.join("rooms/hall.xml"), file).unwrap();
        format!("import {}{flags}", self.folder.display())
    }

    fn texts(&self) -> String {
        texts(&mut self.server.bind("user", "reader"))
    }

    fn stores(&self, text: &str) -> bool {
        has_text(&self.server.dev.node_dir(1).join("archive"), text)
    }
}

fn texts(client: &mut RawClient) -> String {
    Vec::from_iter(client.archive("hall").into_iter().map(|(_, text)| text).filter(|text| !text.is_empty())).join(" ")
}

fn has_text(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| has_text(&entry.path(), text)),
        Err(_) => fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text)),
    }
}

/// A line of `author`, so many days ago.
fn line(id: &str, days: u64, author: &str, content: &str) -> String {
    let sender = format!("<x xmlns='{}'><item jid='{author}@localhost/old'/></x>", ns::MUC_USER);
    let attributes = format!("from='hall@conference.localhost/{author}' type='groupchat'");
    result(id, conclave_node::ticks::wall_clock().0 - days * DAY_MS, &message(&attributes, &format!("{content}{sender}")))
}

fn said(text: &str, days: u64) -> String {
    line(text, days, "user2", &format!("<body>{text}</body>"))
}

fn retraction(id: &str) -> String {
    format!("<retract xmlns='{}' id='{id}'/>", ns::RETRACT)
}

#[test]
fn a_second_run_adds_what_a_lifted_limit_had_left_out() {
    let hall = Hall::start("90");
    let file = [said("ancient", 900), said("old", 100), said("recent", 10), said("new", 1)];
    hall.admin().succeeds(&hall.import(&file[..3], " --accept-loss"), "messages: 1 new, 2 skipped");

    hall.admin().run("settings set archive_days 0").success();
    hall.admin().succeeds(&hall.import(&file, ""), "messages: 3 new, 1 unchanged");
    hall.admin().succeeds(&hall.import(&file, ""), "messages: 4 unchanged");
    assert_eq!(hall.texts(), "ancient old recent new");

    let with_oldest = [&[said("oldest", 1000)], &file[..]].concat();
    hall.admin().fails(&hall.import(&with_oldest, ""), "loss: messages before the end of the archive's older part");

    let renamed = file.map(|result| result.replacen(" id='", " id='other-", 1));
    hall.admin().fails(&hall.import(&renamed, ""), "under other ids");
}

#[test]
fn a_merge_changes_only_the_archive_and_both_parts_leave_by_export_and_backup() {
    let hall = Hall::start("0");
    let admin = hall.admin();
    admin.run("room create hall roomname=Present --owner user@localhost").success();

    let [mut owner, mut muted] = ["user", "user3"].map(|name| hall.server.bind(name, "desk"));
    owner.enter("hall", "Owner");
    muted.enter("hall", "Muted");
    owner.say("hall", "live");
    admin.run("room mute hall user3@localhost --for 1h").success();

    let file = [said("one", 9), said("two", 8)];
    admin.fails(&hall.import(&file, ""), "use `--merge`");
    admin.succeeds(&hall.import(&file, " --merge"), "present readers can read the added messages");
    admin.succeeds(&hall.import(&file, " --merge"), "rooms: 1 unchanged");

    admin.succeeds("room set hall", "roomname=Present");
    muted.ask("<message type='groupchat' to='hall@conference.localhost'><body>noise</body></message>", "<forbidden");
    owner.say("hall", "later");
    assert_eq!(hall.texts(), "one two live later");

    let [exported, backup, extracted] =
        ["exported", "backup", "extracted"].map(|name| hall.server.dir().join(name).display().to_string());
    admin.run(&format!("export {exported}")).success();
    admin.run(&format!("backup create {backup}")).success();
    CONCLAVE.command(&["backup", "extract", &backup, &extracted, "hall"]).execute().success();

    for folder in [exported, extracted] {
        let file = fs::read_dir(Path::new(&folder).join("rooms")).unwrap().next().unwrap().unwrap().path();
        assert_eq!(bodies(&fs::read_to_string(file).unwrap()), ["one", "two", "live", "later"]);
    }

    admin.run("room destroy hall --now").success();
    within(STEP_LIMIT, "the erasure of both parts", || (!hall.stores("<body>one") && !hall.stores("<body>live")).then_some(()));
}

#[test]
fn a_merge_waits_until_the_rooms_limits_are_lifted() {
    let hall = Hall::start("0");
    hall.admin().run("room create hall archivemessages=5 --owner user@localhost").success();

    let merge = hall.import(&[said("one", 9)], " --merge");
    hall.admin().fails(&merge, "loss: older messages of a room with limits");
    hall.admin().run("room set hall archivemessages=0").success();
    hall.admin().succeeds(&merge, "messages: 1 new");
}

#[test]
fn the_files_retractions_and_those_of_commands_wipe_imported_messages() {
    let hall = Hall::start("0");
    let mut file = vec![
        said("regretted", 9),
        said("later-regretted", 8),
        said("moderated", 7),
        said("purged", 6),
        line("kept", 5, "user3", "<body>kept</body>"),
        line("r1", 4, "user2", &retraction("regretted")),
        line("r2", 4, "user2", &retraction("kept")),
    ];
    hall.admin().succeeds(&hall.import(&file, ""), "retractions name the message of somebody else");
    assert!(!has_text(&hall.server.dev.node_dir(1), "<body>regretted"), "the text has entered the log");

    file.push(line("r3", 3, "user2", &retraction("later-regretted")));
    hall.admin().succeeds(&hall.import(&file, ""), "messages: 1 new, 7 unchanged, 1 retracted");
    hall.admin().succeeds(&hall.import(&file, ""), "messages: 8 unchanged");
    assert_eq!(hall.texts(), "moderated purged kept");

    hall.admin().run("room retract hall moderated").success();
    assert_eq!(hall.texts(), "purged kept");
    hall.admin().run("room purge --sender user2@localhost --since 30d --yes").success();
    assert_eq!(hall.texts(), "kept");

    let is_stored = |text| hall.stores(&format!("<body>{text}"));
    within(STEP_LIMIT, "the wipes", || (!["later-regretted", "moderated", "purged"].into_iter().any(is_stored)).then_some(()));
    assert!(is_stored("kept"));
}

/// A line whose file names no account.
fn line_of_nick(id: &str, nick: &str) -> String {
    let attributes = format!("from='hall@conference.localhost/{nick}' type='groupchat'");
    result(id, conclave_node::ticks::wall_clock().0 - 5 * DAY_MS, &message(&attributes, &format!("<body>{id}</body>")))
}

#[test]
fn a_purge_fails_until_it_has_the_nick_for_imported_messages_without_an_account() {
    let hall = Hall::start("0");
    // The first room of a purge is read, and later ones are probed.
    hall.admin().run("room create attic --owner user@localhost").success();

    // More than a page precedes the nicks, and their ids look like ejabberd's. One step cannot retract all of Romeo's.
    let named = (0..210).map(|number| line(&format!("1700000000{number:06}"), 9, "user3", "<body/>"));
    let of_romeo = (0..22).map(|number| line_of_nick(&format!("r{number}"), "Romeo"));
    let file = Vec::from_iter(named.chain(of_romeo).chain([line_of_nick("kept", "Juliet")]));
    hall.admin().run(&hall.import(&file, "")).success();

    let purge = "room purge --sender user2@localhost --since";
    hall.admin().fails(&format!("{purge} 30d"), "hall@conference.localhost: messages of that period name only a nick");
    hall.admin().succeeds(&format!("{purge} 2d"), "found 0 messages");

    hall.admin().succeeds(&format!("{purge} 30d --nick Romeo"), "found 22 messages");
    hall.admin().succeeds(&format!("{purge} 30d --nick Romeo --yes"), "retracted 22 messages");
    hall.admin().succeeds(&format!("{purge} 30d --nick Romeo"), "found 0 messages");
    hall.admin().succeeds(&format!("{purge} 30d --nick Juliet"), "found 1 message");
}

#[test]
fn a_merge_gives_an_account_in_use_its_messages_and_changes_nothing_else() {
    let dir = tempfile::tempdir().unwrap();
    let site = start_site(dir.path());
    put_ann(dir.path(), "", "");
    run(&site, "import", dir.path());

    let mut ann = site.session("ann", "secret");
    ann.ask("<presence/>", "<presence");
    request(&mut ann, "set", "<query xmlns='jabber:iq:roster'><item jid='friend@example.net'/></query>");
    ann.ask("</stream:stream>", "</stream:stream>");

    let mut local = site.session("local", "password");
    local.send("<message type='chat' to='ann@localhost'><body>waiting</body></message>");
    local.ask("<iq type='get' id='p' to='ann@localhost/absent'><ping xmlns='urn:xmpp:ping'/></iq>", "id='p'");

    put_ann(dir.path(), &results(0..3), "");
    let said = run(&site, "import", dir.path());
    assert!(said.contains("--merge=NAME adds only its messages"), "{said}");

    let said = run(&site, "import --merge", dir.path());
    assert!(said.contains("takes only its messages") && said.ends_with("direct messages: 3 new\n"), "{said}");

    let mut ann = site.session("ann", "secret");
    assert_eq!(bodies(&offline_messages(&mut ann)), ["waiting"]);
    assert_eq!(bodies(&page(&mut ann, "")), ["0", "1", "2", "waiting"]);
    assert_eq!(bodies(&page(&mut ann, "<max>2</max><after>old-1</after>")), ["2", "waiting"]);
    assert!(request(&mut ann, "get", "<query xmlns='jabber:iq:roster'/>").contains("friend@"));
    assert!(run(&site, "import --merge", dir.path()).ends_with("direct messages: 3 unchanged\n"));
}

#[test]
fn an_account_that_was_created_here_is_merged_only_by_its_name() {
    let dir = tempfile::tempdir().unwrap();
    let site = start_site(dir.path());
    site.user("add ann").success();
    put_ann(dir.path(), &results(0..1), "");

    assert!(run(&site, "import --merge", dir.path()).contains("accounts: 1 refused\nconclave: "));
    assert!(run(&site, "import --merge=ann", dir.path()).contains("direct messages: 1 new"));
    assert_eq!(bodies(&page(&mut site.session("ann", "password"), "")), ["0"]);
}

#[test]
fn the_retractions_of_an_accounts_file_wipe_archived_and_offline_messages() {
    let dir = tempfile::tempdir().unwrap();
    let site = start_site(dir.path());
    let named = |text: &str| from_tybalt(&format!("<body>{text}</body>")).replace(" type=", &format!(" id='{text}' type="));
    let archived = |text: &str| result(&format!("s-{text}"), IN_2020, &named(text));
    let retracting = |id: &str, time| result(&format!("r-{id}"), time, &from_tybalt(&retraction(id)));

    let first = ["early", "late", "kept"].map(archived).concat() + &retracting("early", IN_2020 + 1);
    let offline = [named("early"), letter("waiting"), from_tybalt(&retraction("early"))].concat();
    put_ann(dir.path(), &first, &offline);
    assert!(run(&site, "import", dir.path()).ends_with("direct messages: 4 new\noffline messages: 2 written\n"));

    // The old server has deleted the message, and has kept only its retraction.
    put_ann(dir.path(), &retracting("late", IN_2020 + 2), &offline);
    assert!(run(&site, "import", dir.path()).contains("direct messages: 1 new, 1 retracted"));

    let mut ann = site.session("ann", "secret");
    assert_eq!(bodies(&offline_messages(&mut ann)), ["waiting"]);
    within(STEP_LIMIT, "the wipe", || (bodies(&page(&mut ann, "")) == ["kept"]).then_some(()));
}

#[test]
fn files_without_personal_archives_are_a_loss_if_ejabberd_has_written_them() {
    let dir = tempfile::tempdir().unwrap();
    let site = start_site(dir.path());
    for (folder, name, remark) in [("ejabberd", "20260131-140509_localhost.xml", "loss"), ("other", "site.xml", "warning")] {
        let folder = dir.path().join(folder);
        put(&folder, name, host("<user name='ann' password='secret'/>"));
        assert!(run(&site, "import", &folder).contains(&format!("{remark}: no file has a personal archive")));
    }
}
