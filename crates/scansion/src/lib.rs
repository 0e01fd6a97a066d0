//! Plays conversations written in the scansion language against a running XMPP server, over real sockets.
//!
//! A script (`.scs`) names its clients, and then says step by step which client connects, sends, receives or disconnects. The
//! first step that a received stanza satisfies takes it. A stanza that a step passes over is dropped, and that is no failure.
//! Clients log in with SASL PLAIN on plain TCP, so this is for servers under test, on loopback.
//!
//! ```text
//! # Somebody enters a room
//!
//! [Client] Mara
//!     jid: mara@localhost
//!     password: secret
//! -----
//! Mara connects
//! Mara sends:
//!     <presence to='hall@conference.localhost/M'><x xmlns='http://jabber.org/protocol/muc'/></presence>
//! Mara receives:
//!     <presence from='hall@conference.localhost/M'/>
//! ```
//!
//! # Exact mode
//!
//! With [`Options::exact`], a stanza that no line expects is a failure. Some stanzas are right all the same. They stand in
//! `NAME.extra`, beside `NAME.scs` or in [`Options::extra_dir`], each with its reason as a comment directly above:
//!
//! ```text
//! # §7.2.2: Mara gets her own presence; the script looks at the others only.
//! Mara may receive:
//!     <presence from='hall@conference.localhost/M'/>
//! ```
//!
//! An entry stands for exactly one stanza, at any point of the conversation. Two stanzas need two entries, and several entries
//! may stand below one line. An entry for which nothing came is stale, and is a failure too. Addresses, `{scansion:any}` and
//! `scansion:strict` work as in scripts. Before a client disconnects, and at the end, each client pings its server and every
//! entity that the script speaks to. So it has seen every stanza when the answers come, without waiting for a fixed time.
//!
//! # Faults
//!
//! [`play_on`] also plays the steps that `docs/reference/drill.md` adds to the language, such as `Mara's node is killed`.
//!
//! # What is not here
//!
//! Clients use no TLS and no SCRAM, and stream management only in a script with faults. They send no initial presence, and do
//! not answer the server's questions. They send only what a script says.

pub mod block;
mod captures;
pub mod cast;
mod domains;
mod exact;
pub mod expect;
pub mod extra;
mod fault;
pub mod files;
pub mod hook;
pub mod ledger;
pub mod outcome;
mod pairing;
pub mod play;
pub mod report;
pub mod script;
mod sequence;
pub mod stanza_text;
pub mod stream;
pub mod target;

pub use domains::Rename;
pub use expect::Matching;
pub use fault::{Cluster, Door, FaultKind, Victim};
pub use hook::Hook;
pub use outcome::{FailureReason, PlayOutcome, ScriptFailure};
pub use play::{Options, play, play_file, play_on};
pub use script::{Script, ScriptError, ScriptStep, StepAction};
pub use target::{TargetError, Targets};
