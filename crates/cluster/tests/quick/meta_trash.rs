//! Accounts and groups in the trash, as meta decides them.

use conclave_accounts::{Account, AccountChange, Secret, Source};
use conclave_meta::{
    AccountTrashAction, AccountTrashRequest, Authority, DeleteOptions, Meta, MetaChange, MetaRefusal, MetaRequest, NewNode, Team,
    TeamId, TeamRequest,
};
use conclave_xmpp::{BareJid, Credentials, Feature, Timestamp};

use crate::bench::finds;

struct Site(Meta);

fn jid(name: &str) -> BareJid {
    BareJid::parse(&format!("{name}@example.org")).unwrap()
}

impl Site {
    fn with(names: &[&str]) -> Site {
        let mut site = Site(Meta::default());
        let begin = MetaRequest::Begin {
            cluster: "c".to_owned(),
            shards: 1,
            wait_for: 1,
            secret: Secret([7; 32]),
            authority: Authority { certificate: String::new(), key: String::new() },
            nodes: vec![NewNode { node: 1, peer: "h:1".to_owned() }],
            service: [("domain".to_owned(), "example.org".to_owned())].into(),
        };
        site.ask(begin).unwrap();
        site.0.apply(&MetaChange::FeatureLevel(Feature::AccountTrash.level()));

        let account = Account::new(Credentials::derive("secret", b"salt", 4096).unwrap(), 0, Source::Password);
        names.iter().for_each(|name| site.0.apply(&MetaChange::Account(AccountChange::Put(jid(name), account.clone()))));
        site
    }

    fn ask(&mut self, request: impl Into<MetaRequest>) -> Result<(), MetaRefusal> {
        let (changes, _) = self.0.decide(&request.into())?;
        changes.iter().for_each(|change| self.0.apply(change));
        Ok(())
    }

    fn trash(&mut self, name: &str, action: AccountTrashAction, now: u64) -> Result<(), MetaRefusal> {
        self.ask(AccountTrashRequest { account: jid(name), action, now: Timestamp(now), may_change_admins: false })
    }

    fn create_team(&mut self, members: &[&str]) -> TeamId {
        let members = members.iter().map(|name| jid(name)).collect();
        self.ask(TeamRequest::Create(Team { name: "Sales".to_owned(), members, ..Team::default() })).unwrap();
        self.0.teams().revision()
    }

    fn teams_of(&self, name: &str) -> Vec<TeamId> {
        self.0.teams().of_account(&jid(name)).map(|team| team.id).collect()
    }
}

#[test]
fn a_late_erasure_hits_no_account_that_was_undone() {
    finds("late-erasure-hits", "the second deletion", || {
        let mut site = Site::with(&["ann"]);
        let delete = AccountTrashAction::Delete(DeleteOptions::default());
        let erase_first = AccountTrashAction::Erase { since: Timestamp(10) };

        site.trash("ann", delete, 10).unwrap();
        site.trash("ann", delete, 15).unwrap();
        assert_eq!(site.0.accounts().trashed(&jid("ann")).unwrap().since, Timestamp(10));

        site.trash("ann", AccountTrashAction::Restore { generation: 0 }, 20).unwrap();
        site.trash("ann", erase_first, 25).unwrap_err();

        site.trash("ann", delete, 30).unwrap();
        assert!(site.trash("ann", erase_first, 35).is_err(), "the second deletion must wait");
    });
}

#[test]
fn a_team_returns_from_the_trash_without_its_erased_members_and_only_to_a_free_name() {
    finds("trashed-group-keeps-member", "the erased member", || {
        let mut site = Site::with(&["ann", "bob"]);
        let id = site.create_team(&["ann", "bob"]);
        site.ask(TeamRequest::Trash { id, now: Timestamp(10) }).unwrap();
        assert!(site.teams_of("ann").is_empty());

        site.trash("bob", AccountTrashAction::Delete(DeleteOptions { is_final: true, erases_files: false }), 20).unwrap();
        let other = site.create_team(&[]);
        site.ask(TeamRequest::Restore(id)).unwrap_err();

        site.ask(TeamRequest::Delete(other)).unwrap();
        site.ask(TeamRequest::Restore(id)).unwrap();
        assert_eq!(site.teams_of("ann"), [id]);
        assert!(site.teams_of("bob").is_empty(), "the erased member is back");
    });
}
