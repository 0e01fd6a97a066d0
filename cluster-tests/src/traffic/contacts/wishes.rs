//! What a device asks for.

use super::{NAMES, RESOURCES};
use crate::dice::Dice;
use crate::judge::{List, Request};
use crate::traffic::cast::bare;

/// PEP comes last: by then a new session has said which events it wants.
const LISTS: [List; 5] = [List::Roster, List::Blocklist, List::Keys, List::Bookmarks, List::Notes];

/// Each list has so few keys that two devices often write the same one.
const KEYS: usize = 2;

pub(crate) fn reads(account: &str) -> [Request; 5] {
    LISTS.map(|list| Request::Read { owner: account.to_owned(), list })
}

/// A new account asks all others for their presence, and approves all but one of them in advance. It also greets them, because
/// some faults let no message through.
pub(crate) fn introductions(name: &str) -> Vec<Request> {
    let approvals = others(name).into_iter().skip(1).map(|to| subscription(to, "subscribed"));
    let greetings = others(name).into_iter().map(|to| Request::Message { to });
    approvals.chain(others(name).into_iter().map(|to| subscription(to, "subscribe"))).chain(greetings).collect()
}

pub(crate) fn message(name: &str, dice: &mut Dice) -> Request {
    let to = dice.pick(&others(name)).clone();
    Request::Message { to: if dice.below(2) == 0 { to } else { format!("{to}/{}", dice.pick(&RESOURCES)) } }
}

/// Only a device that gets acknowledgements changes subscriptions, because the judge must know when they have changed.
pub(crate) fn any(name: &str, send: &str, is_acknowledged: bool, dice: &mut Dice) -> Request {
    let other = dice.pick(&others(name)).clone();
    match dice.below(100) {
        0..8 => Request::Presence,
        8..18 if is_acknowledged => {
            let kinds = ["subscribe", "subscribe", "subscribed", "subscribed", "unsubscribe", "unsubscribed"];
            subscription(other, kinds[dice.below(kinds.len())])
        }
        // Always the same account, so that no block can excuse the loss of a message from the others.
        18..23 => {
            Request::Write { list: List::Blocklist, key: others(name).remove(1), value: (dice.below(2) == 0).then(String::new) }
        }
        23..42 => {
            let list = *dice.pick(&[List::Roster, List::Bookmarks, List::Notes, List::Keys]);
            let key = bare(&format!("item{}", dice.below(KEYS)));
            Request::Write { list, key, value: (dice.below(4) > 0).then(|| send.to_owned()) }
        }
        42..54 => dice.pick(&reads(&bare(name))).clone(),
        54..59 => Request::Read { owner: other, list: *dice.pick(&[List::Bookmarks, List::Notes, List::Keys]) },
        _ => message(name, dice),
    }
}

fn subscription(to: String, kind: &str) -> Request {
    Request::Subscription { to, kind: kind.to_owned() }
}

/// The bare JIDs of the other accounts, beginning with the next one.
fn others(name: &str) -> Vec<String> {
    NAMES.into_iter().cycle().skip_while(|other| *other != name).skip(1).take(NAMES.len() - 1).map(bare).collect()
}
