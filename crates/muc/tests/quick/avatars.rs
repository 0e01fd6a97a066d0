//! The picture of a room (XEP-0486): owners set it, everybody who may see the room reads it, and a change is told.
//! Also the pictures of occupants (XEP-0398).

use crate::stage;
use crate::stage::{Stage, Transcript, configure, join};
use conclave_muc::Change;
use conclave_muc::service_request::ServiceRequest;
use conclave_xmpp::{BareJid, Fragment};
use expect_test::expect;

/// The first bytes of a GIF and of a PNG, in base64. Nobody looks at the rest.
const GIF: &str = "R0lGODlh";
const PNG: &str = "iVBORw0KGgo=";

fn photo(media_type: &str, data: &str) -> String {
    format!("<PHOTO><TYPE>{media_type}</TYPE><BINVAL>{data}</BINVAL></PHOTO>")
}

fn set(who: &str, content: &str) -> String {
    format!("{who}: <iq id='v' type='set' to='r@c'><vCard xmlns='vcard-temp'>{content}</vCard></iq>\n")
}

fn get(who: &str) -> String {
    format!("{who}: <iq id='g' type='get' to='r@c'><vCard xmlns='vcard-temp'/></iq>\n")
}

fn info(stage: &mut Stage) -> String {
    stage.play("eve: <iq id='i' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>")
}

