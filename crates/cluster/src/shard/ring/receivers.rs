//! Whom a frame concerns. Thousands of sessions resume at once, and none of them should read the frames of the others.

use conclave_muc::{Audience, Effect, SeatChange, Seated};
use conclave_xmpp::{Jid, Session};

use crate::delivery::frame::{Direct, Frame, Routed};

/// Calls `note` with the full JID of each session that `frame` names, and with each room in which it may concern other sessions too.
pub(super) fn each<'a>(frame: &'a Frame, mut note: impl FnMut(&Jid)) {
    let mut last = None;
    let mut note = |receiver: &'a Jid| {
        if last.replace(receiver) != Some(receiver) {
            note(receiver);
        }
    };
    for section in &frame.sections {
        let were_jids_shown = section.before.as_ref().map(Seated::real_jids_for_all);
        for routed in &section.effects {
            match &routed.effect {
                Effect::Send { to: Audience::Session(session), .. }
                | Effect::List { to: session, .. }
                | Effect::Seat(SeatChange::Taken { session, .. }) => note(&session.jid),
                Effect::Seat(SeatChange::Left(jid)) => note(jid),
                // A session of that occupant had its seat before, or takes it in this frame.
                Effect::Send { to: Audience::Occupant(nick), .. } if section.before.is_some() => {
                    section.before.iter().flat_map(|before| before.jids_of(nick)).for_each(|jid| note(jid));
                }
                // Each join and each resumption repeats this for the session's edge.
                Effect::Seat(SeatChange::RealJidsForAll(shown)) if were_jids_shown == Some(*shown) => {}
                _ => note(&section.room),
            }
        }
    }
    for direct in &frame.direct {
        match direct {
            Direct::Stanza { session, .. } => note(&session.jid),
            Direct::Spliced(spliced) => spliced.to.iter().for_each(|(session, _)| note(&session.jid)),
            Direct::Profile(..) | Direct::Replaced(_) | Direct::Ended(_) | Direct::HoldsPending(_) | Direct::Moved { .. } => {}
        }
    }
}

/// The session that takes a seat in `frame`, if it gets stanzas of its own.
pub(super) fn newcomer(frame: &Frame) -> Option<Session> {
    let effects = &frame.sections.first()?.effects;
    let session = effects.iter().find_map(|routed| match &routed.effect {
        Effect::Seat(SeatChange::Taken { session, .. }) => Some(session),
        _ => None,
    })?;
    effects.iter().any(|routed| is_only_for(routed, session)).then(|| session.clone())
}

/// Removes the stanzas that only `newcomer` gets. Its seat stays, so [`each`] finds the same receivers as before.
pub(super) fn leave_out(frame: &mut Frame, newcomer: &Session) {
    for section in &mut frame.sections {
        section.effects.retain(|routed| !is_only_for(routed, newcomer));
        section.effects.shrink_to_fit();
    }
}

fn is_only_for(routed: &Routed, session: &Session) -> bool {
    matches!(&routed.effect, Effect::Send { to: Audience::Session(to), .. } | Effect::List { to, .. } if to == session)
}
