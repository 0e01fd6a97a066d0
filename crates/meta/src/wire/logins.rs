//! Requests about accounts, and the invitations that create accounts.

use conclave_accounts::{Account, AccountChange, AccountRequest, FullName, Source};
use conclave_xmpp::{BareJid, Credentials, Timestamp};

use super::{decode_digest, proto};
use crate::wire::{Decoded, accounts};
use crate::{
    AccountInvitation, AccountTrashAction, AccountTrashRequest, DeleteOptions, FirstLogin, InvitationDigest, InvitationKind,
    InvitationUse, Issuer, Leaver, Lockout, OwnChange, Undecodable, UnixSeconds,
};

pub(super) fn encode_account(request: &AccountRequest) -> proto::request::Request {
    use proto::request::Request as To;
    let change = match request {
        AccountRequest::Add(jid, credentials) | AccountRequest::SetPassword(jid, credentials) => {
            encode_put(jid, credentials, &Source::Password)
        }
        AccountRequest::Delete(jid) => accounts::encode_change(&AccountChange::Delete(jid.clone())),
        AccountRequest::SetSuspended(jid, true) => return To::Suspend(jid.to_string()),
        AccountRequest::SetSuspended(jid, false) => return To::Unsuspend(jid.to_string()),
        AccountRequest::Import(jid, account, replaces) => {
            let put = accounts::encode_change(&AccountChange::Put(jid.clone(), account.clone()));
            return To::ImportAccount(proto::ImportAccount { put, replaces: *replaces });
        }
        AccountRequest::ResetPassword(jid, keys) => return To::ResetPassword(encode_put(jid, keys, &Source::Password)),
        AccountRequest::Admit(jid, credentials, source) => return To::Admit(encode_put(jid, credentials, source)),
        AccountRequest::SetSource(jid, credentials, source) => return To::SetSource(encode_put(jid, credentials, source)),
    };
    To::Account(proto::AccountRequest { add: matches!(request, AccountRequest::Add(..)), change })
}

pub(super) fn decode_account(request: &proto::AccountRequest) -> Decoded<AccountRequest> {
    Ok(match (accounts::decode_change(&request.change).map_err(Undecodable::garbled)?, request.add) {
        (AccountChange::Put(jid, account), true) => AccountRequest::Add(jid, (*account.credentials).clone()),
        (AccountChange::Put(jid, account), false) => AccountRequest::SetPassword(jid, (*account.credentials).clone()),
        (AccountChange::Delete(jid), _) => AccountRequest::Delete(jid),
        (AccountChange::Begin(_), _) => return Err(Undecodable::lacks("an account request")),
    })
}

pub(super) fn encode_put(jid: &BareJid, credentials: &Credentials, source: &Source) -> Vec<u8> {
    // Generation 0 is a placeholder: meta's leader chooses the account's real generation.
    let account = Account::new(credentials.clone(), 0, source.clone());
    accounts::encode_change(&AccountChange::Put(jid.clone(), account))
}

pub(super) fn decode_put<T>(bytes: &[u8], build: impl FnOnce(BareJid, Credentials, Source) -> T) -> Decoded<T> {
    read_put(bytes).map(|(jid, account)| build(jid, (*account.credentials).clone(), account.source))
}

pub(super) fn decode_import(request: &proto::ImportAccount) -> Decoded<AccountRequest> {
    read_put(&request.put).map(|(jid, account)| AccountRequest::Import(jid, account, request.replaces))
}

fn read_put(bytes: &[u8]) -> Decoded<(BareJid, Account)> {
    match accounts::decode_change(bytes).map_err(Undecodable::garbled)? {
        AccountChange::Put(jid, account) => Ok((jid, account)),
        _ => Err(Undecodable::lacks("an account")),
    }
}

pub(super) fn encode_use(used: &InvitationUse) -> proto::UseInvitation {
    let account = used.account.as_ref().map(|(jid, credentials)| encode_put(jid, credentials, &Source::Password));
    let full_name = used.full_name.as_ref().map(FullName::to_string);
    proto::UseInvitation { digest: used.digest.to_vec(), now: used.now.0, account, full_name }
}

pub(super) fn decode_use(used: proto::UseInvitation) -> Decoded<InvitationUse> {
    let account = used.account.map(|put| decode_put(&put, |jid, credentials, _| (jid, credentials))).transpose()?;
    let full_name = used.full_name.map(FullName::from_stored);
    Ok(InvitationUse { digest: decode_digest(used.digest)?, now: UnixSeconds(used.now), account, full_name })
}

pub(super) fn encode_trash(request: &AccountTrashRequest) -> proto::AccountTrash {
    use proto::account_trash::Action as To;
    let action = match request.action {
        AccountTrashAction::Delete(DeleteOptions { is_final, erases_files }) => {
            To::Delete(proto::DeleteOptions { is_final, erases_files })
        }
        AccountTrashAction::Restore { generation } => To::Restore(generation),
        AccountTrashAction::Erase { since } => To::Erase(since.0),
    };

    proto::AccountTrash {
        account: request.account.to_string(),
        now_ms: request.now.0,
        may_change_admins: request.may_change_admins,
        action: Some(action),
    }
}

