//! Results with several items (XEP-0004 §3.4): a table in a data form.

use crate::element::Element;
use crate::ns;

/// A table whose columns are identified by field names.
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
