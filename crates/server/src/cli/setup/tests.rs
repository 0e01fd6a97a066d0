use std::fs;
use std::path::Path;

use conclave_config::{SettingFlags, Settings};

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
        assert_eq!(setup(nodes, dir.path()), "wrote DIR/conclave.toml\nwrote DIR/haproxy.cfg\n");

        let file = dir.path().join("conclave.toml");
        let settings = Settings::load(Some(&file), std::iter::empty(), &SettingFlags::default()).unwrap();
        assert_eq!(settings.peer_advertise.as_deref(), Some(peer));
        assert_eq!(settings.initial_nodes, 3);
        assert_eq!(settings.of_the_service()["files_url"], "https://chat.example.org/files");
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
