//! One checker for each numbered invariant.
//!
//! Most checkers compare what sessions were shown (`evidence`) with the journal. If the order of two things is not known, a
//! checker accepts every possible order. I9, I11 and I12 search for an order that explains everything. I20 and I23 use only times
//! and sizes. I25 to I32 compare what devices sent with what they and the others were shown.

pub(crate) mod i10_ban;
pub mod i11_nick;
pub mod i12_one_room;
pub(crate) mod i13_roster_converges;
pub(crate) mod i14_no_ghosts;
pub(crate) mod i15_no_false_departure;
pub(crate) mod i16_self_ping;
pub(crate) mod i17_resumed;
pub(crate) mod i18_minority_refuses;
pub(crate) mod i19_privacy;
pub mod i1_order;
pub(crate) mod i20_recovery;
pub(crate) mod i21_replicas_agree;
pub(crate) mod i23_bounded;
pub(crate) mod i24_answered;
pub(crate) mod i25_direct_messages;
pub(crate) mod i26_catching_up;
pub(crate) mod i27_contacts_converge;
pub(crate) mod i28_account_data;
pub(crate) mod i29_no_leak;
pub mod i2_gap_free;
pub(crate) mod i30_files;
pub(crate) mod i31_sleeping_phones;
pub(crate) mod i32_spent_tokens;
pub(crate) mod i33_ready_serves;
pub(crate) mod i35_events;
pub(crate) mod i36_consent;
pub mod i3_durable;
pub mod i4_at_most_once;
pub(crate) mod i5_no_phantom;
pub(crate) mod i6_honest_unknown;
pub(crate) mod i7_join_cut;
pub(crate) mod i8_archive;
pub mod i9_linearizable;
mod logged_settings;
#[cfg(test)]
mod preamble;
