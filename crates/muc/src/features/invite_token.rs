//! Invite tokens (XEP-0488): a user who sends a token as the password joins and becomes a member. Users share tokens in links.
//!
//! A password-protected room accepts no tokens. XEP-0045 requires the password in every join, and a join has only one password
//! element.

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::access::{Grant, OUTDATED_LOGIN};
use conclave_xmpp::{BareJid, Condition, Element, IqKind, Presence, Timestamp, keyed_hash, ns};

use crate::affiliation::Affiliation;
use crate::change::{Admission, Change, Entry, InviteToken, Join, Moderation, TokenChange};
use crate::effect::Effect;
use crate::features::admin::{self, Asker};
use crate::features::{affiliation_change, join, password, removed_members};
use crate::planted::{self, Bug};
use crate::refusal::Refusal;
use crate::request::{Context, RoomIq};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};

/// The maximum number of valid invite tokens per room. A room keeps its tokens in memory.
const TOKENS_MAX: usize = 50;
/// The default lifetime of a token in seconds: a week.
const DELAY_DEFAULT: u32 = 7 * 86_400;
/// The maximum lifetime of a token in seconds: a month. It limits the harm of a leaked link.
const DELAY_MAX: u32 = 31 * 86_400;
/// The number of random bytes in an invite token, enough to make it unguessable.
const TOKEN_BYTES: usize = 16;

pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let RoomIq { existing, payload: asked, context, .. } = *iq;
    let asker = iq.asker();
    let kind = (iq.stanza.kind, asked.name());
    if !matches!(kind, (IqKind::Set, "request" | "revoke") | (IqKind::Get, "tokens")) {
        return Err(Refusal::service_unavailable("the room does not support this request"));
    }
    if !may_invite(existing, asker.authority) {
        return Err(Refusal::forbidden("you may not add members to this room, so you may not issue tokens"));
    }
    match kind.1 {
        "request" => issue(iq, &asker),
        "revoke" => revoke(existing, &asker, &asked.text(), context),
        _ => Ok(iq.result(Some(&list(existing, &asker, context)))),
    }
}

/// Whether a user may issue invite tokens. Admins and owners may; members may if the configuration lets them invite. The rule is
/// just as strict in a room that anyone can join, because a token also grants membership.
fn may_invite(existing: &RoomState, authority: Affiliation) -> bool {
    authority >= Affiliation::Admin || (authority == Affiliation::Member && existing.config.allow_invites)
}

fn issue(iq: &RoomIq, asker: &Asker) -> Result<Outcome, Refusal> {
    let RoomIq { existing, payload: asked, request, context, .. } = *iq;
    let login_version = request.login_version;
    if !context.service.sanctions.allows_from_login(&asker.jid, Grant::Login, login_version)
        && !planted::is(Bug::OldLoginIssuesTokens)
    {
        return Err(Refusal::not_allowed(OUTDATED_LOGIN));
    }
    if existing.config.secret.is_some() {
        return Err(Refusal::not_allowed("a token cannot replace this room's password; send an invitation instead"));
    }
    if valid(existing, context.now).count() >= TOKENS_MAX {
        let text = format!("this room already has the maximum of {TOKENS_MAX} tokens; revoke one first");
        return Err(Refusal::new(Condition::ResourceConstraint, text));
    }
    let delay = number(asked, "delay")?.unwrap_or(DELAY_DEFAULT).min(DELAY_MAX);
    let secret = format!("invite {} {} {}", request.session.id, request.number, context.now.0);
    let hash = keyed_hash(&existing.occupant_key, &secret);
    let token = hex::encode(&hash[..TOKEN_BYTES]).into();
    let until = context.now.plus(u64::from(delay) * 1000);
    let serial = removed_members::next_serial(existing);
    let issued = InviteToken { token, creator: asker.jid.clone(), login_version, serial, until, left: number(asked, "counter")? };
    Ok(Outcome::Log(Change::Token(TokenChange::Issued(issued))))
}

/// Parses an optional attribute that must be a positive integer.
fn number(asked: &Element, name: &str) -> Result<Option<u32>, Refusal> {
    let number = |text: &str| text.parse::<u32>().ok().filter(|number| *number > 0);
    let wrong = || Refusal::bad_request(format!("{name} must be a positive integer"));
    asked.attribute(name).map(|text| number(text).ok_or_else(wrong)).transpose()
}

fn revoke(existing: &RoomState, asker: &Asker, token: &str, context: &Context) -> Result<Outcome, Refusal> {
    let found = valid(existing, context.now).find(|known| known.token == token && may_revoke(asker, known));
    let found = found.ok_or_else(|| Refusal::item_not_found("the token does not exist, or you may not revoke it"))?;
    Ok(Outcome::Log(Change::Token(TokenChange::Revoked(found.token.clone()))))
}

