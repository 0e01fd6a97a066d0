//! The description of an endpoint. Routing, request validation and the OpenAPI document are derived from it.
//!
//! Each endpoint is listed beside its operation, in `admin/operations`.

use std::marker::PhantomData;
use std::sync::LazyLock;

use conclave_meta::ApiRight;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::schema::{CallField, fields_of, schema_of};
use super::validate::CallArgs;
use super::work::Work;
use crate::admin::operations;

/// The maximum number of items in a page. The admin socket has the same limit.
const LIMIT_MAX: usize = crate::admin::LIST_MAX;

/// The default page size.
const LIMIT_DEFAULT: usize = 100;

/// An endpoint of the HTTP API.
pub struct Call {
    /// The OpenAPI operation id.
    pub id: &'static str,
    pub verb: Verb,
    /// The path after the prefix `/v1`. Names in braces are parameters.
    pub path: &'static str,
    pub summary: &'static str,
    /// The equivalent CLI command, without the leading `conclave`.
    pub command: &'static str,
    pub access: Access,
    /// The fields that need a further permission.
    restricted: Vec<(&'static str, ApiRight)>,
    /// Optional fields of the body, of which a request needs at least one.
    pub alternatives: &'static [&'static str],
    fields: Vec<CallField>,
    passes_limit: bool,
    pub gives: Gives,
    /// Whether the same body can come with status 202, because some shards have yet to follow the change.
    pub may_be_pending: bool,
    /// The HTTP error statuses of this endpoint, besides the common ones that `openapi.rs` adds.
    pub fails: &'static [u16],
    work: Box<dyn Fn(Value) -> serde_json::Result<Work> + Send + Sync>,
}

/// Who may call an endpoint.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Public,
    AnyToken,
    Right(ApiRight),
}

impl From<ApiRight> for Access {
    fn from(right: ApiRight) -> Access {
        Access::Right(right)
    }
}

/// Where a field appears in an HTTP request: in the path, the query or the body.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CallPart {
    Path,
    Query,
    Body,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verb {
    Get,
    Post,
    Put,
    Patch,
    Delete,
}

/// What an endpoint of the HTTP API returns on success.
pub enum Gives {
    /// Status 204, without a body.
    Nothing,
    /// Status 204, with the path of the new resource if it is known.
    Location,
    /// Status 200, with a JSON object.
    Object { schema: Value, example: Value },
    /// Status 201, with the path of the new resource and a JSON object.
    Made { schema: Value, example: Value },
}

/// All endpoints. An `Allow` header lists its methods in this order.
pub fn all() -> impl Iterator<Item = &'static Call> {
    static ALL: LazyLock<Vec<Call>> = LazyLock::new(operations::calls);
    ALL.iter()
}

/// Describes the `limit` parameter. Most operations do not see it, because the HTTP API shortens their pages.
fn limit_field() -> CallField {
    let description = format!("The maximum number of items in the page; default {LIMIT_DEFAULT}");
    let schema = json!({"type": "integer", "minimum": 1, "maximum": LIMIT_MAX, "description": description});
    CallField { name: "limit".to_owned(), key: String::new(), schema, is_required: false, is_logged: true, example: None }
}

/// The page size that the client asked for, or the default.
pub fn limit(arguments: &CallArgs) -> usize {
    arguments.get("limit").and_then(Value::as_u64).and_then(|limit| limit.try_into().ok()).unwrap_or(LIMIT_DEFAULT)
}

impl Verb {
    pub fn name(self) -> &'static str {
        match self {
            Verb::Get => "GET",
            Verb::Post => "POST",
            Verb::Put => "PUT",
            Verb::Patch => "PATCH",
            Verb::Delete => "DELETE",
        }
    }
}

/// An endpoint whose arguments are the fields of `T`, and which has yet to say what it does.
pub(crate) struct Route<T> {
    verb: Verb,
    pub(super) path: &'static str,
    access: Access,
    id: &'static str,
    command: &'static str,
    summary: &'static str,
    request: PhantomData<T>,
}

impl<T: JsonSchema + DeserializeOwned> Route<T> {
    pub fn named(self, id: &'static str, command: &'static str, summary: &'static str) -> Route<T> {
        Route { id, command, summary, ..self }
    }

