//! The budgets of an account.

use conclave_testkit::{STEP_LIMIT, within};

use crate::common::{Bystanders, DevServer, RawClient, join};

fn set(server: &DevServer, key: &str, value: &str) {
    server.dev.on(1, &["settings", "set", key, value]);
}

fn is_counted(server: &DevServer, refusals: usize) {
    let line = format!("conclave_refused_total{{why=\"budget\"}} {refusals}\n");
    within(STEP_LIMIT, &line, || server.metrics().contains(&line).then_some(()));
}

/// Sends a message of so many bytes to the client's own session, and returns what comes back.
fn echo(client: &mut RawClient, user: &str, bytes: usize) -> String {
    client.ask(&format!("<message to='{user}@localhost/1'><body>{}</body></message>", "x".repeat(bytes)), "</message>")
}

#[test]
fn racing_sessions_create_no_more_rooms_than_their_account_may() {
    let server = DevServer::start_with(&[("CONCLAVE_ROOMS_PER_ACCOUNT_MAX", "5")]);
    let mut clients = ["1", "2"].map(|resource| server.bind("user", resource));
    for (number, client) in clients.iter_mut().enumerate() {
        client.send(&(0..10).map(|room| join(&format!("r{number}-{room}"), "A")).collect::<String>());
    }
    let answers: Vec<_> = (0..20).map(|at| clients[at % 2].until("</presence>")).collect();
    let refused = answers.iter().filter(|answer| answer.contains("type='wait'") && answer.contains("at most 5 rooms"));
    assert_eq!(refused.count(), 15);
    is_counted(&server, 15);
    let mut admin = server.bind("admin", "1");
    (0..6).for_each(|room| admin.enter(&format!("a{room}"), "A"));

    set(&server, "rooms_per_account_max", "0");
    within(STEP_LIMIT, "the limit is off", || {
        clients[0].ask(&join("more", "A"), "</presence>").contains("code='201'").then_some(())
    });
}

#[test]
fn an_account_that_has_sent_too_much_still_talks_replies_and_leaves() {
    let server = DevServer::start_with(&[("CONCLAVE_ACCOUNT_BYTES_PER_MINUTE", "20000")]);
    let mut bystanders = Bystanders::of(&server);
    assert!(!echo(&mut server.bind("user", "1"), "user", 100_000).contains("<error"));
    let mut client = server.bind("user", "1");
    let refusal = echo(&mut client, "user", 3000);
    assert!(
        refusal.contains("type='wait'") && refusal.contains("20000 bytes a minute (`account_bytes_per_minute`); try again in"),
        "{refusal}"
    );

    client.enter("bench", "A");
    client.say("bench", "still here");
    let mut admin = server.bind("admin", "1");
    for (bytes, kind) in [(10, "type='result'"), (3000, "type='wait'")] {
        admin.send("<iq to='user@localhost/1' type='get' id='q'><q xmlns='q'/></iq>");
        client.until("</iq>");
        client.send(&format!("<iq to='admin@localhost/1' type='result' id='q'><q xmlns='q'>{}</q></iq>", "x".repeat(bytes)));
        assert!(admin.until("</iq>").contains(kind));
    }
    client.ask(&format!("<presence type='unavailable'><status>{}</status></presence>", "x".repeat(3000)), "code='110'");
    is_counted(&server, 3);
    assert!((0..2).all(|_| !echo(&mut admin, "admin", 100_000).contains("<error")));
    bystanders.still_chat();

    set(&server, "account_bytes_per_minute", "0");
    client.ask("<message to='user@localhost/1'><body>mark</body></message>", "mark</body>");
    client.until("</message>");
    within(STEP_LIMIT, "the limit is off", || (!echo(&mut client, "user", 3000).contains("<error")).then_some(()));
}

#[test]
fn parked_sessions_end_when_their_queues_together_exceed_the_memory_of_their_account() {
    let server = DevServer::start_with(&[("CONCLAVE_ACCOUNT_MEMORY_BYTES_MAX", "1000000")]);
    let mut talker = server.bind("user2", "1");
    talker.create_room("r", "Talker");
    for nick in ["One", "Two"] {
        let mut parked = server.bind("user", nick);
        parked.send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>");
        parked.enter("r", nick);
    }
    // With its copy at a standby, each queue takes two thirds of the budget.
    (0..6).for_each(|_| talker.say("r", &"x".repeat(55_000)));
    is_counted(&server, 1);
    within(STEP_LIMIT, "one session has ended", || server.metrics().contains("conclave_sessions 2\n").then_some(()));
}
