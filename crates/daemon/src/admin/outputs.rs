//! The outputs that operations of several kinds share.

use conclave_xmpp::BareJid;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Effect;

/// The node has accepted the request. The drain, removal or backup has yet to happen.
#[derive(Serialize, Deserialize, Debug)]
pub struct Accepted {}

#[derive(Serialize, Deserialize, Debug)]
pub struct Obeyed {
    /// Tells the operator what was done.
    pub text: String,
}

/// The secret for a new node, or for the HTTP API. No other response reveals it.
#[derive(Serialize, Deserialize, Debug)]
pub struct NewToken {
    pub token: String,
}

/// The account was added, changed or deleted.
#[derive(Serialize, Deserialize, JsonSchema, Debug)]
pub struct Done {
    /// The bare JID of the account
    pub account: String,
    #[serde(default, skip_serializing_if = "Effect::is_empty")]
    pub effect: Effect,
}

impl Done {
    pub fn of(account: &BareJid, effect: Effect) -> Done {
        Done { account: account.to_string(), effect }
    }
}

/// A change of the room, its destruction, or a message to it is committed.
#[derive(Serialize, Deserialize, JsonSchema, Debug)]
pub struct RoomChanged {
    /// The address of the room
    pub room: String,
    /// The stanza id of a posted message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub stanza_id: Option<String>,
    #[serde(default, skip_serializing_if = "Effect::is_empty")]
    pub effect: Effect,
}

impl RoomChanged {
    pub fn of(room: &BareJid) -> RoomChanged {
        RoomChanged { room: room.to_string(), stanza_id: None, effect: Effect::default() }
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct Exported {
    /// A piece of the XEP-0227 document. Join the pieces of all pages in order
    pub xml: String,
    /// Pass this as `page` to get the next page. Null on the last page
    pub next: Option<String>,
}
