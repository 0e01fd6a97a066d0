//! With a bug at one place that judges a grant, the probe of that grant succeeds against the table.

use conclave_testkit::within;

use super::site::Site;
use super::table::{Grant, Holder, Phase, Sanction};
use crate::common::LIMIT;

/// `witness` is a grant that the bug does not touch. Once that has stopped working, the sanction is in force.
fn finds(bug: &str, holder: Holder, sanction: Sanction, witness: Grant, (grant, phase): (Grant, Phase)) {
    let mut site = Site::start(holder, &[("CONCLAVE_PLANTED", bug)]);
    site.impose(sanction);
    within(LIMIT, "the sanction", || (!site.probe(witness).works).then_some(()));

    if phase == Phase::Lifted {
        site.lift(sanction);
        within(LIMIT, "the end of the sanction", || site.probe(witness).works.then_some(()));
    }

    assert!(!sanction.fate_of(grant).works(phase), "the table allows {grant:?}");
    assert!(site.probe(grant).works, "the probe of {grant:?} does not find {bug}");
}

macro_rules! bugs {
    ($($name:ident: $holder:ident, $sanction:ident, $witness:ident => $grant:ident, $phase:ident;)*) => {$(
        #[test]
        fn $name() {
            let bug = stringify!($name).replace('_', "-");
            finds(&bug, Holder::$holder, Sanction::$sanction, Grant::$witness, (Grant::$grant, Phase::$phase));
        }
    )*};
}

bugs! {
    banned_author_relayed: Stranger, ServiceBan, OwnToken => RelayedInvitation, Imposed;
    banned_receiver_served: Stranger, ServiceBan, OwnToken => MessageToSubject, Imposed;
    banned_request_shown: Stranger, ServiceBan, OwnToken => StoredRequest, Imposed;
    banned_seat_kept: Stranger, ServiceBan, OwnToken => Seat, Lifted;
    old_login_accepted: Member, NewPassword, NewToken => PasswordChange, Imposed;
    old_login_grants: Member, NewPassword, NewToken => NewSlot, Imposed;
    old_login_issues_tokens: Member, NewPassword, NewSlot => NewToken, Imposed;
    old_slot_accepted: Member, Lockout, OwnToken => UploadSlot, Imposed;
    sanctioned_token_admits: Member, Lockout, Session => OwnToken, Imposed;
}
