//! The lists of sessions and occupants say who has no connection.

use conclave_testkit::{Cluster, STEP_LIMIT, within};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::common::api::Api;
use crate::common::hall::hall;
use crate::common::resumption::{enable, resumed};
use crate::common::{CONCLAVE, RawClient, Reach};

const SESSIONS: &str = "session list --account user@localhost";
const OCCUPANTS: &str = "room occupants hall";

fn fields(rows: &str) -> Value {
    let rows: Vec<Value> = serde_json::from_str(rows).unwrap();
    rows.iter().map(|row| row.get("parked").expect("each row has the field").clone()).collect()
}

#[track_caller]
fn await_at_all_nodes(cluster: &Cluster, list: &str, expected: &Value) {
    for machine in cluster.all() {
        let read = || fields(&cluster.run(machine, &format!("{list} --parked --json")).success());
        within(STEP_LIMIT, &format!("{expected} in `{list}` at node {machine}"), || (read() == *expected).then_some(()));
    }
}

#[test]
fn every_node_tells_a_parked_session_from_a_connected_one_and_from_a_silent_node() {
    let cluster = CONCLAVE.cluster(3, "shards = 1\nnode_silent_ms = 60000");
    cluster.run(1, "user add user@localhost").success();
    let mut phone = cluster.node(1).bind("user", "phone");
    phone.create_room("hall", "Ann");
    let mut desk = cluster.node(2).bind("user", "desk");
    desk.enter("hall", "Ann");
    let token = enable(&mut phone);

    drop(phone);
    await_at_all_nodes(&cluster, SESSIONS, &json!([false, true]));
    await_at_all_nodes(&cluster, OCCUPANTS, &json!([false]));

    drop(desk);
    await_at_all_nodes(&cluster, OCCUPANTS, &json!([true]));

    let mut phone = RawClient::after(cluster.node(3).status().addresses.c2s[0], 3, "user", "phone");
    phone.send(&format!("<resume xmlns='urn:xmpp:sm:3' previd='{token}' h='0'/>"));
    resumed(&mut phone);
    await_at_all_nodes(&cluster, OCCUPANTS, &json!([false]));

    cluster.node(3).signal(Signal::STOP);
    for list in [SESSIONS, OCCUPANTS] {
        let read = || Some(cluster.run(1, &format!("{list} --parked --json"))).filter(|run| run.status.success());
        assert_eq!(fields(&within(STEP_LIMIT, "a home that runs", read).stdout), json!([null]));
    }
}

#[test]
fn the_api_has_the_field_only_on_request() {
    let api = Api::start();
    let token = api.token("backend", "rooms,accounts");
    api.node.admin().run("user add user@localhost").success();
    let mut desk = api.node.bind("user", "desk");
    desk.create_room("hall", "Ann");

    for (path, list) in [("sessions", "sessions"), ("rooms/hall/occupants", "occupants")] {
        let get = |query: &str| api.ask(&format!("GET /v1/{path}{query}"), &[&token], b"");
        let field = |query: &str| get(query).json()[list][0].as_object().unwrap().get("parked").cloned();

        assert_eq!(["", "?parked=false", "?parked=true"].map(field), [None, None, Some(json!(false))]);
        assert!(get("?parked=yes").body.contains("must be true or false"));
    }
}

#[test]
fn the_connection_of_a_remote_user_is_unknown() {
    let (_host, dev, _stream) = hall("1", &[]);
    assert_eq!(fields(&dev.on(1, &["room", "occupants", "hall", "--parked", "--json"])), json!([null]));
}
