//! What people see of a cluster when one of its nodes dies: in the log, by a command, and in a browser.

use std::time::Duration;

use conclave_daemon::admin::events::NodeEvent;
use conclave_testkit::{Execute, net, poll, send_signal};
use rustix::process::Signal;
use serde_json::Value;

use crate::chromium::Chromium;
use crate::common::{CONCLAVE, DevServer, LIMIT, RawClient};

/// The answer of the second node over HTTP.
fn asked(server: &DevServer, path: &str) -> (String, String) {
    let answer = net::get(server.dev.address(1, "http"), path, None);
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.lines().next().unwrap().to_owned(), body.to_owned())
}

/// What the second node says of the cluster, once it is so.
fn status(server: &DevServer, is_so: impl Fn(&Value) -> bool) -> Value {
    poll(LIMIT, Duration::from_millis(50), || {
        let status: Value = serde_json::from_str(&asked(server, "/status.json").1).unwrap();
        if is_so(&status) { Ok(status) } else { Err(status) }
    })
}

#[test]
fn the_death_of_a_node_is_told_once_by_each_new_home() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[]);
    let whole = status(&server, |status| status["may_stop"].as_array().is_some_and(|nodes| nodes.len() == 3));
    assert_eq!(whole["health"], "healthy", "{whole}");
    assert!(whole["nodes"].as_array().unwrap().iter().all(|node| node["figures"]["disk_free"].is_u64()), "{whole}");
    assert_eq!(asked(&server, "/can-stop"), ("HTTP/1.1 200 OK".to_owned(), "node 2 can be stopped\n".to_owned()));

    // The shards can fail over before meta has recorded the death.
    send_signal(server.pid, Signal::KILL);
    status(&server, |status| status["nodes"][0]["stands"] == "down");
    status(&server, |status| !status["failovers"].as_array().unwrap().is_empty() && status["health"] == "degraded");
    let (head, reasons) = asked(&server, "/can-stop");
    assert_eq!(head, "HTTP/1.1 409 Conflict");
    assert!(reasons.starts_with("node 2 cannot be stopped now: node 1 is down; "), "{reasons}");

    let events = CONCLAVE.at(&server.dev.node_dir(3), &["cluster", "events", "--json"]).execute();
    let events: Vec<NodeEvent> = serde_json::from_str(&events.stdout).unwrap();
    let ends = events.iter().filter(|event| event.event == "node_ended" && event.about == Some(1));
    assert_eq!(ends.count(), 1, "{events:?}");
    let failovers: Vec<&NodeEvent> = events.iter().filter(|event| event.event == "failover").collect();
    assert!(failovers.iter().all(|event| event.text.contains("; node 1 crashed; unavailable for ")), "{failovers:?}");
    let log = server.dev.said();
    for event in &failovers {
        assert_eq!(log.matches(&event.text).count(), 1, "{log}");
    }
}

/// Adds an alarm to the node's real status, once `alarmed` is set.
const WITH_ALARM: &str = "
const real = window.fetch;
window.fetch = async (...asked) => {
  const status = await (await real(...asked)).json();
  if (window.alarmed) {
    status.nodes[0].figures.alarms = { disk_full: 'the disk is full' };
    Object.assign(status, { health: 'degraded', reasons: ['node 1: the disk is full'] });
  }
  return Response.json(status);
};
window.text = selector => document.querySelector(selector).innerText.replace(/\\s+/g, ' ');";

#[test]
fn the_status_page_names_the_domain_the_totals_the_last_backup_and_alarms() {
    let mut page = Chromium::start();
    let dev = CONCLAVE.dev(&[]);
    dev.on(1, &["room", "create", "hill"]);
    let rooms = dev.on(1, &["room", "list"]).lines().count();
    let _client = RawClient::after(dev.address(0, "c2s"), 4, "user", "phone");
    page.open(&format!("http://{}/", dev.nodes()[0]["http"].as_str().unwrap()), WITH_ALARM);
    page.until("text('h1') === 'localhost' && document.title === 'healthy: localhost'");
    let totals = format!("1 clients {rooms} rooms at conference.localhost 4 accounts none last backup not yet data verified");
    page.until(&format!("text('.totals') === '{totals}'"));
    page.until("text('#totals p') === 'The cluster survives no failure, because the cluster has only one node.'");

    dev.on(1, &["backup", "create", dev.dir.path().join("backup").to_str().unwrap()]);
    dev.on(1, &["cluster", "verify"]);
    page.eval("window.alarmed = true");
    page.until("/seconds? ago last backup, .* UTC .* seconds? ago data verified$/.test(text('.totals'))");
    page.until("text('#head').includes('an alarm needs attention') && text('.facts').includes('alarms disk_full')");
    assert_eq!(page.eval("text('#notes')").as_str().map(|notes| notes.contains("node 1: the disk is full")), Some(true));
    assert_eq!(page.exceptions, [] as [Value; 0]);
}
