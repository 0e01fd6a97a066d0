//! Encodes the question about a shard's progress with the groups, and its answer.

use conclave_muc::Affiliation;
use conclave_xmpp::BareJid;

use super::proto;
use crate::delivery::teams::{RemainingAffiliation, TeamProgress, TeamQuery, Unfit};

pub(super) fn encode_query(query: &TeamQuery) -> proto::TeamQuery {
    let texts = |jids: &[BareJid]| jids.iter().map(BareJid::to_string).collect();
    proto::TeamQuery { team: query.team, rooms: texts(&query.rooms), accounts: texts(&query.accounts) }
}

pub(super) fn decode_query(query: &proto::TeamQuery) -> TeamQuery {
    let jids = |texts: &[String]| texts.iter().map(|text| BareJid::from_stored(text)).collect();
    TeamQuery { team: query.team, rooms: jids(&query.rooms), accounts: jids(&query.accounts) }
}

pub(super) fn encode_progress(progress: &TeamProgress) -> proto::TeamProgress {
    let encode = |remaining: &RemainingAffiliation| proto::RemainingAffiliation {
        room: remaining.room.to_string(),
        jid: remaining.jid.to_string(),
        affiliation: remaining.affiliation.as_str().to_owned(),
    };

    proto::TeamProgress {
        finished: progress.finished,
        unfit_contacts: progress.unfit.contacts,
        unfit_bookmarks: progress.unfit.bookmarks,
        unfit_affiliations: progress.unfit.affiliations,
        remaining: progress.remaining.iter().map(encode).collect(),
    }
}

pub(super) fn decode_progress(progress: &proto::TeamProgress) -> Option<TeamProgress> {
    let decode = |remaining: &proto::RemainingAffiliation| {
        Some(RemainingAffiliation {
            room: BareJid::from_stored(&remaining.room),
            jid: BareJid::from_stored(&remaining.jid),
            affiliation: Affiliation::parse(&remaining.affiliation)?,
        })
    };

    let unfit = Unfit {
        contacts: progress.unfit_contacts,
        bookmarks: progress.unfit_bookmarks,
        affiliations: progress.unfit_affiliations,
    };
    let remaining = progress.remaining.iter().map(decode).collect::<Option<_>>()?;
    Some(TeamProgress { finished: progress.finished, unfit, remaining })
}
