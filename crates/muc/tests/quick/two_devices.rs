//! Two sessions of one account share a nick.

use crate::stage::{Stage, join};

const CALL: &str = "<muji xmlns='urn:xmpp:jingle:muji:0'><preparing/></muji>";

fn with_two_devices() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&(join("ann/desk", "Ann") + &join("ann/phone", "Ann") + &join("ann/tablet", "Other")));
    stage
}

#[test]
fn the_other_devices_of_a_nick_get_a_carbon_of_a_private_message() {
    for (to, payloads, receivers) in [
        ("Owner", "<body>hi</body>", "ann/phone"),
        ("Owner", "<body>hi</body><private xmlns='urn:xmpp:carbons:2'/>", ""),
        ("Owner", "<composing xmlns='http://jabber.org/protocol/chatstates'/>", ""),
        ("Ann", "<body>hi</body>", ""),
    ] {
        let sent = with_two_devices().play(&format!("ann/desk: <message to='r@c/{to}' type='chat'>{payloads}</message>"));
        let carbons = sent.lines().filter(|line| line.contains("<sent xmlns='urn:xmpp:carbons:2'>"));
        let got = Vec::from_iter(carbons.filter_map(|line| line.split(' ').next()));
        assert_eq!(got.join(" "), receivers, "{sent}");
    }
}

#[test]
fn the_presence_of_another_device_ends_no_group_call() {
    let mut stage = with_two_devices();
    let mut shows_call = |who: &str, payloads: &str| {
        let sent = stage.play(&format!("{who}: <presence to='r@c/Ann'>{payloads}</presence>"));
        sent.lines().find(|line| line.starts_with("owner < ")).unwrap().contains(CALL)
    };

    assert!(shows_call("ann/desk", CALL));
    assert!(shows_call("ann/phone", "<show>away</show>"));
    assert!(!shows_call("ann/desk", ""));
}
