use super::*;

const GUESSER: &str = "203.0.113.7";
const HOME: &str = "198.51.100.1";
const HIDDEN: &str = "";

/// A brake for ten failures a minute, and its clock.
struct Node(Brake, Duration);

fn node() -> Node {
    Node(Brake::new(10), Duration::ZERO)
}

fn attempt(name: &str, is_right: bool) -> Attempt {
    Attempt { account: BareJid::parse(&format!("{name}@localhost")).ok(), is_right }
}

impl Node {
    /// Makes all attempts at once. For each, the seconds until the client learns the result; `None` if it is refused.
    fn parallel(&mut self, attempts: impl IntoIterator<Item = (String, Attempt)>) -> Vec<Option<u64>> {
        let (start, mut outcomes, mut waiting) = (self.1, Vec::new(), Vec::new());
        for (address, attempt) in attempts {
            let source = address.parse().ok().map(LoginSource::of);
            if let Err(delay) = self.0.admit(source, &attempt, start) {
                waiting.push((delay, outcomes.len(), source, attempt));
            }
            outcomes.push(Some(0));
        }
        waiting.sort_by_key(|(delay, ..)| *delay);
        for (delay, number, source, attempt) in waiting {
            self.1 = start + delay;
            outcomes[number] = self.0.admit_delayed(source, &attempt, self.1).then_some(delay.as_secs());
        }
        outcomes
    }

    /// How many of these guesses get their result.
    fn guess(&mut self, number: usize, from: impl Fn(usize) -> String, name: impl Fn(usize) -> String) -> usize {
        self.parallel((0..number).map(|n| (from(n), attempt(&name(n), false)))).into_iter().flatten().count()
    }

    fn log_in(&mut self, from: &str, name: &str) -> Option<u64> {
        self.parallel([(from.to_owned(), attempt(name, true))])[0]
    }
}

fn always(text: &str) -> impl Fn(usize) -> String {
    move |_| text.to_owned()
}

#[test]
fn parallel_guesses_from_one_prefix_get_no_more_than_the_rate() {
    let mut node = node();
    let told: usize = (0..40).map(|_| node.guess(256, |n| format!("2001:db8::{n:x}"), always("romeo"))).sum();
    assert_eq!(node.1, 10 * MINUTE);
    assert!((100..=112).contains(&told), "{told}");
}

#[test]
fn one_guess_at_each_of_many_accounts_is_bounded_too() {
    let mut node = node();
    assert_eq!(node.guess(1000, always(GUESSER), |n| format!("a{n}")), 100);
    assert_eq!(node.guess(1000, always(GUESSER), |n| format!("b{n}")), 1);
    assert_eq!(node.log_in(HOME, "a1"), Some(0));
}

#[test]
fn many_addresses_share_the_rate_of_an_account_and_its_owner_gets_in() {
    let mut node = node();
    assert_eq!(node.log_in(HOME, "romeo"), Some(0));
    let botnet = |n| format!("203.0.113.{}", n % 50);
    assert!(node.guess(5000, botnet, always("romeo")) <= 10 + 50 * 3);
    assert_eq!(node.guess(5000, botnet, always("romeo")), 0);
    assert_eq!(node.log_in(HOME, "romeo"), Some(0));
    assert_eq!(node.guess(2, always("192.0.2.1"), always("romeo")), 2, "the owner travels, and mistypes");
    assert_eq!(node.log_in("192.0.2.1", "romeo"), Some(5));
}

#[test]
fn a_guesser_at_the_same_address_only_delays_the_owner() {
    for (address, has_logged_in) in [(HIDDEN, false), ("10.0.0.1", false), ("127.0.0.1", false), ("::1", false), (HOME, true)] {
        let mut node = node();
        if has_logged_in {
            node.log_in(address, "juliet");
        }
        let guesses = (0..256).map(|_| (address.to_owned(), attempt("romeo", false)));
        let owners = ["romeo", "nurse"].map(|name| (address.to_owned(), attempt(name, true)));
        let outcomes = node.parallel(guesses.chain(owners));
        assert!(outcomes[10..256].iter().all(|outcome| *outcome == Some(15)), "{address}");
        assert_eq!(outcomes[256..], [Some(15), Some(if address == HIDDEN { 0 } else { 5 })], "{address}");
    }
}

#[test]
fn the_first_login_from_an_office_passes_a_guesser_there() {
    let mut node = node();
    node.guess(256, always(HOME), always("romeo"));
    assert_eq!(node.log_in(HOME, "juliet"), Some(5));
    assert!(node.log_in(HOME, "romeo").is_some());
}

#[test]
fn a_right_guess_waits_and_is_refused_like_a_wrong_one() {
    let outcomes = |is_right| {
        let guesses = (0..40).map(|n| (GUESSER.to_owned(), attempt("romeo", is_right && n == 20)));
        node().parallel(guesses)
    };
    assert_eq!(outcomes(true), outcomes(false));
    assert_eq!(outcomes(true)[20], None);
}

#[test]
fn successes_are_not_limited_and_forgive_nothing() {
    let mut node = node();
    assert!((0..1000).all(|_| node.log_in(HOME, "juliet") == Some(0)));
    for _ in 0..10 {
        node.log_in(HOME, "juliet");
        node.guess(1, always(HOME), always("romeo"));
    }
    assert_eq!(node.log_in(HOME, "romeo"), Some(15));
}

#[test]
fn the_brake_ends_after_the_guessing_and_can_be_turned_off() {
    let mut node = node();
    node.guess(5000, always("10.0.0.1"), always("romeo"));
    node.1 += LEVEL_MAX;
    assert_eq!(node.log_in("10.0.0.1", "romeo"), Some(0));

    let mut node = Node(Brake::new(0), Duration::ZERO);
    assert_eq!((node.guess(1000, always(GUESSER), always("romeo")), node.1), (1000, Duration::ZERO));
}

#[test]
fn logins_that_are_being_checked_count_until_they_are_released() {
    let (Node(mut brake, now), source) = (node(), GUESSER.parse().ok().map(LoginSource::of));
    let ann = attempt("ann", false).account;
    for _ in 0..2 {
        assert_eq!((0..100).filter(|_| brake.reserve(source, ann.as_ref(), now).is_ok()).count(), 10);
        assert!(!brake.reserve_delayed(source, ann.as_ref(), now + LEVEL_MAX));
        assert!(brake.reserve(source, None, now).is_err() && brake.reserve(None, ann.as_ref(), now).is_err());
        (0..10).for_each(|_| brake.release(source, ann.as_ref()));
    }
}

#[test]
fn bad_tokens_without_a_name_delay_only_their_own_address() {
    let (Node(mut brake, now), [guesser, home]) =
        (node(), [GUESSER, HOME].map(|address| address.parse().ok().map(LoginSource::of)));
    (0..100).for_each(|_| brake.count(guesser, &Attempt { account: None, is_right: false }, now));
    assert_eq!([guesser, home].map(|source| brake.reserve(source, None, now).is_ok()), [false, true]);
}
