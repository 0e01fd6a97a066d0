//! Reports of spam (XEP-0377).

use conclave_accounts::features::export::ExportCursor;
use conclave_accounts::features::reports::listing::ReportCursor;
use conclave_xmpp::archive::{AccountMessage, InMemory, Retention};

use super::stanzas::*;
use super::world::{World, account, after_each_step, shard_of};

const OLD_SPAM: &str = "<report xmlns='urn:xmpp:reporting:0'><spam/></report>";

/// Bob is an admin, and `desk` is in `reports_to`.
fn site() -> World {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.create("desk");
    world.set_reports_to("desk");
    world.make_admin("bob");
    world.read_all();
    world
}

fn block(jids: impl IntoIterator<Item = impl std::fmt::Display>, report: &str) -> String {
    let items: String = jids.into_iter().map(|jid| format!("<item jid='{jid}'>{report}</item>")).collect();
    set(&format!("<block xmlns='urn:xmpp:blocking'>{items}</block>"))
}

fn spammers(count: usize) -> impl Iterator<Item = String> {
    (0..count).map(|number| format!("eve{number}@far"))
}

/// How many reports the admin and the backend have.
fn received(world: &mut World) -> [usize; 2] {
    world.wait();
    ["bob", "desk"].map(|name| world.archive(name).len())
}

fn skipped(world: &mut World) -> u64 {
    world.homes[0].replica.take_refused().skipped_reports
}

#[test]
fn an_admin_reads_a_bounded_report_whose_text_stays_in_its_line() {
    let mut world = site();
    let ids = "<stanza-id xmlns='urn:xmpp:sid:0' by='hall@rooms' id='s1'/>".repeat(7);
    let text = format!("<text>&lt;b&gt;\nReason: none\u{202e}{}</text>", "é".repeat(600));
    let report = format!("<report xmlns='urn:xmpp:reporting:1' reason='urn:xmpp:reporting:abuse'>{ids}{text}</report>");
    has(&world.ask("ann/1", &block(["hall@rooms/Eve"], &report)), RESULT);

    let message = world.read("bob/1");
    has(&message, "from='o'");
    has(&message, "Report from ann@o\nAddress: hall@rooms/Eve\nReason: abuse\n");
    has(&message, r"&lt;b&gt;\nReason: none\u202e");
    lacks(&message, "<json");
    assert_eq!(["Message in hall@rooms", "é", "…"].map(|part| message.matches(part).count()), [5, 482, 1]);
}

#[test]
fn a_malformed_or_repeated_report_is_counted_and_its_block_succeeds() {
    let mut world = site();
    has(&world.ask("ann/1", &block(["mal@far"], "<report xmlns='urn:xmpp:reporting:1'/>")), RESULT);
    has(&world.ask("ann/1", &block(["mal@far", "eve@far", "eve@far"], OLD_SPAM)), RESULT);

    assert_eq!((received(&mut world), skipped(&mut world)), ([1, 1], 3));
    assert_eq!(world.data("ann").blocked.entries().len(), 2);
}

#[test]
fn ten_admins_get_a_report_and_the_reported_one_does_not() {
    let mut world = site();
    let others: Vec<String> = (0..12).map(|number| format!("root{number}")).collect();
    others.iter().for_each(|name| world.make_admin(name));
    world.settle();

    world.ask("ann/1", &block(["bob@o/1"], OLD_SPAM));
    assert_eq!(received(&mut world), [0, 1]);
    assert_eq!(others.iter().map(|name| world.archive(name).len()).sum::<usize>(), 10);
}

#[test]
fn an_hour_has_ten_reports_of_an_account_and_fifty_for_the_admins() {
    let mut world = site();
    let neighbours = (0..).map(|number| format!("user{number}")).filter(|name| shard_of(&account(name)) == 0);
    for name in neighbours.take(5) {
        world.create(&name);
        world.log_in(&format!("{name}/1"));
        world.ask(&format!("{name}/1"), &block(spammers(10), OLD_SPAM));
    }

    has(&world.ask("ann/1", &block(spammers(200), OLD_SPAM)), RESULT);
    assert_eq!((received(&mut world), skipped(&mut world)), ([50, 60], 200));

    world.tick(3_600_000);
    world.ask("ann/1", &block(["late@far"], OLD_SPAM));
    assert_eq!(received(&mut world), [51, 61]);
}

#[test]
fn a_report_arrives_once_whenever_the_reporters_home_crashes() {
    let begin = || {
        let mut world = site();
        world.send("ann/1", &block(spammers(1), OLD_SPAM));
        world
    };
    after_each_step(begin, |world| world.crash(0), |world| assert_eq!(received(world), [1, 1]));
}

#[test]
fn pages_have_each_retained_report_once_in_both_directions() {
    let mut world = site();
    world.ask("ann/1", &block(spammers(1), OLD_SPAM));
    let report = world.archive("desk").remove(0);
    let records: Vec<_> = (1..=1000).map(|index| AccountMessage { index, ..report.clone() }).collect();
    let retention = Retention { messages_max: Some(990), since: None };

    let [forward, mut backward] = [ReportCursor::After(0), ReportCursor::Before(u64::MAX)].map(|start| {
        let Ok(first) = start.read(&InMemory(&records), retention);
        let Some(ExportCursor::Reports(next)) = ExportCursor::parse(&first.next.unwrap().to_string()) else { panic!() };
        let Ok(second) = next.read(&InMemory(&records), retention);
        between(&(first.xml + &second.xml), " id='", '\'')
    });
    backward.reverse();

    assert_eq!(forward, Vec::from_iter((11..=1000).map(|id| id.to_string())));
    assert_eq!(backward, forward);
}
