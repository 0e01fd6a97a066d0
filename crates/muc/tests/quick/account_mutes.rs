//! The service mutes accounts by their JIDs.

use conclave_muc::service_request::ServiceRequest;
use conclave_xmpp::BareJid;

use crate::stage::{Stage, admin, configure, join};

fn mute(account: &str) -> ServiceRequest {
    ServiceRequest::Mute { jid: BareJid::parse(account).unwrap(), seconds: 60, reason: Some("spam".into()) }
}

fn unmute(account: &str) -> ServiceRequest {
    ServiceRequest::Unmute(BareJid::parse(account).unwrap())
}

fn has_voice(stage: &mut Stage, who: &str) -> bool {
    stage.play(&format!("{who}: <message to='r@c' type='groupchat'><body>hi</body></message>")).contains("owner < ")
}

#[test]
fn a_writer_who_has_left_returns_without_voice_until_the_mute_expires() {
    let mut stage = Stage::opened();
    stage.serve(&mute("ann@h"));
    stage.play(&join("ann", "Ann"));
    assert!(!has_voice(&mut stage, "ann"));
    assert!(stage.serve(&ServiceRequest::ListModerations).contains("jid='ann@h' role='visitor'><reason>spam</reason><ends"));

    let end = stage.room.next_end().unwrap();
    assert_eq!(end.0, stage.now.0 + 60_000);
    stage.happen(stage.room.ended(end).unwrap());
    assert!(has_voice(&mut stage, "ann"));
}

#[test]
fn a_mute_covers_every_nick_and_its_end_may_be_retried() {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &join("ann/2", "Anna")));
    stage.play(&admin("owner", "<item nick='Anna' role='moderator'/>"));

    stage.serve(&mute("ann@h"));
    assert!(!has_voice(&mut stage, "ann") && !has_voice(&mut stage, "ann/2"));

    stage.serve(&unmute("ann@h"));
    assert!(has_voice(&mut stage, "ann") && has_voice(&mut stage, "ann/2"));

    let index = stage.index;
    assert!(stage.serve(&unmute("ann@h")).contains("type='result'"));
    assert_eq!((stage.index, stage.room.next_end()), (index, None));
}

#[test]
fn the_end_of_a_mute_gives_voice_only_to_those_who_had_it() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_moderatedroom", "1")]));
    stage.play(&(join("ann", "Ann") + &join("bob", "Bob")));
    stage.play(&admin("owner", "<item nick='Ann' role='participant'/>"));

    for request in [mute("ann@h"), mute("ann@h"), unmute("ann@h"), mute("bob@h"), unmute("bob@h")] {
        stage.serve(&request);
    }
    assert!(has_voice(&mut stage, "ann") && !has_voice(&mut stage, "bob"));

    let log = stage.serve(&ServiceRequest::ListModerations);
    assert_eq!(log.matches("jid='bob@h' role='visitor'").count(), 2, "{log}");
}

#[test]
fn owners_and_a_full_list_refuse_a_mute() {
    let mut stage = Stage::opened();
    assert!((0..500).all(|number| stage.serve(&mute(&format!("u{number}@h"))).contains("type='result'")));
    for (account, expected) in [
        ("owner@h", "<not-allowed/>"),
        ("admin@h", "<not-allowed/>"),
        ("ann@h", "too many timed mutes"),
        ("u7@h", "type='result'"),
    ] {
        assert!(stage.serve(&mute(account)).contains(expected), "{account}");
    }
}
