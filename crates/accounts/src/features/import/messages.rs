//! Imports the direct messages of an account. The home sends no stanza, push or event for them. Since feature level 21.

use conclave_xmpp::{BareJid, Element, Encoded, Jid, Message, MessageKind, Stanza, Timestamp, ns};

use super::archive::{ArchiveMark, ImportedMessage};
use crate::outbound::check_size;
use crate::{AccountStep, BoundSessions, Decision};

/// A room searches its archive for each retraction of a request, and tells its occupants.
pub const BATCH_RETRACTIONS_MAX: usize = 20;

/// A direct message from another server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MovedMessage {
    /// When that server stored it.
    pub time: Timestamp,
    /// The sender.
    pub from: Jid,
    /// The address that the sender gave.
    pub to: Jid,
    /// The message.
    pub stanza: Encoded,
}

/// A node's request to the home of an account. It may be repeated.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MessageImport {
    /// The account.
    pub account: BareJid,
    /// The account's generation.
    pub generation: u64,
    /// What to store.
    pub batch: MessageBatch,
}

/// The messages of one request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MessageBatch {
    /// Only asks for the [`ImportProgress`].
    None,
    /// Messages for the archive.
    Archive {
        /// The stanza id of the message that precedes them; empty before the first.
        after: String,
        /// The oldest first.
        messages: Vec<ImportedMessage>,
    },
    /// Replaces the offline messages of earlier imports.
    Offline(Vec<MovedMessage>),
    /// Wipes the archived messages with these stanza ids. Since feature level 22.
    Retractions(Vec<String>),
}

/// Which messages an account takes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportProgress {
    /// Where the imported messages of the live part end.
    pub mark: ArchiveMark,
    /// Where the older part ends.
    pub older: ArchiveMark,
    /// Whether a client has logged in. It would get imported offline messages twice.
    pub is_in_use: bool,
}

impl MovedMessage {
    /// `time` is the stamp of `message`, which is to or from `account`. An error says why no account can have the message.
    pub(super) fn of(account: &BareJid, message: Message, time: Timestamp) -> Result<MovedMessage, String> {
        let address = |jid: &Option<Jid>| jid.as_ref().unwrap_or(account).spelt_like([account.domain()]);
        let (from, to) = (address(&message.head.from), address(&message.head.to));
        if from.to_bare() != *account && to.to_bare() != *account {
            return Err("a message belongs to another account".to_owned());
        }

        let stanza = Stanza::Message(message).relayed_from(from.as_str());
        check_size(&stanza).map_err(|long| long.text.unwrap_or_default().to_string())?;
        Ok(MovedMessage { time, from, to, stanza })
    }
}

/// Parses a stored `<message/>`.
pub(super) fn direct_message(element: Element) -> Result<Message, String> {
    let stanza = if element.namespace() == ns::CLIENT {
        Stanza::from_element(element).ok()
    } else {
        // Some exporters omit `jabber:client`. Written without its namespace, the element gets that one.
        let mut text = String::new();
        element.write(&mut text, element.namespace());
        Stanza::from_text(text.as_bytes()).ok()
    };

    match stanza {
        Some(Stanza::Message(Message { kind: MessageKind::Error | MessageKind::Groupchat, .. })) => {
            Err("a message has the type error or groupchat".to_owned())
        }
        Some(Stanza::Message(message)) => Ok(message),
        _ => Err("a stanza is no message, or has an invalid address".to_owned()),
    }
}

pub(super) fn stamp_of(delay: &Element) -> Option<Timestamp> {
    Timestamp::parse(delay.attribute("stamp")?)
}

impl BoundSessions {
    /// The answer to a [`MessageImport`].
    pub fn import_progress(&self, account: &BareJid) -> ImportProgress {
        let data = self.data(account);
        ImportProgress { mark: data.archive_mark(), older: data.older_mark(), is_in_use: self.is_in_use(account) }
    }
}

impl Decision {
    /// The steps that store a batch; `None` if the home declines. Each needs a log entry of its own, because the index of its entry
    /// identifies a message.
    pub fn import_messages(mut self, MessageImport { account, generation, batch }: &MessageImport) -> Option<Vec<AccountStep>> {
        if self.state.has_ended(account, *generation) {
            return None;
        }

        let steps = match batch {
            MessageBatch::None => Vec::new(),
            MessageBatch::Archive { after, messages } => self.append_to_archive(account, after, messages)?,
            MessageBatch::Offline(messages) => self.replace_offline(account, messages)?,
            MessageBatch::Retractions(retractions) => self.marks_of_import(account, retractions)?,
        };
        (steps.is_empty() || self.check_disk().is_ok()).then_some(steps)
    }
}
