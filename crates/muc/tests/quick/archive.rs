//! XEP-0313: what the archive of a room has, and who may read it.

use crate::stage::{Stage, Transcript, admin, configure, join};
use conclave_muc::Room;
use conclave_xmpp::Timestamp;
use expect_test::expect;

fn say(who: &str, content: &str) -> String {
    format!("{who}: <message to='r@c' type='groupchat'>{content}</message>\n")
}

fn ask(who: &str, content: &str) -> String {
    format!("{who}: <iq id='m' type='set' to='r@c'><query xmlns='urn:xmpp:mam:2' queryid='q'>{content}</query></iq>\n")
}

fn form(var: &str, value: &str) -> String {
    format!(
        "<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>urn:xmpp:mam:2</value></field>\
         <field var='{var}'><value>{value}</value></field></x>"
    )
}

fn page(content: &str) -> String {
    format!("<set xmlns='http://jabber.org/protocol/rsm'>{content}</set>")
}

/// The owner and Ann have said `a` to `f` in turn, a second apart.
fn talked() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    for (number, body) in ["a", "b", "c", "d", "e", "f"].into_iter().enumerate() {
        stage.now = Timestamp(1_700_000_000_000 + number as u64 * 1000);
        stage.play(&say(["owner", "ann"][number % 2], &format!("<body>{body}</body>")));
    }
    stage
}

/// What the archive answers, as bodies, and then what the `fin` says.
fn found(stage: &mut Stage, who: &str, query: &str) -> String {
    let between =
        |text: &str, from: &str, to: &str| text.split_once(from).and_then(|(_, rest)| Some(rest.split_once(to)?.0.to_owned()));
    let ids: Vec<String> = stage.kept.iter().map(|kept| kept.message.stanza_id.to_string()).collect();
    let mut said = String::new();
    for line in stage.play(&ask(who, query)).lines() {
        if let Some(body) = between(line, "<body>", "</body>") {
            said.push_str(&body);
        } else if let Some(fin) = between(line, "<fin xmlns='urn:xmpp:mam:2'", "</fin>") {
            let fin = fin.replace(" xmlns='http://jabber.org/protocol/rsm'", "");
            let named = ids.iter().enumerate().fold(fin, |fin, (number, id)| fin.replace(id.as_str(), &format!("#{number}")));
            said.push_str(&format!(" {}", named.trim_start()));
        } else {
            said.push_str(&between(line, "<error", "</error>").unwrap_or_else(|| line.to_owned()));
        }
    }
    said
}

