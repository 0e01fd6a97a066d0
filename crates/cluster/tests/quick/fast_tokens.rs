//! FAST tokens (XEP-0484) at the home of their account. The test takes the part of the client and of its node.

use conclave_accounts::fast::{Evidence, TokenLogin, TokenOutcome, TokenRequest, TokenSlots};
use conclave_accounts::{Account, Source};
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::sasl::{Claim, Decoy, Denial, Exchange, Mechanism, SaslStep, TokenBinding};
use conclave_xmpp::stream::TokenWish;
use conclave_xmpp::{BareJid, Credentials, Timestamp, keyed_hash};

use crate::bench::{Bench, finds};

const HOUR: u64 = 3_600_000;
const DAY: u64 = 24 * HOUR;

/// How the client logs in.
#[derive(Clone, Copy)]
enum By<'a> {
    Token(&'a str),
    /// With a password, or with a JWT that is valid for this long.
    Source(Option<u64>),
}

struct Story {
    bench: Bench,
    account: Account,
    agent: String,
    binding: TokenBinding,
    now: u64,
}

fn ann() -> BareJid {
    BareJid::from_stored("ann@h")
}

fn password(number: u8) -> Credentials {
    Decoy { secret: [number; 32], iterations: 1 }.credentials(&ann())
}

impl Story {
    fn new(source: Source) -> Story {
        let account = Account::new(password(1), 0, source);
        let mut story = Story { bench: Bench::new(), account, agent: "phone".into(), binding: TokenBinding::Unbound, now: 0 };
        story.wait(1);
        story
    }

    /// Only the shard clock moves on.
    fn wait(&mut self, ms: u64) {
        self.now += ms;
        self.bench.run(|replica, out| replica.tick(self.now, Timestamp(0), out));
    }

    fn ask(&mut self, change: Option<(u64, TokenSlots)>) -> HomeReply {
        let request = TokenRequest { account: ann(), generation: self.account.generation, agent: (*self.agent).into(), change };
        self.bench.last_frame = Default::default();
        self.bench.put("node", RequestKind::FastTokens(Box::new(request)));
        assert!(self.bench.log.is_empty() || self.bench.last_frame.answers.is_empty(), "answered before the commit");
        self.bench.commit_all();
        self.bench.last_frame.answers[0].verdict.clone()
    }

    /// Decides a login, and stores nothing. Also returns the version that it has read.
    fn decide(&mut self, by: By, requests: bool, invalidates: bool) -> Option<(u64, TokenOutcome)> {
        let HomeReply::FastTokens(stored, now) = self.ask(None) else { panic!() };
        let prove = |token: &str| {
            let message = [&b"ann\0"[..], &keyed_hash(token.as_bytes().try_into().unwrap(), "Initiator")].concat();
            let mut exchange = Exchange::new(Mechanism::HashedToken(self.binding), "h", Default::default(), String::new());
            let Ok(SaslStep::Verify(claim)) = exchange.respond(&message) else { panic!() };
            let Claim::Fast(_, proof) = *claim else { panic!() };
            proof
        };
        let proof;
        let evidence = match by {
            By::Source(valid_for) => Evidence::Source(valid_for),
            By::Token(token) => {
                proof = prove(token);
                Evidence::Token(&proof)
            }
        };
        let wish = &TokenWish { agent: self.agent.clone(), requested: requests.then_some(self.binding), invalidates };
        let login = TokenLogin { secret: [7; 32], jid: &ann(), account: &self.account, meta_applied: 9, wish, evidence };
        Some((stored.version, login.decide(*stored, now, [self.bench.number as u8; 32])?))
    }

    fn store(&mut self, (version, outcome): &(u64, TokenOutcome)) -> bool {
        outcome.slots.is_none_or(|slots| self.ask(Some((*version, slots))) == HomeReply::Done)
    }

    /// A login that must succeed. Returns the new token.
    fn log_in(&mut self, by: By, requests: bool, invalidates: bool) -> Option<String> {
        let decided = self.decide(by, requests, invalidates).unwrap();
        assert!(self.store(&decided));
        decided.1.issued.map(|(token, _)| token.0)
    }

    fn issue(&mut self) -> String {
        self.log_in(By::Source(None), true, false).unwrap()
    }

    fn with(&mut self, token: &str) -> Option<String> {
        self.log_in(By::Token(token), false, false)
    }

    fn accepts(&mut self, token: &str) -> bool {
        self.decide(By::Token(token), false, false).is_some()
    }
}

