//! Documents in files.

use std::io::BufReader;

use proptest::prelude::*;

use crate::parser::{Budget, Document};
use crate::{Element, stanza_text};

const PLAIN: &str = "<a xmlns='n' xmlns:p='m' k='&lt;é'><p:b p:k='1'>&#x1F331;&amp;庭<![CDATA[<]]></p:b>\n<c/></a>";

fn read(bytes: &[u8], buffer: usize) -> Result<Element, String> {
    let mut document = Document::new(BufReader::with_capacity(buffer, bytes));
    document.enter().and_then(|root| document.complete(root.unwrap())).map_err(|error| error.to_string())
}

#[test]
fn a_file_may_have_a_bom_a_declaration_comments_and_crlf() {
    let saved =
        format!("\u{feff}<?xml version='1.0' encoding='utf-8'?>\r\n{}\r\n<!-- end -->", PLAIN.replace('\n', "<!---->\r\n"));
    assert_eq!(read(saved.as_bytes(), 64), Ok(stanza_text::element(PLAIN.as_bytes()).unwrap()));
}

#[test]
fn a_budget_ends_the_building_of_an_element_but_not_the_document() {
    let built = |mut budget: Budget| {
        let mut document = Document::new(&b"<all><a xmlns='four' k=''><b/><c><d/></c><e/></a><next/></all>"[..]);
        document.enter().unwrap();
        let start = document.enter().unwrap().unwrap();
        let element = document.complete_within(start, &mut budget).unwrap();

        assert_eq!(document.enter().unwrap().unwrap().name(), "next");
        (element.children().count(), budget.is_exceeded())
    };

    assert_eq!(built(Budget::new(6, 20)), (3, false));
    assert_eq!(built(Budget::new(5, 20)), (3, true));
    assert_eq!(built(Budget::new(3, 20)), (2, true));
    assert_eq!(built(Budget::new(6, 7)), (1, true));
}

#[test]
fn a_file_that_is_cut_at_any_byte_says_so() {
    for length in 0..PLAIN.len() {
        let error = read(&PLAIN.as_bytes()[..length], 64).unwrap_err();
        assert!(error.contains("cut short"), "{length}: {error}");
    }
}

#[test]
fn a_fault_is_named_with_its_place() {
    let utf_16 = |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
    let cases: [(&[u8], &str); 13] = [
        (b"<a>\n\n&x;</a>", "line 3 (byte 8): the entity &x; is not supported"),
        (b"<!DOCTYPE a [<!ENTITY x SYSTEM 'secret'>]><a>&x;</a>", "DOCTYPE"),
        (b"<?xml version='1.0' encoding='ISO-8859-1'?><a/>", "not in UTF-8"),
        (b"<a>zo\xEB </a>", "not in UTF-8"),
        (&utf_16("\u{feff}<a/>\n", u16::to_le_bytes), "not in UTF-8"),
        (&utf_16("<a/>\n", u16::to_le_bytes), "not in UTF-8"),
        (&utf_16("<a/>\n", u16::to_be_bytes), "not in UTF-8"),
        (b"<a>&#1;</a>", "U+0001"),
        (b"<a></b>", "</b>"),
        (b"<a/><a/>", "second root"),
        (b"name,password", "outside the root"),
        (&b"<a>".repeat(300), "nested"),
        (&[b"<a>", &vec![b'x'; 17 << 20][..], b"</a>"].concat(), "more than 16777216 bytes"),
    ];
    for (bytes, expected) in cases {
        let error = read(bytes, 4096).unwrap_err();
        assert!(error.contains(expected), "{expected}: {error}");
    }
}

proptest! {
    #[test]
    fn what_a_damaged_file_yields_is_fit_for_a_stream(at in 0..PLAIN.len(), byte in 0..=0x90_u8, buffer in 1..20_usize) {
        let mut bytes = PLAIN.as_bytes().to_vec();
        bytes[at] = byte;
        prop_assert_eq!(read(&bytes, buffer).ok(), read(&bytes, 4096).ok());
        if let Ok(element) = read(&bytes, buffer) {
            prop_assert_eq!(stanza_text::element(element.to_string().as_bytes()), Ok(element));
        }
    }
}
