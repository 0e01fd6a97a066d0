//! For strangers, a site-only room is members-only.

use conclave_muc::{HiddenRooms, RoomQuery};
use conclave_xmpp::result_set::{PageAnchor, PageRequest};
use conclave_xmpp::{BareJid, Jid};

use crate::stage::{Stage, admin, configure, join};

const EVE: &str = "eve@far";
const ARCHIVE: &str = "<iq to='r@c' type='set' id='i'><query xmlns='urn:xmpp:mam:2'/></iq>";
const INFO: &str = "<iq to='r@c' type='get' id='i'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>";
const OCCUPANTS: &str = "<iq to='r@c' type='get' id='i'><query xmlns='http://jabber.org/protocol/disco#items'/></iq>";

/// A public room that has a marker in each of its texts.
fn room(option: &str, setting: bool) -> Stage {
    let mut stage = Stage::opened();
    stage.service.domains.accounts = BareJid::from_stored("h");
    stage.service.domains.rooms = BareJid::from_stored("c");
    stage.service.domains.has_gateway = true;
    stage.service.site_domains = vec![BareJid::from_stored("sister")];
    stage.service.site_only_rooms = setting;

    stage.play(&configure(&[
        ("muc#roomconfig_siteonly", option),
        ("muc#roomconfig_publicroom", "1"),
        ("muc#roomconfig_showoccupants", "1"),
        ("muc#roomconfig_roomname", "Marker"),
        ("muc#roomconfig_roomdesc", "Marker"),
    ]));
    stage.play(&join("ann", "Marker"));
    stage.play("ann: <message to='r@c' type='groupchat'><body>Marker</body></message>");
    stage
}

fn is_listed_for(stage: &Stage, who: &str) -> bool {
    let hidden = HiddenRooms::for_asker(&Jid::from_stored(who), &stage.service);
    let query = RoomQuery { hidden, ..RoomQuery::all(PageRequest { place: PageAnchor::Index(0), max: 10 }) };
    query.page_of(Vec::from_iter(stage.room.listing())).count == 1
}

/// Whether `who` gets a marker by each way.
fn reads(stage: &mut Stage, who: &str) -> [bool; 4] {
    let join = join(who, "Visitor");
    let (_, join) = join.trim_end().split_once(": ").unwrap();
    [ARCHIVE, INFO, OCCUPANTS, join].map(|stanza| stage.answers(who, stanza).concat().contains("Marker"))
}

#[test]
fn the_option_overrides_the_setting_and_neither_keeps_the_site_out() {
    for (option, setting, is_open) in
        [("default", false, true), ("default", true, false), ("yes", false, false), ("no", true, true)]
    {
        for (who, is_stranger) in [(EVE, true), ("bob@sub.sister", true), ("bob@sister", false), ("bob@h", false)] {
            let mut stage = room(option, setting);
            let is_admitted = is_open || !is_stranger;

            assert_eq!(is_listed_for(&stage, who), is_admitted, "{option} {setting} {who}");
            assert_eq!(reads(&mut stage, who), [is_admitted; 4], "{option} {setting} {who}");
        }
    }
}

#[test]
fn a_partner_is_in_for_as_long_as_it_or_its_domain_is_a_member() {
    for member in [EVE, "far"] {
        let mut stage = room("yes", false);
        stage.play(&admin("owner", &format!("<item jid='{member}' affiliation='member'/>")));
        assert_eq!(reads(&mut stage, EVE), [true; 4]);

        assert!(stage.play(&admin("owner", &format!("<item jid='{member}' affiliation='none'/>"))).contains("code='321'"));
        assert_eq!(reads(&mut stage, EVE), [false; 4]);
    }
}

#[test]
fn closing_a_room_unseats_its_strangers_and_nobody_else() {
    let closings: [fn(&mut Stage) -> String; 2] = [
        |stage| stage.play(&configure(&[("muc#roomconfig_siteonly", "yes")])),
        |stage| {
            stage.service.site_only_rooms = true;
            stage.follow_settings()
        },
    ];

    for close in closings {
        let mut stage = room("default", false);
        stage.play(&admin("owner", "<item jid='partner@far' affiliation='member'/>"));
        stage.play(&(join(EVE, "Eve") + &join("partner@far", "Partner") + &join("bob@sister", "Bob")));

        assert!(close(&mut stage).contains("code='322'"));
        let nicks: Vec<&str> = stage.room.occupants().map(|occupant| occupant.nick.as_str()).collect();
        assert_eq!(nicks, ["Bob", "Marker", "Owner", "Partner"]);
    }
}

#[test]
fn only_those_who_may_make_members_invite_a_stranger() {
    let invitation =
        |to: &str| format!("<message to='r@c'><x xmlns='http://jabber.org/protocol/muc#user'><invite to='{to}'/></x></message>");
    let mut stage = room("yes", false);

    assert_eq!(stage.answers("ann", &invitation("bob@sister")).concat(), "");
    assert!(stage.answers("ann", &invitation(EVE)).concat().contains("forbidden"));
    assert_eq!(reads(&mut stage, EVE), [false; 4]);

    stage.answers("owner", &invitation(EVE));
    assert_eq!(reads(&mut stage, EVE), [true; 4]);
}
