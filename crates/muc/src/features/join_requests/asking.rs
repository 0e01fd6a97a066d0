//! §7.10: an account without an affiliation registers, and so asks to join.

use std::sync::Arc;

use conclave_xmpp::{BareJid, DataForm, Element, Field, FieldKind, FormKind, IqKind, Limit, ns};

use super::{JoinRequest, RequestChange, quotas};
use crate::change::Change;
use crate::clock::Expiry;
use crate::features::{nickname, register};
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::room::Outcome;

/// §16.5.1 has no other field for free text.
const TEXT_VAR: &str = "muc#register_faqentry";

/// An admin who joins gets the texts of all waiting requests at once.
const TEXT: Limit = Limit::chars("the text of a request to join", 500);

/// How long a request waits: two weeks, which outlast a holiday of the only admin.
const WAITS_MS: u64 = 14 * 24 * 3_600_000;

/// The caller has refused outcasts. The answers say nothing about the room that a refused join does not.
pub(crate) fn decide(iq: &RoomIq, jid: BareJid) -> Result<Outcome, Refusal> {
    let RoomIq { existing, payload: query, request, context, .. } = *iq;
    if jid.local().is_none() {
        return Err(Refusal::not_allowed("§7.10: only an account may ask to join, not a whole domain"));
    }

    let earlier = existing.request_of(&jid);
    if iq.stanza.kind == IqKind::Get {
        return Ok(iq.result(Some(&form(iq, earlier.filter(|earlier| earlier.is_waiting())))));
    }
    if query.child("remove", ns::REGISTER).is_some() {
        return Err(match earlier {
            // Asking and withdrawing in turn would flood the admins.
            Some(_) => Refusal::not_allowed("a request to join cannot be withdrawn; it ends with an answer, or expires"),
            None => Refusal::registration_required("§7.10: you are not registered here"),
        });
    }

    let Some(submitted) = register::submitted_form(query)? else { return Ok(iq.result(None)) };
    let nick = request.guard.assigned_nick().cloned().unwrap_or(register::nick_in(&submitted)?);
    let text = text_in(iq, &submitted)?;

    // A repetition changes nothing. So it cannot flood the admins, and they approve what they have read.
    match earlier {
        Some(earlier) if earlier.is_waiting() => return Ok(iq.result(None)),
        Some(_) => return Err(quotas::refusal("your last request has just been answered; try again in a moment")),
        None => {}
    }

    // A nick that is only in use passes, because an outsider must not learn who is in the room.
    nickname::check_new(Some(existing), &jid, &nick)?;
    if !request.guard.lacks_join_verdict() && nickname::is_reserved_for_others(existing, &jid, &nick) {
        return Err(Refusal::conflict("§7.10: this nickname is reserved by another user"));
    }
    quotas::check_room(existing, &jid, &context.service)?;

    let until = Expiry { clock: context.clock.plus(WAITS_MS), shown: context.now.plus(WAITS_MS) };
    let made = JoinRequest { jid, nick, text, asked: context.now, until, outcome: None };
    Ok(Outcome::Log(Change::Request(RequestChange::Made(Arc::new(made)))))
}

/// The text would be a direct message to the admins, and no guard of messages would see it.
fn takes_text(iq: &RoomIq) -> bool {
    iq.context.service.direct_messages && !iq.request.guard.messages
}

fn text_in(iq: &RoomIq, form: &DataForm) -> Result<String, Refusal> {
    let Some(field) = form.get(TEXT_VAR)?.filter(|_| takes_text(iq)) else { return Ok(String::new()) };

    let text = field.values.join("\n");
    TEXT.check(&text)?;
    Ok(text)
}

/// XEP-0004 §3.3: each line of a text is a value of its own.
pub(super) fn text_field(text: &str) -> Field {
    Field::multi(FieldKind::TextMulti, TEXT_VAR, text.lines().map(str::to_owned)).label("Message to the admins")
}

fn form(iq: &RoomIq, waiting: Option<&JoinRequest>) -> Element {
    let nick = waiting.map(|request| request.nick.to_string());
    let mut form = DataForm::new(FormKind::Form, ns::MUC_REGISTER)
        .field(Field::multi(FieldKind::TextSingle, register::NICK_VAR, nick).label("Nickname").required());
    if takes_text(iq) {
        form.fields.push(text_field(waiting.map_or("", |request| &request.text)));
    }

    form.title = Some("Ask to join".to_owned());
    form.instructions = Some(match waiting {
        Some(request) => format!("You have asked already. Your request waits for an admin until {}.", request.until.shown),
        None => "The admins of the room see your address. You get a message when one has answered.".to_owned(),
    });
    Element::new("query", ns::REGISTER).with_child(form.to_element())
}
