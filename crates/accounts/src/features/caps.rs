//! Entity capabilities (XEP-0115): the server asks each client which PEP events it wants (XEP-0163 §4.2).
//!
//! The answer applies only to the session that gave it. A client that lies misleads only itself, so no hash is verified or cached.

use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_xmpp::{BareJid, Element, Encoded, Iq, IqKind, Jid, Presence, Session, StanzaName, StanzaWriter, ns};
use sha2::{Digest, Sha256};

use super::pep;
use crate::{Content, Decision, SessionState};

/// The maximum number of nodes that a session may want. Clients want up to about twenty.
const WANTED_MAX: usize = 64;
const ID_PREFIX: &str = "caps-";

/// Whether `iq` may answer the server's query. The results of pushes need not reach the home.
pub fn is_answer(iq: &Iq) -> bool {
    iq.kind == IqKind::Result && iq.head.id.as_ref().is_some_and(|id| id.starts_with(ID_PREFIX))
}

/// The query for the client's features, if `presence` has other caps than the last one.
pub(super) fn query(state: &mut SessionState, account: &BareJid, presence: &Presence) -> Option<Encoded> {
    let caps = presence.payloads.iter().find(|payload| payload.is("c", ns::CAPS))?;
    let node = format!("{}#{}", caps.attribute("node")?, caps.attribute("ver")?);
    let digits = hex::encode(&Sha256::digest(&node)[..8]);
    let id: Arc<str> = format!("{ID_PREFIX}{digits}").into();
    if state.caps.ends_with(&digits) {
        return None;
    }
    state.caps = id.clone();
    let writer =
        StanzaWriter::new(StanzaName::Iq).attribute("from", account.as_str()).attribute("id", &id).attribute("type", "get");
    Some(writer.element(&Element::new("query", ns::DISCO_INFO).with("node", &node)).finish())
}

/// Takes the client's answer to the last query. The session gets the last items of the nodes that it did not want before.
pub(crate) fn note_features(decision: &mut Decision, session: &Session, result: &Iq) {
    let Some(state) = decision.state.get(session).and_then(|bound| bound.state.clone()) else { return };
    if !is_answer(result) || result.head.id.as_deref() != Some(&state.caps) {
        return;
    }
    let features = result.payload().into_iter().flat_map(Element::children).filter_map(|feature| feature.attribute("var"));
    let nodes = features.filter_map(|var| var.strip_suffix("+notify")).filter(|node| pep::check_node_name(node).is_ok());
    let wanted = Vec::from_iter(nodes.take(WANTED_MAX).collect::<BTreeSet<&str>>());
    // Without its prefix, the id matches no second answer. No budget refuses a result, and each could probe all contacts.
    let answered = state.caps.trim_start_matches(ID_PREFIX).into();
    decision.change_session(session, |state| (state.caps, state.wanted) = (answered, wanted.join("\n").into()));

    let new = Vec::from_iter(wanted.into_iter().filter(|node| !state.wants(node))).join("\n");
    if !new.is_empty() {
        let account = session.jid.to_bare();
        pep::events::send_last_items(decision, &account, &session.jid, Some(&new));
        let data = decision.data(&account);
        let contacts = data.contacts_with(&account, |subscription| subscription.to).cloned().map(Jid::from);
        decision.post(&session.jid, contacts, &Content::ItemProbe(new.into()));
    }
}

/// Asks `publishers` for the last items of all nodes that the session wants.
pub(super) fn probe_items(decision: &mut Decision, session: &Session, publishers: impl Iterator<Item = Jid>) {
    let state = decision.state.get(session).and_then(|bound| bound.state.clone()).unwrap_or_default();
    if !state.wanted.is_empty() {
        decision.post(&session.jid, publishers, &Content::ItemProbe(state.wanted.clone()));
    }
}
