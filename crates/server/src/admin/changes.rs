//! Writes the audit trail's rows for the admin socket, the HTTP API and the console.

use conclave_cluster::meta::{Actor, ActorKind, AuditOutcome, AuditRow, InvitationId};
use conclave_node::Node;
use conclave_node::telemetry::logging::escaped;
use conclave_xmpp::Feature;

use super::{AdminContext, AdminResult, Operation, Reason};

/// A call's row stores the operation id and the description in its action, with this between them. No id contains it.
const SEPARATOR: &str = ": ";

const ELLIPSIS: &str = "…";

/// Who gets a row for an operation, and the sentence that describes it. The sentence has no passwords and no message texts.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Audit {
    Always(String),
    /// A token gets no row: an application does this all day, which would evict its other rows. A destruction is never routine.
    Routine(String),
    /// A command gets no row for a dry run or a further page. Other actors do, because they could begin at any page.
    Step(String),
    Never,
}

impl Audit {
    /// For work of several requests, of which a command records only the main one.
    pub fn once(is_main_step: bool, text: String) -> Audit {
        if is_main_step { Audit::Always(text) } else { Audit::Step(text) }
    }

    pub fn for_actor(self, actor: &Actor) -> Option<String> {
        match (self, actor) {
            (Audit::Never, _) | (Audit::Routine(_), Actor::Token(_)) | (Audit::Step(_), Actor::Socket) => None,
            (Audit::Always(text) | Audit::Routine(text) | Audit::Step(text), _) => Some(text),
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
    let description = operation.audit().for_actor(context.actor).filter(|_| context.target.has_audit_trail());
    let Some(mut description) = description else { return operation.run(context).await };

    if let Some(subject) = operation.subject(context.node()).await {
        description = format!("{description} {subject}");
    }
    recorded(context, &description, Box::pin(operation.run(context)), outcome::<O>).await
}

/// Records what a command has done outside of [`run`].
pub(crate) async fn record(node: &Node, description: &str) {
    recorded(&AdminContext::of_socket(node), description, async {}, |()| Some(AuditOutcome::Done { link: None })).await;
}

/// Runs a step of a call that has its own row. Unless the step is refused, records it as if the caller had made `call` for it.
pub(super) async fn run_step<O: Operation>(step: O, call: &ApiCall, context: &AdminContext<'_>) -> AdminResult<O::Output> {
    let description = step.audit().for_actor(context.actor).filter(|_| context.target.has_audit_trail());
    let result = step.run(context).await;

    if let Some(description) = description
        && let Some(outcome @ (AuditOutcome::Done { .. } | AuditOutcome::Unknown)) = outcome::<O>(&result)
    {
        let node = context.node();
        let action = join_action(Some(call), &description, node.hub.service().feature_level);
        node.cluster.audit_ended(context.actor, &action, &call.arguments, outcome);
    }
    result
}

/// Does `work` under a row. Without an outcome, a command leaves no row.
pub(crate) async fn recorded<T>(
    context: &AdminContext<'_>,
    description: &str,
    work: impl Future<Output = T>,
    outcome: fn(&T) -> Option<AuditOutcome>,
) -> T {
    let node = context.node();
    let action = join_action(context.call, description, node.hub.service().feature_level);
    let arguments = context.call.map_or("", |call| &call.arguments);

    let row = node.cluster.audit(context.actor, &action, arguments).await;
    let result = work.await;
    if let Some(outcome) = outcome(&result) {
        row.finish(outcome);
    }
    result
}

fn outcome<O: Operation>(result: &AdminResult<O::Output>) -> Option<AuditOutcome> {
    match result {
        Ok(output) if O::will_be_repeated(output) => None,
        Ok(output) => Some(AuditOutcome::Done { link: O::link(output).and_then(InvitationId::parse) }),
        Err(error) if error.reason == Reason::Unavailable => Some(AuditOutcome::Unknown),
        Err(_) => Some(AuditOutcome::Refused),
    }
}

fn join_action(call: Option<&ApiCall>, description: &str, feature_level: u32) -> String {
    let Some(ApiCall { id, arguments }) = call else { return description.to_owned() };
    // An older node would list the description as a part of the operation id.
    if !Feature::AuditDescriptions.exists_at(feature_level) {
        return (*id).to_owned();
    }

    // Programs search the arguments, so the description gets only the space that they leave.
    let action = escaped(&format!("{id}{SEPARATOR}{description}"));
    let space = AuditRow::TEXT_BYTES_MAX.saturating_sub(escaped(arguments).len() + ELLIPSIS.len());
    if action.len() <= space {
        return action;
    }

    match (id.len() + SEPARATOR.len()..=space).rfind(|end| action.is_char_boundary(*end)) {
        Some(end) => format!("{}{ELLIPSIS}", &action[..end]),
        None => (*id).to_owned(),
    }
}

/// The action of a row, and the description if it is a call's.
pub(super) fn split_action(row: &AuditRow) -> (&str, Option<&str>) {
    match row.action.split_once(SEPARATOR) {
        Some((id, description)) if row.kind != ActorKind::Command => (id, Some(description)),
        _ => (&row.action, None),
    }
}

#[test]
fn a_call_gets_its_description_only_when_all_nodes_can_list_it() {
    let call = ApiCall { id: "log_out", arguments: String::new() };
    assert_eq!([20, 21].map(|level| join_action(Some(&call), "log out", level)), ["log_out", "log_out: log out"]);
}

#[test]
fn a_description_displaces_no_argument() {
    for (bytes_left, expected) in [(13, "id: äöü"), (12, "id: äö…"), (6, "id")] {
        let call = ApiCall { id: "id", arguments: "a".repeat(AuditRow::TEXT_BYTES_MAX - bytes_left) };
        assert_eq!(join_action(Some(&call), "äöü", 21), expected);
    }
}
