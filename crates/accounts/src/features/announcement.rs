//! An announcement: a chat message from the bare domain to many accounts.

use conclave_xmpp::parser::is_char;
use conclave_xmpp::{BareJid, Element, Head, Message, MessageKind, Stanza, ns};
use sha2::{Digest, Sha256};

/// The maximum size of the text. Each recipient's archive stores a copy.
const TEXT_BYTES_MAX: usize = 4 * 1024;

/// The maximum size of the id, which the log shows. It fits a UUID several times.
const ID_BYTES_MAX: usize = 128;

/// The maximum number of recipients. Each costs a log entry while the sender waits.
pub const RECIPIENTS_MAX: usize = 10_000;

/// A valid announcement.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Announcement {
    id: String,
    text: String,
    /// Whether the accounts without a session get it too.
    pub is_for_all: bool,
}

impl Announcement {
    /// Checks the id and the text. The error is a message for the sender.
    pub fn new(id: &str, text: &str, is_for_all: bool) -> Result<Announcement, String> {
        if id.is_empty() || id.len() > ID_BYTES_MAX {
            return Err(format!("the id of an announcement must have 1 to {ID_BYTES_MAX} bytes"));
        }
        if text.trim().is_empty() {
            return Err("the announcement is empty".to_owned());
        }
        if text.len() > TEXT_BYTES_MAX {
            return Err(format!("the announcement has {} bytes; the maximum is {TEXT_BYTES_MAX}", text.len()));
        }
        if let Some(forbidden) = text.chars().find(|c| !is_char(*c)) {
            return Err(format!("the announcement contains U+{:04X}, which XMPP does not allow", u32::from(forbidden)));
        }

        Ok(Announcement { id: id.to_owned(), text: text.to_owned(), is_for_all })
    }

    /// The id under which the sender can retry.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The session id of the request for `account`. Every node derives the same, so the account's home recognises a retry. The
    /// text counts too, or a reused id would silently drop a new announcement.
    pub fn session_id(&self, account: &BareJid) -> u64 {
        let hash = Sha256::digest(format!("{account}\0{}\0{}", self.text, self.id));
        u64::from_be_bytes(std::array::from_fn(|index| hash[index]))
    }

    /// The message for `account`. It is a chat message, because a headline would not wait for a client.
    pub fn message(&self, account: &BareJid) -> Stanza {
        let id = format!("{:016x}", self.session_id(account));
        let head = Head { to: Some(account.clone().into()), id: Some(id.into()), ..Head::default() };
        let body = Element::new("body", ns::CLIENT).with_text(&self.text);
        Stanza::Message(Message { head, kind: MessageKind::Chat, payloads: vec![body] })
    }
}
