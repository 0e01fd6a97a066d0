//! Keys that do not exist, and files that cannot be parsed.

use super::*;

#[test]
fn an_unknown_key_is_named_with_its_place_and_what_there_is() {
    expect!["conclave.toml:5:3: unknown key `domian`; did you mean `domain`?"]
        .assert_eq(&complaints_of(&format!("{MINIMAL}\n  domian = \"x\"\n")));
    expect!["conclave.toml:6:1: unknown key `rooms` in [limits]; valid keys: LIMITS"]
        .assert_eq(&complaints_of(&format!("{MINIMAL}\n[limits]\nrooms = 3\n")));
    expect![[r#"
        conclave.toml:4:1: `rooms_max` belongs in the table [limits]
        conclave.toml:6:1: `log` belongs at the top of the file, before any table header"#]]
    .assert_eq(&complaints_of(&format!("{MINIMAL}rooms_max = 3\n[limits]\nlog = \"info\"\n")));
    expect!["conclave.toml:4:2: unknown key `tls`; valid keys: KEYS, and the table [limits]"]
        .assert_eq(&complaints_of(&format!("{MINIMAL}[tls]\nkey = \"x\"\n")));
}

#[test]
fn what_is_not_toml_is_said_with_its_place() {
    expect![[r#"
        conclave.toml:1:22: invalid TOML: invalid basic string, expected `"`
        conclave.toml:2:7: `key` cannot be 1; it takes a PEM file with the private key of `certificate`"#]]
    .assert_eq(&complaints_of("domain = \"example.org\nkey = 1"));
    expect!["conclave.toml:4:1: invalid TOML: duplicate key"]
        .assert_eq(&complaints_of(&format!("{MINIMAL}domain = \"twice.org\"")));
    let absent = Settings::load(Some(Path::new("/nowhere/conclave.toml")), [], &SettingFlags::default()).unwrap_err();
    expect![[r#"
        the settings cannot be used
          /nowhere/conclave.toml: this file cannot be read: No such file or directory (os error 2)"#]]
    .assert_eq(&absent.to_string());
}

#[test]
fn everything_that_is_wrong_is_said_at_once_and_each_source_names_itself() {
    let file = format!("{MINIMAL}log_format = 1\n[limits]\ndepth_max = 1\n");
    let environment = [("CONCLAVE_ROOMS_MAX", "many"), ("CONCLAVE_DOMIAN", "example.org"), ("CONCLAVE_C2S", "5222")];
    let complaints = load(&file, &environment, &[("history_max", "x"), ("admins", "a@example.org,b")]).complaints();
    expect![[r#"
        the settings cannot be used
          conclave.toml:4:14: `log_format` cannot be 1; it takes "human" or "json"
          conclave.toml:6:13: `depth_max` cannot be 1; it takes a number from 16 to 512 (elements)
          CONCLAVE_C2S: `c2s` cannot be "5222" ("5222" is not an IP address with a port); it takes a list of IP addresses with ports, such as "[::]:5222" (which includes IPv4) or "127.0.0.1:5222"
          CONCLAVE_DOMIAN: unknown setting; did you mean CONCLAVE_DOMAIN?
          CONCLAVE_ROOMS_MAX: `rooms_max` cannot be "many"; it takes a number from 1 to 10000000 (rooms)
          --admins: `admins` cannot be "a@example.org,b" ("b" has no @); it takes a list of accounts, such as "admin@example.org"
          --history-max: `history_max` cannot be "x"; it takes a number from 0 to 10000 (messages; 0 for none)"#]].assert_eq(&complaints);
}

#[test]
fn a_file_with_thousands_of_errors_gets_a_short_refusal() {
    let keys: String = (0..5000).map(|number| format!("k{number} = 1\n")).collect();
    let complaints = complaints_of(&format!("{MINIMAL}{keys}"));
    assert_eq!((complaints.lines().count(), complaints.lines().last()), (21, Some("and 4980 more")));
}
