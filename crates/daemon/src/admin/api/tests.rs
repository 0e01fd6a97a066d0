use std::collections::BTreeSet;

use conclave_meta::Team;
use conclave_node::edge::hub::teams::TeamReport;
use expect_test::expect_file;
use serde_json::{Value, json};

use super::calls::{Call, CallPart, Gives, all};
use super::openapi;
use super::reply::Reply;
use super::schema::{CallField, type_of};
use super::validate::{CallArgs, arguments, check};
use crate::admin::operations::rooms::RoomSet;
use crate::admin::operations::teams::replies::GroupShown;

/// The arguments of a call. Fields without an example get a value too, so that each is tried against the call's request.
fn example(call: &'static Call) -> CallArgs {
    let text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let any = |schema: &Value| if type_of(schema) == "boolean" { json!(false) } else { json!("x") };
    let value = |field: &CallField| field.example.clone().or(field.schema.get("minimum").cloned()).unwrap_or(any(&field.schema));
    let path = call.fields(CallPart::Path).map(|field| (field.name.as_str(), text(value(field)))).collect();
    let query = call.fields(CallPart::Query).map(|field| (field.name.clone(), text(value(field)))).collect();
    let body = call.has_body().then(|| call.fields(CallPart::Body).map(|field| (&field.name, value(field))).collect());
    arguments(call, path, query, body).unwrap_or_else(|problem| panic!("{}: {problem:?}", call.id))
}

fn call(id: &str) -> &'static Call {
    all().find(|call| call.id == id).unwrap()
}

/// Whether a response conforms to its schema.
fn conforms(schema: &Value, value: &Value) -> bool {
    if let Some(variants) = schema["anyOf"].as_array() {
        return variants.iter().any(|variant| conforms(variant, value));
    }

    match (type_of(schema), value) {
        (_, Value::Null) => schema["type"][1] == "null",
        ("array", Value::Array(items)) => items.iter().all(|item| conforms(&schema["items"], item)),
        ("object", Value::Object(fields)) => {
            let mut required = schema["required"].as_array().into_iter().flatten();
            let of = |name: &str| schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]);
            required.all(|name| fields.contains_key(name.as_str().unwrap()))
                && fields.iter().all(|(name, value)| conforms(of(name), value))
        }
        ("boolean", _) => value.is_boolean(),
        (kind, _) => ["string", "integer"].contains(&kind) && check(schema, value).is_ok(),
    }
}

/// `UPDATE_EXPECT=1` writes the file.
#[test]
fn the_description_in_the_repository_is_that_of_the_table() {
    let document = serde_json::to_string_pretty(&openapi::document()).unwrap() + "\n";
    expect_file![concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/openapi.json")].assert_eq(&document);
}

#[test]
fn calls_have_examples_that_they_take_and_names_of_their_own() {
    let mut ids = BTreeSet::new();
    for call in all() {
        assert!(ids.insert(call.id), "{} is there twice", call.id);
        assert_eq!(
            call.fields(CallPart::Path).count(),
            call.path.matches('{').count(),
            "{}: a parameter is not explained",
            call.path
        );
        let names: Vec<&str> = [CallPart::Path, CallPart::Query, CallPart::Body]
            .into_iter()
            .flat_map(|place| call.fields(place))
            .map(|field| &*field.name)
            .collect();
        assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), names.len(), "{}: {names:?}", call.id);
        assert!(!call.summary.is_empty() && !call.command.is_empty(), "{} is not named", call.path);
        call.work(&example(call)).unwrap_or_else(|cause| panic!("{}: {cause}", call.id));
        if let Gives::Object { schema, example } | Gives::Made { schema, example } = &call.gives {
            assert!(conforms(schema, example), "{}", call.id);
        }
    }
    assert_eq!(ids.len(), 80);
}

#[test]
fn what_is_told_to_the_log_has_no_secret() {
    let logged = |id| call(id).loggable(&example(call(id)));
    assert_eq!(logged("add_account"), r#"name="romeo" local=false"#);
    assert_eq!(
        logged("set_affiliation"),
        r#"room="garden" jid="juliet@example.org" affiliation="member" domain=false nick="Juliet" seconds=1"#
    );
}

#[test]
fn every_wrong_field_is_named_with_its_place() {
    let create = call("create_room");
    let body = json!({"owner": 7, "options": {"a/b": null}, "affiliations": {"a@b": "king"}, "colour": "red"});
    let problem = arguments(create, Vec::new(), vec![("x".to_owned(), String::new())], Some(body)).err().unwrap();
    let said = "x is an unknown parameter; this request takes no query parameters; #/name is missing; #/owner must be a \
        string; #/options/a~1b must be a boolean, a number, a string or an array of strings; #/affiliations/a@b must be \
        one of owner, admin, member, outcast, none; #/colour is an unknown field; valid fields are name, owner, options, \
        affiliations";
    assert_eq!(problem.detail, said);
}

#[test]
fn an_object_with_fixed_names_is_checked_field_by_field() {
    let body = json!({"csv": "login", "columns": {"login": null, "status": {}, "colour": "red"}});
    let problem = arguments(call("preview_invitations"), Vec::new(), Vec::new(), Some(body)).err().unwrap();

    assert!(problem.detail.contains("#/columns/status must be an array"), "{}", problem.detail);
    assert!(problem.detail.contains("#/columns/colour is an unknown field"), "{}", problem.detail);
    assert!(!problem.detail.contains("#/columns/login"), "{}", problem.detail);
}

#[test]
fn options_are_texts_for_the_form() {
    let set = call("set_room_options");
    let options = json!({"a": true, "b": false, "c": 50, "d": "x", "e": ["x", "y"], "f": []});
    let body = Some(json!({"options": options}));
    let given = arguments(set, vec![("room", "garden".to_owned())], Vec::new(), body).unwrap_or_else(|_| panic!());
    let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>();
    let expected = [("a", &["1"][..]), ("b", &["0"]), ("c", &["50"]), ("d", &["x"]), ("e", &["x", "y"]), ("f", &[])];
    let expected = expected.map(|(name, values)| (name.to_owned(), texts(values)));
    let request: RoomSet = serde_json::from_value(given.into()).unwrap();
    assert_eq!(request.options, expected.into());
}

#[test]
fn only_a_change_of_a_group_that_shards_have_yet_to_follow_gets_202() {
    for (pending, status) in [(vec![], 200), (vec![3], 202)] {
        let group = GroupShown::new(&Team::default(), TeamReport { pending, ..TeamReport::default() });
        assert_eq!(Reply::change(json!(group), group.is_pending()).status.as_u16(), status);
    }
    assert!(call("set_group").may_be_pending && !call("show_group").may_be_pending);
}
