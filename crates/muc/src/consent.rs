//! What a guarded room asks the backend, and what the backend may answer. The rules are in `features::guard`.

use conclave_xmpp::parser::is_char;
use conclave_xmpp::{BareJid, Nick, Timestamp, keyed_hash};
use unicode_normalization::UnicodeNormalization;

use crate::affiliation::Affiliation;
use crate::features::nickname;
use crate::message_view::MessageView;
use crate::role::Role;
use crate::room::Outcome;

/// The length at which the reason of a denial is cut, in characters. A client shows it as one error.
const REASON_CHARS_MAX: usize = 1000;

/// How many characters of an invalid name stay. The suffix must also fit into a nick.
const KEPT_CHARS_MAX: usize = 100;

/// Stands for all left-to-right letters.
const LATIN: char = 'a';

/// A right-to-left letter that looks like an underscore. Right-to-left text must begin and end with such a letter (RFC 3454 §6).
const TATWEEL: char = '\u{640}';

/// What the room of a request guards, and what the backend has said. The default guards nothing.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Guard {
    /// Whether `guarded_joins` covers the room.
    pub joins: bool,
    /// Whether `guarded_messages` covers the room.
    pub messages: bool,
    /// The answer to the question of this request; `None` before it was asked.
    pub verdict: Option<Verdict>,
    /// Whether a backend reads this room for the user, who then needs no password and no guarded join.
    pub is_vouched_for: bool,
}

/// A request that the room would accept if the backend did.
#[derive(Clone, PartialEq, Debug)]
pub struct Consultation {
    /// What to ask the backend.
    pub question: Question,
    /// Only for checking limits before the question. It must not be carried out, because its nick may belong to somebody else.
    pub if_allowed: Outcome,
}

/// A question to the backend.
#[derive(Clone, PartialEq, Debug)]
pub struct Question {
    /// The guarded room.
    pub room: BareJid,
    /// When the room asked.
    pub time: Timestamp,
    /// What needs the backend's consent.
    pub requested: Requested,
}

/// What a user wants to do in a guarded room.
#[derive(Clone, PartialEq, Debug)]
pub enum Requested {
    /// To join, to change the nick, or to register one.
    Join {
        /// The account.
        jid: BareJid,
        /// The nick that it gets, unless the backend assigns another.
        nick: Nick,
        /// Its affiliation before the request.
        affiliation: Affiliation,
        /// Whether the room does not exist, so that the account would become its owner.
        creates_room: bool,
    },
    /// To send a message.
    Message {
        /// The message. It has no stanza id yet.
        message: Box<MessageView>,
        /// What the message does.
        kind: Purpose,
    },
}

/// What a message in a question does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Purpose {
    /// It goes to all occupants.
    Groupchat,
    /// It sets this subject.
    Subject(String),
    /// It goes to the occupant with this nick.
    Private(Nick),
}

/// The backend's answer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// The request may pass. A message ignores the assignment.
    Allow(Assignment),
    /// The user gets `forbidden`, with this reason.
    Deny(Option<String>),
}

/// What the backend gives a user who joins.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Assignment {
    /// Replaces the nick of the question.
    pub nick: Option<Nick>,
    /// Replaces the role that the affiliation gives. Never [`Role::None`].
    pub role: Option<Role>,
    /// Whether the question said that the join creates the room. See [`Verdict::covering_creation`].
    pub covers_creation: bool,
}

/// Why a question has no verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NoVerdict {
    /// The node did not try to send the question, for example because it lacks a setting. This is never waived.
    NotAsked,
    /// The backend is reachable, but its answer is no verdict. It may have meant a no, so this is never waived.
    Invalid,
    /// The node itself paused during the question, so it may have missed a timely answer. This is never waived.
    Paused,
    /// The backend is down, too slow, or reports a server error. `backend_unreachable` may waive this for a message.
    Failed,
}

impl Question {
    /// Whether it is about a join that creates the room.
    pub fn creates_room(&self) -> bool {
        matches!(self.requested, Requested::Join { creates_room: true, .. })
    }
}

