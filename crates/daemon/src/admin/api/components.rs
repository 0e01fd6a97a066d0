//! Named schemas of the OpenAPI document. A type gets a name with `#[schemars(title = "…")]`.
//!
//! A type that was released without a title must stay so: a name would rename its class in generated clients.

use serde_json::{Map, Value, json};

use super::schema::remove;

/// Moves each schema with a title from `part` of the document into `named`, and leaves a reference in its place.
pub fn extract(part: &mut Value, named: &mut Map<String, Value>) {
    match part {
        Value::Array(items) => items.iter_mut().for_each(|item| extract(item, named)),
        Value::Object(fields) => {
            let schemas = fields.iter_mut().filter(|(key, _)| *key != "example");
            schemas.for_each(|(_, field)| extract(field, named));
        }
        _ => {}
    }

    let Some(title) = part["title"].as_str().map(str::to_owned) else { return };
    let mut schema = std::mem::replace(part, json!({"$ref": format!("#/components/schemas/{title}")}));

    // Null and the description belong to the field that uses the type.
    if schema["type"][1] == "null" {
        schema["type"] = schema["type"][0].take();
        *part = json!({"anyOf": [part.take(), {"type": "null"}]});
    }
    if let Some(description) = remove(&mut schema, "description") {
        part["description"] = description;
    }

    debug_assert!(named.get(&title).is_none_or(|other| *other == schema), "two schemas have the title {title}");
    named.insert(title, schema);
}

#[test]
fn only_schemas_with_a_title_get_a_name() {
    let mut part = json!({
        "items": {"title": "A", "type": "object"},
        "optional": {"title": "A", "type": ["object", "null"], "description": "d"},
        "properties": {"title": {"type": "string"}},
        "example": {"title": "B"},
    });
    let mut expected = part.clone();
    expected["items"] = json!({"$ref": "#/components/schemas/A"});
    expected["optional"] = json!({"anyOf": [expected["items"], {"type": "null"}], "description": "d"});

    let mut named = Map::new();
    extract(&mut part, &mut named);
    assert_eq!(part, expected);
    assert_eq!(json!(named), json!({"A": {"title": "A", "type": "object"}}));
}
