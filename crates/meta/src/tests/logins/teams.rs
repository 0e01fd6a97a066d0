//! Teams: their limits, their revision, and the accounts that enter and leave them.

use std::collections::BTreeSet;
use std::ops::Range;

use conclave_muc::steps;
use conclave_xmpp::Timestamp;

use super::*;

fn numbered(numbers: Range<usize>) -> BTreeSet<BareJid> {
    numbers.map(|number| jid(&number.to_string())).collect()
}

/// Members and rooms have numbers for names.
fn team(name: &str, has_contacts: bool, members: Range<usize>, rooms: usize) -> Team {
    let rooms = numbered(0..rooms).into_iter().map(|room| (room, Some(Timestamp(5)))).collect();
    Team { name: name.to_owned(), has_contacts, members: numbered(members), rooms, ..Team::default() }
}

fn adding(members: Range<usize>) -> TeamEdit {
    TeamEdit { add: numbered(members), ..TeamEdit::default() }
}

fn site_of(accounts: usize) -> Site {
    let mut site = Site::new();
    let account = Account::new(keys(0), 0, Source::Password);
    for jid in numbered(0..accounts) {
        site.0.apply(&MetaChange::Account(AccountChange::Put(jid, account.clone())));
    }
    site
}

impl Site {
    fn team(&mut self, request: TeamRequest) -> Result<(), String> {
        ask(&mut self.0, request.into()).map(drop).map_err(|refusal| refusal.to_string())
    }

    fn create_team(&mut self, team: Team) -> TeamId {
        self.team(TeamRequest::Create(team)).unwrap();
        self.0.teams.revision()
    }

    fn teams_of(&self, name: &str) -> Vec<TeamId> {
        self.0.teams.of_account(&jid(name)).map(|team| team.id).collect()
    }
}

#[test]
fn each_limit_admits_its_maximum_and_refuses_one_more() {
    let many =
        |count: u32, team: Team| Vec::from_iter((0..count).map(|number| Team { name: number.to_string(), ..team.clone() }));
    let create = |contacts, members, rooms| TeamRequest::Create(team("new", contacts, members, rooms));
    let with_first = |mut team: Team| {
        team.members.insert(jid("0"));
        team
    };
    let overlapping =
        [team("a", true, 1..200, 0), team("b", true, 200..399, 0), team("c", true, 390..501, 0)].map(with_first).to_vec();
    let switch_on = TeamEdit { has_contacts: Some(true), ..TeamEdit::default() };

    let site = site_of(5001);
    for (allowed, request, excess) in [
        (many(500, team("", true, 0..0, 0)), create(true, 0..0, 0), "the cluster would have 501 groups"),
        (many(1, team("", true, 0..0, 50)), create(true, 0..0, 51), "51 rooms"),
        (many(1, team("", true, 0..500, 0)), TeamRequest::Edit(1, adding(500..501)), "501 members who are contacts"),
        (many(1, team("", false, 0..501, 0)), TeamRequest::Edit(1, switch_on), "501 members who are contacts"),
        (many(1, team("", false, 0..5000, 0)), TeamRequest::Edit(1, adding(5000..5001)), "5001 members"),
        (many(16, team("", true, 0..1, 0)), create(false, 0..1, 0), "0@example.org would have 17 groups"),
        (overlapping, TeamRequest::Edit(3, adding(501..502)), "0@example.org would have 501 contacts"),
        (many(2, team("", false, 0..5000, 50)), create(false, 0..1, 0), "1000001 contacts, bookmarks and affiliations"),
    ] {
        let mut meta = site.0.clone();
        for team in allowed {
            let (changes, _) = meta.decide(&TeamRequest::Create(team).into()).unwrap();
            changes.iter().for_each(|change| meta.apply(change));
        }

        let refusal = meta.decide(&request.into()).unwrap_err().to_string();
        assert!(refusal.contains(excess), "{excess}: {refusal}");
    }
}

#[test]
fn the_contacts_of_members_with_the_same_teams_are_counted_once() {
    let mut site = site_of(200);
    for name in ["a", "b", "c"] {
        site.create_team(team(name, true, 0..199, 0));
    }

    steps::take();
    site.0.decide(&TeamRequest::Edit(1, adding(199..200)).into()).unwrap();
    assert!(steps::take() <= 3 * 200);
}

#[test]
fn a_name_is_one_line_of_any_text() {
    let mut site = Site::new();
    for name in ["<img src=x onerror='a'> & \"b\"", "../..", "Zoë", &"ö".repeat(64)] {
        let id = site.create_team(team(name, true, 0..0, 0));
        assert_eq!(site.0.teams.get(id).unwrap().name, name);
    }

    for (name, fault) in [
        ("", "not 0"),
        ("ö".repeat(65).as_str(), "not 65"),
        ("..", "must not be \"..\""),
        ("a ", "a space"),
        ("a\nb", "U+000A"),
        ("a\u{202e}b", "U+202E"),
        ("a\u{ffff}", "U+FFFF"),
        ("ZOË", "\"Zoë\" already exists"),
    ] {
        let rename = TeamEdit { name: Some(name.to_owned()), ..TeamEdit::default() };
        for request in [TeamRequest::Create(Team { nonce: 1, ..team(name, true, 0..0, 0) }), TeamRequest::Edit(1, rename)] {
            let refusal = site.team(request).unwrap_err();
            assert!(refusal.contains(fault), "{name:?}: {refusal}");
        }
    }
}