impl Guard {
    /// A verdict counts even if the operator has lifted the guard since the question.
    pub(crate) fn applies(&self) -> bool {
        self.joins || self.messages || self.verdict.is_some()
    }

    pub(crate) fn lacks_join_verdict(&self) -> bool {
        self.joins && self.verdict.is_none()
    }

    pub(crate) fn assigned_nick(&self) -> Option<&Nick> {
        self.assignment()?.nick.as_ref()
    }

    pub(crate) fn assigned_role(&self) -> Option<Role> {
        self.assignment()?.role
    }

    fn assignment(&self) -> Option<&Assignment> {
        if let Some(Verdict::Allow(assignment)) = &self.verdict { Some(assignment) } else { None }
    }
}

impl Outcome {
    /// The outcome by which limits judge a request before its question is asked.
    pub fn if_allowed(&self) -> &Outcome {
        if let Outcome::Consult(consultation) = self { &consultation.if_allowed } else { self }
    }
}

impl Verdict {
    /// A yes, with the fields `nick` and `role` of the answer. An invalid nick becomes a usable one; an invalid role is an error.
    pub fn allow(nick: Option<&str>, role: Option<&str>) -> Result<Verdict, String> {
        let nick = nick.map(to_nick);
        let role = role.map(assignable_role).transpose()?;
        Ok(Verdict::Allow(Assignment { nick, role, covers_creation: false }))
    }

    /// Notes the [`Question::creates_room`] of this verdict's question. The room can end before the answer comes, and a yes to an
    /// ordinary join must then make no owner.
    #[must_use]
    pub fn covering_creation(self, covers_creation: bool) -> Verdict {
        match self {
            Verdict::Allow(assignment) => Verdict::Allow(Assignment { covers_creation, ..assignment }),
            Verdict::Deny(_) => self,
        }
    }

    /// A no, with the field `reason` of the answer. Cuts a long reason, and drops the characters that XML forbids.
    pub fn deny(reason: Option<&str>) -> Verdict {
        let reason: String = reason.unwrap_or_default().chars().filter(|c| is_char(*c)).take(REASON_CHARS_MAX).collect();
        Verdict::Deny(Some(reason).filter(|reason| !reason.is_empty()))
    }
}

fn assignable_role(name: &str) -> Result<Role, String> {
    let role = [Role::Visitor, Role::Participant, Role::Moderator].into_iter().find(|role| role.as_str() == name);
    role.ok_or_else(|| "`role` must be visitor, participant or moderator".to_owned())
}

/// `name` if that is a valid nick. Otherwise its valid characters and a suffix.
///
/// Backends assign their users' display names, and resourceprep (RFC 6122) refuses many of those.
fn to_nick(name: &str) -> Nick {
    if let Some(nick) = nickname::assignable(name) {
        return nick;
    }

    let suffix = suffix(name);
    let text = format!("{} {suffix}", valid_characters(name).trim());

    nickname::assignable(&text)
        .or_else(|| nickname::assignable(&format!("{text}{TATWEEL}")))
        .or_else(|| nickname::assignable(&format!("{TATWEEL}{text}{TATWEEL}")))
        .unwrap_or_else(|| Nick::from_stored(&suffix))
}

/// Keeps different names apart. Without it, a user could take another's nick by adding an emoji to that name.
fn suffix(name: &str) -> String {
    let [a, b, c, d, ..] = keyed_hash(&[0; 32], name);
    format!("#{:06}", u32::from_be_bytes([a, b, c, d]) % 1_000_000)
}

/// A nick cannot mix directions, so its first letter decides which letters stay.
fn valid_characters(name: &str) -> String {
    let characters = || name.nfkc().map(|c| if c.is_whitespace() { ' ' } else { c });
    let first_letter = characters().find(|c| fits_between(LATIN, *c) != fits_between(TATWEEL, *c)).unwrap_or(LATIN);

    characters().filter(|c| fits_between(first_letter, *c)).take(KEPT_CHARS_MAX).collect()
}

fn fits_between(letter: char, c: char) -> bool {
    Nick::parse(&format!("{letter}{c}{letter}")).is_ok()
}
