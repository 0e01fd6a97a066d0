//! Each stored field that lets somebody in needs a row in `conclave_xmpp::access`, or another judge at each use.
//!
//! These patterns have no `..`, so a new field does not compile until it says which it is. The markers prove the rows.

#![allow(dead_code)] // the compiler is the test

use conclave_accounts::features::roster::Contact;
use conclave_accounts::{Account, AccountData};
use conclave_muc::RoomState;

use crate::Meta;

fn of_meta(meta: Meta) {
    let Meta {
        account_tables: _, // see `of_account`
        service: _,        // `Sanction::DeniedDomain` and `UnlistedDomain`; `Room::unseating` follows `admins`
        bans: _,           // `Sanction::Ban`
        ban_lists: _,      // rooms judge each stanza by them
        teams: _,          // a group's memberships and contacts follow it (I37)
        access: _,         // each call judges its token, console login or link, and their issuer
        topology: _,       // nodes, not people
        acme: _,
        closed_reports: _,
        audit_trail: _, // only calls read it
    } = meta;
}

fn of_account(account: Account) {
    let Account {
        trashed: _,         // `Sanction::Suspension`
        is_suspended: _,    // `Sanction::Suspension`
        login_version: _,   // `Sanction::NewPassword`
        reset_version: _,   // `Sanction::Reset`
        resets: _,          // the same, for logins from before login versions
        locked_out_keys: _, // links refuse them
        has_left_source: _, // it comes with `Sanction::Reset`
        credentials: _,     // each login compares them
        source: _,
        generation: _,  // each home refuses a deleted one
        is_admin: _,    // each call judges it
        is_imported: _, // no right
    } = account;
}

fn of_account_data(data: AccountData) {
    let AccountData {
        requests: _,      // `Grant::StoredRequest`
        pushes: _,        // `Grant::PushRegistration`
        fast_tokens: _,   // a login with one is judged like any other, and new keys end them
        contacts: _,      // see `of_contact`
        blocked: _,       // the home judges each stanza by it
        last_activity: _, // each query needs a subscription
        nodes: _,         // each read and notification judges the access model
        subscribers: _,
        items: _,

        // Only the account gets these, through a `Grant::Session`.
        roster_version: _,
        team_bookmarks: _,
        archive: _,
        imported: _,
        merged: _,
        preferences: _,
        offline: _,
        pending: _,
        tracked_since: _,
        synced: _,
        wipes: _,

        vcard: _, // public, but for blocked addresses
    } = data;
}

fn of_contact(contact: Contact) {
    let Contact {
        subscription: _, // presences need `Grant::StanzaTo`; a deletion cancels it
        groups: _,       // they open PEP nodes; a deletion clears them
        team: _,         // it follows the group (I37)
        name: _,
        full_name: _,
    } = contact;
}

fn of_room(room: RoomState) {
    let RoomState {
        invite_tokens: _, // `Grant::RoomToken`
        removals: _,      // they limit the tokens
        occupants: _,     // `Grant::Session`, and `Room::unseating`
        affiliates: _,    // each join and read judges them; a deletion clears them
        config: _,
        is_recoverable: _,
        muted: _,
        locked: _,
        locked_until: _,
        invitations: _,   // they route declines, and admit nobody
        join_requests: _, // only an admin's answer admits; a deletion drops them
        hats: _,          // titles without rights
        creator: _,       // counts for budgets

        // Only those get these whom the room admits, or lets read.
        subject: _,
        history: _,
        archive: _,
        moderated: _,
        versions: _,
        vcard: _,

        // No client gets a right or a text from these.
        occupant_key: _,
        post_ids: _,
        remote_lines: _,
        announced: _,
        retracted: _,
        trimming: _,
        used: _,
        imported: _,
        merged: _,
        created: _,
        speakers: _,
        legacy_speakers: _,
        derived: _,
    } = room;
}
