//! The protobuf encoding of account changes (`proto/accounts.proto`). Only this file uses the generated types.

use conclave_accounts::{Account, AccountChange, Secret, Source, Trashed};
use conclave_xmpp::{BareJid, Credentials, ScramKeys, Timestamp};
use prost::Message;

#[allow(missing_docs)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.accounts.v1.rs"));
}

/// The error for an account record that this version cannot decode. Records must not be skipped, so the node stops if it finds
/// one in its log or state.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("could not decode an account record: {what}; was it written by a newer version?")]
pub struct UndecodableAccount {
    what: String,
}

fn lacks(what: &str) -> UndecodableAccount {
    UndecodableAccount { what: format!("it lacks {what}") }
}

fn malformed(cause: prost::DecodeError) -> UndecodableAccount {
    UndecodableAccount { what: cause.to_string() }
}

type Decoded<T> = Result<T, UndecodableAccount>;

/// Encodes a change for the log or the state store.
pub fn encode_change(change: &AccountChange) -> Vec<u8> {
    use proto::change::Change as To;
    let change = match change {
        AccountChange::Begin(secret) => To::Begin(proto::Begin { secret: secret.0.to_vec() }),
        AccountChange::Put(jid, account) => To::Put(Box::new(encode_account(jid, account))),
        AccountChange::Delete(jid) => To::Delete(jid.to_string()),
    };
    proto::Change { change: Some(change) }.encode_to_vec()
}

/// Decodes an account change that was read from the log or the state store.
pub fn decode_change(bytes: &[u8]) -> Decoded<AccountChange> {
    use proto::change::Change as From;
    let change = proto::Change::decode(bytes).map_err(malformed)?.change.ok_or_else(|| lacks("a known change type"))?;
    Ok(match change {
        From::Begin(begin) => AccountChange::Begin(to_secret(&begin.secret)?),
        From::Put(account) => AccountChange::Put(BareJid::from_stored(&account.jid), decode_account(*account)?),
        From::Delete(jid) => AccountChange::Delete(BareJid::from_stored(&jid)),
    })
}

fn encode_account(jid: &BareJid, account: &Account) -> proto::Account {
    proto::Account {
        jid: jid.to_string(),
        credentials: Some(from_credentials(&account.credentials)),
        generation: account.generation,
        source: from_source(&account.source),
        suspended: account.is_suspended,
        imported: account.is_imported,
        admin: account.is_admin,
        resets: account.resets,
        login_version: account.login_version,
        reset_version: account.reset_version,
        locked_out_keys: account.locked_out_keys.as_deref().map(from_credentials),
        left_source: account.has_left_source,
        trashed: account.trashed.map(from_trashed),
    }
}

fn decode_account(account: proto::Account) -> Decoded<Account> {
    if account.reset_version > account.login_version {
        return Err(lacks("a login version that covers its last reset"));
    }

    Ok(Account {
        credentials: to_credentials(account.credentials)?.into(),
        generation: account.generation,
        source: to_source(account.source),
        is_suspended: account.suspended,
        is_imported: account.imported,
        is_admin: account.admin,
        resets: account.resets,
        login_version: account.login_version,
        reset_version: account.reset_version,
        locked_out_keys: account.locked_out_keys.map(|keys| to_credentials(Some(keys))).transpose()?.map(Into::into),
        has_left_source: account.left_source,
        trashed: account.trashed.map(to_trashed),
    })
}

fn from_trashed(Trashed { since, erases_files, is_by_user }: Trashed) -> proto::Trashed {
    proto::Trashed { since_ms: since.0, erases_files, by_user: is_by_user }
}

fn to_trashed(proto::Trashed { since_ms, erases_files, by_user }: proto::Trashed) -> Trashed {
    Trashed { since: Timestamp(since_ms), erases_files, is_by_user: by_user }
}

fn from_source(source: &Source) -> Option<proto::account::Source> {
    match source {
        Source::Password => None,
        Source::Ldap(subject) => Some(proto::account::Source::Ldap(subject.clone())),
        Source::Token(subject) => Some(proto::account::Source::Token(subject.clone())),
    }
}

fn to_source(source: Option<proto::account::Source>) -> Source {
    match source {
        None => Source::Password,
        Some(proto::account::Source::Ldap(subject)) => Source::Ldap(subject),
        Some(proto::account::Source::Token(subject)) => Source::Token(subject),
    }
}

fn to_secret(bytes: &[u8]) -> Decoded<Secret> {
    bytes.try_into().map(Secret).map_err(|_| lacks("a 32-byte secret"))
}

fn from_credentials(credentials: &Credentials) -> proto::Credentials {
    let keys = |keys: &ScramKeys| proto::ScramKeys { stored_key: keys.stored_key.clone(), server_key: keys.server_key.clone() };
    proto::Credentials {
        salt: credentials.salt.clone(),
        iterations: credentials.iterations,
        sha1: credentials.sha1.as_ref().map(keys),
        sha256: credentials.sha256.as_ref().map(keys),
    }
}

