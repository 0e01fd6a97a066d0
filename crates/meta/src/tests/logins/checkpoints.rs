//! Generated requests for every part of meta. After each, [`ask`] reads the checkpoint, and compares the states.

use std::collections::BTreeSet;

use conclave_xmpp::Timestamp;
use proptest::collection::vec;

use super::*;

const KINDS: u8 = 27;

/// Every kind succeeds if they come in order.
fn request(meta: &Meta, kind: u8, choice: u8) -> MetaRequest {
    let name = format!("n{choice}");
    let account = jid(&name);
    let admin = jid(&format!("admin{choice}"));
    let now = UnixSeconds(1 + u64::from(choice));
    let team = meta.teams().named(&name).map_or(0, |team| team.id);

    match kind {
        0 => MetaRequest::Account(Admit(account, keys(0), Source::Token(name))),
        1 => TeamRequest::Create(Team { name, members: [account].into(), ..Team::default() }).into(),
        2 => TeamRequest::Rename([(account, Some(FullName::from_stored("Ann".to_owned())))].into()).into(),
        3 => MetaRequest::DeleteAccount { account, now },
        4 => MetaRequest::AddInvitation(digest(choice.into()), invitation(None, None)),
        5 => MetaRequest::AddApiToken { token: ApiToken::new(&name, &["rooms".to_owned()], 1, now).unwrap(), name },
        6 => ConsoleRequest::Grant { account: admin, credentials: keys(0), replaces: false }.into(),
        7 => {
            let digest = digest(choice.into());
            ConsoleRequest::LogIn(CheckedLogin { digest, account: admin, credentials: keys(0), source: Source::Password, now })
                .into()
        }
        8 => MetaRequest::Ban(account, Some(Ban { reason: None, actor: name, time: now })),
        9 => MetaRequest::EditBanList(BanListEdit {
            list: "a/n".to_owned(),
            revision: meta.ban_list("a/n").revision + 1,
            added: vec![[choice; 32]],
            removed: vec![[choice + 1; 32]],
        }),
        10 => MetaRequest::AddAuditRows(vec![AuditRow {
            nonce: choice.into(),
            time: Timestamp(1),
            node: 1,
            kind: ActorKind::Token,
            actor: name,
            action: String::new(),
            arguments: String::new(),
            outcome: AuditOutcome::Refused,
        }]),
        11 => MetaRequest::Acme(Arc::new(Acme { revision: meta.acme().revision + 1, ..Acme::default() })),
        12 => MetaRequest::BackedUp { seconds: now },
        13 => MetaRequest::Set { key: SHARD_REPLICAS.to_owned(), value: (3 + choice).to_string() },
        14 => MetaRequest::Set { key: "ban_lists".to_owned(), value: if choice == 0 { "" } else { "a/n" }.to_owned() },
        15 => MetaRequest::DeleteApiToken { name },
        16 => ConsoleRequest::Revoke(admin).into(),
        17 => MetaRequest::Ban(account, None),
        18 => MetaRequest::CloseReports(account.into(), (choice < 2).then_some(Timestamp(choice.into()))),
        19 => TeamRequest::Edit(team, TeamEdit { attach: [(account, None)].into(), ..TeamEdit::default() }).into(),
        20 => TeamRequest::DetachRoom { room: account, created: None }.into(),
        21 => TeamRequest::Trash { id: team, now: Timestamp(1) }.into(),
        22 => TeamRequest::SettleRoom { room: account, created: None, is_back: choice < 2 }.into(),
        23 => TeamRequest::Restore(meta.teams().trashed().next().map_or(0, |trashed| trashed.team.id)).into(),
        24 => {
            let action = AccountTrashAction::Delete(DeleteOptions { is_final: choice > 1, erases_files: choice == 1 });
            AccountTrashRequest { account: admin, action, now: Timestamp(1), may_change_admins: true }.into()
        }
        25 => MetaRequest::NoteLogins { accounts: vec![account, jid("user")], now },
        _ => TeamRequest::Delete(team).into(),
    }
}

fn new_meta() -> Meta {
    let mut site = Site::new();
    site.set("ban_lists", "a/n");
    site.set(SHARD_REPLICAS, "3");
    site.0
}

#[test]
fn the_requests_reach_every_table() {
    let mut meta = new_meta();
    let mut keys = BTreeSet::new();
    for kind in 0..KINDS {
        let request = request(&meta, kind, 0);
        ask(&mut meta, request).unwrap();
        keys.extend(meta.records().into_iter().map(|(key, _)| key));
    }

    for table in meta.parts().into_iter().flat_map(|part| part.tables()) {
        assert!(keys.iter().any(|key| key.starts_with(table.prefix)), "{}", table.prefix.escape_ascii());
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(30))]

    #[test]
    fn a_checkpoint_gives_an_equal_state(requests in vec((0..KINDS, 0..3_u8), 0..80)) {
        let mut meta = new_meta();
        for (kind, choice) in requests {
            let request = request(&meta, kind, choice);
            _ = ask(&mut meta, request);
        }
        prop_assert_eq!(Meta::read(&meta.records()).unwrap(), meta);
    }
}
