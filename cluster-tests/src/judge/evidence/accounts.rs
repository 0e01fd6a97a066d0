//! The traffic `contacts` as the checkers of I25 to I29 need it. It comes from the history alone.

use std::collections::BTreeMap;

use super::bare;
use crate::judge::{AccountEvent, Event, HistoryLine, List, Request, Run};

/// The bare JID of an account, and whether an earlier account had that name. A run deletes a name at most once.
pub(crate) type Life<'a> = (&'a str, bool);

#[derive(Default)]
pub(crate) struct Accounts<'a> {
    /// By their names.
    pub sessions: BTreeMap<&'a str, DeviceSession<'a>>,
    /// By the names of their sends.
    pub calls: BTreeMap<&'a str, Call<'a>>,
    /// What each device read at the end.
    pub archives: Vec<FinalArchive<'a>>,
    /// By bare JID: when the deletion began, and when the next account was there.
    pub deletions: BTreeMap<&'a str, (u64, u64)>,
    /// The age of the oldest envelope at each node, in seconds.
    pub outboxes: Vec<(&'a HistoryLine, u64)>,
}

pub(crate) struct DeviceSession<'a> {
    pub name: &'a str,
    pub life: Life<'a>,
    pub began: u64,
    pub ended: Option<u64>,
    pub events: Vec<(&'a HistoryLine, &'a AccountEvent)>,
}

pub(crate) struct Call<'a> {
    pub send: &'a str,
    pub line: &'a HistoryLine,
    pub life: Life<'a>,
    pub request: &'a Request,
    /// When it was acknowledged; none if an error came, before or after.
    pub done: Option<u64>,
    pub error: Option<&'a str>,
}

pub(crate) struct FinalArchive<'a> {
    pub line: &'a HistoryLine,
    pub life: Life<'a>,
    /// The stanza id and the send of each message.
    pub messages: &'a [(String, String)],
}

impl<'a> Accounts<'a> {
    pub fn of(run: &'a Run) -> Accounts<'a> {
        let mut accounts = Accounts::default();
        for line in &run.history.lines {
            let Event::Account(event) = &line.event else { continue };
            match event {
                AccountEvent::Deleting => _ = accounts.deletions.insert(&line.session, (line.at, u64::MAX)),
                AccountEvent::Recreated => accounts.deletions.entry(&line.session).or_default().1 = line.at,
                AccountEvent::Outbox { seconds } => accounts.outboxes.push((line, *seconds)),
                _ => accounts.take(line, event),
            }
        }
        accounts
    }

    fn take(&mut self, line: &'a HistoryLine, event: &'a AccountEvent) {
        let (name, account) = (line.session.as_str(), bare(&line.session));
        let life = (account, self.deletions.get(account).is_some_and(|(_, recreated)| *recreated <= line.at));
        let new = DeviceSession { name, life, began: line.at, ended: None, events: Vec::new() };
        let session = self.sessions.entry(name).or_insert(new);
        session.events.push((line, event));
        match event {
            AccountEvent::Ended { .. } => session.ended = Some(line.at),
            AccountEvent::Archive { messages } => self.archives.push(FinalArchive { line, life: session.life, messages }),
            AccountEvent::Asked { send, request } => {
                self.calls.insert(send, Call { send, line, life: session.life, request, done: None, error: None });
            }
            AccountEvent::Done { send } => {
                if let Some(call) = self.calls.get_mut(send.as_str()).filter(|call| call.error.is_none()) {
                    call.done = Some(line.at);
                }
            }
            AccountEvent::Failed { send, error } => {
                self.calls.entry(send).and_modify(|call| (call.done, call.error) = (None, Some(error.as_str())));
            }
            _ => {}
        }
    }

    pub fn session_of(&self, call: &Call<'_>) -> &DeviceSession<'a> {
        &self.sessions[call.line.session.as_str()]
    }

    pub fn sessions_of(&self, account: &str) -> impl Iterator<Item = &DeviceSession<'a>> {
        self.sessions.values().filter(move |session| session.life.0 == account)
    }

    /// Whether the deletion of this life had begun by then.
    pub fn is_deleted(&self, (account, is_later): Life<'_>, at: u64) -> bool {
        !is_later && self.deletions.get(account).is_some_and(|(begun, _)| *begun <= at)
    }

    /// Whether a send has read a list of its own account.
    pub fn is_own_read(&self, send: &str) -> bool {
        self.calls.get(send).is_some_and(|call| matches!(call.request, Request::Read { owner, .. } if owner == call.life.0))
    }

    /// The requests of `account` that block `other`, or else those that unblock it.
    pub fn blockings(&self, account: &str, other: &str, blocks: bool) -> Vec<&Call<'a>> {
        self.calls_of(account, |request| {
            matches!(request, Request::Write { list: List::Blocklist, key, value } if key == other && value.is_some() == blocks)
        })
    }

    /// The presences of this type that `account` has sent to `other`.
    pub fn subscriptions(&self, account: &str, other: &str, wanted: &str) -> Vec<&Call<'a>> {
        self.calls_of(account, |request| matches!(request, Request::Subscription { to, kind } if to == other && kind == wanted))
    }

    pub fn calls_of(&self, account: &str, is: impl Fn(&Request) -> bool) -> Vec<&Call<'a>> {
        self.calls.values().filter(|call| is(call.request) && call.life.0 == account).collect()
    }
}

impl DeviceSession<'_> {
    /// Whether the session was shown a message in any way.
    pub fn has_seen(&self, message: &str) -> bool {
        self.events.iter().any(|(_, event)| matches!(event, AccountEvent::Message { send, .. } if send == message))
    }
}

impl Call<'_> {
    /// Whether this call has surely had all its effect by then. One without an answer may take effect at any time.
    pub fn is_done_by(&self, at: u64) -> bool {
        self.done.is_some_and(|done| done < at)
    }
}

impl FinalArchive<'_> {
    pub fn id_of(&self, message: &str) -> Option<&String> {
        self.messages.iter().find(|(_, send)| send == message).map(|(id, _)| id)
    }
}
