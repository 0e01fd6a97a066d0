//! Logins of one installation at several nodes.

use crate::common::DevServer;
use crate::common::sasl2::{PHONE, log_in, still_lives};

const DESK: &str = "f3a9d804-5c61-4b2f-a7de-91b0c6e85d23";

/// The account has room for two sessions only, so the earlier one has to go first.
#[test]
fn an_installation_with_another_tag_ends_its_earlier_session_at_any_node() {
    let settings = [("CONCLAVE_RESUME_SECONDS_MAX", "300"), ("CONCLAVE_SESSIONS_PER_ACCOUNT_MAX", "2")];
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &settings);
    let (mut desk, _) = log_in(&server, 0, DESK, "App 1", "");
    let (mut earlier, _) = log_in(&server, 0, PHONE, "App 1", "");
    for (node, tag) in [(1, "App 2"), (1, ""), (2, "App 3")] {
        let (later, success) = log_in(&server, node, PHONE, tag, "");
        assert!(success.contains(&format!(">user@localhost/{tag}")) && !success.contains(PHONE), "{success}");
        let end = earlier.rest();
        assert!(end.contains("<stream:error><conflict "), "{end}");
        earlier = later;
    }
    still_lives(&mut earlier);
    still_lives(&mut desk);
}