    /// Creates the endpoint. It responds with 204, 404 or 422, unless the builder methods of [`Call`] set other responses.
    pub fn does(self, work: impl Fn(T) -> Work + Send + Sync + 'static) -> Call {
        let mut fields = fields_of::<T>();
        if let Some(after) = fields.iter().position(|field| field.name == "after") {
            fields.insert(after + 1, limit_field());
        }

        let call = Call {
            id: self.id,
            verb: self.verb,
            path: self.path,
            summary: self.summary,
            command: self.command,
            access: self.access,
            restricted: Vec::new(),
            alternatives: &[],
            fields,
            passes_limit: false,
            gives: Gives::Nothing,
            may_be_pending: false,
            fails: &[404, 422],
            work: Box::new(move |fields| serde_json::from_value(fields).map(&work)),
        };
        // The requests about an account have it in their field `name`.
        if self.path.starts_with("/accounts/{account}") { call.rename("name", "account") } else { call }
    }
}

impl Call {
    pub(crate) fn of<T>(verb: Verb, path: &'static str, access: impl Into<Access>) -> Route<T> {
        Route { verb, path, access: access.into(), id: "", command: "", summary: "", request: PhantomData }
    }

    /// Exposes the admin socket's field `key` as `name` in the HTTP API.
    pub fn rename(mut self, key: &str, name: &str) -> Call {
        for field in self.fields.iter_mut().filter(|field| field.key == key) {
            field.name = name.to_owned();
        }
        self
    }

    /// Requires `right` too of a request that has the field `name`, unless that is an empty list.
    pub fn restricts(mut self, name: &'static str, right: ApiRight) -> Call {
        self.restricted.push((name, right));
        self
    }

    /// The permissions that these arguments need, besides that of the endpoint.
    pub fn further_rights(&self, arguments: &CallArgs) -> impl Iterator<Item = ApiRight> {
        let is_given = |name: &str| arguments.get(name).is_some_and(|value| !value.as_array().is_some_and(Vec::is_empty));
        self.restricted.iter().filter(move |(name, _)| is_given(name)).map(|(_, right)| *right)
    }

    pub fn needs_one_of(self, alternatives: &'static [&'static str]) -> Call {
        Call { alternatives, ..self }
    }

    /// Gives the page size to an operation that cuts its pages itself.
    pub fn passes_limit(self) -> Call {
        Call { passes_limit: true, ..self }
    }

    /// Describes the response of an endpoint that `service` runs itself.
    pub fn documents<T: JsonSchema>(self, example: Value) -> Call {
        Call { gives: Gives::Object { schema: schema_of::<T>(), example }, ..self }
    }

    pub fn may_be_pending(self) -> Call {
        Call { may_be_pending: true, ..self }
    }

    pub fn fails(self, fails: &'static [u16]) -> Call {
        Call { fails, ..self }
    }

    /// The fields that appear in `place`. A field named in the path template is in the path. Other fields are in the query for
    /// GET and DELETE, and in the body for other methods.
    pub fn fields(&self, place: CallPart) -> impl Iterator<Item = &CallField> {
        let others = if matches!(self.verb, Verb::Get | Verb::Delete) { CallPart::Query } else { CallPart::Body };
        let is_in_path = |field: &CallField| self.path.split(['{', '}']).skip(1).step_by(2).any(|name| name == field.name);
        self.fields.iter().filter(move |field| place == if is_in_path(field) { CallPart::Path } else { others })
    }

    pub fn has_body(&self) -> bool {
        self.fields(CallPart::Body).next().is_some()
    }

    /// The path of a PUT or an approval can say all that is needed.
    pub fn needs_body(&self) -> bool {
        let has_whole_path = self.verb == Verb::Put || self.id == "approve_request";
        !has_whole_path || self.fields(CallPart::Body).any(|field| field.is_required)
    }

    /// Deserializes validated arguments into the request struct. An error is a bug: the schema accepted a value that the struct
    /// rejects.
    pub fn work(&self, arguments: &CallArgs) -> serde_json::Result<Work> {
        let fields = self.fields.iter().filter(|field| field.name != "limit");
        let given = fields.filter_map(|field| Some((field.key.as_str(), arguments.get(&field.name)?.clone())));
        let page_size = self.passes_limit.then(|| ("limit", limit(arguments).into()));
        (self.work)(given.chain(page_size).collect())
    }

    /// Formats those arguments that may appear in the log and the audit trail, for example `room="garden"`.
    pub fn loggable(&self, arguments: &CallArgs) -> String {
        let logged = self.fields.iter().filter(|field| field.is_logged);
        let describe = |field: &CallField| {
            let value = match arguments.get(&field.name)? {
                // One of a room's options is its password.
                Value::Object(map) => map.keys().cloned().collect(),
                value => value.clone(),
            };
            Some(format!("{}={value}", field.name))
        };
        logged.filter_map(describe).collect::<Vec<_>>().join(" ")
    }
}
