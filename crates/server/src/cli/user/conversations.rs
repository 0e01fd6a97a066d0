//! `conclave user conversations`.

use std::collections::BTreeSet;

use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::conversations::{Conversation, UserConversations};
use conclave_daemon::args::WhichNode;

use crate::args::WithJson;
use crate::cli::listing;

pub(super) fn list(WithJson { request, form }: &WithJson<UserConversations>, node: &WhichNode) -> Result<String, CliError> {
    let mut request = request.clone();
    let mut all = Vec::new();
    let mut seen = BTreeSet::new();

    loop {
        let page = obtain(node, &request)?;
        // A later page can repeat a direct chat, with its older messages.
        all.extend(page.conversations.into_iter().filter(|row| seen.insert(row.jid.clone())));

        request.page = page.next;
        if request.page.is_none() {
            return listing::print(&all, form, "this account has no such conversations", for_people);
        }
    }
}

/// As in `garden@conference.example.org: 3 unread; 2026-01-31T14:05:09.120Z Juliet: Hello`.
fn for_people(row: &Conversation) -> String {
    let Some(count) = row.count else { return format!("{}: {}", row.jid, row.error.as_deref().unwrap_or_default()) };
    let bound = if row.exact == Some(true) { "" } else { "+" };
    let line = format!("{}: {count}{bound} unread", row.jid);

    let Some(last) = &row.last else { return line };
    let nick = last.nick.as_ref().map(|nick| format!(" {nick}")).unwrap_or_default();
    let text = last.text.as_deref().unwrap_or(if last.encrypted { "(encrypted)" } else { "(no preview)" });
    format!("{line}; {}{nick}: {text}", last.time)
}
