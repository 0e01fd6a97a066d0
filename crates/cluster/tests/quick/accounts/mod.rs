//! Accounts on two shards: messages, contacts and PEP, under crashes and delays.

mod activation;
mod appendix_a;
mod blocking;
mod codec;
mod deletion;
mod import;
mod limits;
mod offline;
mod outbox;
mod pending;
mod pep;
mod pep_options;
mod pep_readers;
mod privacy;
mod promises;
mod push;
mod random;
mod remote_rooms;
mod remote_strangers;
mod sessions;
mod stanzas;
mod storage;
mod team_bookmarks;
mod team_contacts;
mod team_limits;
mod world;
