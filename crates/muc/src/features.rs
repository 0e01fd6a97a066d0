//! One file per use case. Each file cites its sections of the standard, then defines its form fields, if any, then `decide` and
//! `apply`.
//!
//! | section | use case | file |
//! |---|---|---|
//! | §6.4-6.6, §7.12 | discovery | `disco` |
//! | §16.5.4 | the room information form | `room_info` |
//! | XEP-0502 | the message rate | `activity` |
//! | §7.2 | entering: every admission check, in order | `join` |
//! | §7.2.5 | passwords | `password` |
//! | §7.2.6 | members only | `members_only` |
//! | none | asking the backend before a join or a message | `guard` |
//! | XEP-0175 | guests | `guests` |
//! | §7.2.8, §7.6 | nicks | `nickname` |
//! | §7.2.9 | full rooms | `capacity` |
//! | §7.2.13-7.2.14 | history | `history` |
//! | §7.2.15, §7.3, §8.1 | the subject | `subject` |
//! | §7.4 | groupchat messages | `message` |
//! | XEP-0500 | slow mode | `slow_mode` |
//! | §7.5 | private messages, and their carbons | `private_message`, `private_carbons` |
//! | XEP-0191 | the addresses by which users block an occupant | `blocking` |
//! | §7.2.2-7.2.4, §7.7 | presence, and which presences each viewer sees | `presence` |
//! | §7.8.2, §7.13, §8.6 | messages to the room itself | `non_groupchat` |
//! | §7.8.2, §7.9 | invitations by occupants | `mediated_invitation` |
//! | §7.8.2 | who invited whom | `inviters` |
//! | XEP-0488 | invite tokens | `invite_token` |
//! | §7.8.2 | declining an invitation | `decline` |
//! | XEP-0357 | which talk wakes absent members | `absent_members` |
//! | XEP-0452 | messages that mention absent members | `mention` |
//! | §7.10 | registration | `register` |
//! | §7.10, §9.9 | requests to join | `join_requests` |
//! | §7.13, §8.6 | requests for voice | `voice_request` |
//! | §7.14, §11.1 | leaving | `leave` |
//! | §8.2-8.5, §9.6-9.8 | roles | `role_change` |
//! | §9.1-9.5, §10.3-10.8 | affiliations | `affiliation_change` |
//! | §8, §9 | admin requests for roles and affiliations | `admin` |
//! | XEP-0313 | the archive | `archive` |
//! | XEP-0313 §6.1.2 | who may read messages without joining | `access` |
//! | XEP-0313 §3.2 | how long the archive keeps messages | `retention` |
//! | none | when a membership began, and what its member may read | `membership_dates` |
//! | none | messages that another server repeats | `remote_duplicates` |
//! | XEP-0424, 0425 | retracting messages | `retraction`, `correction` |
//! | XEP-0363 | the messages that link files | `file_links` |
//! | none | erasure by a room's own limits | `trimming` |
//! | none | timed bans and mutes | `timed`, `account_mute` |
//! | none | the moderation log | `audit` |
//! | none | members through groups | `teams` |
//! | none | accounts that were deleted | `deleted_account` |
//! | none | requests that only the service can make | `by_service`, `service_retraction` |
//! | none | messages of the room itself | `announcement`, `post_ids` |
//! | XEP-0249 | invitations of the room itself | `invitation` |
//! | none | idle rooms | `idle` |
//! | none | the archive and the subject of another server | `import` |
//! | §10.1 | creating a room | `create` |
//! | §10.1.2-10.2 | configuration | `configure` |
//! | §10.1.3, §10.2 | the lists of owners and admins in the form | `rank_lists` |
//! | §10.9 | destroying a room | `destroy` |
//! | §10.9 | the tombstone of a destroyed room | `room_tombstone` |
//! | none | sessions that have lost their connection | `detached_sessions` |
//! | XEP-0486 | the picture of a room | `avatar` |
//! | XEP-0398 | the picture of an occupant | `occupant_avatar` |
//! | XEP-0050 | commands | `commands` |
//! | XEP-0317 | hats, and the commands for them | `hats`, `hat_commands` |
//! | XEP-0436, 0463 | versions of presences and affiliations | `versions` |
//! | §17.3 | presence probes | `probe` |
//! | §17.4, XEP-0410 | IQs between occupants, self-pings | `iq_relay` |

mod absent_members;
pub(crate) mod access;
pub(crate) mod account_mute;
pub(crate) mod activity;
pub(crate) mod admin;
pub(crate) mod affiliation_change;
pub(crate) mod announcement;
pub(crate) mod archive;
pub(crate) mod audit;
pub(crate) mod avatar;
mod blocking;
pub(crate) mod by_service;
pub(crate) mod capacity;
pub(crate) mod commands;
pub(crate) mod configure;
mod correction;
pub(crate) mod create;
pub(crate) mod decline;
mod deleted_account;
pub(crate) mod destroy;
pub(crate) mod detached_sessions;
pub(crate) mod disco;
mod domain_members;
pub(crate) mod entry_rules;
pub mod file_links;
pub(crate) mod guard;
pub(crate) mod guests;
pub(crate) mod hat_commands;
pub(crate) mod hats;
pub(crate) mod history;
pub(crate) mod idle;
pub(crate) mod import;
pub(crate) mod invitation;
pub(crate) mod invite_token;
pub(crate) mod inviters;
pub mod iq_relay;
pub(crate) mod join;
pub(crate) mod join_requests;
pub(crate) mod leave;
pub(crate) mod listed;
pub(crate) mod mediated_invitation;
pub(crate) mod members_only;
pub(crate) mod membership_dates;
pub(crate) mod mention;
pub(crate) mod message;
pub(crate) mod nickname;
pub(crate) mod non_groupchat;
pub(crate) mod occupant_avatar;
pub(crate) mod offline_copies;
pub(crate) mod owner_actions;
pub(crate) mod password;
pub(crate) mod post_ids;
pub(crate) mod presence;
pub(crate) mod preview;
pub(crate) mod private_carbons;
pub(crate) mod private_message;
pub(crate) mod privilege;
pub(crate) mod probe;
pub(crate) mod rank_lists;
pub(crate) mod register;
pub(crate) mod remote_duplicates;
mod remote_replies;
pub(crate) mod removed_members;
pub(crate) mod retention;
pub(crate) mod retraction;
pub(crate) mod role_change;
pub(crate) mod room_info;
pub mod room_tombstone;
mod service_retraction;
pub(crate) mod site_only;
pub(crate) mod slow_mode;
pub(crate) mod subject;
pub(crate) mod teams;
pub(crate) mod timed;
pub(crate) mod trash;
pub mod trimming;
pub mod versions;
pub(crate) mod voice_request;
