//! Reads what a room tells an admin who has not joined it: the form, the affiliations and the vCard.

use conclave_muc::import_export::{RoomHead, form_query, list_items, list_query};
use conclave_xmpp::{BareJid, Condition, Element, ns};

use super::old_server::OldServer;
use crate::cli::import_export::Failure;
use crate::cli::import_export::report::{Remark, Report};

const LISTS: [(&str, &str); 4] = [("owner", "owners"), ("admin", "admins"), ("member", "members"), ("outcast", "bans")];

/// The head without the subject. `None` if the room does not move; the report then says why.
pub(super) fn read(server: &mut OldServer, room: &BareJid, report: &Report) -> Result<Option<RoomHead>, Failure> {
    let skip = |remark, why| {
        report.note(remark, room, why);
        Ok(None)
    };
    // ejabberd creates a room when it is asked for the form of one that does not exist.
    match server.get(room, Element::new("query", ns::DISCO_INFO))? {
        // Prosody lists the tombstones of rooms too.
        Err(error) if error.condition == Condition::Gone => return skip(Remark::Omission, "the room has been destroyed"),
        Err(error) if error.condition == Condition::ItemNotFound => return Err(error.failure("the old server has no such room")),
        answer => answer.map_err(|error| error.failure("cannot find the room"))?,
    };
    let query = match server.get(room, form_query())? {
        Err(error) if error.condition == Condition::Forbidden => {
            return Err(error.failure("the account of --as is no admin of the room service"));
        }
        answer => answer.map_err(|error| error.failure("cannot read the configuration form"))?,
    };
    let form = query.and_then(|query| query.into_children().find(|child| child.is("x", ns::DATA)));
    let form = form.ok_or_else(|| "the room has sent no configuration form".to_owned())?;
    if matches!(option(&form, "persistentroom").as_deref(), Some("" | "0" | "false")) {
        return skip(Remark::Loss, "the room is temporary; make it persistent to move it");
    }
    let mut items = Vec::new();
    for (affiliation, name) in LISTS {
        items.extend(list(server, room, affiliation, name)?);
    }
    let vcard = match server.get(room, Element::new("vCard", ns::VCARD))? {
        Err(error) if error.is_unsupported() || error.condition == Condition::ItemNotFound => None,
        answer => answer.map_err(|error| error.failure("cannot read the vCard"))?,
    };
    let vcard = vcard.filter(|vcard| vcard.name() == "vCard" && vcard.children().next().is_some());
    Ok(Some(RoomHead { jid: room.clone(), form, items, vcard, subject: None, time: None }))
}

/// The value of `muc#roomconfig_NAME`, if the form has that field.
pub(super) fn option(form: &Element, name: &str) -> Option<String> {
    let var = format!("muc#roomconfig_{name}");
    let field = form.children().find(|field| field.attribute("var") == Some(&var))?;
    Some(field.child("value", ns::DATA).map(Element::text).unwrap_or_default())
}

/// Only a whole list counts, because a missing ban would open the room.
fn list(server: &mut OldServer, room: &BareJid, affiliation: &str, name: &str) -> Result<Vec<Element>, Failure> {
    let failed = format!("cannot read the {name}");
    let answer = server.get(room, list_query(affiliation))?;
    let query = answer.map_err(|error| error.failure(&failed))?.ok_or_else(|| format!("{failed}: the answer has no list"))?;
    let total = query.child("set", ns::RSM).map(|set| set.child("count", ns::RSM).and_then(|count| count.text().parse().ok()));
    let items = list_items(query);
    if total.is_some_and(|total| total != Some(items.len())) {
        return Err(format!("{failed}: the answer has only a part of the list").into());
    }
    Ok(items)
}