#[test]
fn a_message_comes_back_as_it_was_said() {
    let mut stage = Stage::opened();
    stage.play(&say("owner", "<body>hi</body><x xmlns='http://jabber.org/protocol/muc#user'/>"));
    stage.play(&ask("owner", "")).assert_is(expect![[r#"
        owner < <message from='r@c'><result xmlns='urn:xmpp:mam:2' queryid='q' id='000000000000000371e8c779dae638b1'><forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' stamp='2023-11-14T22:13:20.000Z'/><message xmlns='jabber:client' from='r@c/Owner' id='000000000000000371e8c779dae638b1' type='groupchat'><body>hi</body><x #='user'><item affiliation='owner' jid='owner@h/1' role='moderator'/></x></message></forwarded></result></message>
        owner < <iq from='r@c' id='m' type='result'><fin xmlns='urn:xmpp:mam:2' complete='true'><set xmlns='http://jabber.org/protocol/rsm'><first>000000000000000371e8c779dae638b1</first><last>000000000000000371e8c779dae638b1</last><count>1</count></set></fin></iq>
    "#]]);
}

#[test]
fn pages_follow_each_other_without_gap_and_repeat() {
    let mut stage = talked();
    let id = |stage: &Stage, number: usize| stage.kept[number].message.stanza_id.to_string();
    let (second, fifth) = (id(&stage, 1), id(&stage, 4));
    let between =
        form("after-id", &second).replace("</x>", &format!("<field var='before-id'><value>{fifth}</value></field></x>"));
    let said: String = [
        String::new(),
        page("<max>2</max>"),
        page(&format!("<max>2</max><after>{second}</after>")),
        page(&format!("<max>2</max><before>{fifth}</before>")),
        page("<max>2</max><before/>"),
        page("<max>2</max><before/>") + "<flip-page/>",
        page("<max>0</max>"),
        between,
        form("start", "2023-11-14T22:13:24Z"),
        form("end", "2023-11-14T22:13:20.500Z"),
        form("with", "r@c/Ann"),
        form("with", "r@c/Ann") + &page("<max>1</max><before/>"),
        form("ids", &fifth),
    ]
    .iter()
    .map(|query| found(&mut stage, "ann", query) + "\n")
    .collect();
    expect![[r#"
        abcdef complete='true'><set><first>#0</first><last>#5</last><count>6</count></set>
        ab ><set><first>#0</first><last>#1</last><count>6</count></set>
        cd ><set><first>#2</first><last>#3</last><count>6</count></set>
        cd ><set><first>#2</first><last>#3</last><count>6</count></set>
        ef ><set><first>#4</first><last>#5</last><count>6</count></set>
        fe ><set><first>#4</first><last>#5</last><count>6</count></set>
         ><set><count>6</count></set>
        cd complete='true'><set><first>#2</first><last>#3</last></set>
        ef complete='true'><set><first>#4</first><last>#5</last></set>
        a complete='true'><set><first>#0</first><last>#0</last></set>
        bdf complete='true'><set><first>#1</first><last>#5</last></set>
        f ><set><first>#5</first><last>#5</last></set>
        e complete='true'><set><first>#4</first><last>#4</last></set>
    "#]]
    .assert_eq(&said);
}

/// An id that another room has given at a place in its log where [`talked`] has a message, too.
fn of_another_room() -> String {
    let mut stage = Stage::new();
    stage.service.secret = [8; 32];
    stage.play(&(join("owner", "Owner") + &say("owner", "<body>a</body>").repeat(3)));
    stage.kept[2].message.stanza_id.to_string()
}

#[test]
fn what_makes_no_sense_is_named() {
    let mut stage = talked();
    let other = format!("{:016x}00000000", stage.kept[2].index);
    let said: String = [
        form("start", "yesterday"),
        form("with", "@"),
        form("colour", "tea"),
        page(&format!("<before>{}</before>", stage.kept[0].message.stanza_id)),
        page(&format!("<after>{}</after>", stage.kept[5].message.stanza_id)),
        page(&format!("<after>{}</after>", of_another_room())),
        form("before-id", "nobody's"),
        form("ids", &other),
        page("<max>many</max>"),
        page("<index>3</index>"),
        page("<before>a</before><after>b</after>"),
        page("<after>ffffffffffffffff00000000</after>"),
        page("<max>10000</max>"),
        form("ids", "x").replace("<value>x</value>", &"<value>x</value>".repeat(251)),
    ]
    .iter()
    .map(|query| found(&mut stage, "ann", query) + "\n")
    .collect();
    expect![[r#"
         type='modify'><bad-request/><text>start must be a timestamp such as 2026-01-31T14:05:09Z</text>
         type='modify'><bad-request/><text>with "@" is not a JID: nodepart empty despite the presence of a @</text>
         type='cancel'><feature-not-implemented/><text>unknown archive filter "colour"</text>
         complete='true'><set><count>6</count></set>
         complete='true'><set><count>6</count></set>
         type='cancel'><item-not-found/><text>there is no message "0000000000000004ba29a1b03d6bd131" in this archive</text>
         type='cancel'><item-not-found/><text>there is no message "nobody's" in this archive</text>
         type='cancel'><item-not-found/><text>there is no message "000000000000000600000000" in this archive</text>
         type='modify'><bad-request/><text>max in the result set is not a number</text>
         type='cancel'><feature-not-implemented/><text>paging by index is not supported: use before or after with a message id</text>
         type='modify'><bad-request/><text>before and after cannot be combined in a result set; use before-id and after-id</text>
         type='cancel'><item-not-found/><text>there is no message "ffffffffffffffff00000000" in this archive</text>
        abcdef complete='true'><set><first>#0</first><last>#5</last><count>6</count></set>
         type='modify'><not-acceptable/><text>ids must have at most 250 ids</text>
    "#]]
    .assert_eq(&said);
}

#[test]
fn who_may_enter_may_read() {
    let mut stage = talked();
    assert!(found(&mut stage, "stranger", "").starts_with("abcdef"), "the room is open");
    stage.play(&configure(&[("muc#roomconfig_roomsecret", "sesame")]));
    assert!(found(&mut stage, "stranger", "").contains("is password-protected"));
    assert!(found(&mut stage, "ann", "").starts_with("abcdef"), "she is in");
    stage.play(&admin("owner", "<item jid='bob@h' affiliation='member'/>"));
    assert!(found(&mut stage, "bob", "").contains("is password-protected"), "a member needs the password, too");
    assert!(found(&mut stage, "admin", "").starts_with("abcdef"), "an admin of the service does not");
    assert!(found(&mut stage, "owner/outside", "").starts_with("abcdef"), "nor does an owner, who can look it up");
    stage.play(&configure(&[("muc#roomconfig_roomsecret", ""), ("muc#roomconfig_membersonly", "1")]));
    assert!(found(&mut stage, "stranger", "").contains("only members"));
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='outcast'/>"));
    assert!(found(&mut stage, "ann", "").contains("you are banned"));
}

#[test]
fn accounts_are_shown_to_those_who_may_see_them() {
    let mut stage = talked();
    let accounts = |stage: &mut Stage, who: &str| stage.play(&ask(who, "")).matches(" jid='owner@h/1'").count();
    assert_eq!(accounts(&mut stage, "owner"), 3, "to admins");
    assert_eq!(accounts(&mut stage, "ann"), 0);
    assert_eq!(found(&mut stage, "ann", &form("with", "owner@h")).split_once(' ').unwrap().0, "", "nor can she ask for them");
    stage.play(&configure(&[("muc#roomconfig_whois", "anyone")]));
    stage.play(&say("owner", "<body>g</body>"));
    assert_eq!(accounts(&mut stage, "ann"), 1, "what was said before stays as it was");
    assert_eq!(accounts(&mut stage, "stranger"), 1);
    for (with, texts) in [("owner@h", "g"), ("owner@h/1", "g"), ("owner@h/2", "")] {
        assert_eq!(found(&mut stage, "ann", &form("with", with)).split_once(' ').unwrap().0, texts, "{with}");
    }
    stage.play(&configure(&[("muc#roomconfig_whois", "moderators")]));
    assert_eq!(accounts(&mut stage, "stranger"), 0, "the room hides them again");
}

#[test]
fn not_everything_is_kept() {
    let mut stage = talked();
    stage.play(&say("ann", "<body>psst</body><no-store xmlns='urn:xmpp:hints'/>"));
    stage.play(&say("ann", "<composing xmlns='http://jabber.org/protocol/chatstates'/>"));
    stage.play("ann: <message to='r@c/Owner' type='chat'><body>private</body></message>");
    assert_eq!(stage.kept.len(), 6);
    stage.play(&say("owner", "<subject>tea</subject>"));
    assert_eq!(stage.kept.len(), 7);
    stage.play(&configure(&[("muc#roomconfig_enablearchiving", "0")]));
    stage.play(&say("ann", "<body>off the record</body>"));
    assert_eq!(stage.kept.len(), 7);
    assert!(found(&mut stage, "ann", "").starts_with("abcdef"), "what was kept stays");
}

#[test]
fn a_room_of_the_same_name_does_not_have_the_archive_of_the_former_one() {
    let mut stage = talked();
    let former = stage.kept[0].archive;
    stage.play("ann: <presence to='r@c/Ann' type='unavailable'/>\nowner: <presence to='r@c/Owner' type='unavailable'/>");
    assert!(stage.room.is_absent() && stage.kept.is_empty());
    stage.play(&join("ann", "Ann"));
    assert!(!stage.play(&ask("ann", "")).contains("<body>"));
    stage.play(&say("ann", "<body>new</body>"));
    assert!(stage.kept.last().unwrap().archive > former);
}

/// Rooms from before feature level 4 have some messages, and no archive.
#[test]
fn the_archive_begins_with_what_newcomers_are_shown() {
    let mut stage = talked();
    let mut state = stage.room.state().unwrap();
    state.archive = None;
    stage.room = Room::with_state(stage.room.jid().clone(), state);
    assert!(stage.room.lacks_archive());
    stage.kept = stage.room.begin_archive();
    let first = stage.kept[0].index;
    assert_eq!(stage.kept.iter().map(|kept| kept.archive).collect::<Vec<_>>(), [first; 6]);
    assert!(found(&mut stage, "ann", "").starts_with("abcdef complete='true'"));
    assert!(!stage.room.lacks_archive() && stage.room.begin_archive().is_empty());
}

#[test]
fn a_page_has_a_limit_of_messages_and_one_of_bytes() {
    for (bytes, messages) in [(1, 250), (1900, 106)] {
        let mut stage = Stage::opened();
        stage.play(&say("owner", &format!("<body>{}</body>", "a".repeat(bytes))).repeat(300));
        let answer = stage.play(&ask("owner", &page("<max>10000</max>")));
        assert_eq!((answer.matches("<body>").count(), answer.contains("complete=")), (messages, false));
    }
}

#[test]
fn messages_that_are_too_many_or_too_old_are_hidden_at_once() {
    let day_after_d = Timestamp(1_700_000_003_000 + 86_400_000);
    for (field, service_days) in [
        (("muc#roomconfig_archivemessages", "3"), 0),
        (("muc#roomconfig_archivedays", "1"), 0),
        (("muc#roomconfig_historylength", "20"), 1),
    ] {
        let mut stage = talked();
        (stage.now, stage.service.archive_days) = (day_after_d, service_days);
        stage.play(&configure(&[field]));
        assert_eq!(
            found(&mut stage, "ann", ""),
            "def complete='true'><set><first>#3</first><last>#5</last><count>3</count></set>"
        );
        let hidden = form("ids", &stage.kept[2].message.stanza_id);
        assert!(found(&mut stage, "ann", &hidden).contains("<item-not-found/>"));
        assert_eq!(stage.play(&join("bob", "Bob")).matches("<body>").count(), 3);
    }
}

#[test]
fn only_admins_of_the_service_get_back_an_archive_that_was_kept() {
    for (keeps, days, who, is_back) in [("1", 0, "admin", true), ("0", 0, "admin", false), ("1", 32, "ann", false)] {
        let mut stage = talked();
        stage.play(&configure(&[("muc#roomconfig_persistentroom", "1"), ("muc#roomconfig_keeparchive", keeps)]));
        stage.play(
            "owner: <iq id='d' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><destroy/></query></iq>",
        );
        assert_eq!(stage.kept.is_empty(), keeps == "0");
        stage.now = stage.now.plus(days * 86_400_000);
        assert!(stage.play(&join(who, "New")).contains("code='201'"));
        assert_eq!(found(&mut stage, who, "").starts_with("abcdef"), is_back);
        stage.play(&format!("{who}: GONE"));
        stage.now = stage.now.plus(86_400_000);
        assert_eq!(found(&mut stage, "stranger", "").contains("only members"), is_back);
    }
}

#[test]
fn the_subject_is_shown_to_those_who_may_read_the_archive() {
    let info =
        |who: &str| format!("{who}: <iq id='i' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>");
    for (field, readers) in [("persistentroom", "owner bob stranger"), ("membersonly", "owner bob"), ("roomsecret", "owner")] {
        let mut stage = Stage::opened();
        stage.play(&configure(&[("muc#roomconfig_publicroom", "1"), (&format!("muc#roomconfig_{field}"), "1")]));
        stage.play(&admin("owner", "<item jid='bob@h' affiliation='member'/><item jid='eve@h' affiliation='outcast'/>"));
        stage.play(&say("owner", "<subject>secret</subject>"));
        let all = ["owner", "bob", "stranger", "eve"].into_iter().filter(|who| stage.play(&info(who)).contains("secret</value>"));
        assert_eq!(all.collect::<Vec<_>>().join(" "), readers);
    }
}

#[test]
fn filters_take_the_whole_room_any_time_and_a_count() {
    let mut stage = talked();
    for (query, answer) in [
        (form("with", "r@c"), "abcdef complete='true'"),
        (form("start", "0001-01-01T00:00:00Z"), "abcdef complete='true'"),
        (form("end", "9999-12-31T23:59:59Z"), "abcdef complete='true'"),
        (form("start", "2023-11-14T22:13:24.000001Z"), "f complete='true'"),
        (form("start", "2023-11-14T22:13:24Z") + &page("<max>0</max>"), " ><set><count>2</count>"),
        (form("with", "r@c/Ann") + &page("<max>0</max>"), " ><set><count>3</count>"),
    ] {
        let found = found(&mut stage, "ann", &query);
        assert!(found.starts_with(answer), "{query}: {found}");
    }
}

#[test]
fn a_client_catches_up_from_a_message_that_was_not_archived() {
    let mut stage = Stage::opened();
    let unarchived = |stage: &mut Stage| {
        let sent = stage.play(&say("owner", "<body>psst</body><no-store xmlns='urn:xmpp:hints'/>"));
        sent.split_once("sid:0' id='").unwrap().1[..32].to_owned()
    };
    let after = |stage: &mut Stage, id: &str| found(stage, "ann", &page(&format!("<after>{id}</after>")));
    let first = unarchived(&mut stage);
    assert!(after(&mut stage, &first).starts_with(" complete='true'"), "there is no archive yet");
    stage.play(&say("owner", "<body>a</body>"));
    let second = unarchived(&mut stage);
    stage.play(&(say("owner", "<body>b</body>") + &say("owner", "<body>c</body>")));
    assert!(after(&mut stage, &first).starts_with("abc ") && after(&mut stage, &second).starts_with("bc "));
    assert!(found(&mut stage, "ann", &form("before-id", &second)).starts_with("a "));
    stage.play(&configure(&[("muc#roomconfig_archivemessages", "1")]));
    assert!([first, second].iter().all(|id| after(&mut stage, id).contains("<item-not-found/>")), "she has to learn of the gap");
}

#[test]
fn markers_and_reactions_are_archived_and_leave_the_history_to_the_talk() {
    let mut stage = talked();
    let store = "<store xmlns='urn:xmpp:hints'/>";
    let signals = say("ann", "<displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>")
        + &say("ann", &format!("<reactions xmlns='urn:xmpp:reactions:0' id='1'/>{store}"));
    stage.play(&(signals.repeat(10) + &say("ann", "<body>g</body><markable xmlns='urn:xmpp:chat-markers:0'/>")));
    assert_eq!((stage.kept.len(), stage.play(&join("bob", "Bob")).matches("<body>").count()), (27, 7));
}

#[test]
fn a_chat_state_is_archived_only_with_a_hint_and_stays_out_of_the_history() {
    let mut stage = talked();
    let before = stage.kept.len();
    let gone = "<gone xmlns='http://jabber.org/protocol/chatstates'/>";

    stage.play(&say("ann", gone));
    assert_eq!(stage.kept.len(), before);

    stage.play(&say("ann", &format!("{gone}<store xmlns='urn:xmpp:hints'/>")));
    assert_eq!(stage.kept.len(), before + 1);
    assert!(!stage.play(&join("bob", "Bob")).contains("<gone"));
}

#[test]
fn the_next_account_of_a_name_has_no_claim_on_the_messages_of_the_former_one() {
    let mut stage = talked();
    let (said, former) = (stage.kept[1].message.stanza_id.clone(), stage.kept[1].message.occupant_id.clone().unwrap());
    assert!(stage.play(&ask("ann", "")).contains("jid='ann@h"));
    stage.play("ann: GONE");
    stage.room.learn(&[(stage.session("ann").jid.to_bare(), 1)].into_iter().collect());
    assert!(!stage.play(&ask("ann", "")).contains("jid='ann@h"));
    let entered = stage.answers("ann", &format!("<presence to='r@c/New'>{}</presence>", crate::stage::JOIN));
    assert!(!entered.iter().find(|stanza| stanza.contains("code='110'")).unwrap().contains(&*former));
    let retract = say("ann", &format!("<retract xmlns='urn:xmpp:message-retract:1' id='{said}'/>"));
    assert!(stage.play(&retract).contains("only your own messages"));
}

/// The fractions of the seconds in the stamps of the results.
fn fractions(stage: &mut Stage, query: &str) -> String {
    let answer = stage.play(&ask("owner", query));
    let stamps = answer.split(" stamp='2023-11-14T22:13:20.").skip(1);
    stamps.map(|rest| rest.split_once('Z').unwrap().0).collect::<Vec<_>>().join(" ")
}

#[test]
fn the_messages_of_a_burst_have_rising_stamps_in_every_query() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    for (who, millisecond) in [("owner", 1), ("owner", 2), ("ann", 2), ("owner", 2), ("ann", 3)] {
        stage.now = Timestamp(1_700_000_000_000 + millisecond);
        stage.play(&say(who, "<body>hi</body>"));
    }
    let middle = stage.kept[2].message.stanza_id.to_string();
    let at = |var, fraction| form(var, &format!("2023-11-14T22:13:20.{fraction}Z"));

    for (query, expected) in [
        (String::new(), "001 002000 002001 002002 003"),
        (page("<max>2</max>"), "001 002000"),
        (page("<max>2</max><before/>"), "002002 003"),
        (page(&format!("<max>1</max><after>{middle}</after>")), "002002"),
        (form("ids", &middle), "002001"),
        (form("with", "r@c/Ann"), "002001 003"),
        (at("start", "002"), "002000 002001 002002 003"),
        (at("start", "002001"), "002001 002002 003"),
        (at("start", "0020011"), "002002 003"),
        (at("start", "002003"), "003"),
        (at("end", "002"), "001 002000 002001 002002"),
        (at("end", "002000"), "001 002000"),
        (at("end", "0020019"), "001 002000 002001"),
        (at("end", "002001") + &page("<max>1</max><before/>"), "002001"),
    ] {
        assert_eq!(fractions(&mut stage, &query), expected, "{query}");
    }
}
