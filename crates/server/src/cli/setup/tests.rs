use std::fs;
use std::path::Path;

use clap::Parser;
use conclave_config::{SettingFlags, Settings};

use super::retention::{self, Retention};
use super::settings;
use crate::cli::args::ConclaveArgs;
use crate::cli::program::typed;

fn setup(nodes: &str, dir: &Path) -> String {
    typed("setup", &format!("DIR --domain chat.example.org --nodes {nodes}"), dir)
}

#[test]
fn a_node_accepts_the_settings() {
    for (nodes, peer) in [
        ("10.0.0.1,10.0.0.2,10.0.0.3 --address 10.0.0.2", "10.0.0.2:7400"),
        ("fd00::1,fd00::2,fd00::3 --address fd00::3 --web-chat-dir a\"b", "[fd00::3]:7400"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(setup(nodes, dir.path()), "wrote DIR/conclave.toml\nwrote DIR/haproxy.lua\nwrote DIR/haproxy.cfg\n");

        let file = dir.path().join("conclave.toml");
        let settings = Settings::load(Some(&file), std::iter::empty(), &SettingFlags::default()).unwrap();
        assert_eq!(settings.peer_advertise.as_deref(), Some(peer));
        assert_eq!(settings.initial_nodes, 3);
        assert_eq!(settings.of_the_service()["files_url"], "https://chat.example.org/files");
    }
}

#[test]
fn the_number_of_shards_is_chosen_once() {
    for (flag, shards) in [("", 16), (" --shards 1", 1), (" --shards 1024", 1024)] {
        let dir = tempfile::tempdir().unwrap();
        let run = |flag| setup(&format!("10.0.0.1,10.0.0.2,10.0.0.3 --address 10.0.0.1{flag}"), dir.path());
        let first = run(flag);
        assert_eq!(run(flag), first);
        assert!(run(" --shards 3").contains("DIR/conclave.toml exists with other settings"));

        let file = dir.path().join("conclave.toml");
        let settings = Settings::load(Some(&file), std::iter::empty(), &SettingFlags::default()).unwrap();
        assert_eq!(settings.shards, shards);
    }
}

#[test]
fn wrong_addresses_write_nothing() {
    let dir = tempfile::tempdir().unwrap();
    for (nodes, expected) in [
        ("127.0.0.1,127.0.0.2", "at least three"),
        ("127.0.0.1,127.0.0.2,127.0.0.1", "127.0.0.1 twice"),
        ("127.0.0.1,127.0.0.2,0.0.0.0", "not the address of a machine"),
        ("127.0.0.1,127.0.0.2,::1", "mixes IPv4 and IPv6"),
        ("127.0.0.1,127.0.0.2,127.0.0.3", "choose one with --address"),
        ("127.0.0.1,127.0.0.2,127.0.0.3 --address 127.0.0.4", "not in --nodes"),
    ] {
        let said = setup(nodes, dir.path());
        assert!(said.starts_with("not done: ") && said.contains(expected), "{nodes}: {said}");
    }
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn the_command_can_be_repeated_but_keeps_an_edited_file() {
    let dir = tempfile::tempdir().unwrap();
    let run = || setup("10.0.0.1,10.0.0.2,10.0.0.3 --address 10.0.0.1", dir.path());
    let first = run();
    assert_eq!(run(), first);

    fs::remove_file(dir.path().join("conclave.toml")).unwrap();
    fs::write(dir.path().join("haproxy.cfg"), "edited").unwrap();
    assert!(run().contains("DIR/haproxy.cfg exists with other settings"));
    assert_eq!(fs::read_to_string(dir.path().join("haproxy.cfg")).unwrap(), "edited");
    assert!(!dir.path().join("conclave.toml").exists());
}

#[test]
fn the_files_of_an_earlier_version_are_accepted_and_can_be_updated() {
    let dir = tempfile::tempdir().unwrap();
    let run = || setup("10.0.0.1,10.0.0.2,10.0.0.3 --address 10.0.0.1", dir.path());
    let settings = include_str!("written-by-0.20/conclave.toml").replace("/etc/conclave", dir.path().to_str().unwrap());
    fs::write(dir.path().join("conclave.toml"), settings).unwrap();

    let proxy = dir.path().join("haproxy.cfg");
    let former = include_str!("written-by-0.20/haproxy.cfg");
    fs::write(&proxy, former.replace("retries 3", "retries 4")).unwrap();
    assert!(run().contains("DIR/haproxy.cfg exists with other settings"));

    fs::write(&proxy, former).unwrap();
    let said = run();
    assert!(said.starts_with("wrote ") && said.contains("to update it, delete it, repeat this command"), "{said}");
    assert_eq!(fs::read_to_string(&proxy).unwrap(), former);

    fs::remove_file(&proxy).unwrap();
    assert!(run().ends_with("wrote DIR/haproxy.cfg\n"));
    assert!(fs::read_to_string(&proxy).unwrap().contains("lua-load"));
}

#[test]
fn a_site_of_six_machines_is_told_the_limit_on_certificates() {
    let warns = |count: u8| {
        let nodes: Vec<String> = (1..=count).map(|number| format!("10.0.0.{number}")).collect();
        let said = setup(&format!("{} --address 10.0.0.1", nodes.join(",")), tempfile::tempdir().unwrap().path());
        said.contains("5 certificates a week")
    };
    assert!(!warns(5));
    assert!(warns(6));
}

#[test]
fn retention_reaches_the_settings() {
    let dir = tempfile::tempdir().unwrap();
    setup("10.0.0.1,10.0.0.2,10.0.0.3 --address 10.0.0.1 --keep-messages forever --keep-files 365", dir.path());

    let limits = settings::load(&dir.path().join("conclave.toml")).unwrap().limits;
    assert_eq!((limits.archive_days, limits.files_days), (0, Some(365)));
}

#[test]
fn a_wrong_answer_repeats_the_question() {
    for (answers, days, questions) in [
        ("\n", Some(90), 1),
        (" Forever\r\n", Some(0), 1),
        ("7d\n", Some(7), 1),
        ("0\n-1\n36501\n1 year\n365 days\n", Some(365), 5),
        ("no\n", None, 2),
    ] {
        let mut out = Vec::new();
        let chosen = retention::ask("messages", Retention { days: 90 }, &mut answers.as_bytes(), &mut out);
        assert_eq!(chosen.ok().map(|retention| retention.days), days, "{answers:?}");
        assert_eq!(String::from_utf8(out).unwrap().matches("[90]").count(), questions, "{answers:?}");
    }
}

#[test]
fn an_option_without_effect_is_refused() {
    for (words, named) in [
        ("dir", "--domain"),
        ("--acme --converse", "--domain"),
        ("--domain a.example --nodes 10.0.0.1 --push", "--acme"),
        ("--domain a.example --nodes 10.0.0.1 --calls 192.0.2.1", "--acme"),
        ("--join -", "--address"),
        ("--join - --address 10.0.0.2 --keep-files 7", "--keep-files"),
        ("--join - --address 10.0.0.2 --push", "--push"),
        ("--share --calls 192.0.2.1", "--calls"),
        ("--share --acme", "--acme"),
    ] {
        let error = ConclaveArgs::try_parse_from(format!("conclave setup {words}").split(' ')).unwrap_err().to_string();
        let (complaint, _) = error.split_once("Usage:").unwrap();
        assert!(complaint.contains(named), "{words}: {error}");
    }
}

#[test]
fn a_wrong_share_is_refused_and_not_quoted() {
    let dir = tempfile::tempdir().unwrap();
    let mistyped = format!(r#"{{"version":"{}","files":"hush"}}"#, env!("CARGO_PKG_VERSION"));
    for (share, expected) in [
        ("", "got no output"),
        ("hush\n", "got no output"),
        (r#"{"version":"hush"#, "cut off or damaged"),
        (mistyped.as_str(), "cut off or damaged"),
        ("Welcome!\r\n{\"version\":\"9.0.0\"}\r\n", "the site has version \"9.0.0\""),
    ] {
        fs::write(dir.path().join("share"), share).unwrap();
        let said = typed("setup", "DIR/etc --join DIR/share --address 127.0.0.1", dir.path());
        assert!(said.contains(expected) && !said.contains("hush"), "{share}: {said}");
    }
    assert!(!dir.path().join("etc").exists());
}

#[test]
fn links_lead_to_the_web_host() {
    let dir = tempfile::tempdir().unwrap();
    setup("10.0.0.1,10.0.0.2,10.0.0.3 --address 10.0.0.1 --web-host web.example.org", dir.path());

    let service = settings::load(&dir.path().join("conclave.toml")).unwrap().of_the_service();
    let values = ["domain", "web_url", "files_url"].map(|key| service[key].as_str());
    assert_eq!(values, ["chat.example.org", "https://web.example.org", "https://web.example.org/files"]);
}

#[test]
fn a_new_machine_is_told_a_record_of_each_family() {
    let addresses = |text: &str| text.split_whitespace().map(|word| word.parse().unwrap()).collect::<Vec<_>>();
    for (own, published, expected) in [
        ("", "", "A ?"),
        ("", "2001:db8::1", "AAAA ?"),
        ("192.0.2.2", "192.0.2.1 2001:db8::1", "A 192.0.2.2, AAAA ?"),
        ("2001:db8::2 192.0.2.2", "192.0.2.1", "A 192.0.2.2, AAAA 2001:db8::2"),
    ] {
        let records = super::join::records(&addresses(own), &addresses(published)).join(", ");
        assert_eq!(records, expected.replace('?', "PUBLIC_ADDRESS_OF_THIS_MACHINE"));
    }
}
