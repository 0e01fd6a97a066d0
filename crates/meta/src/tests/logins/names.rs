//! Full names, and the nicks that they give.

use conclave_xmpp::Nick;

use super::*;

/// An empty name removes the name.
fn renaming(names: &[(&str, &str)]) -> MetaRequest {
    TeamRequest::Rename(names.iter().map(|(login, name)| (jid(login), FullName::parse(name).ok())).collect()).into()
}

fn name_of<'a>(site: &'a Site, login: &str) -> Option<&'a str> {
    site.0.teams.full_name(&jid(login)).map(FullName::as_str)
}

fn nick_of<'a>(site: &'a Site, login: &str) -> Option<&'a str> {
    site.0.teams.nick(&jid(login)).map(Nick::as_str)
}

fn redeem_as(site: &mut Site, login: &str, invitation: AccountInvitation) {
    site.ask(MetaRequest::AddInvitation(digest(1), invitation)).unwrap();

    let account = Some((jid(login), keys(1)));
    let used = InvitationUse { digest: digest(1), now: UnixSeconds(0), account, full_name: FullName::parse("Typed").ok() };
    site.ask(MetaRequest::UseInvitation(used)).unwrap();
}

#[test]
fn a_name_is_one_short_line_of_any_script() {
    for name in ["O'Neil <b>", "李", "علی\u{200c}رضا", &"é".repeat(64)] {
        assert_eq!(FullName::parse(&format!(" {name} ")).unwrap().as_str(), name);
    }
    for (name, cause) in
        [(" ", "not 0"), (&"é".repeat(65), "not 65"), ("a\nb", "U+000A"), ("a\u{202e}b", "U+202E"), ("\u{200b}", "a letter")]
    {
        assert!(FullName::parse(name).unwrap_err().contains(cause), "{name:?}");
    }
}

#[test]
fn no_two_accounts_get_nicks_that_read_alike() {
    for (first, second, nick) in [
        ("Ann Lee", "Ann Lee", Some("Ann Lee (user)")),
        ("Ann Lee", "\u{ff21}nn \u{a0}Lee", Some("Ann Lee (user)")),
        ("Ann Lee", "ann lee", Some("ann lee")),
        ("Ann Lee", "admin", Some("admin (user)")),
        ("Ann Lee", "user", Some("user")),
        ("Ann Lee", "Ann \u{1f600}", None),
        // A nick cannot mix both directions of writing.
        ("שרה", "שרה", None),
    ] {
        let mut site = Site::new();
        site.ask(renaming(&[("admin", first), ("gone", first), ("user", second)])).unwrap();
        assert_eq!(["admin", "gone", "user"].map(|login| nick_of(&site, login)), [Some(first), None, nick]);
        assert_eq!(name_of(&site, "user"), Some(second));

        let label = if first == second { format!("{second} (user)") } else { nick.unwrap_or(second).to_owned() };
        assert_eq!(site.0.teams.contact_name(&jid("user")).unwrap().as_str(), label);
    }
}

#[test]
fn a_name_changes_no_account_and_only_a_members_raises_the_revision() {
    let mut site = Site::new();
    let team = Team { name: "Sales".to_owned(), members: [jid("user")].into(), ..Team::default() };
    site.ask(TeamRequest::Create(team).into()).unwrap();
    let before = site.0.clone();

    for (login, name, revision) in [("admin", "Ada", 1), ("user", "Uma", 2), ("user", "Uma", 2), ("user", "", 3)] {
        site.ask(renaming(&[(login, name)])).unwrap();
        assert_eq!(site.0.teams.revision(), revision, "{login} {name}");
        assert_eq!(site.0.accounts().get(&jid(login)), before.accounts().get(&jid(login)));
    }
}

#[test]
fn checkpoints_keep_names_and_nicks_until_the_account_is_deleted() {
    let mut stored = StoredMeta::of(Site::new().0);
    let mut records: std::collections::BTreeMap<_, _> = stored.meta().records().into_iter().collect();

    for (request, nicks) in [
        (renaming(&[("user", "Ann")]), [Some("Ann"), None]),
        (renaming(&[("admin", "Ann")]), [Some("Ann"), Some("Ann (admin)")]),
        (MetaRequest::Account(Delete(jid("user"))), [None, Some("Ann (admin)")]),
        (renaming(&[("admin", "Ann")]), [None, Some("Ann")]),
    ] {
        let (changes, _) = stored.meta().decide(&request).unwrap();
        changes.iter().for_each(|change| stored.apply(change));
        for (key, value) in stored.changes() {
            records.remove(&key);
            records.extend(value.map(|value| (key, value)));
        }

        let site = Site(Meta::read(&Vec::from_iter(&records)).unwrap());
        assert_eq!(["user", "admin"].map(|login| nick_of(&site, login)), nicks);
        assert_eq!(records, site.0.records().into_iter().collect());
        stored = StoredMeta::of(site.0);
    }
}

#[test]
fn the_name_of_an_invitation_beats_the_form_and_a_reset_sets_none() {
    let mut site = Site::new();
    redeem_as(&mut site, "ann", AccountInvitation { full_name: FullName::parse("Given").ok(), ..invitation(None, None) });
    redeem_as(&mut site, "bob", invitation(None, None));
    redeem_as(&mut site, "user", AccountInvitation { kind: InvitationKind::Reset, ..invitation(None, Some("user")) });

    assert_eq!(["ann", "bob", "user"].map(|login| name_of(&site, login)), [Some("Given"), Some("Typed"), None]);
}
