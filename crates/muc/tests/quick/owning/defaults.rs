//! The operator's defaults for new rooms, and rooms without a lock (§10.1).

use conclave_muc::change::Destruction;
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::{Role, RoomConfig, RoomDefaults, Service};
use expect_test::expect;

use crate::stage::{Stage, configure, join};

const CANCEL: &str = "<iq id='n' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'>\
                      <x xmlns='jabber:x:data' type='cancel'/></query></iq>";

fn parse(words: &str, service: &Service) -> Result<RoomDefaults, String> {
    let words: Vec<String> = words.split(',').map(str::to_owned).collect();
    RoomDefaults::parse(&words, service).map_err(|error| error.to_string())
}

/// An address without a room, in a service with these defaults.
fn with(words: &str) -> Stage {
    let mut stage = Stage::new();
    stage.service.room_defaults = parse(words, &stage.service).unwrap();
    stage
}

fn config(stage: &Stage) -> RoomConfig {
    RoomConfig::clone(&stage.room.state().unwrap().config)
}

fn created(mut stage: Stage, who: &str) -> RoomConfig {
    stage.play(&join(who, "First"));
    config(&stage)
}

#[test]
fn a_new_room_has_the_defaults_until_its_owner_chooses() {
    assert_eq!(created(Stage::new(), "owner"), RoomConfig::default());
    let mut stage = with("persistentroom=1,muc#roomconfig_getmemberlist=visitor,getmemberlist=moderator,lang=de");
    stage.play("owner: <presence to='r@c/Owner' xml:lang='en'><x xmlns='http://jabber.org/protocol/muc'><password>moon</password></x></presence>");
    let expected = RoomConfig {
        persistent: true,
        member_list: vec![Role::Visitor, Role::Moderator],
        lang: "de".into(),
        secret: Some("moon".into()),
        ..RoomConfig::default()
    };
    assert_eq!(config(&stage), expected);
    stage.play(&configure(&[("muc#roomconfig_persistentroom", "0")]));
    assert_eq!(config(&stage), RoomConfig { persistent: false, ..expected });
}

#[test]
fn a_wrong_default_is_refused_with_its_field_and_the_reason() {
    let service = Stage::new().service;
    let wrong =
        ["whois=all", "whois=anyone,whois=moderators", "historylength=51", "public", "roomsecret=x", "roomname=A", "lang=a b"];
    expect![[r#"
        muc#roomconfig_whois must be one of: moderators, anyone
        muc#roomconfig_whois must have only one value
        muc#roomconfig_historylength must be an integer from 0 to 50
        public is not of the form OPTION=VALUE
        roomsecret can have no default: a creator would not know the password of its own room
        roomname can have no default: it describes a single room
        lang must have a value of ASCII characters without spaces
    "#]]
    .assert_eq(&wrong.map(|words| parse(words, &service).unwrap_err() + "\n").concat());
    assert!(parse("colour=red", &service).unwrap_err().starts_with("colour is not a room configuration field"));
}

#[test]
fn the_defaults_give_nobody_more_than_the_service_allows() {
    for (who, may) in [("ann", false), ("admin", true)] {
        let mut stage = with("persistentroom=1,publicroom=1,historylength=40,maxusers=90,archivedays=30");
        let service = Service { persistence_restricted: true, publicity_restricted: true, ..stage.service };
        stage.service = Service { history_max: 5, occupants_max: 6, archive_days: 7, ..service };
        let config = created(stage, who);
        assert_eq!((config.persistent, config.public), (may, may));
        assert_eq!((config.history_length, config.default_history, config.max_users, config.archive_days), (5, 5, 6, 7));
    }
}

#[test]
fn a_room_that_the_service_makes_has_the_defaults_and_is_persistent() {
    let mut stage = with("persistentroom=0,publicroom=1,moderatedroom=1");
    stage.service.publicity_restricted = true;
    let options = [("moderatedroom".to_owned(), vec!["0".to_owned()])].into();
    stage.serve(&ServiceRequest::Create { options, affiliations: Vec::new() });
    assert_eq!(config(&stage), RoomConfig { persistent: true, public: true, ..RoomConfig::default() });
}

#[test]
fn neither_the_defaults_nor_a_cancelled_form_endanger_a_kept_archive() {
    let mut stage = with("persistentroom=1,keeparchive=1,whois=anyone,archivemessages=1");
    stage.play(&format!("{}owner: <message to='r@c' type='groupchat'><body>hi</body></message>", join("owner", "Owner")));
    stage.serve(&ServiceRequest::Destroy { end: Destruction::default(), idle_days: None });
    stage.play(&join("admin", "Admin"));
    assert_eq!(config(&stage), RoomConfig { persistent: true, members_only: true, keeps_archive: true, ..RoomConfig::default() });
    stage.play(&format!("admin: {CANCEL}"));
    assert!(stage.room.is_absent() && stage.kept.len() == 1);
}

#[test]
fn a_locked_room_that_is_persistent_outlives_its_creator_s_visit_but_not_a_cancelled_form() {
    let mut stage = with("persistentroom=1");
    stage.play(&join("owner", "Owner"));
    assert!(!stage.play("owner: GONE").contains("<destroy"));
    assert!(stage.play(&join("ann", "Ann")).contains("<item-not-found/>"));
    assert!(!stage.play(&join("owner", "Owner")).contains("code='201'"));
    stage.play(&format!("owner: {CANCEL}"));
    assert!(stage.play(&join("ann", "Ann")).contains("code='201'"));
}

#[test]
fn without_a_lock_a_room_is_like_a_configured_one() {
    for persistent in ["0", "1"] {
        let mut stage = with(&format!("persistentroom={persistent},publicroom=1"));
        stage.service.lock_milliseconds = 0;
        assert!(stage.play(&join("owner", "Owner")).contains("code='201'"));
        assert!(stage.room.listing().is_some() && stage.room.summary(stage.now).traits.is_empty());
        assert!(stage.play(&join("ann", "Ann")).contains("code='110'"));
        assert_eq!(stage.play(&format!("owner: {CANCEL}")), "owner < <iq from='r@c' id='n' type='result'/>\n");
        assert!(stage.play(&configure(&[("muc#roomconfig_membersonly", "1")])).contains("code='322'"));
        assert!(!stage.play("owner: GONE").contains("<destroy"));
        assert_eq!(stage.room.is_absent(), persistent == "0");
    }
    let mut stage = Stage::new();
    stage.service.lock_milliseconds = 0;
    stage.play(&join("owner", "Owner"));
    assert!(!stage.play("owner: GONE").contains("<destroy") && stage.room.is_absent());
}

#[test]
fn a_public_room_is_not_listed_while_it_is_locked() {
    let mut stage = with("publicroom=1");
    stage.play(&join("owner", "Owner"));
    assert!(stage.room.listing().is_none());
    stage.now = stage.now.plus(stage.service.lock_milliseconds);
    stage.play("owner: <presence to='r@c/Owner'><show>away</show></presence>");
    assert!(stage.room.listing().is_some());
}