pub(super) fn decode_trash(request: proto::AccountTrash) -> Decoded<AccountTrashRequest> {
    use proto::account_trash::Action as From;
    let proto::AccountTrash { account, now_ms, may_change_admins, action } = request;
    let action = match action.ok_or_else(|| Undecodable::lacks("a known action on the trash"))? {
        From::Delete(proto::DeleteOptions { is_final, erases_files }) => {
            AccountTrashAction::Delete(DeleteOptions { is_final, erases_files })
        }
        From::Restore(generation) => AccountTrashAction::Restore { generation },
        From::Erase(since) => AccountTrashAction::Erase { since: Timestamp(since) },
    };

    Ok(AccountTrashRequest { account: BareJid::from_stored(&account), action, now: Timestamp(now_ms), may_change_admins })
}

pub(super) fn encode_own_change(change: &OwnChange) -> proto::OwnChange {
    let OwnChange { account, resets, login_version, credentials, trashes_at } = change;
    let trashes_at_ms = trashes_at.map(|time| time.0);
    let put = credentials.as_ref().map(|credentials| encode_put(account, credentials, &Source::Password));
    proto::OwnChange { account: account.to_string(), resets: *resets, login_version: *login_version, put, trashes_at_ms }
}

pub(super) fn decode_own_change(change: proto::OwnChange) -> Decoded<OwnChange> {
    let credentials = change.put.map(|put| decode_put(&put, |_, credentials, _| credentials)).transpose()?;
    let account = BareJid::from_stored(&change.account);
    let trashes_at = change.trashes_at_ms.map(Timestamp);
    Ok(OwnChange { account, resets: change.resets, login_version: change.login_version, credentials, trashes_at })
}

pub(super) fn encode_lockout(lockout: &Lockout) -> proto::Lockout {
    proto::Lockout {
        put: encode_put(&lockout.account, &lockout.credentials, &Source::Password),
        generation: lockout.generation,
        resets: lockout.resets,
        reset: Some(encode_invitation(&lockout.digest, &lockout.reset)),
        reinstates: lockout.reinstates,
    }
}

pub(super) fn decode_lockout(proto::Lockout { put, generation, resets, reset, reinstates }: proto::Lockout) -> Decoded<Lockout> {
    let (digest, reset) = decode_invitation(reset.ok_or_else(|| Undecodable::lacks("the reset of a lockout"))?)?;
    decode_put(&put, |account, credentials, _| Lockout { account, generation, resets, credentials, digest, reset, reinstates })
}

pub(super) fn encode_leaver(Leaver { account, source, generation, login_version, credentials }: &Leaver) -> proto::Leaver {
    proto::Leaver { put: encode_put(account, credentials, source), generation: *generation, login_version: *login_version }
}

pub(super) fn decode_leaver(proto::Leaver { put, generation, login_version }: proto::Leaver) -> Decoded<Leaver> {
    decode_put(&put, |account, credentials, source| Leaver { account, source, generation, login_version, credentials })
}

pub(super) fn encode_invitation(digest: &InvitationDigest, invitation: &AccountInvitation) -> proto::AccountInvitation {
    proto::AccountInvitation {
        digest: digest.to_vec(),
        created: invitation.created.0,
        inviter: invitation.inviter.as_ref().map(|(jid, _)| jid.to_string()),
        generation: invitation.inviter.as_ref().map_or(0, |(_, generation)| *generation),
        account: invitation.account.as_ref().map(BareJid::to_string),
        subscribes: invitation.subscribes,
        is_reset: invitation.kind == InvitationKind::Reset,
        issuer: invitation.issuer.as_ref().map(|issuer| match issuer {
            Issuer::Token(name) => proto::account_invitation::Issuer::Token(name.clone()),
            Issuer::Admin(account) => proto::account_invitation::Issuer::Admin(account.to_string()),
        }),
        teams: invitation.teams.clone(),
        full_name: invitation.full_name.as_ref().map(FullName::to_string),
    }
}

pub(super) fn decode_invitation(invitation: proto::AccountInvitation) -> Decoded<(InvitationDigest, AccountInvitation)> {
    let issuer = invitation.issuer.map(|issuer| match issuer {
        proto::account_invitation::Issuer::Token(name) => Issuer::Token(name),
        proto::account_invitation::Issuer::Admin(account) => Issuer::Admin(BareJid::from_stored(&account)),
    });

    let decoded = AccountInvitation {
        created: UnixSeconds(invitation.created),
        inviter: invitation.inviter.map(|jid| (BareJid::from_stored(&jid), invitation.generation)),
        account: invitation.account.as_deref().map(BareJid::from_stored),
        subscribes: invitation.subscribes,
        kind: if invitation.is_reset { InvitationKind::Reset } else { InvitationKind::Account },
        issuer,
        teams: invitation.teams,
        full_name: invitation.full_name.map(FullName::from_stored),
    };
    Ok((decode_digest(invitation.digest)?, decoded))
}

pub(super) fn encode_first_login(login: &FirstLogin) -> proto::FirstLogin {
    proto::FirstLogin {
        put: encode_put(&login.account, &login.credentials, &login.source),
        issued: login.issued.map(|time| time.0),
    }
}

pub(super) fn decode_first_login(login: &proto::FirstLogin) -> Decoded<FirstLogin> {
    let (account, put) = read_put(&login.put)?;
    Ok(FirstLogin { account, credentials: (*put.credentials).clone(), source: put.source, issued: login.issued.map(UnixSeconds) })
}
