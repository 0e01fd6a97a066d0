use std::ops::Range;

use super::*;

/// A subscription that has asked for its first page. Meta's copy has the hash 0 from an earlier gateway.
struct Bench {
    subscription: Subscription,
    copy: BanListCopy,
}

fn entries(start: &str, numbers: Range<u32>) -> String {
    numbers.map(|number| format!("<{start}='{number:064x}'/>")).collect()
}

impl Bench {
    fn new() -> Bench {
        let source = BanListSource::parse("lists/n").unwrap();
        let subscription = Subscription::new(source, BareJid::from_stored("rooms"), "random".to_owned());
        let mut bench = Bench { subscription, copy: BanListCopy::default() };
        bench.copy.hashes.insert_mut([0; 32]);

        assert!(bench.request_at(0).contains("<subscribe "));
        bench.answer("result", "");
        assert!(bench.request_at(0).contains("<items "));
        bench
    }

    fn request_at(&mut self, now: u64) -> String {
        self.subscription.tick(now);
        String::from_utf8(self.subscription.take_request().unwrap_or_default()).unwrap()
    }

    fn receive(&mut self, name: &str, attributes: &str, content: &str) -> bool {
        let text = format!("<{name} xmlns='jabber:client' to='rooms' {attributes}>{content}</{name}>");
        self.subscription.receive(&RemoteStanza::from_text(text.as_bytes()).unwrap(), 0)
    }

    fn answer(&mut self, kind: &str, content: &str) {
        assert!(self.receive("iq", &format!("from='lists' type='{kind}' id='{}'", self.subscription.id()), content));
    }

    fn page(&mut self, numbers: Range<u32>, set: &str) {
        let items = format!("<items node='n'>{}</items>", entries("item id", numbers));
        self.answer("result", &format!("<pubsub xmlns='{}'>{items}<set xmlns='{}'>{set}</set></pubsub>", ns::PUBSUB, ns::RSM));
    }

    fn discover(&mut self, numbers: Range<u32>) {
        assert!(self.request_at(0).contains(ns::DISCO_ITEMS));
        self.answer("result", &format!("<query xmlns='{}' node='n'>{}</query>", ns::DISCO_ITEMS, entries("item name", numbers)));
    }

    fn refuse(&mut self, condition: &str) {
        self.answer("error", &format!("<error type='cancel'><{condition} xmlns='{}'/></error>", ns::STANZA_ERRORS));
    }

    fn event(&mut self, from: &str, content: &str) -> bool {
        self.receive("message", &format!("from='{from}'"), &format!("<event xmlns='{}'>{content}</event>", ns::PUBSUB_EVENT))
    }

    fn notify(&mut self, start: &str, numbers: Range<u32>) {
        assert!(self.event("lists", &format!("<items node='n'>{}</items>", entries(start, numbers))));
    }

    /// Applies all edits, and returns the numbers in meta's copy.
    fn stored(&mut self) -> Vec<u16> {
        while let Some(edit) = self.subscription.edit(&self.copy) {
            assert!(edit.added.len() + edit.removed.len() <= BanListEdit::HASHES_MAX);
            self.copy.apply(&edit);
        }
        self.copy.hashes.iter().map(|hash| u16::from_be_bytes([hash[30], hash[31]])).collect()
    }

    #[track_caller]
    fn assert_fault(&self, words: &str) {
        let fault = self.subscription.fault().unwrap();
        assert!(fault.contains(words), "{fault}");
    }
}

#[test]
fn only_the_last_page_replaces_the_copy_and_events_outrank_all_pages() {
    let mut bench = Bench::new();
    bench.page(1..3, "<last>two</last>");
    assert!(bench.request_at(0).contains("<after>two</after>"));
    bench.notify("retract id", 2..4);
    bench.notify("item id", 9..10);
    assert_eq!(bench.stored(), [0, 9]);

    bench.page(3..5, "<last>four</last>");
    bench.page(0..0, "");
    assert_eq!(bench.stored(), [1, 4, 9]);
    assert_eq!(bench.subscription.fault(), None);
}

#[test]
fn a_failed_fetch_removes_nothing_and_events_still_apply() {
    let check = |words: &str, fail: fn(&mut Bench)| {
        let mut bench = Bench::new();
        fail(&mut bench);
        if bench.subscription.fetch.is_some() {
            bench.discover(0..0);
        }

        bench.notify("item id", 7..8);
        assert_eq!(bench.stored(), [0, 7], "{words}");
        bench.assert_fault(words);
        assert!(bench.request_at(PAUSE_MS).contains("<subscribe "));
    };

    check("does not exist", |bench| bench.refuse("item-not-found"));
    check("forbidden", |bench| bench.refuse("forbidden"));
    check("stanza_bytes_max", |bench| bench.refuse("resource-constraint"));
    check("does not answer", |bench| bench.subscription.tick(ANSWER_MS));
    check("without the node's items", |bench| bench.answer("result", ""));
    check("only a part", |bench| bench.page(1..3, "<count>5</count>"));
    check("does not page", |bench| (0..2).for_each(|_| bench.page(1..3, "<last>two</last>")));
    check("was deleted", |bench| assert!(bench.event("lists", "<delete node='n'/>")));
    check("more than 20000", |bench| (0..41).for_each(|at| bench.page(at * 500..(at + 1) * 500, &format!("<last>{at}</last>"))));
}

