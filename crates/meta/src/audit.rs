//! The audit trail: what admins, commands and API tokens have done.

use std::ops::Bound;

use conclave_xmpp::Timestamp;
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};

use super::decide::Decided;
use super::part::{Part, Records, Table};
use super::{Actor, InvitationId, MetaChange, MetaDone, NewCluster};
use crate::wire::records::AUDIT_ROWS;

/// The number of rows kept for each kind of actor. Every node has them in memory. A setting would let an admin erase them.
pub(super) const ROWS_MAX: usize = 5_000;

/// Ends a text that was cut.
const ELLIPSIS: &str = "…";

/// Each kind has its own limit of rows, so that no script displaces an admin's.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ActorKind {
    /// A console admin.
    Admin,
    /// A command on a node.
    Command,
    /// An API token.
    Token,
    /// An import, an export, or a round through the directory. Each can make thousands of rows. Since feature level 22.
    Batch,
}

impl From<&Actor> for ActorKind {
    fn from(actor: &Actor) -> ActorKind {
        match actor {
            Actor::Admin(_) => ActorKind::Admin,
            Actor::Socket => ActorKind::Command,
            Actor::Token(_) => ActorKind::Token,
        }
    }
}

/// How an action has ended. It has no text, because a refusal may quote a secret.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AuditOutcome {
    /// The action still runs, its node has crashed, or the cluster has not confirmed it.
    Unknown,
    /// The action was carried out.
    Done {
        /// The invitation or reset link that it has created or withdrawn.
        link: Option<InvitationId>,
    },
    /// Everything was as the action asked already. Since feature level 22.
    Unchanged,
    /// The action was refused.
    Refused,
}

/// One action.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AuditRow {
    /// A random number, by which the leader recognises a retry, and the row of a later outcome.
    pub nonce: u64,
    /// When the action began.
    pub time: Timestamp,
    /// The node that took the request.
    pub node: u32,
    /// Whose limit the row counts against.
    pub kind: ActorKind,
    /// Who acted.
    pub actor: String,
    /// What the actor asked for.
    pub action: String,
    /// The arguments that are not secret.
    pub arguments: String,
    /// How it ended.
    pub outcome: AuditOutcome,
}

impl AuditRow {
    /// The maximum length of the action and the arguments together, in bytes. It bounds the trail's memory.
    pub const TEXT_BYTES_MAX: usize = 512;

    /// Cuts the action and the arguments to their common limit.
    pub fn truncated(self) -> AuditRow {
        let action = truncate(&self.action, Self::TEXT_BYTES_MAX - ELLIPSIS.len());
        let arguments = truncate(&self.arguments, Self::TEXT_BYTES_MAX - action.len());
        AuditRow { action, arguments, ..self }
    }
}

fn truncate(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }

    let end = (0..=bytes_max - ELLIPSIS.len()).rfind(|end| text.is_char_boundary(*end)).unwrap_or_default();
    format!("{}{ELLIPSIS}", &text[..end])
}

/// Rows are numbered in the order of the log, so a wrong clock evicts none. Clones share their memory, because each entry clones
/// meta.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct AuditTrail {
    rows: RedBlackTreeMapSync<u64, AuditRow>,
    numbers_by_nonce: RedBlackTreeMapSync<u64, u64>,
    numbers_by_kind: [RedBlackTreeSetSync<u64>; 4],
}

impl AuditTrail {
    /// The rows with their numbers, newest first. With `below`, only those with a lower number.
    pub fn newest_first(&self, below: Option<u64>) -> impl Iterator<Item = (u64, &AuditRow)> {
        let end = below.map_or(Bound::Unbounded, Bound::Excluded);
        self.rows.range((Bound::Unbounded, end)).rev().map(|(number, row)| (*number, row))
    }

    pub(super) fn decide(&self, rows: &[AuditRow]) -> Decided {
        let mut trail = self.clone();
        let mut changes = Vec::new();
        for row in rows {
            let Some(number) = trail.number_for(row) else { continue };
            trail.put(number, row);
            changes.push(MetaChange::AuditRow(number, Some(row.clone())));

            if let Some(oldest) = trail.excess(row.kind) {
                trail.remove(oldest);
                changes.push(MetaChange::AuditRow(oldest, None));
            }
        }
        Ok((changes, MetaDone::Done))
    }

    fn get(&self, number: u64) -> Option<&AuditRow> {
        self.rows.get(&number)
    }

    pub(super) fn put(&mut self, number: u64, row: &AuditRow) {
        self.numbers_by_nonce.insert_mut(row.nonce, number);
        self.numbers_by_kind[row.kind as usize].insert_mut(number);
        self.rows.insert_mut(number, row.clone());
    }

    pub(super) fn remove(&mut self, number: u64) {
        let Some(row) = self.rows.get(&number) else { return };
        self.numbers_by_nonce.remove_mut(&row.nonce);
        self.numbers_by_kind[row.kind as usize].remove_mut(&number);
        self.rows.remove_mut(&number);
    }

    /// The number under which the row is to be stored; `None` if it says nothing new.
    fn number_for(&self, row: &AuditRow) -> Option<u64> {
        let Some(&number) = self.numbers_by_nonce.get(&row.nonce) else {
            // The newest row is never evicted, so no number is used again.
            return Some(self.rows.last().map_or(1, |(last, _)| last + 1));
        };

        let adds_outcome = self.get(number)?.outcome == AuditOutcome::Unknown && row.outcome != AuditOutcome::Unknown;
        adds_outcome.then_some(number)
    }

    /// The oldest row of this kind, if the kind has too many.
    fn excess(&self, kind: ActorKind) -> Option<u64> {
        let numbers = &self.numbers_by_kind[kind as usize];
        numbers.first().copied().filter(|_| numbers.size() > ROWS_MAX)
    }
}

impl Part for AuditTrail {
    fn tables(&self) -> &'static [Table] {
        &[AUDIT_ROWS]
    }

    fn store(&self, out: &mut Records<'_>) {
        let AuditTrail { rows, numbers_by_nonce: _, numbers_by_kind: _ } = self;
        for number in out.keys(rows.keys(), |changed| &changed.audit_rows) {
            let Some(row) = rows.get(number) else { continue };
            out.put(&AUDIT_ROWS, number.to_be_bytes(), &MetaChange::AuditRow(*number, Some(row.clone())));
        }
    }

    /// The rows stay.
    fn restore(&mut self, _new: &NewCluster) {
        let AuditTrail { rows: _, numbers_by_nonce: _, numbers_by_kind: _ } = self;
    }
}
