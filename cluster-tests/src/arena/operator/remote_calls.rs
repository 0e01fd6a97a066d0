//! The operator calls the API by the examples of its description, and runs the ad-hoc commands that the server offers.

use std::error::Error;

use conclave_xmpp::{Element, ns};
use serde_json::Value;

use super::belongings::{ADMIN, GARDEN, SPARE};
use super::site::{NODE_MAX, Site};
use super::user::{ask, descendant};
use super::{Finding, Violation};
use crate::ClusterClient;
use crate::arena::wait::LIMIT;
use crate::traffic::client::{SERVER, SERVICE};
use crate::traffic::phones::http::exchange;

const OPENAPI: &str = include_str!("../../../../deploy/openapi.json");

const RIGHTS: &str = "rooms,messages,accounts,cluster,archive,moderate,events,groups,operate,settings,announce,names,audit,bans,\
    reports,files";

/// With this field, and with this call, the operator accepts a loss.
const FORCED: &str = "now";
const FORCED_CALL: &str = "DELETE /trash/{item}";

pub(super) struct ApiCall {
    /// The method, and the path with its placeholders.
    pub title: String,
    target: String,
    body: String,
}

/// Each call of the API, with `number` in place of the numbers of its example. Fails for a path that it cannot fill in.
pub(super) fn api_calls(number: &str) -> Result<Vec<ApiCall>, String> {
    let description: Value = serde_json::from_str(OPENAPI).map_err(|error| error.to_string())?;

    let mut calls = Vec::new();
    for (path, methods) in description["paths"].as_object().into_iter().flatten() {
        let filled = path.split('/').map(path_segment).collect::<Result<Vec<_>, _>>()?.join("/");

        for (method, call) in methods.as_object().into_iter().flatten() {
            let method = method.to_uppercase();
            let mut body = call["requestBody"]["content"]["application/json"]["example"].clone();
            body.as_object_mut().map(|fields| fields.remove(FORCED));

            let body = if body.is_null() { String::new() } else { body.to_string() };
            calls.push(ApiCall {
                title: format!("{method} {path}"),
                target: format!("{method} /v1{filled}?{}", query(call, number)),
                body,
            });
        }
    }
    calls.retain(|call| call.title != FORCED_CALL);
    Ok(calls)
}

fn path_segment(segment: &str) -> Result<String, String> {
    Ok(match segment {
        "{room}" | "{item}" => GARDEN.to_owned(),
        "{account}" | "{nick}" => SPARE.to_owned(),
        "{jid}" | "{session}" => format!("{SPARE}@{SERVER}"),
        // The first group is in the ledger, and the operator undoes no deletion of a group.
        "{group}" => "2".to_owned(),
        "{id}" | "{invitation}" => "5f1c0a7be2d94e63".to_owned(),
        "{key}" => "files_days".to_owned(),
        "{node}" => NODE_MAX.to_string(),
        unknown if unknown.starts_with('{') => return Err(format!("give the operator a value for {unknown}")),
        fixed => fixed.to_owned(),
    })
}

/// The required parameters, and the numeric ones that have an example.
fn query(call: &Value, number: &str) -> String {
    let pair = |parameter: &Value| {
        let name = parameter["name"].as_str().filter(|_| parameter["in"] == "query")?;
        match [&parameter["example"], &parameter["schema"]["example"]].into_iter().find(|example| !example.is_null())? {
            Value::Number(_) => Some(format!("{name}={number}")),
            Value::String(text) if parameter["required"] == true => Some(format!("{name}={text}")),
            _ => None,
        }
    };
    Vec::from_iter(call["parameters"].as_array().into_iter().flatten().filter_map(pair)).join("&")
}

impl Site {
    pub fn call_api(&mut self, calls: &[ApiCall]) -> Result<(), Finding> {
        let name = format!("typos{}", self.turn);
        let added = self.run("token add", &[&name, "--may", RIGHTS])?.output;
        let token = added.split_whitespace().max_by_key(|word| word.len()).unwrap_or_default();

        for ApiCall { target, body, .. } in calls {
            let api = self.next_node().map(|node| self.apis[&node])?;
            let headers =
                format!("Authorization: Bearer {token}\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
            let head = format!("{target} HTTP/1.1\r\n{headers}");

            // Streams and empty answers have no length, and count as errors here.
            let status = self.user.block_on(LIMIT, async { Ok(exchange(api, &head, body.as_bytes()).await?.status) });
            self.note(&format!("{target} {body}: {status:?}"));
            if status == Ok(500) {
                return Err(Violation::WrongAnswer.found(format!("{target} has failed inside the server")));
            }
        }
        Ok(())
    }

    /// Runs the commands of the server, the room service and a room whose nodes `is_chosen`.
    pub fn run_ad_hoc_commands(&mut self, is_chosen: impl Fn(&str) -> bool) -> Result<(), Finding> {
        let mut session = self.open_session(ADMIN)?;

        for entity in [SERVER.to_owned(), format!("{GARDEN}@{SERVICE}"), SERVICE.to_owned()] {
            let list = format!("<query xmlns='{}' node='{}'/>", ns::DISCO_ITEMS, ns::COMMANDS);
            let offered = self.user.block_on(LIMIT, ask(&mut session, &entity, "get", &list))?;
            let nodes = descendant(&offered, &["query"])
                .into_iter()
                .flat_map(Element::children)
                .filter_map(|item| item.attribute("node"));

            for node in nodes.filter(|node| is_chosen(node)) {
                let answer = self.user.block_on(LIMIT, execute(&mut session, &entity, node))?;
                self.note(&format!("{node} at {entity}: {answer}"));
            }
        }
        Ok(())
    }
}

async fn execute(session: &mut ClusterClient, entity: &str, node: &str) -> Result<Element, Box<dyn Error>> {
    let command = Element::new("command", ns::COMMANDS).with("node", node);
    let shown = ask(session, entity, "set", &command.to_string()).await?;

    let Some(step) = descendant(&shown, &["command"]).filter(|step| step.attribute("status") == Some("executing")) else {
        return Ok(shown);
    };
    let fields = descendant(step, &["x"]).into_iter().flat_map(Element::children).filter_map(filled_in);
    let form = Element::new("x", ns::DATA).with("type", "submit").with_children(fields);

    let submission = command.with("sessionid", step.attribute("sessionid").unwrap_or_default()).with_child(form);
    ask(session, entity, "set", &submission.to_string()).await
}

/// A required field gets its last choice, the wrong room, or the wrong account.
fn filled_in(field: &Element) -> Option<Element> {
    let var = field.attribute("var")?;
    let last_choice = field.children().filter_map(|option| descendant(option, &["value"])).last();

    let value = match descendant(field, &["value"]).or(last_choice) {
        Some(value) => value.text(),
        None if var.starts_with("room") => format!("{GARDEN}@{SERVICE}"),
        None => descendant(field, &["required"]).map(|_| format!("{SPARE}@{SERVER}"))?,
    };
    Some(Element::new("field", ns::DATA).with("var", var).with_child(Element::new("value", ns::DATA).with_text(&value)))
}
