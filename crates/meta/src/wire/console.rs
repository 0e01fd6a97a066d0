//! Console admins and their logins.

use conclave_accounts::Source;
use conclave_xmpp::BareJid;

use super::logins::{decode_put, encode_put};
use super::{decode_digest, proto, requests};
use crate::wire::Decoded;
use crate::{CheckedLogin, ConsoleLogin, ConsoleRequest, LoginDigest, MetaChange, MetaRequest, Undecodable, UnixSeconds};

pub(super) fn encode_request(request: &ConsoleRequest) -> proto::ConsoleRequest {
    use proto::console_request::Request as To;
    let request = match request {
        ConsoleRequest::Grant { account, credentials, replaces } => {
            To::Grant(proto::GrantAdmin { put: encode_put(account, credentials, &Source::Password), replaces: *replaces })
        }
        ConsoleRequest::Revoke(account) => To::Revoke(account.to_string()),
        ConsoleRequest::Change(request) => To::Change(requests::encode_request(&MetaRequest::Account(request.clone()))),
        ConsoleRequest::LogIn(login) => To::LogIn(encode_checked(login)),
        ConsoleRequest::LogOut(digest) => To::LogOut(digest.to_vec()),
        ConsoleRequest::SetPassword(login, new) => To::SetPassword(proto::SetAdminPassword {
            login: Some(encode_checked(login)),
            put: encode_put(&login.account, new, &Source::Password),
        }),
    };
    proto::ConsoleRequest { request: Some(request) }
}

pub(super) fn decode_request(request: proto::ConsoleRequest) -> Decoded<ConsoleRequest> {
    use proto::console_request::Request as From;
    Ok(match request.request.ok_or_else(|| Undecodable::lacks("a request about console admins"))? {
        From::Grant(proto::GrantAdmin { put, replaces }) => {
            decode_put(&put, |account, credentials, _| ConsoleRequest::Grant { account, credentials, replaces })?
        }
        From::Revoke(account) => ConsoleRequest::Revoke(BareJid::from_stored(&account)),
        From::Change(request) => match requests::decode_request(&request)? {
            MetaRequest::Account(request) => ConsoleRequest::Change(request),
            _ => return Err(Undecodable::lacks("an account request")),
        },
        From::LogIn(login) => ConsoleRequest::LogIn(decode_checked(login)?),
        From::LogOut(digest) => ConsoleRequest::LogOut(decode_digest(digest)?),
        From::SetPassword(proto::SetAdminPassword { login, put }) => {
            let login = decode_checked(login.ok_or_else(|| Undecodable::lacks("a login"))?)?;
            decode_put(&put, |_, new, _| ConsoleRequest::SetPassword(login, new))?
        }
    })
}

fn encode_checked(login: &CheckedLogin) -> proto::CheckedLogin {
    let put = encode_put(&login.account, &login.credentials, &login.source);
    proto::CheckedLogin { digest: login.digest.to_vec(), put, now: login.now.0 }
}

fn decode_checked(proto::CheckedLogin { digest, put, now }: proto::CheckedLogin) -> Decoded<CheckedLogin> {
    let digest = decode_digest(digest)?;
    decode_put(&put, |account, credentials, source| CheckedLogin { digest, account, credentials, source, now: UnixSeconds(now) })
}

pub(super) fn encode_login(digest: &LoginDigest, login: &ConsoleLogin) -> proto::ConsoleLogin {
    proto::ConsoleLogin { digest: digest.to_vec(), owner: login.owner.to_string(), until: login.until.0 }
}

pub(super) fn decode_login(proto::ConsoleLogin { digest, owner, until }: proto::ConsoleLogin) -> Decoded<MetaChange> {
    let login = ConsoleLogin { owner: BareJid::from_stored(&owner), until: UnixSeconds(until) };
    Ok(MetaChange::ConsoleLogin(decode_digest(digest)?, Some(login)))
}
