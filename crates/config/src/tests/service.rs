//! The settings that the cluster keeps for all its nodes.

use super::*;

/// What `conclave settings set` takes, and what it keeps.
#[test]
fn settings_of_the_service_are_checked_before_they_are_kept() {
    let said = |key: &str, text: &str| match check_service_setting(key, text) {
        Ok(kept) => format!("{key} = {kept:?}\n"),
        Err(why) => format!("{why}\n"),
    };
    let asked = [
        ("admins", "Zoe@example.org  a,b@example.org a,b@example.org"),
        ("admins", ""),
        ("admins", "a@example.org,b@example.org"),
        ("admins", "a@example.org,b"),
        ("admins", "example.org"),
        ("room_creation", "admins"),
        ("room_creation", "nobody"),
        ("contacts", "support=https://h/?a=b  abuse=mailto:a@h abuse=xmpp:a@h"),
        ("contacts", "a@h"),
        ("contacts", ""),
        ("web_chat", "https://h/#{room}"),
        ("web_chat", "https://h/"),
        ("web_chat", "chat.h/{room}"),
        ("web_chat", ""),
        ("room_defaults", "muc#roomconfig_persistentroom=1  getmemberlist="),
        ("room_defaults", "whois=all"),
        ("room_lock_seconds_max", "0"),
        ("rooms_max", "007"),
        ("rooms_max", "0"),
        ("rooms_max", "ten"),
        ("detach_grace_ms", ""),
        ("domain", "Example.ORG"),
        ("log", "debug"),
        ("limits.rooms_max", "7"),
    ];
    let all: String = asked.iter().map(|(key, text)| said(key, text)).collect();
    expect![[r#"
        admins = "a,b@example.org zoe@example.org"
        admins = ""
        `admins` cannot be ["a@example.org,b@example.org"] ("a@example.org,b@example.org" is not a JID: second @ found before parsing the resource); it takes a list of accounts, such as "admin@example.org"
        `admins` cannot be ["a@example.org,b"] ("a@example.org,b" has a comma in its domain; `conclave settings set` separates accounts with spaces); it takes a list of accounts, such as "admin@example.org"
        `admins` cannot be ["example.org"] ("example.org" has no @); it takes a list of accounts, such as "admin@example.org"
        room_creation = "admins"
        `room_creation` cannot be "nobody"; it takes "world" or "anyone" or "admins"
        contacts = "abuse=mailto:a@h abuse=xmpp:a@h support=https://h/?a=b"
        `contacts` cannot be ["a@h"] ("a@h" is not of the form purpose=URI); it takes a list of PURPOSE=URI entries, such as "abuse=mailto:abuse@example.org"; the purposes are abuse, admin, feedback, sales, security, status and support
        contacts = ""
        web_chat = "https://h/#{room}"
        `web_chat` cannot be "https://h/"; it takes an http or https URL that contains {room}, such as "https://chat.example.org/#{room}"
        `web_chat` cannot be "chat.h/{room}"; it takes an http or https URL that contains {room}, such as "https://chat.example.org/#{room}"
        web_chat = ""
        room_defaults = "persistentroom=1 getmemberlist="
        `room_defaults` cannot be ["whois=all"] (muc#roomconfig_whois must be one of: moderators, anyone); it takes a list of OPTION=VALUE entries as in `conclave room set`, such as "persistentroom=1"
        room_lock_seconds_max = "0"
        rooms_max = "7"
        `rooms_max` cannot be "0"; it takes a number from 1 to 10000000 (rooms)
        `rooms_max` cannot be "ten"; it takes a number from 1 to 10000000 (rooms)
        `detach_grace_ms` cannot be ""; it takes a number from 0 to 3600000 (milliseconds)
        domain = "example.org"
        `log` is a per-node setting: change it in the node's settings file and restart the node
        unknown setting `limits.rooms_max`; the service settings are KEYS
    "#]].assert_eq(&all.replace(&service_keys().collect::<Vec<_>>().join(", "), "KEYS"));
}

#[test]
fn settings_for_new_rooms_must_fit_the_cluster_s_limits() {
    let service = load(MINIMAL, &[], &[]).settings().of_the_service();
    assert_eq!(check_in_cluster("room_defaults", "historylength=100", &service, 21), Ok(()));

    let refusal = check_in_cluster("room_defaults", "historylength=101", &service, 21).unwrap_err();
    assert!(refusal.ends_with("historylength must be an integer from 0 to 100"), "{refusal}");
}

#[test]
fn the_example_of_the_package_makes_rooms_persistent() {
    let example =
        std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/debian/conclave.toml")).unwrap();
    assert_eq!(load(&example, &[], &[]).settings().room_defaults.words(), ["persistentroom=1"]);
}

#[test]
fn every_setting_of_the_service_has_a_text_that_can_be_read() {
    let own = load(MINIMAL, &[], &[]).settings().of_the_service();
    assert_eq!(own.keys().map(String::as_str).collect::<BTreeSet<_>>(), service_keys().collect());
    for (key, text) in &own {
        assert_eq!(check_service_setting(key, text).as_ref(), Ok(text), "{key}");
    }
}

#[test]
fn what_the_service_says_holds_and_what_is_not_understood_does_not() {
    let settings = load(&format!("{MINIMAL}shards = 4\n[limits]\nrooms_max = 5\nhistory_max = 6\n"), &[], &[]).settings();
    let own = settings.of_the_service();
    let mut service = own.clone();
    let changed = [("rooms_max", "7"), ("history_max", "many"), ("occupants_per_room_max", "8"), ("colour", "red")];
    service.extend(changed.map(|(key, value)| (key.to_owned(), value.to_owned())));
    let (terms, complaints) = ParsedServiceSettings::read(&service, &own);
    let Limits { rooms_max, history_max, occupants_per_room_max, .. } = terms.limits;
    assert_eq!((rooms_max, history_max, occupants_per_room_max), (7, 6, 8));
    assert_eq!(complaints, ["`history_max` cannot be \"many\"; it takes a number from 0 to 10000 (messages; 0 for none)"]);
    // A default does not count as given to the node.
    let said = |shards: u16| -> Vec<String> {
        settings.overruled(&service, shards).into_iter().map(|(key, own, holds)| format!("{key}: {own}, {holds}")).collect()
    };
    assert_eq!(said(4), ["rooms_max: 5, 7", "history_max: 6, many"]);
    assert_eq!(said(16), ["rooms_max: 5, 7", "history_max: 6, many", "shards: 4, 16"]);
}

#[test]
fn a_cluster_from_before_the_guards_overrules_those_of_a_node() {
    let settings = load(&format!("{MINIMAL}guarded_joins = ['live']\n"), &[], &[]).settings();
    let mut service = settings.of_the_service();
    service.remove("guarded_joins");

    assert_eq!(settings.overruled(&service, settings.shards), [("guarded_joins", "live".to_owned(), String::new())]);
    assert!(settings.in_force(&service).iter().any(|setting| setting.name == "guarded_joins" && setting.value.is_empty()));
}

#[test]
fn the_settings_for_a_backend_are_normalised() {
    for (key, text, kept) in [
        ("events", "room.created message.sent room.created", "message.sent room.created"),
        ("guarded_joins", "Live- deal- live-", "deal- live-"),
        ("guarded_messages", "*", "*"),
    ] {
        assert_eq!(check_service_setting(key, text).unwrap(), kept);
        assert_eq!(check_in_cluster(key, kept, &Default::default(), 21), Ok(()), "{key}");
    }
}

#[test]
fn a_mistyped_setting_for_a_backend_is_refused() {
    for (key, text, complaint) in [
        ("events", "message.sent,room.created", "by spaces"),
        ("events", "message", "the kinds are message.sent, "),
        ("guarded_joins", "live-*", "contains '*'"),
        ("guarded_joins", "live-,deal-", "contains ','"),
        ("guarded_joins", "live@rooms.example.org", "contains '@'"),
        ("guarded_messages", "<", "no room's name can begin"),
        ("guarded_messages", &"a ".repeat(101), "the maximum is 100"),
    ] {
        let refusal = check_service_setting(key, text).unwrap_err();
        assert!(refusal.contains(complaint), "{refusal}");
    }
}

#[test]
fn nothing_expires_by_default_and_files_stay_as_long_as_messages() {
    use conclave_meta::Limit;

    let mut service = Settings::defaults().of_the_service();
    assert_eq!([Limit::ArchiveDays, Limit::FilesDays].map(|limit| limit.value_in(&service)), [Some(0), Some(0)]);

    for (files_days, expected) in [("archive", 7), ("0", 0), ("30", 30)] {
        service.insert("archive_days".to_owned(), "7".to_owned());
        service.insert("files_days".to_owned(), check_service_setting("files_days", files_days).unwrap());
        assert_eq!(Limit::FilesDays.value_in(&service), Some(expected));
    }

    assert!(check_service_setting("files_days", "forever").unwrap_err().contains("or \"archive\""));
    assert!(check_in_cluster("files_days", "archive", &service, 21).unwrap_err().contains("feature level"));
}
