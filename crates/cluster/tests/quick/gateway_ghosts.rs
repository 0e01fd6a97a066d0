//! The search for ghosts, against a remote that bounces at once.

use std::collections::BTreeSet;

use conclave_accounts::RemoteStanza;
use conclave_cluster::gateway::ghosts::{Evidence, GhostSearch, TICK_MS, Way};
use conclave_xmpp::{FullJid, ns};

#[derive(Default)]
struct Remote {
    search: GhostSearch,
    seated: BTreeSet<FullJid>,
    gone: BTreeSet<FullJid>,
    now: u64,
}

fn user(number: usize) -> FullJid {
    FullJid::from_stored(&format!("{number:04}@far/r")).unwrap()
}

impl Remote {
    /// The stream has broken, and the first `gone` sessions are lost.
    fn after_break(seated: usize, gone: usize) -> Remote {
        let mut remote =
            Remote { seated: (0..seated).map(user).collect(), gone: (0..gone).map(user).collect(), ..Remote::default() };
        remote.search.suspect_all();
        remote
    }

    /// Returns the number of probes.
    fn tick(&mut self, way: Way) -> usize {
        self.now += TICK_MS;
        let mut probed = Vec::new();
        let ghosts = self.search.tick(&self.seated.iter().collect(), way, self.now, |address| {
            probed.push(address.clone());
            true
        });

        ghosts.iter().for_each(|ghost| assert!(self.seated.remove(ghost)));
        for address in probed.iter().filter(|address| way != Way::Unopened && self.gone.contains(*address)) {
            self.search.note(address, Evidence::Gone);
        }
        probed.len()
    }

    fn run(&mut self, way: Way, seconds: usize) -> usize {
        (0..seconds).map(|_| self.tick(way)).sum()
    }
}

#[test]
fn only_a_probe_that_finds_no_session_proves_a_ghost() {
    use Evidence::{Gone, Inconclusive, Suspect};

    let probe = "to='hall@rooms' id='ghost-probe-1'";
    for (name, head, kind, condition, evidence) in [
        ("message", probe, "cancel", "service-unavailable", Some(Gone)),
        ("message", probe, "cancel", "item-not-found", Some(Gone)),
        ("message", probe, "wait", "service-unavailable", Some(Inconclusive)),
        ("message", probe, "cancel", "remote-server-not-found", Some(Inconclusive)),
        ("message", probe, "cancel", "recipient-unavailable", Some(Inconclusive)),
        ("message", probe, "modify", "bad-request", Some(Inconclusive)),
        ("message", "to='hall@rooms/Ann'", "cancel", "service-unavailable", Some(Suspect)),
        ("message", "to='hall@rooms/Ann' id='ghost-probe-1'", "cancel", "service-unavailable", Some(Suspect)),
        ("message", "to='hall@rooms/Ann'", "modify", "bad-request", None),
        ("iq", probe, "cancel", "service-unavailable", None),
    ] {
        let error = format!("<error type='{kind}'><{condition} xmlns='{}'/></error>", ns::STANZA_ERRORS);
        let text = format!("<{name} type='error' from='bob@far/r' {head}>{error}</{name}>");
        assert_eq!(Evidence::of(&RemoteStanza::from_text(text.as_bytes()).unwrap()), evidence, "{text}");
    }
}

#[test]
fn five_thousand_ghosts_are_probed_at_a_bounded_pace_and_end_together() {
    for way in [Way::Near, Way::Far] {
        let mut remote = Remote::after_break(5010, 5000);
        while remote.seated.len() == 5010 {
            assert!(remote.tick(way) <= 500 && remote.now <= 15_000);
        }
        assert_eq!(remote.seated, (5000..5010).map(user).collect());
    }
}

#[test]
fn a_silent_server_keeps_its_seats_and_is_probed_slowly_and_seldom() {
    let mut remote = Remote::after_break(100, 0);
    assert_eq!(remote.tick(Way::Far), 40);
    assert_eq!(remote.run(Way::Far, 100), 60);

    remote.now += 6 * 3_600_000;
    assert_eq!(remote.run(Way::Far, 100), 100);
    assert_eq!(remote.seated.len(), 100);
}

#[test]
fn the_gateway_connects_to_an_absent_server_until_it_is_back() {
    let mut remote = Remote::after_break(3, 2);
    assert_eq!(remote.run(Way::Blocked, 5), 0);
    assert_eq!(remote.run(Way::Unopened, 20), 4);
    assert!((30..70).contains(&remote.run(Way::Unopened, 3600)));
    assert_eq!(remote.seated.len(), 3);

    remote.run(Way::Far, 2);
    assert_eq!(remote.seated, [user(2)].into());
    assert_eq!(remote.run(Way::Unopened, 600), 0);
}

#[test]
fn a_stream_that_breaks_every_second_starves_no_address() {
    let mut remote = Remote::after_break(600, 0);
    remote.gone.insert(user(599));
    for _ in 0..40 {
        remote.search.suspect_all();
        remote.tick(Way::Far);
    }
    assert_eq!(remote.seated.len(), 599);
}

#[test]
fn a_client_that_returns_after_the_bounce_keeps_its_seat() {
    let mut remote = Remote::after_break(2, 2);
    remote.tick(Way::Near);
    remote.search.note(&user(0), Evidence::Alive);
    remote.tick(Way::Near);
    assert_eq!(remote.seated, [user(0)].into());
}

#[test]
fn the_occupants_of_a_component_leave_when_it_has_been_away_for_the_whole_patience() {
    let away = Way::Detached { patience_ms: 60_000 };
    let mut remote = Remote::after_break(3, 0);
    remote.run(away, 60);
    remote.tick(Way::Near);
    remote.run(away, 60);

    // A stream has begun and ended between two ticks.
    remote.search.suspect_all();
    remote.run(away, 60);
    assert_eq!(remote.seated.len(), 3);

    remote.tick(away);
    assert_eq!(remote.seated.len(), 0);
}
