//! Drains, as a console asks for them.

use std::io::BufReader;
use std::net::TcpStream;
use std::thread;

use conclave_testkit::{Execute, within};

use crate::common::api::ask;
use crate::common::{CONCLAVE, DevServer, LIMIT};

#[test]
fn of_simultaneous_drains_one_passes_and_an_undrain_brings_its_node_back() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[]);
    let secret = server.dev.on(1, &["token", "add", "operator", "--may", "operate,cluster"]);
    let token = format!("Authorization: Bearer {}", secret.trim_end());
    let addresses = [0, 1, 2].map(|index| server.dev.address(index, "api"));
    let call = |index: usize, request: &str| {
        ask(&mut BufReader::new(TcpStream::connect(addresses[index]).unwrap()), request, &[&token], b"")
    };

    // Each node is asked to drain the next. All refuse while the new cluster still moves its homes.
    let drain_next = |index: usize| call(index, &format!("PUT /v1/nodes/{}/drain", (index + 1) % 3 + 1)).status;
    let statuses = within(LIMIT, "a drain", || {
        (0..3).all(|index| call(index, "PUT /v1/nodes/9/drain").status == 404).then_some(())?;
        let statuses = thread::scope(|scope| {
            let calls = [0, 1, 2].map(|index| scope.spawn(move || drain_next(index)));
            calls.map(|call| call.join().unwrap())
        });
        statuses.contains(&204).then_some(statuses)
    });
    assert_eq!(statuses.iter().filter(|status| **status == 409).count(), 2, "{statuses:?}");

    let asked = statuses.iter().position(|status| *status == 204).unwrap();
    let drained = (asked + 1) % 3;
    let await_state = |state: &str| {
        let nodes = || call(asked, "GET /v1/cluster").json()["nodes"].take();
        within(LIMIT, state, || Some(nodes()).filter(|nodes| nodes[drained]["stands"] == state))
    };
    assert_eq!(drain_next(asked), 204, "a retry");
    await_state("drained");
    assert!(call(drained, "GET /v1/cluster").head.contains("connection: close"));
    let complaint = CONCLAVE.at(&server.dev.node_dir(drained + 1), &["announce", "hello"]).execute().failure();
    assert!(complaint.contains("this node is drained"), "{complaint}");

    assert_eq!(call(asked, &format!("DELETE /v1/nodes/{}/drain", drained + 1)).status, 204);
    let nodes = await_state("serving");
    assert!(nodes[(asked + 2) % 3]["figures"]["counted_ms"].as_u64() > Some(0), "{nodes}");
}
