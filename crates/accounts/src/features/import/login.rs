//! How an account in a file logs in. XEP-0227 has passwords and SCRAM keys; Conclave's `<login/>` adds sources and suspensions.

use std::sync::Arc;

use conclave_xmpp::sasl::Decoy;
use conclave_xmpp::{BareJid, Credentials, Element, Timestamp, ns};

use super::ejabberd_ban;
use crate::{Account, FullName, Source};

/// The namespace of `<login/>`.
pub const NAMESPACE: &str = "urn:conclave:account:1";

/// A subject has the URL of an issuer and an id. Every node keeps it in memory.
const SUBJECT_BYTES_MAX: usize = 2048;

/// Marks the file of an account that an operator has taken from a backup.
#[derive(Clone, Copy)]
pub struct Extraction {
    /// When the operator has done that.
    pub time: Timestamp,
    /// The account's generation in the backup.
    pub generation: u64,
}

impl Extraction {
    /// Appends `<extracted/>` to the content of a `<user/>`.
    pub fn write(self, xml: &mut String) {
        let element = Element::new("extracted", NAMESPACE).with("time", &self.time.to_string());
        element.with("generation", &self.generation.to_string()).write(xml, ns::PIE);
    }

    /// Reads what [`Extraction::write`] has put into `user`.
    pub fn of(user: &Element) -> Option<Extraction> {
        let element = user.child("extracted", NAMESPACE)?;
        let time = Timestamp::parse(element.attribute("time")?)?;
        Some(Extraction { time, generation: element.attribute("generation")?.parse().ok()? })
    }
}

/// The elements that [`read`] takes. ejabberd stores the keys of one hash, and needs some also for an outside account.
pub fn write(account: &Account, full_name: Option<&FullName>, for_ejabberd: bool) -> String {
    let (source, subject) = match &account.source {
        Source::Password => ("password", None),
        Source::Ldap(subject) => ("ldap", Some(&**subject)),
        Source::Token(subject) => ("token", Some(&**subject)),
    };
    let login = Element::new("login", NAMESPACE)
        .with("source", source)
        .with_some("subject", subject)
        .with_some("full-name", full_name.map(FullName::as_str));
    let keys = account.credentials.to_elements(for_ejabberd).enumerate();
    let keys = keys.filter(|(at, _)| if for_ejabberd { *at == 0 } else { subject.is_none() }).map(|(_, keys)| keys);
    let mut xml = String::new();
    for element in keys.chain([login.with_some("suspended", account.is_suspended.then_some("true"))]) {
        xml.push('\n');
        element.write(&mut xml, ns::PIE);
    }
    xml
}

/// The full name that [`write()`] has put into `user`.
pub fn full_name(user: &Element) -> Result<Option<FullName>, String> {
    user.child("login", NAMESPACE).and_then(|login| login.attribute("full-name")).map(FullName::parse).transpose()
}

/// Whether [`write()`] has made the `<login/>`. One for another server's account has no source, a `chosen` one, or no subject.
pub(super) fn is_from_conclave(user: &Element) -> bool {
    let attribute = |name| user.child("login", NAMESPACE)?.attribute(name);
    match attribute("source") {
        None => false,
        Some("password") => attribute("chosen").is_none(),
        Some(_) => attribute("subject").is_some(),
    }
}

/// What `present` becomes by the import of `user`. No import ends a suspension, or gives a password to an outside account.
/// `fresh` must have a random secret. If the file has no usable password, that of `present` stays, and the loss is returned too.
/// The attribute `chosen` says that the admin has declared the file's account to be one with a password.
pub fn read(jid: &BareJid, user: &Element, present: Option<&Account>, fresh: Decoy) -> Result<(Account, Option<String>), String> {
    let attribute = |name| user.child("login", NAMESPACE)?.attribute(name);
    let mut account = present.cloned().unwrap_or_else(|| Account::new(fresh.credentials(jid), 0, Source::Password));
    account.is_suspended |= matches!(attribute("suspended"), Some("true" | "1")) || ejabberd_ban::is_banned(user);
    let source = match (attribute("source"), attribute("subject").unwrap_or_default()) {
        (_, subject) if subject.len() > SUBJECT_BYTES_MAX => {
            return Err(format!("the subject exceeds {SUBJECT_BYTES_MAX} bytes"));
        }
        (None | Some("password"), _) => Source::Password,
        (Some("ldap"), subject) => Source::Ldap(subject.to_owned()),
        (Some("token"), subject) => Source::Token(subject.to_owned()),
        (Some(other), _) => return Err(format!("the source \"{other:.40}\" is not password, ldap or token")),
    };
    if attribute("chosen").is_some() && account.source.is_outside() {
        let why =
            "the account here logs in by LDAP or by tokens, so it may belong to another person than the file with its password";
        return Err(why.to_owned());
    }
    if source.is_outside() && !source.admits(&account.source) {
        (account.credentials, account.source) = (fresh.credentials(jid).into(), source);
    } else if !account.source.is_outside() {
        match credentials(jid, user, present, fresh) {
            Ok(credentials) => account.credentials = credentials,
            Err(why) if present.is_some() => return Ok((account, Some(format!("the password of the file, because {why}")))),
            Err(why) => {
                return Err(format!(
                    "{why}. Create the account with `conclave user add` or `conclave user source`, then import with --replace-accounts"
                ));
            }
        }
    }
    Ok((account, None))
}

fn credentials(jid: &BareJid, user: &Element, present: Option<&Account>, fresh: Decoy) -> Result<Arc<Credentials>, String> {
    if let Some(keys) = Credentials::of_user(user)? {
        return Ok(keys.into());
    }
    let password =
        user.attribute("password").ok_or("the account has no password, and no keys for SCRAM-SHA-1 or SCRAM-SHA-256")?;
    check_password(jid, password)?;
    // Old versions of ejabberd put the keys there. They must not become the password.
    if password.starts_with("scram:") && password.split(',').count() >= 4 {
        return Err("the password holds SCRAM keys in an old format of ejabberd".to_owned());
    }
    match present.filter(|present| present.credentials.verify_plain(password)) {
        Some(present) => Ok(present.credentials.clone()),
        None => Ok(Credentials::derive_lenient(password, &fresh.credentials(jid).salt, fresh.iterations)
            .map_err(|why| why.to_string())?
            .into()),
    }
}

/// Some exporters write the name where they cannot read the password.
pub fn check_password(jid: &BareJid, password: &str) -> Result<(), String> {
    let is_name = |text: &str| BareJid::parse(text).is_ok_and(|named| named == *jid);
    if is_name(password) || is_name(&format!("{password}@{}", jid.domain())) {
        return Err("the password equals the name".to_owned());
    }
    Ok(())
}