#[test]
fn the_count_ends_a_fetch_only_on_its_first_page() {
    let mut single = Bench::new();
    single.page(1..3, "<last>two</last><count>2</count>");
    assert_eq!(single.stored(), [1, 2]);

    let mut paged = Bench::new();
    paged.page(1..3, "<last>two</last><count>4</count>");
    paged.page(3..5, "<last>four</last><count>4</count>");
    assert!(paged.request_at(0).contains("<after>four</after>"));
}

#[test]
fn a_source_that_pages_for_ever_fails_at_the_thousandth_page() {
    let mut bench = Bench::new();
    for page in 1..1000 {
        bench.page(1..2, &format!("<last>{page}</last>"));
        assert!(bench.request_at(0).contains("<after>"), "page {page}");
    }

    bench.page(1..2, "<last>1000</last>");
    bench.discover(0..0);
    bench.assert_fault("does not page");
}

#[test]
fn an_item_without_a_hash_counts_towards_the_whole_list() {
    let mut bench = Bench::new();
    let items = format!("<items node='n'><item id='other'/>{}</items>", entries("item id", 1..2));
    let set = format!("<set xmlns='{}'><count>2</count></set>", ns::RSM);
    bench.answer("result", &format!("<pubsub xmlns='{}'>{items}{set}</pubsub>", ns::PUBSUB));
    assert_eq!(bench.stored(), [1]);
}

#[test]
fn discovery_reads_a_list_whose_items_exceed_a_stanza() {
    let mut bench = Bench::new();
    bench.refuse("resource-constraint");
    bench.discover(1..3);

    assert_eq!(bench.stored(), [1, 2]);
    assert_eq!(bench.subscription.fault(), None);
}

#[test]
fn other_senders_nodes_and_ids_change_nothing() {
    let mut bench = Bench::new();
    for (from, node) in [("other", "n"), ("ann@lists", "n"), ("lists/desk", "n"), ("sub.lists", "n"), ("lists", "m")] {
        assert!(!bench.event(from, &format!("<items node='{node}'>{}</items>", entries("item id", 1..2))), "{from}");
    }
    for id in ["1".to_owned(), "+1".repeat(32), "ä".repeat(32), "1".repeat(66)] {
        assert!(bench.event("lists", &format!("<items node='n'><item id='{id}'/></items>")));
    }

    let empty = format!("<pubsub xmlns='{}'><items node='n'/></pubsub>", ns::PUBSUB);
    assert!(!bench.receive("iq", "from='lists' type='result' id='guess-2'", &empty));
    assert_eq!(bench.stored(), [0]);

    bench.answer("result", &empty);
    assert!(bench.stored().is_empty());
}

#[test]
fn events_fill_the_copy_only_to_its_limit() {
    let mut bench = Bench::new();
    (0..40).for_each(|at| bench.notify("item id", at * 500 + 1..(at + 1) * 500 + 1));
    assert_eq!(bench.stored().len(), BanListCopy::HASHES_MAX);
    bench.assert_fault("more than 20000");

    bench.notify("retract id", 0..1);
    assert_eq!(bench.stored().last(), Some(&20_000));
    assert_eq!(bench.subscription.fault(), None);
}

#[test]
fn an_edit_that_commits_after_its_retraction_is_undone() {
    let mut bench = Bench::new();
    bench.notify("item id", 1..2);
    let late = bench.subscription.edit(&bench.copy).unwrap();
    bench.notify("retract id", 1..2);
    assert_eq!(bench.stored(), [0]);

    bench.copy.apply(&late);
    assert_eq!(bench.stored(), [0]);
}

#[test]
fn the_next_fetch_begins_after_an_hour_or_soon_after_a_broken_stream() {
    for (has_gap, pause) in [(false, REFRESH_MS), (true, PAUSE_MS)] {
        let mut bench = Bench::new();
        if has_gap {
            bench.subscription.note_gap();
        }
        bench.page(1..2, "");

        assert_eq!(bench.request_at(pause - 1), "");
        assert!(bench.request_at(pause).contains("<subscribe "));
    }
}
