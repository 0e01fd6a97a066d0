//! Batches of first logins, and the tokens of deleted accounts.

use conclave_xmpp::Timestamp;

use super::*;

const DELETED: u64 = 1_000;

fn login(name: &str, subject: &str, issued: Option<u64>) -> FirstLogin {
    FirstLogin {
        account: jid(name),
        credentials: keys(1),
        source: Source::Token(subject.to_owned()),
        issued: issued.map(UnixSeconds),
    }
}

impl Site {
    fn source_of(&self, name: &str) -> Option<Source> {
        self.0.accounts().get(&jid(name)).map(|account| account.source.clone())
    }

    fn admit(&mut self, login: FirstLogin, now: u64) {
        self.ask(MetaRequest::AdmitAll { logins: vec![login], now: UnixSeconds(now) }).unwrap();
    }

    fn delete_at(&mut self, name: &str, now: u64) {
        self.ask(MetaRequest::DeleteAccount { account: jid(name), now: UnixSeconds(now) }).unwrap();
        let cleared = self.0.deleted_accounts().get(&jid(name)).unwrap().clone();
        self.ask(MetaRequest::Cleared { account: jid(name), cleared }).unwrap();
    }

    /// At the last level whose deletions expire.
    fn with_ann_deleted() -> Site {
        let mut site = Site::new();
        site.0.apply(&MetaChange::FeatureLevel(21));
        site.admit(login("ann", "1", None), 0);
        site.delete_at("ann", DELETED);
        Site(Meta::read(&site.0.records()).unwrap())
    }
}

#[test]
fn a_batch_skips_refused_logins_and_gives_a_name_to_its_first_claimant() {
    let mut site = Site::new();
    let claims = [("ann", "1"), ("root", "2"), ("ann", "3"), ("user", "4"), ("bob", "5")];
    let batch =
        MetaRequest::AdmitAll { logins: claims.map(|(name, subject)| login(name, subject, None)).into(), now: UnixSeconds(0) };
    let token = |subject: &str| Some(Source::Token(subject.to_owned()));

    for attempt in ["first", "retry"] {
        site.ask(batch.clone()).unwrap();
        let sources = ["ann", "root", "user", "bob"].map(|name| site.source_of(name));
        assert_eq!(sources, [token("1"), None, Some(Source::Password), token("5")], "{attempt}");
    }
}

#[test]
fn for_a_week_no_older_token_creates_a_deleted_account() {
    for (login, now, is_created) in [
        (login("ann", "1", Some(DELETED - 1)), DELETED, false),
        (login("ann", "1", Some(DELETED - 1)), DELETED - 1, false),
        (login("ann", "1", None), DELETED + WEEK - 1, false),
        (login("ann", "1", None), DELETED + WEEK, true),
        (login("ann", "1", Some(DELETED)), DELETED, true),
        (FirstLogin { source: ldap("1"), ..login("ann", "1", None) }, DELETED, true),
    ] {
        let mut site = Site::with_ann_deleted();
        site.admit(login.clone(), now);
        assert_eq!(site.source_of("ann").is_some(), is_created, "{login:?} at {now}");
    }
}

#[test]
fn only_the_last_deletion_of_a_token_account_is_kept_until_it_expires() {
    let mut site = Site::with_ann_deleted();
    site.admit(login("ann", "1", Some(DELETED)), DELETED);
    site.delete_at("ann", DELETED + WEEK);
    site.delete_at("user", DELETED + WEEK);
    assert_eq!(
        site.stored("token-deletion/"),
        [wire::records::encode(&MetaChange::UsedName(
            jid("ann"),
            Some(UsedName { time: Timestamp((DELETED + WEEK) * 1000), subjects: Vec::new() })
        ))]
    );

    site.admit(login("bob", "2", None), DELETED + 2 * WEEK);
    assert_eq!(site.stored("token-deletion/").len(), 0);
}