/// Moderators and admins may revoke any token. Other users may revoke only their own.
fn may_revoke(asker: &Asker, token: &InviteToken) -> bool {
    token.creator == asker.jid || asker.authority >= Affiliation::Admin || asker.role() == Role::Moderator
}

fn list(existing: &RoomState, asker: &Asker, context: &Context) -> Element {
    let shown = valid(existing, context.now).filter(|token| may_revoke(asker, token));
    Element::new("tokens", ns::INVITE_TOKENS).with_children(shown.map(|token| to_element(token, context.now)))
}

fn to_element(token: &InviteToken, now: Timestamp) -> Element {
    let seconds = token.until.0.saturating_sub(now.0) / 1000;
    Element::new("token", ns::INVITE_TOKENS)
        .with("delay", &seconds.to_string())
        .with_some("counter", token.left.map(|left| left.to_string()).as_deref())
        .with_text(&token.token)
}

fn valid(existing: &RoomState, now: Timestamp) -> impl Iterator<Item = &InviteToken> {
    existing.invite_tokens.iter().filter(move |token| token.until > now)
}

/// Returns the invite token given in the join presence, if the token is valid and the user has no affiliation. A token becomes
/// invalid when its creator loses the right to invite, and while its creator is under a sanction.
pub(crate) fn given<'a>(
    existing: &'a RoomState,
    stanza: &Presence,
    account: &BareJid,
    authority: Affiliation,
    context: &Context,
) -> Option<&'a InviteToken> {
    let takes_tokens = existing.config.secret.is_none() && admin::check_places(existing, 1).is_ok();
    let password = password::given(stanza).filter(|_| authority == Affiliation::None && takes_tokens)?;
    let token = valid(existing, context.now).find(|token| token.token == password)?;

    let is_allowed = context.service.sanctions.allows_from_login(&token.creator, Grant::RoomToken, token.login_version)
        || planted::is(Bug::SanctionedTokenAdmits);
    let may_still_invite = may_invite(existing, existing.authority(&token.creator, &context.service));
    (may_still_invite && is_allowed && !removed_members::is_removed_since(existing, account, token)).then_some(token)
}

/// Revokes one token of a deleted account. It would work again once the next holder of the name may invite.
pub(crate) fn forgetting(existing: &RoomState, account: &BareJid) -> Option<Change> {
    let token = existing.invite_tokens.iter().find(|token| token.creator == *account)?;
    Some(Change::Token(TokenChange::Revoked(token.token.clone())))
}

/// Builds the `Change` for a join with an invite token. It makes the user a member and seats the session.
pub(crate) fn admitted(existing: &RoomState, token: &InviteToken, join: Join, context: &Context) -> Change {
    let jid = join.seat.session.jid.to_bare();
    let membership = affiliation_change::with_consequences(existing, &context.service, jid, Affiliation::Member, None, None);
    Change::Admit(Box::new(Admission { token: token.token.clone(), membership, join }))
}

/// Applies a change to the room's invite tokens, and drops the expired tokens.
pub(crate) fn apply(room: &mut Room, change: &TokenChange, entry: &Entry) -> Vec<Effect> {
    let result = match change {
        TokenChange::Issued(token) => room.result_with(entry, &to_element(token, entry.time)),
        TokenChange::Revoked(_) => room.result(entry),
    };
    if let Some(existing) = room.existing.as_deref_mut() {
        let tokens = Arc::make_mut(&mut existing.invite_tokens);
        tokens.retain(|token| token.until > entry.time);
        match change {
            TokenChange::Issued(token) => tokens.push(token.clone()),
            TokenChange::Revoked(revoked) => tokens.retain(|token| token.token != *revoked),
        }
        removed_members::prune(existing);
    }
    result.into_iter().collect()
}

/// Applies a join with an invite token. Grants membership first, so that the join presence already shows the user as a member.
pub(crate) fn apply_admission(room: &mut Room, admission: &Admission, entry: &Entry) -> Vec<Effect> {
    if let Some(existing) = room.existing.as_deref_mut() {
        use_up(Arc::make_mut(&mut existing.invite_tokens), &admission.token);
        removed_members::prune(existing);
    }
    let mut effects = admin::apply(room, &Moderation { actor: None, items: vec![admission.membership.clone()], is_noted: false });
    effects.extend(join::apply(room, &admission.join, entry));
    effects
}

fn use_up(tokens: &mut Vec<InviteToken>, used: &CompactString) {
    if let Some(token) = tokens.iter_mut().find(|token| token.token == *used) {
        token.left = token.left.map(|left| left.saturating_sub(1));
    }
    tokens.retain(|token| token.left != Some(0));
}
