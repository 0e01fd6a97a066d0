use conclave_cluster::home::HomeSettings;
use conclave_meta::FEATURE_LEVEL;
use conclave_muc::Service;
use conclave_xmpp::backlog::{Amount, Backlog, Outgoing};
use futures_util::FutureExt;

use super::*;
use crate::sessions::session::table::SessionTable;

const KIB: usize = 1024;

/// A node at which each account may take 1 MiB of memory, and send 1,000 bytes a minute.
fn table() -> SessionTable {
    let table = SessionTable::new(Amount { bytes: 4096 * KIB, stanzas: 10_000 }, 1, Arc::new(Metrics::new()));
    let budgets = Budgets { rooms_max: 0, bytes_per_minute: 1000, memory_bytes_max: 1 << 20 };
    let service = Arc::new(Service { budgets, admins: vec![BareJid::parse("admin@h").unwrap()], ..Service::default() });
    let home = HomeSettings { grace_ms: 0, sessions_per_account_max: 32, feature_level: FEATURE_LEVEL };
    table.budgets.follow(
        watch::channel(NodeHomeSettings {
            service,
            home,
            known_relays: Vec::new(),
            turn_secret_file: None,
            rooms_max: 1,
            node_silent_ms: 5000,
            stored: Default::default(),
        })
        .1,
        Arc::default(),
    );
    table
}

fn session(table: &SessionTable, user: &str) -> Arc<SessionHandle> {
    table.begin(&BareJid::parse(&format!("{user}@h")).unwrap(), 0, "r").unwrap()
}

fn fill(handle: &Arc<SessionHandle>, kib: usize) {
    (0..kib / 4).for_each(|_| handle.push(None, Outgoing::Whole(vec![b' '; 4 * KIB].into())));
}

#[tokio::test]
async fn only_the_session_with_the_longest_queue_ends_when_its_account_has_queued_too_much() {
    let table = table();
    let all = ["ann", "ann", "ann", "bob", "admin"].map(|user| session(&table, user));
    all.iter().zip([600, 300, 0, 900, 3000]).for_each(|(handle, kib)| fill(handle, kib));
    assert!(!all.iter().any(|handle| handle.is_ended()));
    fill(&all[2], 400);
    assert_eq!(all.each_ref().map(|handle| handle.why_ended()), [Some(EndCause::SlowReader), None, None, None, None]);
}

#[tokio::test]
async fn unacknowledged_stanzas_count_here_and_at_the_standby() {
    let table = table();
    let handle = session(&table, "ann");
    handle.outbound().with(Backlog::begin_counting);
    fill(&handle, 400);
    handle.outbound().with(|backlog| while backlog.write_next(Amount { bytes: usize::MAX, stanzas: 1000 }).is_some() {});
    assert!(!handle.is_ended());
    fill(&handle, 200);
    assert!(handle.is_ended());
}

#[tokio::test]
async fn new_sessions_cannot_add_queues_faster_than_ended_ones_are_freed() {
    let table = table();
    let all: Vec<_> = (0..4).map(|_| session(&table, "ann")).inspect(|handle| fill(handle, 2000)).collect();
    assert!(all.iter().map(|handle| handle.outbound().memory().0).sum::<u64>() < 2 << 20);
    all.iter().for_each(|handle| drop(handle.outbound().close()));
    let next = session(&table, "ann");
    fill(&next, 900);
    assert!(!next.is_ended());
}

#[tokio::test]
async fn the_sessions_of_an_account_share_the_replies_under_way() {
    let table = table();
    let reserve = |user| session(&table, user).budget.get().unwrap().reserve_reply().now_or_never();
    let mut held: Vec<_> = std::iter::from_fn(|| reserve("ann")).take(100).collect();
    assert_eq!(held.len() as u64, REPLIES_MIN);
    assert!(reserve("bob").is_some());
    held.pop();
    assert!(reserve("ann").is_some());
}

#[tokio::test]
async fn an_account_without_sessions_is_forgotten_only_when_its_bytes_are_paid_for() {
    let table = table();
    let long = Stanza::from_text(format!("<message><body>{}</body></message>", "x".repeat(50_000)).as_bytes()).unwrap();
    let passes = || {
        let handle = session(&table, "ann");
        table.forget(&handle);
        handle.budget.get().unwrap().count(long.clone()).is_ok()
    };
    assert!(passes());
    (0..1000).for_each(|number| table.forget(&session(&table, &format!("u{number}"))));
    assert!(table.budgets.accounts.locked().0.len() <= SWEEP_MIN);
    assert!(!passes());
}

#[tokio::test]
async fn the_guests_of_an_address_share_one_budget() {
    let table = table();
    let guests = [(1, "2001:db8::1"), (2, "2001:db8::2"), (3, "192.0.2.1")].map(|(name, address)| {
        let handle = table.begin(&BareJid::of_guest(&[name; 16], "h"), 0, "r").unwrap();
        table.charge_to_address(&handle, LoginSource::of(address.parse().unwrap()));
        handle
    });
    guests.iter().zip([700, 500, 900]).for_each(|(handle, kib)| fill(handle, kib));
    assert_eq!(guests.map(|handle| handle.is_ended()), [true, false, false]);
}