fn to_credentials(credentials: Option<proto::Credentials>) -> Decoded<Credentials> {
    let credentials = credentials.ok_or_else(|| lacks("credentials"))?;
    if credentials.salt.is_empty() || credentials.iterations == 0 {
        return Err(lacks("a salt and an iteration count"));
    }
    if credentials.sha1.is_none() && credentials.sha256.is_none() {
        return Err(lacks("the keys for a hash algorithm"));
    }
    Ok(Credentials {
        salt: credentials.salt,
        iterations: credentials.iterations,
        sha1: to_keys(credentials.sha1, 20)?,
        sha256: to_keys(credentials.sha256, 32)?,
    })
}

/// Decodes SCRAM keys, and refuses them unless they are `length` bytes long. Keys of another length are damaged: no client proof
/// would match them, so the account could never log in.
fn to_keys(keys: Option<proto::ScramKeys>, length: usize) -> Decoded<Option<ScramKeys>> {
    let Some(keys) = keys else { return Ok(None) };
    if keys.stored_key.len() != length || keys.server_key.len() != length {
        return Err(UndecodableAccount { what: format!("its keys are not {length} bytes long") });
    }
    Ok(Some(ScramKeys { stored_key: keys.stored_key, server_key: keys.server_key }))
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::sasl::ITERATIONS_MIN;
    use expect_test::expect;

    use super::*;

    fn credentials() -> Credentials {
        Credentials::derive("password", b"0123456789abcdef", ITERATIONS_MIN).unwrap()
    }

    fn first(credentials: Credentials) -> Account {
        Account::new(credentials, 0, Source::Password)
    }

    #[test]
    fn every_change_comes_back_as_it_was() {
        let jid = BareJid::parse("user@localhost").unwrap();
        for change in [
            AccountChange::Begin(Secret([3; 32])),
            AccountChange::Put(jid.clone(), Account { generation: 4, resets: 2, is_admin: true, ..first(credentials()) }),
            AccountChange::Put(
                jid.clone(),
                Account {
                    login_version: 3,
                    reset_version: 2,
                    locked_out_keys: Some(credentials().into()),
                    ..first(credentials())
                },
            ),
            AccountChange::Put(jid.clone(), Account { is_suspended: true, ..first(Credentials { sha1: None, ..credentials() }) }),
            AccountChange::Put(
                jid.clone(),
                Account { is_imported: true, ..first(Credentials { sha256: None, ..credentials() }) },
            ),
            AccountChange::Delete(jid.clone()),
        ] {
            assert_eq!(decode_change(&encode_change(&change)), Ok(change));
        }
    }

    #[test]
    fn what_is_on_disk_keeps_its_form() {
        let put = encode_change(&AccountChange::Put(BareJid::from_stored("a@b"), first(credentials())));
        let hex = hex::encode(put);
        expect!["1291010a036140621289010a10303132333435363738396162636465661080201a2c0a14460a53747a9e90fec4e8d8d0db9ebefb5df378231214551d05227c9c5d22ae57fefe41a33fea248c6d6922440a20c231822a80887045a23f1486eedff09dbfd820230416bd4964d65228d8ded7681220e8d1bfbe4cce8cada8ca5d75a9e34405e2ae398dd04386adb305d86c804eefd4"].assert_eq(&hex);
    }

    #[test]
    fn damage_is_said() {
        let (mut short, mut unsalted) = (credentials(), credentials());
        short.sha256.as_mut().unwrap().stored_key.pop();
        unsalted.salt.clear();
        let begin = proto::Begin { secret: b"short".to_vec() };
        let begin = proto::Change { change: Some(proto::change::Change::Begin(begin)) }.encode_to_vec();
        let cases = [
            decode_change(b"").unwrap_err(),
            decode_change(b"\x0a").unwrap_err(),
            decode_change(&encode_change(&AccountChange::Put(BareJid::from_stored("a@b"), first(short)))).unwrap_err(),
            decode_change(&encode_change(&AccountChange::Put(BareJid::from_stored("a@b"), first(unsalted)))).unwrap_err(),
            decode_change(&begin).unwrap_err(),
        ];
        let texts: Vec<String> = cases.iter().map(ToString::to_string).collect();
        expect![[r#"
            could not decode an account record: it lacks a known change type; was it written by a newer version?
            could not decode an account record: failed to decode Protobuf message: Change.change: invalid varint; was it written by a newer version?
            could not decode an account record: its keys are not 32 bytes long; was it written by a newer version?
            could not decode an account record: it lacks a salt and an iteration count; was it written by a newer version?
            could not decode an account record: it lacks a 32-byte secret; was it written by a newer version?"#]].assert_eq(&texts.join("\n"));
    }
}
