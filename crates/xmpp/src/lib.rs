//! The XMPP basics: JIDs, elements, stanzas, errors and forms, and the state machines that turn a client's bytes into stanzas.
//!
//! The crate is pure: it uses no socket, clock, randomness or thread. Bytes, nonces and channel bindings are arguments, and the
//! actions for the caller are return values.

#![warn(missing_docs)]

pub mod access;
pub mod archive;
pub mod backlog;
pub mod caps;
pub mod carbons;
pub mod chat_states;
pub mod client_state;
pub mod commands;
pub mod component;
pub mod contacts;
pub mod content;
pub mod data_form;
pub mod delay;
mod dot_segment;
mod drill;
pub mod element;
pub mod encoded;
pub mod external_services;
mod feature;
mod guest;
pub mod jid;
pub mod jid_escaping;
pub mod keyed_hash;
pub mod lazy;
mod leaky_bucket;
pub mod limit;
pub mod management;
pub mod nick;
pub mod ns;
pub mod parser;
pub mod peer;
pub mod photo;
pub mod result_set;
pub mod s2s;
pub mod sasl;
pub mod session;
pub mod stamp;
pub mod stanza;
pub mod stanza_error;
pub mod stanza_text;
mod start_tags;
pub mod stream;
pub mod stream_error;
pub mod talk;
pub mod timestamp;
mod unassigned;
pub mod upload;
pub mod urgency;
pub mod web_socket;

pub use contacts::Contacts;
pub use data_form::{DataForm, DataTable, Field, FieldKind, FormError, FormKind};
pub use dot_segment::is_dot_segment;
pub use drill::DRILL_PREFIX;
pub use element::{Child, Element};
pub use encoded::{Encoded, Fragment, StanzaName, StanzaWriter};
pub use feature::Feature;
pub use jid::{BareJid, FullJid, Jid, JidError};
pub use jid_escaping::unescaped;
pub use keyed_hash::keyed_hash;
pub use leaky_bucket::LeakyBucket;
pub use limit::{Limit, TooLong};
pub use nick::{Nick, NickError};
pub use parser::{Parser, ParserLimits, StreamHeader, XmlEvent};
pub use photo::{Photo, PhotoError};
pub use sasl::{ChannelBinding, Credentials, CredentialsError, Mechanism, ScramKeys};
pub use session::{Attachment, Session};
pub use stamp::{Stamp, TieBreaker};
pub use stanza::{Head, Iq, IqKind, Message, MessageKind, Presence, PresenceKind, Stanza, StanzaFault};
pub use stanza_error::{Condition, ErrorKind, StanzaError};
pub use start_tags::RawElement;
pub use stream::{Action, Stream, StreamSettings, TlsPolicy};
pub use stream_error::{StreamCondition, StreamError};
pub use timestamp::Timestamp;
