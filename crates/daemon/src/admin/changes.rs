//! Writes the audit trail's rows for the admin socket, the HTTP API and the console.

use conclave_meta::{Actor, AuditOutcome, InvitationId};
use conclave_node::membership::AuditText;
use conclave_node::{Node, ticks};

use super::{AdminContext, AdminResult, Operation, Reason};

/// The pause between two rows for an admin's same read. The console reads again after each dialog.
const READ_PAUSE_MS: u64 = 3_600_000;

/// Who gets a row for an operation, and the sentence that describes it. The sentence has no passwords and no message texts.
#[derive(PartialEq, Eq, Debug)]
pub enum Audit {
    Always(String),
    /// A token gets no row: an application does this all day, which would evict its other rows. A destruction is never routine.
    Routine(String),
    /// A command gets no row for a dry run or a further page. Other actors do, because they could begin at any page.
    Step(String),
    /// One of a command's many requests. Such rows have a limit of their own, so that a large import displaces no other row.
    Batch(String),
    /// Like `Routine`, for a read. An admin gets one row an hour for the same one.
    Read(String),
    Never,
}

impl Audit {
    /// For work of several requests, of which a command records only the main one.
    pub fn once(is_main_step: bool, text: String) -> Audit {
        if is_main_step { Audit::Always(text) } else { Audit::Step(text) }
    }

    /// Like `once`, for each of the accounts or rooms of one command.
    pub fn once_in_batch(is_main_step: bool, text: String) -> Audit {
        if is_main_step { Audit::Batch(text) } else { Audit::Step(text) }
    }

    pub fn into_sentence(self) -> Option<String> {
        match self {
            Audit::Always(text) | Audit::Routine(text) | Audit::Step(text) | Audit::Batch(text) | Audit::Read(text) => Some(text),
            Audit::Never => None,
        }
    }

    pub fn for_actor(self, actor: &Actor) -> Option<String> {
        match (self, actor) {
            (Audit::Routine(_) | Audit::Read(_), Actor::Token(_)) | (Audit::Step(_), Actor::Socket) => None,
            (audit, _) => audit.into_sentence(),
        }
    }
}

/// The call of the HTTP API that causes a row.
pub struct ApiCall {
    pub id: &'static str,
    /// The arguments that are not secret.
    pub arguments: String,
}

/// Runs an operation, and records it.
pub(crate) async fn run<O: Operation>(operation: O, context: &AdminContext<'_>) -> AdminResult<O::Output> {
    let audit = operation.audit();
    let is_batch = matches!(audit, Audit::Batch(_));
    let is_read = matches!(audit, Audit::Read(_));
    let sentence = audit.for_actor(context.actor).filter(|_| context.target.has_audit_trail());
    let Some(sentence) = sentence else { return operation.run(context).await };

    let node = context.node();
    let sentence = operation.sentence(node).await.unwrap_or(sentence);
    let arguments = arguments(context);
    let text = AuditText { call: context.call.map(|call| call.id), sentence: &sentence, arguments: &arguments };
    if is_read && has_recent_row(context, text) {
        return operation.run(context).await;
    }

    let mut row = node.cluster.audit(context.actor, text).await;
    let result = Box::pin(operation.run(context)).await;

    if let Some(effect) = result.as_ref().ok().map(O::effect).filter(|effect| !effect.unchanged) {
        row = row.described_as(AuditText { sentence: &effect.after(&sentence), ..text });
    }
    if is_batch {
        row = row.in_batch();
    }
    row.finish(outcome::<O>(&result));
    result
}

/// Records what a command has done outside of [`run`].
pub(crate) fn record(node: &Node, sentence: &str) {
    node.cluster.audit_afterwards(&Actor::Socket, AuditText::of_command(sentence)).finish(AuditOutcome::Done { link: None });
}

/// Runs a step of a call that has its own row. Unless the step is refused, records it as if the caller had made `call` for it.
pub(super) async fn run_step<O: Operation>(step: O, call: &ApiCall, context: &AdminContext<'_>) -> AdminResult<O::Output> {
    let sentence = step.audit().for_actor(context.actor).filter(|_| context.target.has_audit_trail());
    let result = step.run(context).await;

    let outcome = outcome::<O>(&result);
    if let Some(sentence) = sentence.filter(|_| outcome != AuditOutcome::Refused) {
        let text = AuditText { call: Some(call.id), sentence: &sentence, arguments: &call.arguments };
        context.node().cluster.audit_afterwards(context.actor, text).finish(outcome);
    }
    result
}

fn arguments(context: &AdminContext<'_>) -> String {
    match (context.call, context.target.login_user()) {
        (Some(call), _) => call.arguments.clone(),
        (None, Some(user)) => format!("user={user:?}"),
        (None, None) => String::new(),
    }
}

/// Whether the trail shows the same read by the same admin within the pause.
fn has_recent_row(context: &AdminContext<'_>, text: AuditText<'_>) -> bool {
    let Actor::Admin(admin) = context.actor else { return false };
    let meta = context.node().cluster.meta().borrow().clone();
    let since = ticks::wall_clock().minus(READ_PAUSE_MS);

    let recent = meta.audit_trail().newest_first(None).map(|(_, row)| row).take_while(|row| row.time > since);
    let mut own = recent.filter(|row| row.actor == admin.as_str() && row.outcome != AuditOutcome::Refused).map(AuditText::of_row);
    own.any(|stored| stored.call == text.call && stored.sentence == text.sentence)
}

fn outcome<O: Operation>(result: &AdminResult<O::Output>) -> AuditOutcome {
    match result {
        Ok(output) if O::effect(output).unchanged => AuditOutcome::Unchanged,
        Ok(output) => AuditOutcome::Done { link: O::link(output).and_then(InvitationId::parse) },
        Err(error) if error.reason == Reason::Unavailable => AuditOutcome::Unknown,
        Err(_) => AuditOutcome::Refused,
    }
}
