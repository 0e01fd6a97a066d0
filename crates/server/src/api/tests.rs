use std::collections::BTreeSet;

use expect_test::expect_file;
use serde_json::{Value, json};

use super::calls::{Call, Gives, all};
use super::fields::{check_object, example_of};
use super::given::Given;
use super::openapi;

/// The values of the examples.
fn example(call: &Call) -> Given {
    let text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let path = call.in_path().map(|field| (field.name, text(field.example()))).collect();
    let query = call.query.iter().filter(|field| !field.example.is_empty());
    let query = query.map(|field| (field.name.to_owned(), text(field.example()))).collect();
    let body = (!call.body.is_empty()).then(|| example_of(call.body));
    Given::check(call, path, query, body).unwrap_or_else(|problem| panic!("{}: {problem:?}", call.id))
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
        assert_eq!(call.in_path().count(), call.path.matches('{').count(), "{}: a parameter is not explained", call.path);
        let names: Vec<&str> = call.in_path().chain(call.query).chain(call.body).map(|field| field.name).collect();
        assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), names.len(), "{}: {names:?}", call.id);
        let _ = (call.work)(&example(call));
        if let Gives::Object(fields) | Gives::Made(fields) = &call.gives {
            assert_eq!(check_object(fields, &example_of(fields), "", true), [], "{}", call.id);
        }
    }
    assert_eq!(ids.len(), 23);
}

#[test]
fn what_is_told_to_the_log_has_no_secret() {
    let add = all().find(|call| call.id == "add_account").unwrap();
    assert_eq!(example(add).told, r#"name="romeo""#);
    let affiliate = all().find(|call| call.id == "set_affiliation").unwrap();
    assert_eq!(example(affiliate).told, r#"room="garden" jid="juliet@example.org" affiliation="member""#);
}

#[test]
fn every_wrong_field_is_named_with_its_place() {
    let create = all().find(|call| call.id == "create_room").unwrap();
    let body = json!({"owner": 7, "options": {"a/b": null}, "affiliations": {"a@b": "king"}, "colour": "red"});
    let problem = Given::check(create, Vec::new(), vec![("x".to_owned(), String::new())], Some(body)).err().unwrap();
    let said = "x is an unknown parameter; this request takes no query parameters; #/name is missing; #/owner must be a \
        string; #/options/a~1b must be a boolean, a number, a string or an array of strings; #/affiliations/a@b must be \
        one of owner, admin, member, outcast, none; #/colour is an unknown field; valid fields are name, owner, options, \
        affiliations";
    assert_eq!(problem.detail, said);
}

#[test]
fn options_are_texts_for_the_form() {
    let set = all().find(|call| call.id == "set_room_options").unwrap();
    let options = json!({"a": true, "b": false, "c": 50, "d": "x", "e": ["x", "y"], "f": []});
    let body = Some(json!({"options": options}));
    let given = Given::check(set, vec![("room", "garden".to_owned())], Vec::new(), body).unwrap_or_else(|_| panic!());
    let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>();
    let expected = [("a", &["1"][..]), ("b", &["0"]), ("c", &["50"]), ("d", &["x"]), ("e", &["x", "y"]), ("f", &[])];
    let expected = expected.map(|(name, values)| (name.to_owned(), texts(values)));
    assert_eq!(given.options("options"), expected.into());
}
