//! First logins by tokens that race for one name.

use conclave_testkit::mock_issuer::{MockIssuer, TokenKey};

use crate::common::DevServer;
use crate::common::outside::{REFUSED, attempt};

#[test]
fn of_three_first_logins_at_three_nodes_one_gets_the_name_for_good() {
    let key = TokenKey::generate("1");
    let issuer = MockIssuer::start(&key);
    let settings = [("CONCLAVE_TOKEN_ISSUER", &*issuer.url), ("CONCLAVE_TOKEN_AUDIENCE", "chat")];
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &settings);
    // The three subjects differ, but are one name as JIDs.
    let messages = ["ann", "Ann", "ANN"].map(|sub| format!("\0ann\0{}", key.sign(&issuer.claims(sub))));
    let log_in = |node: usize, person: usize| attempt(server.dev.address(node, "c2s"), "PLAIN", &messages[person]);
    let first = std::thread::scope(|scope| {
        [0, 1, 2].map(|node| scope.spawn(move || log_in(node, node))).map(|login| login.join().unwrap())
    });
    assert_eq!(first.iter().filter(|verdict| *verdict == REFUSED).count(), 2, "{first:?}");
    assert!(first.contains(&"ann".to_owned()), "{first:?}");
    assert_eq!([0, 1, 2].map(|person| log_in((person + 1) % 3, person)), first);
}
