//! Takes a list of a file, such as its roster, up to the first part for which the account has no room.

use conclave_xmpp::{Limit, StanzaError};

use super::plan::{AccountPlan, reason};
use crate::features::pep::{nodes, publishing, subscribers};
use crate::features::{blocking, bookmarks, roster, subscription};

/// The limits on a whole list. Any other error concerns only one part.
const CAPACITIES: [Limit; 10] = [
    roster::CONTACTS,
    roster::ROSTER,
    blocking::ENTRIES,
    blocking::BLOCKLIST,
    bookmarks::COUNT,
    bookmarks::BOOKMARKS,
    nodes::NODES,
    publishing::STORAGE,
    subscribers::OF_NODE,
    subscribers::OF_ACCOUNT,
];

fn is_full(error: &StanzaError) -> bool {
    CAPACITIES.iter().any(|limit| limit.has_caused(error)) || *error == subscription::too_many_requests()
}

impl AccountPlan {
    /// Runs `rule` for each part, and notes the loss of those that fail. `what` names a part.
    pub(super) fn take_each<T: Copy>(
        &mut self,
        parts: impl IntoIterator<Item = T>,
        what: impl Fn(T) -> String,
        rule: impl FnMut(&mut AccountPlan, T) -> Result<(), StanzaError>,
    ) {
        let failures = self.attempt_each(parts, what, rule);
        self.losses.extend(failures);
    }

    /// Returns the failures. The first one for lack of room ends the list, because each attempt costs as much as the account holds.
    pub(super) fn attempt_each<T: Copy>(
        &mut self,
        parts: impl IntoIterator<Item = T>,
        what: impl Fn(T) -> String,
        mut rule: impl FnMut(&mut AccountPlan, T) -> Result<(), StanzaError>,
    ) -> Vec<String> {
        let mut parts = parts.into_iter();
        let mut failures = Vec::new();

        while let Some(part) = parts.next().filter(|_| !(self.is_cancelled)()) {
            let Err(error) = self.attempt(|plan| rule(plan, part)) else { continue };

            let failure = format!("{}: {}", what(part), reason(&error));
            let further = if is_full(&error) { parts.by_ref().count() } else { 0 };
            failures.push(if further > 0 { format!("{failure}; left out after it: {further} more") } else { failure });
        }
        failures
    }
}