#[test]
fn a_late_edit_does_not_reach_a_new_team_of_the_same_name() {
    let mut site = site_of(1);
    let old = site.create_team(team("a", true, 0..0, 0));
    site.team(TeamRequest::Delete(old)).unwrap();
    site.0 = Meta::read(&site.0.records()).unwrap();

    assert!(site.create_team(team("a", true, 0..0, 0)) > old);
    assert!(site.team(TeamRequest::Edit(old, adding(0..1))).unwrap_err().starts_with("there is no group 1"));
}

#[test]
fn a_new_account_joins_its_teams_but_no_full_or_deleted_one() {
    let mut site = site_of(500);
    let full = site.create_team(Team { takes_ldap: true, ..team("full", true, 0..500, 0) });
    let staff = site.create_team(Team { takes_ldap: true, ..team("staff", true, 0..0, 0) });
    let [deleted, sales] = ["deleted", "sales"].map(|name| site.create_team(team(name, true, 0..0, 0)));

    let invitation = AccountInvitation { teams: vec![full, deleted, sales], ..AccountInvitation::default() };
    site.ask(MetaRequest::AddInvitation(digest(1), invitation)).unwrap();
    site.team(TeamRequest::Delete(deleted)).unwrap();
    site.redeem(1, "ann", 0).unwrap();
    assert_eq!(site.teams_of("ann"), [sales]);

    let login = |name, source| FirstLogin { account: jid(name), credentials: keys(0), source, issued: None };
    let logins = vec![login("bob", ldap("1")), login("cy", ldap("2")), login("web", Source::Token("i 1".to_owned()))];
    site.ask(MetaRequest::AdmitAll { logins, now: UnixSeconds(0) }).unwrap();
    for name in ["early", "user"] {
        site.account(SetSource(jid(name), keys(0), ldap(""))).unwrap();
    }
    assert_eq!(site.0.teams.get(staff).unwrap().members, ["bob", "cy", "early"].map(jid).into());

    site.team(TeamRequest::Edit(staff, TeamEdit { remove: [jid("early")].into(), ..TeamEdit::default() })).unwrap();
    site.account(Admit(jid("early"), keys(0), ldap("3"))).unwrap();
    assert!(site.teams_of("early").is_empty(), "a login does not undo a removal");
}

#[test]
fn the_leader_goes_above_a_revision_only_if_it_has_lost_it() {
    let mut site = Site::new();
    site.create_team(team("a", true, 0..0, 0));

    for (logged, revision) in [(1, 1), (7, 8), (7, 8), (8, 8)] {
        site.team(TeamRequest::RaiseRevision { logged }).unwrap();
        assert_eq!(site.0.teams.revision(), revision);
    }
}

#[test]
fn the_report_of_a_destroyed_room_does_not_detach_its_successor() {
    let mut site = Site::new();
    let [_, renewed] = ["a", "b"].map(|name| site.create_team(team(name, true, 0..0, 1)));
    let room = jid("0");
    let attach = [(room.clone(), Some(Timestamp(6)))].into();
    site.team(TeamRequest::Edit(renewed, TeamEdit { attach, ..TeamEdit::default() })).unwrap();

    site.team(TeamRequest::DetachRoom { room: room.clone(), created: Some(Timestamp(5)) }).unwrap();
    assert_eq!(Vec::from_iter(site.0.teams.of_room(&room).map(|team| team.id)), [renewed]);
}

fn any_request() -> impl Strategy<Value = MetaRequest> {
    (0..7_u8, 1..5_u64, 0..4_usize).prop_map(|(kind, id, number)| {
        let one = jid(&number.to_string());
        let edit = |edit| MetaRequest::Team(TeamRequest::Edit(id, edit));
        match kind {
            0 => TeamRequest::Create(team(&id.to_string(), true, 0..number, number)).into(),
            1 => edit(adding(number..4)),
            2 => edit(TeamEdit { remove: [one].into(), ..TeamEdit::default() }),
            3 => edit(TeamEdit { attach: [(one, None)].into(), ..TeamEdit::default() }),
            4 => TeamRequest::DetachRoom { room: one, created: None }.into(),
            5 => TeamRequest::Delete(id).into(),
            _ => MetaRequest::Account(Delete(one)),
        }
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn members_exist_and_each_change_raises_the_revision_once(requests in prop::collection::vec(any_request(), 1..20)) {
        let mut site = site_of(4);
        site.create_team(team("first", true, 0..2, 1));

        for request in requests {
            let before = site.0.teams.clone();
            for attempt in [request.clone(), request] {
                let _ = ask(&mut site.0, attempt);
            }

            let teams = &site.0.teams;
            prop_assert_eq!(teams.revision(), before.revision() + u64::from(teams.iter().ne(before.iter())));
            prop_assert!(teams.accounts().all(|member| site.0.accounts().get(member).is_some()));
            for jid in numbered(0..4) {
                prop_assert!(teams.of_account(&jid).eq(teams.iter().filter(|team| team.members.contains(&jid))));
                prop_assert!(teams.of_room(&jid).eq(teams.iter().filter(|team| team.rooms.contains_key(&jid))));
            }
        }
    }
}
