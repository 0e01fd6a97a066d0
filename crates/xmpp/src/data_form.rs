//! Data forms (XEP-0004).

use crate::element::Element;
use crate::{Condition, StanzaError, ns};

/// The most fields in a submitted form. Our longest form has about thirty, but clients also submit fields that only other servers
/// define.
const FIELDS_MAX: usize = 200;

/// `type` of a form (XEP-0004 §3.1).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum FormKind {
    Form,
    Submit,
    Cancel,
    Result,
}

impl FormKind {
    fn as_str(self) -> &'static str {
        match self {
            FormKind::Form => "form",
            FormKind::Submit => "submit",
            FormKind::Cancel => "cancel",
            FormKind::Result => "result",
        }
    }
}

/// `type` of a field (XEP-0004 §3.3).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum FieldKind {
    Boolean,
    Fixed,
    Hidden,
    JidMulti,
    JidSingle,
    ListMulti,
    ListSingle,
    TextMulti,
    TextPrivate,
    TextSingle,
}

impl FieldKind {
    fn as_str(self) -> &'static str {
        match self {
            FieldKind::Boolean => "boolean",
            FieldKind::Fixed => "fixed",
            FieldKind::Hidden => "hidden",
            FieldKind::JidMulti => "jid-multi",
            FieldKind::JidSingle => "jid-single",
            FieldKind::ListMulti => "list-multi",
            FieldKind::ListSingle => "list-single",
            FieldKind::TextMulti => "text-multi",
            FieldKind::TextPrivate => "text-private",
            FieldKind::TextSingle => "text-single",
        }
    }
}

/// A field of a form. A submitted field needs only `var` and `values`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Field {
    /// The field's name. Only a `fixed` field may have none.
    pub var: String,
    /// The field's type; a submission may omit it.
    pub kind: Option<FieldKind>,
    /// The human-readable label.
    pub label: Option<String>,
    /// The choices of a list field, each as `(label, value)`.
    pub options: Vec<(String, String)>,
    /// Whether a submission must fill in the field.
    pub required: bool,
    /// The lowest and the highest integer that the field accepts (XEP-0122 §3.1.3). With `None`, it accepts any string.
    pub range: Option<(u32, u32)>,
    /// The content of each `<value/>`.
    pub values: Vec<String>,
}

impl Field {
    /// A field with one value.
    pub fn new(kind: FieldKind, var: &str, value: &str) -> Field {
        Field { var: var.to_owned(), kind: Some(kind), values: vec![value.to_owned()], ..Field::default() }
    }

    /// A field with any number of values.
    pub fn multi(kind: FieldKind, var: &str, values: impl IntoIterator<Item = String>) -> Field {
        Field { var: var.to_owned(), kind: Some(kind), values: values.into_iter().collect(), ..Field::default() }
    }

    /// Sets the human-readable label.
    #[must_use]
    pub fn label(mut self, label: &str) -> Field {
        self.label = Some(label.to_owned());
        self
    }

    /// Adds a choice to a list field.
    #[must_use]
    pub fn option(mut self, label: &str, value: &str) -> Field {
        self.options.push((label.to_owned(), value.to_owned()));
        self
    }

    /// Marks the field as required.
    #[must_use]
    pub fn required(mut self) -> Field {
        self.required = true;
        self
    }

    /// Restricts the field to integers from `min` to `max`.
    #[must_use]
    pub fn range(mut self, min: u32, max: u32) -> Field {
        self.range = Some((min, max));
        self
    }

    /// The field's single value, or `""` if it has none. Several values are an error.
    pub fn value(&self) -> Result<&str, FormError> {
        match self.values.as_slice() {
            [] => Ok(""),
            [value] => Ok(value),
            _ => Err(FormError::new(&self.var, "must have only one value")),
        }
    }

    /// The value as a boolean: `0`, `1`, `false` or `true` (XEP-0004 §3.3). An empty field is false.
    pub fn boolean(&self) -> Result<bool, FormError> {
        match self.value()? {
            "1" | "true" => Ok(true),
            "0" | "false" | "" => Ok(false),
            _ => Err(FormError::new(&self.var, "must be 0, 1, false or true")),
        }
    }

    fn to_element(&self) -> Element {
        let text = |name, value: &str| Element::new(name, ns::DATA).with_text(value);
        let option = |(label, value): &(String, String)| {
            Element::new("option", ns::DATA).with("label", label).with_child(text("value", value))
        };
        Element::new("field", ns::DATA)
            .with_some("type", self.kind.map(FieldKind::as_str))
            .with_some("label", self.label.as_deref())
            .with_some("var", Some(self.var.as_str()).filter(|var| !var.is_empty()))
            .with_children(self.required.then(|| Element::new("required", ns::DATA)))
            .with_children(self.range.map(validation))
            .with_children(self.options.iter().map(option))
            .with_children(self.values.iter().map(|value| text("value", value)))
    }
}

fn validation((min, max): (u32, u32)) -> Element {
    let range = Element::new("range", ns::DATA_VALIDATE).with("min", &min.to_string()).with("max", &max.to_string());
    Element::new("validate", ns::DATA_VALIDATE).with("datatype", "xs:integer").with_child(range)
}

