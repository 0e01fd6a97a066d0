//! Password-protected rooms (XEP-0045 §7.2.5). A room is protected if and only if it has a password.

use conclave_xmpp::{BareJid, DataForm, Field, FieldKind, FormError, Presence, ns};

use crate::config::{ConfigField, RoomConfig, show_boolean, text_of};
use crate::refusal::Refusal;
use crate::request::Service;
use crate::room::RoomState;

/// The maximum length of a room's password, which every join presence carries.
pub(crate) const SECRET_CHARS_MAX: usize = 256;
const PROTECTED_VAR: &str = "muc#roomconfig_passwordprotectedroom";
const SECRET_VAR: &str = "muc#roomconfig_roomsecret";

pub(crate) const PROTECTED: ConfigField = ConfigField {
    var: PROTECTED_VAR,
    needs: None,
    show: |var, config| show_boolean(var, "A password is required to join", config.secret.is_some()),
    // Only validate the value here. `settle` applies it, together with the form's password field.
    set: |_, field, _| field.boolean().map(|_| ()),
};

pub(crate) const SECRET: ConfigField = ConfigField {
    var: SECRET_VAR,
    needs: None,
    show: |var, config| Field::new(FieldKind::TextPrivate, var, config.secret.as_deref().unwrap_or_default()).label("Password"),
    set: |config, field, _| {
        config.secret = Some(text_of(field, SECRET_CHARS_MAX)?).filter(|secret| !secret.is_empty());
        Ok(())
    },
};

/// Reconciles the "password protected" checkbox of a submitted form with the password. If the box is off and the password is
/// unchanged, the password is removed. If the box is on, a password is required.
pub(crate) fn settle(old: &RoomConfig, new: &mut RoomConfig, form: &DataForm) -> Result<(), FormError> {
    match form.get(PROTECTED_VAR)?.map(Field::boolean).transpose()? {
        Some(false) if new.secret == old.secret => new.secret = None,
        Some(true) if new.secret.is_none() => {
            return Err(FormError::forbidden(SECRET_VAR, "is required for a password-protected room"));
        }
        _ => {}
    }
    Ok(())
}

/// The room password that a join presence contains, if any.
pub(crate) fn given(stanza: &Presence) -> Option<String> {
    let x = stanza.payloads.iter().find(|payload| payload.is("x", ns::MUC))?;
    Some(x.child("password", ns::MUC)?.text())
}

/// Checks the room password in a join. Only admins of the service are exempt; the room's owners are not.
pub(crate) fn check(existing: &RoomState, stanza: &Presence, jid: &BareJid, service: &Service) -> Result<(), Refusal> {
    match &existing.config.secret {
        Some(secret) if given(stanza).as_ref() != Some(secret) && !service.is_run_by(jid) => {
            Err(Refusal::new(conclave_xmpp::Condition::NotAuthorized, "§7.2.5: the password is missing or wrong").at_the_door())
        }
        _ => Ok(()),
    }
}
