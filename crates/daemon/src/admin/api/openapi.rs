//! The OpenAPI 3.1 document of the HTTP API, generated from the list of its endpoints.

use hyper::StatusCode;
use serde_json::{Map, Value, json};

use super::calls::{Access, Call, CallPart, Gives, all};
use super::components;
use super::routes::BASE;
use super::schema::{CallField, remove, type_of};

const ABOUT: &str = "Manage the rooms, messages, accounts and sessions of a Conclave cluster. Any node serves requests for the \
whole cluster. Each request needs a token with the permission that its description names; create one with `conclave token add \
NAME --may RIGHTS --days DAYS`. A request that fails with 503 can be retried.";

const JSON: &str = "application/json";

/// All HTTP error status codes that the API returns.
const FAILURES: &[u16] = &[400, 401, 403, 404, 408, 409, 413, 415, 422, 431, 500, 503];

pub fn document() -> Value {
    let mut paths: Map<String, Value> = Map::new();
    for call in all() {
        let path = paths.entry(call.path).or_insert_with(|| json!({}));
        path[call.verb.name().to_lowercase()] = operation(call);
    }

    let mut schemas = Map::from_iter([("Problem".to_owned(), problem())]);
    paths.values_mut().for_each(|path| components::extract(path, &mut schemas));

    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Conclave",
            "version": env!("CARGO_PKG_VERSION"),
            "description": ABOUT,
            "license": {"name": "MIT OR Apache-2.0", "identifier": "MIT OR Apache-2.0"},
        },
        "servers": [{"url": BASE}],
        "security": [{"token": []}],
        "paths": paths,
        "components": {
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer", "description": "From `conclave token add`, or a login"}},
            "schemas": schemas,
            "responses": FAILURES.iter().map(|status| (name_of(*status), failure(*status))).collect::<Map<_, _>>(),
        },
    })
}

fn operation(call: &Call) -> Value {
    let in_path = call.fields(CallPart::Path).map(|field| parameter(field, "path"));
    let parameters: Vec<Value> = in_path.chain(call.fields(CallPart::Query).map(|field| parameter(field, "query"))).collect();
    let (tag, needs) = match call.access {
        Access::Public => ("login", "no token".to_owned()),
        Access::AnyToken => ("login", "a token".to_owned()),
        Access::Right(right) => (right.name(), format!("the permission `{}`", right.name())),
    };
    let mut operation = json!({
        "operationId": call.id,
        "summary": call.summary,
        "description": format!("Requires {needs}. Equivalent command: `conclave {}`.", call.command),
        "tags": [tag],
        "parameters": parameters,
        "responses": responses(call),
    });
    if call.access == Access::Public {
        operation["security"] = json!([]);
    }
    if call.has_body() {
        operation["requestBody"] = json!({"required": call.needs_body(), "content": body(call)});
    }
    operation
}

fn body(call: &Call) -> Value {
    let fields = || call.fields(CallPart::Body);
    let properties: Value = fields().map(|field| (&field.name, field.schema.clone())).collect();
    let required: Vec<_> = fields().filter(|field| field.is_required).map(|field| &field.name).collect();
    let mut schema = json!({"type": "object", "properties": properties, "required": required, "additionalProperties": false});

    // With `anyOf`, generated clients would get a union in place of their class.
    if !call.alternatives.is_empty() {
        let all_absent: Value = call.alternatives.iter().map(|name| (*name, json!({"type": "null"}))).collect();
        schema["not"] = json!({"properties": all_absent});
    }

    let example = fields().filter_map(|field| Some((&field.name, field.example.clone()?))).collect();
    content(JSON, &schema, &example)
}

fn parameter(field: &CallField, place: &str) -> Value {
    let mut schema = field.schema.clone();
    // Remove `null` from the parameter's type, because a URL cannot express null.
    schema["type"] = type_of(&field.schema).into();
    let about = remove(&mut schema, "description");
    let mut parameter =
        json!({"name": field.name, "in": place, "required": field.is_required, "description": about, "schema": schema});
    if let Some(example) = &field.example {
        parameter["example"] = example.clone();
    }
    parameter
}