#[test]
fn an_owner_gives_the_room_a_picture_and_takes_it_away() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    assert!(!info(&mut stage).contains("avatarhash"));
    stage.play(&(get("eve") + &set("owner", &photo("image/gif", "R0lG ODlh")) + &get("eve"))).assert_is(expect![[r#"
        eve < <iq from='r@c' id='g' type='result'><vCard xmlns='vcard-temp'/></iq>
        owner < <iq from='r@c' id='v' type='result'/>
        ann < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        ann < <presence from='r@c'><x xmlns='vcard-temp:x:update'><photo>25c9b37ae36a0a08318d4dca7ca57ea98d776821</photo></x></presence>
        owner < <presence from='r@c'><x xmlns='vcard-temp:x:update'><photo>25c9b37ae36a0a08318d4dca7ca57ea98d776821</photo></x></presence>
        eve < <iq from='r@c' id='g' type='result'><vCard xmlns='vcard-temp'><PHOTO><TYPE>image/gif</TYPE><BINVAL>R0lGODlh</BINVAL></PHOTO></vCard></iq>
    "#]]);
    assert!(info(&mut stage).contains(
        "<field type='text-multi' label='Hash of the room&apos;s picture' var='muc#roominfo_avatarhash'>\
         <value>25c9b37ae36a0a08318d4dca7ca57ea98d776821</value></field>"
    ));
    // A newcomer gets the hash after its own presence. The same picture again changes nothing.
    stage.play(&(join("bob", "Bob") + &set("owner", &photo("image/gif", GIF)))).assert_is(expect![[r#"
        bob < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        bob < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x></presence>
        bob < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/><status code='110'/></x></presence>
        bob < <presence from='r@c'><x xmlns='vcard-temp:x:update'><photo>25c9b37ae36a0a08318d4dca7ca57ea98d776821</photo></x></presence>
        bob < <message from='r@c' type='groupchat'><subject/></message>
        owner < <iq from='r@c' id='v' type='result'/>
    "#]]);
    stage.play(&(set("owner", "<PHOTO/>") + &get("eve"))).assert_is(expect![[r#"
        owner < <iq from='r@c' id='v' type='result'/>
        ann < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        bob < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        ann < <presence from='r@c'><x xmlns='vcard-temp:x:update'><photo/></x></presence>
        bob < <presence from='r@c'><x xmlns='vcard-temp:x:update'><photo/></x></presence>
        owner < <presence from='r@c'><x xmlns='vcard-temp:x:update'><photo/></x></presence>
        eve < <iq from='r@c' id='g' type='result'><vCard xmlns='vcard-temp'/></iq>
    "#]]);
    assert!(!stage.play(&join("eve", "Eve")).contains("vcard-temp"));
}

#[test]
fn a_vcard_can_have_more_than_a_picture() {
    let mut stage = Stage::opened();
    let (gif, png) = (photo("image/gif", GIF), photo("", PNG));
    stage.play(&(set("owner", &format!("<FN>Den</FN>{gif}{png}")) + &get("owner"))).assert_is(expect![[r#"
        owner < <iq from='r@c' id='v' type='result'/>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <presence from='r@c'><x xmlns='vcard-temp:x:update'><photo>25c9b37ae36a0a08318d4dca7ca57ea98d776821</photo></x></presence>
        owner < <iq from='r@c' id='g' type='result'><vCard xmlns='vcard-temp'><FN>Den</FN><PHOTO><TYPE>image/gif</TYPE><BINVAL>R0lGODlh</BINVAL></PHOTO><PHOTO><TYPE>image/png</TYPE><BINVAL>iVBORw0KGgo=</BINVAL></PHOTO></vCard></iq>
    "#]]);
    let hashes = info(&mut stage).split("muc#roominfo_avatarhash").nth(1).unwrap().split("</field>").next().unwrap().to_owned();
    assert_eq!(hashes.matches("<value>").count(), 2, "XEP-0486 §5.1: {hashes}");
    // The picture stays, so only the configuration has changed.
    stage.play(&set("owner", &format!("<FN>Burrow</FN>{gif}{png}"))).assert_is(expect![[r#"
        owner < <iq from='r@c' id='v' type='result'/>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
    "#]]);
}

#[test]
fn a_picture_is_kept_with_the_type_of_its_data() {
    let mut stage = Stage::opened();
    let sent = stage.play(&(set("owner", &photo("image/jpeg", PNG)) + &get("eve")));
    assert!(sent.contains(&photo("image/png", PNG)), "{sent}");
}

#[test]
fn a_picture_that_the_room_does_not_take_is_named() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    // 2 MB, and one byte more than the limit.
    let (huge, long) = (format!("{GIF}{}", "A".repeat(2_800_000)), format!("{GIF}{}", "A".repeat(174_756)));
    let script = [
        set("ann", &photo("image/gif", GIF)),
        set("owner", &photo("image/gif", "R0lG*")),
        set("owner", &photo("image/png", "PHN2Zy8+")),
        set("owner", &photo("image/svg+xml", "PHN2Zy8+")),
        set("owner", "<PHOTO><EXTVAL>https://example.org/den.png</EXTVAL></PHOTO>"),
        set("owner", &photo("image/gif", &huge)),
        set("owner", &photo("image/gif", &long)),
        set("owner", &photo("image/gif", GIF).repeat(6)),
        set("owner", &format!("<NOTE>{}</NOTE>", "x".repeat(10_000))),
        get("owner"),
    ];
    stage.play(&script.concat()).assert_is(expect![[r#"
        ann < <iq from='r@c' id='v' type='error'><error type='auth'><forbidden/><text>only owners may change the room's vCard</text></error></iq>
        owner < <iq from='r@c' id='v' type='error'><error type='modify'><bad-request/><text>the BINVAL of PHOTO is not base64</text></error></iq>
        owner < <iq from='r@c' id='v' type='error'><error type='modify'><bad-request/><text>the picture in PHOTO must be PNG, JPEG, GIF or WebP</text></error></iq>
        owner < <iq from='r@c' id='v' type='error'><error type='modify'><bad-request/><text>the picture in PHOTO must be PNG, JPEG, GIF or WebP</text></error></iq>
        owner < <iq from='r@c' id='v' type='error'><error type='modify'><bad-request/><text>PHOTO with a URL (EXTVAL) is not supported; send the picture itself (BINVAL)</text></error></iq>
        owner < <iq from='r@c' id='v' type='error'><error type='modify'><not-acceptable/><text>the picture has 2100006 bytes; the maximum is 131072. Send a smaller one</text></error></iq>
        owner < <iq from='r@c' id='v' type='error'><error type='modify'><not-acceptable/><text>the picture has 131073 bytes; the maximum is 131072. Send a smaller one</text></error></iq>
        owner < <iq from='r@c' id='v' type='error'><error type='modify'><not-acceptable/><text>a room may have at most 5 pictures; send fewer</text></error></iq>
        owner < <iq from='r@c' id='v' type='error'><error type='modify'><not-acceptable/><text>the vCard has 10032 bytes without the picture; the maximum is 8192</text></error></iq>
        owner < <iq from='r@c' id='g' type='result'><vCard xmlns='vcard-temp'/></iq>
    "#]]);
    // Exactly the limit.
    let most = format!("{GIF}{}=", "A".repeat(174_755));
    assert!(stage.play(&set("owner", &photo("image/gif", &most))).contains("type='result'"));
}

#[test]
fn a_picture_ends_with_its_room() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_persistentroom", "1")]));
    stage.play(&set("owner", &photo("image/gif", GIF)));
    stage.play(
        "owner: <iq id='d' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><destroy/></query></iq>",
    );
    assert!(!stage.play(&join("ann", "Ann")).contains("vcard-temp"));
}

const NO_UPDATE: &str = "<x xmlns='vcard-temp:x:update'/>";

#[test]
fn a_presence_that_says_nothing_of_a_picture_gets_an_empty_update() {
    let mut stage = Stage::opened();
    let mut own = |nick: &str, content: &str| {
        let answers = stage.answers("ann", &format!("<presence to='r@c/{nick}'>{content}</presence>"));
        answers.into_iter().rfind(|answer| answer.contains("code='110'")).unwrap()
    };
    for (nick, content) in [("Ann", stage::JOIN), ("Ann", "<show>away</show>"), ("Anna", ""), ("Anna", NO_UPDATE)] {
        assert_eq!(own(nick, content).matches(NO_UPDATE).count(), 1, "{nick} {content}");
    }
    let shown = own("Anna", "<x xmlns='vcard-temp:x:update'><photo>ab</photo></x>");
    assert!(shown.contains("<photo>ab</photo>") && !shown.contains(NO_UPDATE), "{shown}");
}

/// A plain join from before feature level 4.
fn without_update(change: &mut Change) {
    if let Change::Join(entered) = change {
        entered.seat.presence = Fragment::default();
    }
}

#[test]
fn a_client_comes_back_unseen_whether_its_seat_has_the_empty_update_or_not() {
    for (is_old, way) in [(true, "ann: ELSEWHERE"), (true, ""), (false, "ann: ELSEWHERE"), (false, "")] {
        let mut stage = Stage::opened();
        if is_old {
            stage.play_as_logged(without_update, &join("ann", "Ann"));
        } else {
            stage.play(&join("ann", "Ann"));
        }
        assert_eq!(stage.room.seats().all(|(_, seat)| seat.presence.as_str() == NO_UPDATE), !is_old);

        let sent = stage.play(&format!("ann: DETACHED\n{way}\n{}", join("ann", "Ann")));
        assert!(sent.contains("<subject/>") && !sent.contains("owner < "), "{sent}");
    }
}

/// What the owner sees when Ann's avatar changes.
fn show_avatar(stage: &mut Stage, hash: &str) -> Vec<String> {
    let sent = stage.serve(&ServiceRequest::ShowAvatar { jid: BareJid::from_stored("ann@h"), hash: hash.to_owned() });
    sent.lines().filter(|line| line.starts_with("owner <")).map(str::to_owned).collect()
}

#[test]
fn a_new_avatar_changes_each_seat_once_and_keeps_the_status() {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &join("ann/2", "Ann")));
    stage.play("ann: <presence to='r@c/Ann'><show>xa</show></presence>");

    for hash in ["a", "", "b"] {
        let seen = show_avatar(&mut stage, hash);
        assert!(seen.iter().all(|presence| presence.contains(&format!("<photo>{hash}</photo>"))), "{seen:?}");
        assert!(matches!(&seen[..], [_, last] if last.contains("<show>xa</show>")), "{seen:?}");
        assert!(show_avatar(&mut stage, hash).is_empty());
    }
}

#[test]
fn a_new_avatar_shows_nobody_who_has_left_or_hides_it() {
    for presence in ["type='unavailable'>", "><x xmlns='vcard-temp:x:update'><photo/></x>"] {
        let mut stage = Stage::opened();
        stage.play(&format!("{}ann: <presence to='r@c/Ann' {presence}</presence>", join("ann", "Ann")));

        for hash in ["a", "", "b"] {
            assert!(show_avatar(&mut stage, hash).is_empty(), "{presence}");
        }
    }
}