/// A form, a submission, a cancellation or a result.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DataForm {
    /// The form's `type`.
    pub kind: FormKind,
    /// The content of `<title/>`.
    pub title: Option<String>,
    /// Instructions for the user who fills in the form.
    pub instructions: Option<String>,
    /// All fields of the form except FORM_TYPE.
    pub fields: Vec<Field>,
    /// The value of FORM_TYPE (XEP-0068), if any.
    pub form_type: Option<String>,
}

impl DataForm {
    /// An empty form with this FORM_TYPE.
    pub fn new(kind: FormKind, form_type: &str) -> DataForm {
        DataForm { kind, title: None, instructions: None, fields: Vec::new(), form_type: Some(form_type.to_owned()) }
    }

    /// Appends a field.
    #[must_use]
    pub fn field(mut self, field: Field) -> DataForm {
        self.fields.push(field);
        self
    }

    /// The field named `var`, if any. A duplicate field is an error (XEP-0004 §3.2).
    pub fn get(&self, var: &str) -> Result<Option<&Field>, FormError> {
        let mut found = self.fields.iter().filter(|field| field.var == var);
        match (found.next(), found.next()) {
            (_, Some(_)) => Err(FormError::new(var, "appears twice")),
            (field, None) => Ok(field),
        }
    }

    /// Parses a submitted or cancelled form. Its FORM_TYPE must equal `form_type`, or be missing as XEP-0068 allows.
    pub fn submitted(x: &Element, form_type: &str) -> Result<DataForm, FormError> {
        let form = DataForm::parse(x)?;
        match form.kind {
            FormKind::Cancel => return Ok(form),
            FormKind::Submit => {}
            FormKind::Form | FormKind::Result => return Err(FormError::new("type", "must be submit or cancel")),
        }
        match form.form_type.as_deref() {
            Some(other) if other != form_type => Err(FormError::new("FORM_TYPE", format!("must be {form_type}"))),
            Some(_) | None => Ok(form),
        }
    }

    /// Reads `<x xmlns='jabber:x:data'/>`.
    pub fn parse(x: &Element) -> Result<DataForm, FormError> {
        if !x.is("x", ns::DATA) {
            return Err(FormError::new("x", "must be a jabber:x:data form"));
        }
        let kind = match x.attribute("type") {
            Some("form") => FormKind::Form,
            Some("submit") => FormKind::Submit,
            Some("cancel") => FormKind::Cancel,
            Some("result") => FormKind::Result,
            _ => return Err(FormError::new("type", "must be form, submit, cancel or result")),
        };
        let mut form = DataForm { kind, title: None, instructions: None, fields: Vec::new(), form_type: None };
        for element in x.children().filter(|child| child.is("field", ns::DATA)) {
            form.take_field(element)?;
            if form.fields.len() > FIELDS_MAX {
                return Err(FormError::forbidden("a form", format!("may have at most {FIELDS_MAX} fields")));
            }
        }
        Ok(form)
    }

    /// Adds a `<field/>` to the form. Skips one without `var`: XEP-0004 §3.1 says to ignore fields that are not understood.
    fn take_field(&mut self, element: &Element) -> Result<(), FormError> {
        let Some(var) = element.attribute("var") else { return Ok(()) };
        let values = element.children().filter(|child| child.is("value", ns::DATA)).map(Element::text).collect();
        let field = Field { var: var.to_owned(), values, ..Field::default() };
        if var == "FORM_TYPE" {
            self.form_type = Some(field.value()?.to_owned()).filter(|form_type| !form_type.is_empty());
        } else {
            self.fields.push(field);
        }
        Ok(())
    }

    /// Builds `<x xmlns='jabber:x:data'/>`, with FORM_TYPE as the first field.
    pub fn to_element(&self) -> Element {
        let text = |name, value: &String| Element::new(name, ns::DATA).with_text(value);
        let form_type = self.form_type.as_ref().map(|value| Field::new(FieldKind::Hidden, "FORM_TYPE", value).to_element());
        Element::new("x", ns::DATA)
            .with("type", self.kind.as_str())
            .with_children(self.title.as_ref().map(|title| text("title", title)))
            .with_children(self.instructions.as_ref().map(|value| text("instructions", value)))
            .with_children(form_type)
            .with_children(self.fields.iter().map(Field::to_element))
    }
}

/// An error in a form. It names the field at fault.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{field} {reason}")]
pub struct FormError {
    field: String,
    reason: String,
    is_malformed: bool,
}

impl FormError {
    /// An error for a malformed field. `reason` says what the field must be.
    pub fn new(field: &str, reason: impl Into<String>) -> FormError {
        FormError { field: field.to_owned(), reason: reason.into(), is_malformed: true }
    }

    /// An error for a field whose value is well-formed but not allowed. `reason` says what is allowed.
    pub fn forbidden(field: &str, reason: impl Into<String>) -> FormError {
        FormError { is_malformed: false, ..FormError::new(field, reason) }
    }

    /// True if the field is malformed; false if a rule forbids its value.
    pub fn is_malformed(&self) -> bool {
        self.is_malformed
    }
}

