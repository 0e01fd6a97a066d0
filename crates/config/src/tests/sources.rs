//! The file, the environment and the flags, and which of them wins.

use super::*;

#[test]
fn what_is_not_said_has_a_default() {
    let loaded = load(MINIMAL, &[], &[]);
    let directory = loaded.directory.path().to_owned();
    let settings = loaded.settings();
    assert_eq!(settings.service_domain.as_str(), "conference.example.org");
    assert_eq!(settings.dir, Path::new(DIRECTORY_DEFAULT));
    assert_eq!(settings.c2s, ["[::]:5222".parse().unwrap()]);
    assert_eq!(settings.c2s_tls, ["[::]:5223".parse().unwrap()]);
    assert_eq!(settings.plain_without_tls, PlainWithoutTls::Never);
    assert_eq!(settings.limits, Limits::default());
    // A relative path in the file starts at the file's directory.
    assert_eq!(settings.certificate.unwrap().certificate, directory.join("cert.pem"));
}

#[test]
fn the_environment_goes_over_the_file_and_flags_over_both() {
    let file = format!("{MINIMAL}log = \"warn\"\n[limits]\nrooms_max = 1\noccupants_per_room_max = 2\nhistory_max = 3\n");
    let environment = [("CONCLAVE_OCCUPANTS_PER_ROOM_MAX", "20"), ("CONCLAVE_HISTORY_MAX", "30"), ("CONCLAVE_KEY", "other.pem")];
    let settings = load(&file, &environment, &[("history_max", "300"), ("admins", "a@example.org,b@example.org")]).settings();
    let Limits { rooms_max, occupants_per_room_max, history_max, .. } = settings.limits;
    assert_eq!((rooms_max, occupants_per_room_max, history_max), (1, 20, 300));
    assert_eq!(settings.admins.iter().map(|jid| jid.as_str()).collect::<Vec<_>>(), ["a@example.org", "b@example.org"]);
    // A relative path in the environment starts where the node is started.
    assert_eq!(settings.certificate.unwrap().key, Path::new("other.pem"));
}

/// Editors on Windows write files like this.
#[test]
fn a_file_may_have_a_mark_and_other_ends_of_lines() {
    let file = format!("\u{feff}{MINIMAL}log = \"warn\"\n").replace('\n', "\r\n");
    assert_eq!(load(&file, &[], &[]).settings().log, "warn");
}

#[test]
fn a_switch_is_a_boolean_of_the_file_or_a_word() {
    assert!(load(MINIMAL, &[], &[]).settings().elect_on_death);
    let off = format!("{MINIMAL}elect_on_death = false\n");
    assert!(!load(&off, &[], &[]).settings().elect_on_death);
    assert!(load(&off, &[("CONCLAVE_ELECT_ON_DEATH", "true")], &[]).settings().elect_on_death);
    assert!(!load(MINIMAL, &[], &[("elect_on_death", "false")]).settings().elect_on_death);
}

/// The variables of a service "conclave-clients", which has a port with a name, and of a service "conclave".
#[test]
fn what_kubernetes_says_of_services_is_no_setting() {
    let links = [
        ("CONCLAVE_CLIENTS_SERVICE_HOST", "10.96.0.7"),
        ("CONCLAVE_CLIENTS_SERVICE_PORT", "5222"),
        ("CONCLAVE_CLIENTS_SERVICE_PORT_C2S", "5222"),
        ("CONCLAVE_CLIENTS_PORT", "tcp://10.96.0.7:5222"),
        ("CONCLAVE_CLIENTS_PORT_5222_TCP", "tcp://10.96.0.7:5222"),
        ("CONCLAVE_CLIENTS_PORT_5222_TCP_PROTO", "tcp"),
        ("CONCLAVE_CLIENTS_PORT_5222_TCP_PORT", "5222"),
        ("CONCLAVE_CLIENTS_PORT_5222_TCP_ADDR", "10.96.0.7"),
        ("CONCLAVE_SERVICE_HOST", "10.96.0.8"),
        ("CONCLAVE_PORT", "tcp://10.96.0.8:5222"),
    ];
    let settings = load(MINIMAL, &links, &[]).settings();
    assert!(settings.given.iter().all(|key| ["domain", "certificate", "key"].contains(key)), "{:?}", settings.given);
    for unknown in ["CONCLAVE_CLIENTS_SERVICE", "CONCLAVE_PORTS", "CONCLAVE_NODE_HOST"] {
        let complaints = load(MINIMAL, &[(unknown, "1")], &[]).complaints();
        assert!(complaints.contains(&format!("{unknown}: unknown setting")), "{complaints}");
    }
}

#[test]
fn every_key_can_be_given_in_all_three_ways() {
    for key in key::Key::all() {
        let mut given = Vec::new();
        let mut complaints = crate::complaint::no_complaints();
        environment::read([(OsString::from(key.variable()), OsString::from("?"))], &mut given, &mut complaints);
        SettingFlags::of(&[(key.name, "?")]).read(&mut given);
        assert_eq!(given.iter().map(|given| given.key.name).collect::<Vec<_>>(), [key.name, key.name]);
        assert!(complaints.is_empty());
        let twin = key::Key::all().filter(|other| other.name == key.name).count();
        assert_eq!(twin, 1, "{} would have two meanings in the environment", key.name);
    }
}

#[test]
fn other_variables_are_passed_over() {
    let environment = [
        ("HOME", "/"),
        ("CONCLAVE_PASSWORD", "x"),
        ("CONCLAVE_SCENARIOS", "y"),
        ("CONCLAVE_PORT_5222_TCP", "tcp://10.0.0.1:5222"),
        ("CONCLAVE_SERVICE_HOST", "10.0.0.1"),
    ];
    load(MINIMAL, &environment, &[]).settings();
}

#[test]
fn a_file_in_utf_16_is_read_and_one_in_an_8_bit_encoding_is_named() {
    let wide: Vec<u8> = format!("\u{feff}{MINIMAL}log = \"warn\"\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(load(&wide, &[], &[]).settings().log, "warn");
    let complaints = load(&[MINIMAL.as_bytes(), b"# Z\xFCrich\n"].concat(), &[], &[]).complaints();
    assert!(complaints.contains("conclave.toml: this file is not UTF-8 in line 4, but perhaps Windows-1252"), "{complaints}");
}
