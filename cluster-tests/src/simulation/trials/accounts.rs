//! Accounts on two shards, whose phones resume their sessions.

use crate::simulation::resumption::{AskedRoom, ContactsPlay, Mailboxes, Play, PrivateGroup};

/// No fault ends a session, so no login makes up for a stanza that a session has missed.
pub fn contacts_talk_while_homes_change(seed: u64) {
    let mut contacts = ContactsPlay::start(seed);
    contacts.endure(&[Play::disturb_shard]);
    contacts.check();
}

pub fn direct_messages_are_taken_or_go_back(seed: u64) {
    let mut mailboxes = Mailboxes::start(seed);
    mailboxes.endure(&[Play::strike_any, Play::strike_any, Play::crash, Play::delay_shard]);
    mailboxes.check();
}

pub fn contacts_talk_while_everything_goes_wrong(seed: u64) {
    let mut contacts = ContactsPlay::start(seed);
    contacts.endure(&[Play::strike_any, Play::strike_any, Play::strike_any, Play::delay_shard]);
    contacts.check();
}

pub fn a_private_group_reaches_its_absent_members(seed: u64) {
    let mut group = PrivateGroup::start(seed);
    for fault in [Play::disturb_shard, Play::disturb_shard, Play::crash] {
        group.invite_all();
        group.play.run(100);
        fault(&group.play);
    }
    group.check_invitations();
    group.check_mention_and_push();
}

pub fn each_request_to_join_gets_one_outcome(seed: u64) {
    let mut room = AskedRoom::start(seed);
    for (allows, fault) in [(false, Play::disturb_shard as fn(&Play)), (false, Play::crash), (true, Play::disturb_shard)] {
        room.ask_all(fault);
        room.answer_all(allows, fault);
    }
}