fn responses(call: &Call) -> Value {
    let mut responses = Map::new();
    let (status, said) = match &call.gives {
        Gives::Location => {
            let location = json!({"description": "The path of the new resource", "schema": {"type": "string"}});
            (204, json!({"description": "Success", "headers": {"Location": location}}))
        }
        Gives::Nothing => (204, json!({"description": "Success"})),
        Gives::Object { schema, example } => (200, json!({"description": "Success", "content": content(JSON, schema, example)})),
        Gives::Made { schema, example } => {
            let location = json!({"description": "The path of the new resource", "schema": {"type": "string"}, "required": true});
            (201, json!({"description": "Created", "headers": {"Location": location}, "content": content(JSON, schema, example)}))
        }
    };
    if call.may_be_pending {
        let about = "The change is stored, but the shards in `pending` have yet to follow it";
        responses.insert("202".to_owned(), json!({"description": about, "content": said["content"]}));
    }
    responses.insert(status.to_string(), said);
    let of_body: &[u16] = if call.has_body() { &[408, 413, 415] } else { &[] };
    for status in [400, 401, 403, 431, 500, 503].iter().chain(of_body).chain(call.fails) {
        responses.insert(status.to_string(), json!({"$ref": format!("#/components/responses/{}", name_of(*status))}));
    }
    responses.into()
}

fn content(kind: &str, schema: &Value, example: &Value) -> Value {
    json!({kind: {"schema": schema, "example": example}})
}

/// The status's reason phrase without spaces, such as `NotFound` for 404.
fn name_of(status: u16) -> String {
    title_of(status).split(' ').collect()
}

fn title_of(status: u16) -> &'static str {
    StatusCode::from_u16(status).ok().and_then(|status| status.canonical_reason()).unwrap_or_default()
}

fn failure(status: u16) -> Value {
    let about = match status {
        400 => "The request is malformed or a field is invalid; `errors` lists the fields",
        401 => "The token is missing, unknown or expired, or a login is refused",
        403 => "The token lacks the required permission, only a command may do this, or the old password is wrong",
        404 => "The resource does not exist",
        408 => "Timed out waiting for the body",
        409 => "The resource already exists, or the change conflicts with its present state",
        413 => "The body is too large",
        415 => "The Content-Type is not application/json",
        422 => "A value is well-formed, but the service rejects it",
        431 => "The request headers are too large",
        500 => "Internal error; see the node's log",
        _ => "Temporarily unavailable, for example during a failover. Retry after the number of seconds in `Retry-After`",
    };
    // A 431 response has no body, because the server closes the connection before it has parsed the request.
    if status == 431 {
        return json!({"description": about});
    }
    let example = json!({"type": "about:blank", "title": title_of(status), "status": status, "detail": about});
    let schema = json!({"$ref": "#/components/schemas/Problem"});
    let mut failure = json!({"description": about, "content": content("application/problem+json", &schema, &example)});
    let header = |about: &str, kind: &str| json!({"description": about, "schema": {"type": kind}, "required": true});
    match status {
        401 | 403 => {
            failure["headers"] = json!({"WWW-Authenticate": header("The authentication challenge (RFC 6750)", "string")});
            failure["headers"]["WWW-Authenticate"]["required"] = (status == 401).into();
        }
        503 => failure["headers"] = json!({"Retry-After": header("Seconds", "integer")}),
        _ => {}
    }
    failure
}

/// The schema of an error response (RFC 9457).
fn problem() -> Value {
    json!({
        "type": "object",
        "required": ["type", "title", "status", "detail"],
        "properties": {
            "type": {"type": "string", "description": "Always `about:blank`; the status code identifies the kind of error"},
            "title": {"type": "string", "description": "The HTTP reason phrase"},
            "status": {"type": "integer", "description": "The HTTP status code"},
            "detail": {"type": "string", "description": "What is wrong, and what to do"},
            "errors": {
                "type": "array",
                "description": "The invalid fields",
                "items": {
                    "type": "object",
                    "required": ["detail"],
                    "properties": {
                        "pointer": {"type": "string", "description": "The body field, as a JSON pointer"},
                        "parameter": {"type": "string", "description": "The path or query parameter"},
                        "detail": {"type": "string", "description": "What is wrong with it"},
                    },
                },
            },
        },
    })
}
