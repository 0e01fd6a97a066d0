//! Bounds the memory that the file of one account takes, in the command and in the node.

use conclave_xmpp::Element;
use conclave_xmpp::parser::{Budget, Document};

/// The most elements and attributes of an account without its messages. They take up to about 100 MB. An account with a full
/// roster, a full blocklist, 1,000 bookmarks and 256 PEP nodes has fewer than 50,000.
const NODES_MAX: usize = 200_000;

/// The most bytes of their namespaces. That is 80 for each, and those of the standards have less than 50.
const NAMESPACE_BYTES_MAX: usize = NODES_MAX * 80;

/// The budget of one account.
pub const FULL: Budget = Budget::new(NODES_MAX, NAMESPACE_BYTES_MAX);

/// Fails if an account has exceeded its budget.
pub fn check(left: Budget) -> Result<(), String> {
    if left.is_exceeded() {
        return Err(format!(
            "without its messages, the account has more than {NODES_MAX} elements and attributes, or more than \
             {NAMESPACE_BYTES_MAX} bytes of their namespaces; delete its largest part from the file"
        ));
    }
    Ok(())
}

/// Parses a `<user/>`, and builds no more of it than the budget allows.
pub fn parse_user(xml: &str) -> Result<Element, String> {
    let invalid = |error| format!("invalid XML: {error}");
    let mut document = Document::new(xml.as_bytes());
    let start = document.enter().map_err(invalid)?.ok_or("the account's XML is empty")?;

    let mut left = FULL;
    let user = document.complete_within(start, &mut left).map_err(invalid)?;
    check(left)?;
    Ok(user)
}
