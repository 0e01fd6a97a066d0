//! An account's file that has more than an account can hold.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use conclave_accounts::features::import::{AccountPlan, budget};
use conclave_accounts::{AccountStep, DataChange};
use conclave_meta::FEATURE_LEVEL;
use conclave_xmpp::{Timestamp, ns};

use super::world::account;

/// What an import makes of a file.
struct Outcome {
    /// The node and the id of each stored item.
    items: Vec<String>,
    losses: Vec<String>,
    /// How many parts the plan has tried.
    attempts: usize,
}

/// Cancels the plan after `attempts_max` parts.
fn plan_within(content: &str, attempts_max: usize) -> Option<Outcome> {
    let user = budget::parse_user(&format!("<user xmlns='{}'>{content}</user>", ns::PIE)).unwrap();
    let attempts = Arc::new(AtomicUsize::new(0));
    let counter = attempts.clone();
    let is_cancelled = move || counter.fetch_add(1, Ordering::Relaxed) > attempts_max;
    let plan = AccountPlan::unless_cancelled(account("ann"), &user, Timestamp(1), FEATURE_LEVEL, is_cancelled)?;

    let items = plan.steps().into_iter().filter_map(|step| match step {
        AccountStep::Data(_, DataChange::Item((node, id), _)) => Some(format!("{node} {id}")),
        _ => None,
    });
    // The plan asks once more at its end.
    Some(Outcome { items: items.collect(), losses: Vec::from_iter(plan.losses), attempts: attempts.load(Ordering::Relaxed) - 1 })
}

fn plan(content: &str) -> Outcome {
    plan_within(content, usize::MAX).unwrap()
}

fn numbered(count: usize, template: &str) -> String {
    (0..count).map(|number| template.replace('#', &number.to_string())).collect()
}

fn pubsub(nodes: &str) -> String {
    format!("<pubsub xmlns='{}'>{nodes}</pubsub>", ns::PUBSUB)
}

fn node(name: &str, items: usize, text: &str) -> String {
    format!("<items node='{name}'>{}</items>", numbered(items, &format!("<item id='#'><x xmlns='x'>{text}</x></item>")))
}

#[test]
fn a_list_ends_at_its_limit_with_one_loss() {
    let roster = format!("<query xmlns='{}'>{}</query>", ns::ROSTER, numbered(5000, "<item jid='c#@far'/>"));
    let requests = numbered(500, "<presence type='subscribe' from='r#@far'/>");
    let rules = numbered(1500, "<item type='jid' action='deny' value='b#@far'/>");
    let blocks = format!("<query xmlns='jabber:iq:privacy'><default name='l'/><list name='l'>{rules}</list></query>");
    let nodes = pubsub(&numbered(4000, "<items node='n#'/>"));

    for (content, attempts, first, further) in [
        (roster, 2001, "the contact c2000@far: a roster may have at most 2000 contacts", 2999),
        (requests, 401, "the subscription request of r400@far", 99),
        (blocks, 1001, "the block of b1000@far", 499),
        (nodes, 257, "the PEP node n256", 3743),
    ] {
        let outcome = plan(&content);
        let [loss] = &outcome.losses[..] else { panic!("{:?}", outcome.losses) };
        assert!(loss.starts_with(first) && loss.ends_with(&format!("left out after it: {further} more")), "{loss}");
        assert_eq!(outcome.attempts, attempts, "{loss}");
    }
}

#[test]
fn a_node_takes_only_its_last_items_but_the_first_bookmarks() {
    let outcome = plan(&pubsub(&node("n", 5000, "")));
    assert_eq!(outcome.losses, ["all but the last 1000 items of the PEP node n"]);
    assert_eq!((outcome.items.len(), outcome.items[0].as_str(), outcome.attempts), (1000, "n 4000", 1001));

    let outcome = plan(&pubsub(&node(ns::BOOKMARKS, 1002, "")));
    assert_eq!(outcome.items.len(), 1000);
    assert!(matches!(&outcome.losses[..], [loss] if loss.starts_with("the item 1000 ")), "{:?}", outcome.losses);
}

#[test]
fn all_items_share_the_storage_and_a_small_one_still_fits_after_a_large_one() {
    let large = "x".repeat(190_000);
    let private = format!("<query xmlns='{}'><x xmlns='large'>{large}</x></query>", ns::PRIVATE);
    let nodes = [node("a", 6, &large), node("b", 9, &large), node(ns::AVATAR_DATA, 1, &large), node("keys", 1, "key")];
    let outcome = plan(&(pubsub(&nodes.concat()) + &private));

    assert_eq!(outcome.items.join(","), "a 0,a 1,a 2,a 3,a 4,a 5,b 0,b 1,b 2,b 3,b 4,keys 0");
    let lost: Vec<&str> = outcome.losses.iter().map(|loss| loss.split(": the items").next().unwrap()).collect();
    assert_eq!(
        lost,
        ["the item 0 of the PEP node urn:xmpp:avatar:data", "the item 5 of the PEP node b", "the private XML of large"]
    );
}

#[test]
fn too_many_old_bookmarks_cost_no_other_private_xml() {
    let list = format!("<storage xmlns='{}'>{}</storage>", ns::BOOKMARKS_OLD, numbered(1001, "<conference jid='r#@far'/>"));
    let outcome = plan(&format!("<query xmlns='{}'>{list}<note xmlns='x'>kept</note></query>", ns::PRIVATE));

    assert_eq!(outcome.items, [" note x"]);
    assert_eq!(outcome.losses, ["the private XML of storage:bookmarks: an account may have at most 1000 bookmarks"]);
}

#[test]
fn an_item_that_replaces_another_counts_once() {
    let outcome = plan(&pubsub(&node("a", 1, &"x".repeat(190_000)).repeat(20)));
    assert_eq!((outcome.items, outcome.losses), (vec!["a 0".to_owned()], Vec::new()));
}

#[test]
fn a_cancelled_plan_has_no_result() {
    let content = pubsub(&node("n", 10, ""));
    assert!(plan_within(&content, 11).is_some());
    assert!(plan_within(&content, 5).is_none());
}

#[test]
fn a_node_refuses_an_account_above_the_budget() {
    let parse = |content: String| budget::parse_user(&format!("<user>{content}</user>")).map(drop);
    assert_eq!(parse("<a b=''/>".repeat(99_999)), Ok(()));
    assert!(parse("<a b=''/>".repeat(100_000)).unwrap_err().contains("more than 200000 elements"));
    assert!(parse(format!("<a xmlns='{}'>{}</a>", "n".repeat(20_000), "<b/>".repeat(1000))).is_err());
}
