//! Connects an endpoint to its operation. The response and its schema both come from the operation's output.

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_meta::Actor;
use conclave_node::Node;
use futures_util::future::BoxFuture;
use hyper::StatusCode;
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::calls::{Call, Gives, Route};
use super::login::LoginCall;
use super::percent::encoded;
use super::reply::{Cursor, Reply};
use super::schema::schema_of;
use crate::admin::changes::{self, ApiCall};
use crate::admin::operations::feed::ListEvents;
use crate::admin::pages::Row;
use crate::admin::{AdminContext, AdminResult, Audit, Operation, Page};

/// What the node has to do for an API call. `service` runs all but operations itself, because they take no permit.
pub enum Work {
    Operation(Task),
    Login(LoginCall),
    Status,
    ListEvents(ListEvents),
}

pub struct Task {
    /// Whether the node logs the call, because it changes something or reads users' messages.
    pub is_logged: bool,
    /// Runs the operation, and builds its reply.
    pub run: Box<dyn FnOnce(Invocation) -> BoxFuture<'static, AdminResult<Reply>> + Send>,
}

pub struct Invocation {
    pub node: Arc<Node>,
    pub actor: Actor,
    pub call: ApiCall,
    /// The page size.
    pub limit: usize,
}

impl<O: Operation + JsonSchema + DeserializeOwned> Route<O> {
    pub fn gives_nothing(self) -> Call {
        self.replies(Gives::Nothing, |_, _| Reply::nothing())
    }

    /// Responds with what `convert` makes of the output and the page size.
    pub fn gives_as<T: Serialize + JsonSchema + 'static>(self, convert: fn(O::Output, usize) -> T, example: Value) -> Call {
        let gives = Gives::Object { schema: schema_of::<T>(), example };
        self.replies(gives, move |output, limit| Reply::json(json!(convert(output, limit))))
    }

    /// Responds only with the path of the new resource.
    pub fn locates(self, path: fn(O::Output) -> Option<String>) -> Call {
        self.replies(Gives::Location, move |output, _| Reply::nothing().at(path(output)))
    }

    fn replies(self, gives: Gives, reply: impl Fn(O::Output, usize) -> Reply + Copy + Send + Sync + 'static) -> Call {
        let run = move |operation: O, Invocation { node, actor, call, limit }| async move {
            let context = AdminContext { target: &*node, actor: &actor, call: Some(&call) };
            changes::run(operation, &context).await.map(|output| reply(output, limit))
        };
        let work = move |operation: O| {
            let is_logged = operation.audit() != Audit::Never;
            Work::Operation(Task { is_logged, run: Box::new(move |invocation| Box::pin(run(operation, invocation))) })
        };

        let mut call = self.does(work);
        call.gives = gives;
        call
    }
}

impl<O: Operation<Output: Serialize + JsonSchema> + JsonSchema + DeserializeOwned> Route<O> {
    pub fn gives(self, example: Value) -> Call {
        self.gives_as(|output, _| output, example)
    }

    /// Like `gives`, but with status 202 while some shards have yet to follow the change.
    pub fn gives_or_accepts(self, example: Value, is_pending: fn(&O::Output) -> bool) -> Call {
        let gives = Gives::Object { schema: schema_of::<O::Output>(), example };
        self.replies(gives, move |output, _| Reply::change(json!(output), is_pending(&output))).may_be_pending()
    }

    /// Responds with 201. The new resource is at `name`, below the endpoint's path.
    pub fn creates(self, example: Value, name: fn(&O::Output) -> &str) -> Call {
        let collection = self.path;
        let reply = move |output: O::Output, _| {
            let path = format!("{collection}/{}", encoded(name(&output)));
            Reply { status: StatusCode::CREATED, ..Reply::json(json!(output)) }.at(Some(path))
        };
        self.replies(Gives::Made { schema: schema_of::<O::Output>(), example }, reply).fails(&[409, 422])
    }
}

impl<T: Row + JsonSchema, O: Operation<Output = Page<T>> + JsonSchema + DeserializeOwned> Route<O> {
    /// Responds with the rows of the page, and a cursor. `example` is one row.
    pub fn lists(self, example: Value) -> Call {
        let name = T::FIELD;
        let mut rows = schema_of::<Vec<T>>();
        rows["description"] = format!("One page of {name}").into();
        let mut schema = schema_of::<Cursor>();
        schema["properties"][name] = rows;
        schema["required"] = json!([name]);

        let example = json!({name: [example], "next": null});
        self.replies(Gives::Object { schema, example }, move |mut page, limit| {
            let next = page.shorten(limit);
            Reply::json(List { rows: BTreeMap::from([(name, page.rows)]), next })
        })
    }
}

/// The body of a list. A `Value` of the rows would cost as much as reading them.
#[derive(Serialize)]
struct List<T> {
    /// One entry, whose key is [`Row::FIELD`].
    #[serde(flatten)]
    rows: BTreeMap<&'static str, Vec<T>>,
    next: Option<String>,
}
