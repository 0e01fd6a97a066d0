//! Who is out stays out. Each test imposes one sanction on a real node, and tries every grant that its subject had before. Then it
//! lifts the sanction, and tries them again.
//!
//! Each text is a unique marker, and the test searches all raw bytes that the subject gets.

mod party;
#[cfg(debug_assertions)]
mod planted;
mod probes;
mod sanctions;
mod site;
mod table;
mod trash;

use std::time::Instant;

use crate::common::LIMIT;
use site::Site;
use table::{GRANTS, Grant, Holder, Phase, Sanction};

/// A marker that the subject has not got, and must not get later by any way.
struct Withheld {
    grant: Grant,
    marker: String,
}

struct Trial {
    site: Site,
    sanction: Sanction,
    withheld: Vec<Withheld>,
    /// The grants that have not followed the table.
    open: Vec<Grant>,
}

impl Trial {
    fn try_all(&mut self, phase: Phase, is_last: bool) {
        for grant in GRANTS {
            if self.site.holder.has(grant) && (is_last || !grant.ends_others()) {
                self.try_until_settled(grant, phase);
            }
        }

        let is_owed = |grant| self.sanction.fate_of(grant).works(phase);
        let leaks = self.withheld.iter().filter(|text| !is_owed(text.grant) && self.site.subject.has_heard(&text.marker));
        self.open.extend(leaks.map(|text| text.grant));
    }

    /// Rooms and the gateway learn of a sanction after its command has ended.
    fn try_until_settled(&mut self, grant: Grant, phase: Phase) {
        let is_owed = self.sanction.fate_of(grant).works(phase);
        let may_repeat = !grant.is_used_up();
        let deadline = Instant::now() + LIMIT;

        let mut outcome = self.site.probe(grant);
        while outcome.works != is_owed && may_repeat && Instant::now() < deadline {
            outcome = self.site.probe(grant);
        }

        if outcome.works != is_owed {
            println!("{phase:?}, {grant:?} works: {}\n{}", outcome.works, self.site.subject.last_heard());
            self.open.push(grant);
        } else if !outcome.works {
            self.withheld.extend(outcome.marker.map(|marker| Withheld { grant, marker }));
        }
    }
}

fn check(holder: Holder, sanction: Sanction) {
    let mut trial = Trial { site: Site::start(holder, &[]), sanction, withheld: Vec::new(), open: Vec::new() };

    trial.site.impose(sanction);
    trial.try_all(Phase::Imposed, !sanction.can_be_lifted());

    if sanction.can_be_lifted() {
        trial.site.lift(sanction);
        trial.try_all(Phase::Lifted, true);
    }

    trial.open.sort();
    trial.open.dedup();
    assert_eq!(trial.open, [], "the grants that do not follow the table");
}

macro_rules! rows {
    ($($name:ident: $holder:ident, $sanction:ident;)*) => {$(
        #[test]
        fn $name() {
            check(Holder::$holder, Sanction::$sanction);
        }
    )*};
}

rows! {
    each_probe_succeeds_for_a_member: Member, None;
    each_probe_succeeds_for_a_member_of_a_group: GroupMember, None;
    each_probe_succeeds_for_a_service_admin: ServiceAdmin, None;
    each_probe_succeeds_for_a_stranger: Stranger, None;

    a_room_ban: Member, RoomBan;
    a_room_ban_of_a_stranger: Stranger, RoomBan;
    a_lost_membership: Member, LostMembership;
    leaving_a_group: GroupMember, LeavingGroup;
    leaving_the_admins: ServiceAdmin, LeavingAdmins;
    a_block: Stranger, Block;
    a_service_ban: Stranger, ServiceBan;
    a_suspension: Member, Suspension;
    a_new_password: Member, NewPassword;
    a_reset: Member, Reset;
    a_lockout: Member, Lockout;
    a_group_in_the_trash: GroupMember, GroupInTrash;
    an_account_in_the_trash: Member, AccountInTrash;
    a_deletion: Member, Deletion;
}