impl From<FormError> for StanzaError {
    fn from(error: FormError) -> StanzaError {
        StanzaError::new(if error.is_malformed { Condition::BadRequest } else { Condition::NotAcceptable })
            .text(error.to_string())
    }
}

/// A result with several items (XEP-0004 §3.4): a table whose columns are identified by field names.
pub struct DataTable<'a> {
    /// The content of `<title/>`.
    pub title: &'a str,
    /// The name of each column.
    pub columns: &'a [&'a str],
    /// The rows, each with a value for each column.
    pub rows: Vec<Vec<String>>,
}

impl DataTable<'_> {
    /// Builds `<x xmlns='jabber:x:data' type='result'/>`.
    pub fn to_element(&self) -> Element {
        let text = |name, text: &str| Element::new(name, ns::DATA).with_text(text);
        let column = |var: &&str| Element::new("field", ns::DATA).with("var", var);
        let cells = |row: &Vec<String>| -> Vec<Element> {
            self.columns.iter().zip(row).map(|(var, value)| column(var).with_child(text("value", value))).collect()
        };
        let item = |row: &Vec<String>| Element::new("item", ns::DATA).with_children(cells(row));
        Element::new("x", ns::DATA)
            .with("type", "result")
            .with_child(text("title", self.title))
            .with_child(Element::new("reported", ns::DATA).with_children(self.columns.iter().map(column)))
            .with_children(self.rows.iter().map(item))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn submit(fields: &[(&str, &[&str])]) -> Element {
        let field = |(var, values): &(&str, &[&str])| {
            Field { var: (*var).into(), values: values.iter().map(|v| (*v).to_owned()).collect(), ..Field::default() }
                .to_element()
        };
        Element::new("x", ns::DATA).with("type", "submit").with_children(fields.iter().map(field))
    }

    #[test]
    fn a_submission_names_its_form_or_none() {
        let read = |fields: &[(&str, &[&str])]| DataForm::submitted(&submit(fields), "urn:f").map_err(|e| e.to_string());
        assert!(read(&[]).is_ok());
        assert!(read(&[("a", &["1"])]).is_ok());
        assert!(read(&[("FORM_TYPE", &["urn:f"])]).is_ok());
        assert_eq!(read(&[("FORM_TYPE", &["urn:g"])]), Err("FORM_TYPE must be urn:f".into()));
    }

    #[test]
    fn only_a_field_that_is_looked_for_must_stand_once() {
        let form = DataForm::parse(&submit(&[("a", &[]), ("b", &["1"]), ("a", &[]), ("", &["2"])])).unwrap();
        assert_eq!(form.get("a").map_err(|e| e.to_string()), Err("a appears twice".into()));
        assert_eq!(form.get("b").unwrap().unwrap().values, ["1"]);
        assert_eq!(form.get("c"), Ok(None));
    }

    #[test]
    fn values_are_read_strictly() {
        let form =
            DataForm::parse(&submit(&[("yes", &["true"]), ("no", &[]), ("what", &["maybe"]), ("two", &["a", "b"])])).unwrap();
        let boolean = |var| form.get(var).unwrap().unwrap().boolean().map_err(|e| e.to_string());
        assert_eq!((boolean("yes"), boolean("no")), (Ok(true), Ok(false)));
        assert_eq!(boolean("what"), Err("what must be 0, 1, false or true".into()));
        assert_eq!(boolean("two"), Err("two must have only one value".into()));
    }

    #[test]
    fn a_form_is_written_as_its_xep_shows() {
        let form = DataForm::new(FormKind::Form, "urn:f")
            .field(Field { values: vec![], ..Field::new(FieldKind::TextSingle, "nick", "") }.label("Nickname").required())
            .field(Field::new(FieldKind::ListSingle, "who", "all").option("Everyone", "all"))
            .field(Field::new(FieldKind::TextSingle, "wait", "5").range(0, 60));
        assert_eq!(
            form.to_element().to_string(),
            "<x xmlns='jabber:x:data' type='form'><field type='hidden' var='FORM_TYPE'><value>urn:f</value></field>\
             <field type='text-single' label='Nickname' var='nick'><required/></field>\
             <field type='list-single' var='who'><option label='Everyone'><value>all</value></option><value>all</value></field>\
             <field type='text-single' var='wait'><validate xmlns='http://jabber.org/protocol/xdata-validate' datatype='xs:integer'>\
             <range min='0' max='60'/></validate><value>5</value></field></x>"
        );
    }

    #[test]
    fn a_table_has_its_columns_first() {
        let rows = vec![vec!["1".to_owned(), "2".to_owned()], vec!["3".to_owned(), String::new()]];
        let table = DataTable { title: "T", columns: &["a", "b"], rows };
        assert_eq!(
            table.to_element().to_string(),
            "<x xmlns='jabber:x:data' type='result'><title>T</title><reported><field var='a'/><field var='b'/></reported>\
             <item><field var='a'><value>1</value></field><field var='b'><value>2</value></field></item>\
             <item><field var='a'><value>3</value></field><field var='b'><value/></field></item></x>"
        );
    }
}
