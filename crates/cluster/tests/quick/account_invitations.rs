//! Two clients show one invitation before either has registered.

use conclave_accounts::AccountRefusal;
use conclave_meta::{AccountInvitation, Authority, InvitationUse, Meta, MetaChange, MetaRefusal, MetaRequest, UnixSeconds};
use conclave_xmpp::{BareJid, Credentials};

#[test]
fn one_invitation_creates_one_account() {
    crate::bench::finds("invitation-stays", "Err(Account(BadInvitation))", || {
        let (mut meta, digest) = (Meta::default(), [1; 32]);
        let authority = Authority { certificate: String::new(), key: String::new() };
        let invitation = AccountInvitation::default();
        meta.apply(&MetaChange::Begin { cluster: "c".to_owned(), shards: 1, wait_for: 1, authority });
        meta.apply(&MetaChange::Invitation(digest, Some(invitation)));
        let ask = |jid: Option<&str>| -> Result<(), MetaRefusal> {
            let account = jid.map(|jid| (BareJid::from_stored(jid), Credentials::derive("secret", b"salt", 4096).unwrap()));
            let (changes, _) = meta.decide(&MetaRequest::UseInvitation(InvitationUse {
                digest,
                now: UnixSeconds(0),
                account,
                full_name: None,
            }))?;
            changes.iter().for_each(|change| meta.apply(change));
            Ok(())
        };
        let outcomes = [None, None, Some("ann@example.org"), Some("bob@example.org")].map(ask);
        assert_eq!(outcomes, [Ok(()), Ok(()), Ok(()), Err(AccountRefusal::BadInvitation.into())]);
    });
}