#[test]
fn a_token_is_renewed_after_a_day_and_holds_until_the_next_one_is_used() {
    let mut story = Story::new(Source::Password);
    let first = story.issue();
    assert_eq!(story.with(&first), None);
    story.wait(DAY - 1);
    let entries = story.bench.index;
    assert_eq!((story.with(&first), story.bench.index), (None, entries), "an ordinary login logs nothing");
    story.wait(1);
    let [lost, second] = [(); 2].map(|()| story.with(&first).unwrap());
    story.bench.restart();
    story.bench.commit_all();
    assert_eq!([&first, &lost, &second].map(|token| story.accepts(token)), [true, false, true]);
    assert_eq!(story.with(&second), None);
    assert!(!story.accepts(&first));
}

#[test]
fn a_token_expires_and_only_its_source_gives_an_outside_account_the_next() {
    for (source, valid_for, lifetime) in [
        (Source::Password, None, 21 * DAY),
        (Source::Ldap("1".into()), None, DAY),
        (Source::Token("1".into()), Some(HOUR), HOUR),
        (Source::Token("1".into()), Some(9 * DAY), DAY),
    ] {
        let mut story = Story::new(source.clone());
        let token = story.log_in(By::Source(valid_for), true, false).unwrap();
        story.wait(lifetime - 1);
        assert_eq!(story.log_in(By::Token(&token), true, false).is_none(), source.is_outside());
        story.wait(1);
        assert!(!story.accepts(&token), "{source:?}");
    }
}

#[test]
fn an_invalidated_token_comes_back_by_no_concurrent_login_and_no_late_retry() {
    finds("fast-invalidation-lost", "!story.accepts(&token)", || {
        let mut story = Story::new(Source::Password);
        let issue = story.decide(By::Source(None), true, false).unwrap();
        assert!(story.store(&issue) && story.store(&issue), "a retry is confirmed");
        let token = issue.1.issued.clone().unwrap().0.0;
        story.wait(2 * DAY);
        let concurrent = story.decide(By::Token(&token), false, false).unwrap();
        let next = story.log_in(By::Token(&token), false, true);
        assert!(!story.store(&concurrent) && !story.store(&issue) && !story.accepts(&token));
        assert_eq!(next, None);
    });
}

#[test]
fn a_token_holds_only_for_its_password_generation_client_and_mechanism() {
    finds("fast-salt-ignored", "!story.accepts(&token)", || {
        let changes: [fn(&mut Story); 4] = [
            |story| story.account.credentials = password(2).into(),
            |story| story.account.generation = 1,
            |story| story.agent = "desk".into(),
            |story| story.binding = TokenBinding::EndPoint,
        ];
        for change in changes {
            let mut story = Story::new(Source::Password);
            let token = story.issue();
            assert!(story.accepts(&token));
            change(&mut story);
            assert!(!story.accepts(&token));
        }
    });
}

#[test]
fn an_account_keeps_the_tokens_of_twenty_clients_and_drops_the_empty_slots_first() {
    let mut story = Story::new(Source::Password);
    let mut tokens = Vec::new();
    for agent in 0..22 {
        story.wait(10);
        story.agent = agent.to_string();
        tokens.push(story.issue());
        if agent == 7 {
            story.log_in(By::Token(&tokens[7]), false, true);
        }
    }
    let is_refused = |agent: &usize| {
        story.agent = agent.to_string();
        !story.accepts(&tokens[*agent])
    };
    assert_eq!((0..22).filter(is_refused).collect::<Vec<_>>(), [0, 7]);
}

#[test]
fn a_full_disk_takes_no_new_client_and_a_deleted_account_no_token() {
    let mut story = Story::new(Source::Password);
    let token = story.issue();
    story.bench.context.disk_full = true;
    story.log_in(By::Token(&token), false, true);
    story.agent = "desk".into();
    let issue = story.decide(By::Source(None), true, false).unwrap();
    assert!(!story.store(&issue));

    story.bench.context.disk_full = false;
    story.bench.delete(ann(), 1);
    story.wait(1);
    story.bench.commit_all();
    assert!(!story.store(&issue));
}

#[test]
fn a_node_that_is_behind_in_meta_does_not_call_a_new_token_bad() {
    let mut story = Story::new(Source::Password);
    story.issue();
    let HomeReply::FastTokens(stored, now) = story.ask(None) else { panic!() };
    let denials = [(8, now), (9, now), (8, now + HOUR)].map(|(applied, now)| stored.denial(applied, now));
    assert_eq!(denials, [Denial::TryLater, Denial::Refused, Denial::Refused]);
}
