use proptest::prelude::*;

use super::*;

/// The times of each room's hits, in the order of its archive. A hit's id is its place there.
type Archives = Vec<Vec<u64>>;

fn room(number: usize) -> BareJid {
    BareJid::from_stored(&format!("{number}@c"))
}

fn first_search(archives: &Archives, max: usize) -> RoomSearch {
    RoomSearch { rooms: (0..archives.len()).map(|number| (room(number), None)).collect(), words: "tea".to_owned(), max }
}

fn page(times: &[u64], asked: &HitsRequest, text: &str) -> SearchPage {
    let end = asked.before.as_ref().map_or(times.len(), |id| id.parse().unwrap());
    let start = end.saturating_sub(asked.max as usize);

    let view = |place: usize| MessageView {
        id: Some(place.to_string()),
        time: Timestamp(times[place]),
        body: Some(text.to_owned()),
        ..MessageView::default()
    };
    SearchPage { messages: (start..end).map(view).collect(), next: (start > 0).then(|| start.to_string()) }
}

fn answer(archives: &Archives, search: &RoomSearch, text: &str) -> Element {
    let mut hits = Hits::new(search);
    for (room, before) in &search.rooms {
        let number: usize = room.local().unwrap().parse().unwrap();
        hits.add_page(room, page(&archives[number], &search.for_home(room.clone(), before.clone()), text));
    }
    hits.finish()
}

/// Follows the cursors as a client does. Returns the hits of all answers.
fn all_hits(archives: &Archives, max: usize, text: &str) -> Vec<Element> {
    let mut search = first_search(archives, max);
    let mut all = Vec::new();

    while !search.rooms.is_empty() {
        let (hits, rooms): (Vec<_>, Vec<_>) =
            answer(archives, &search, text).into_children().partition(|row| row.name() == "hit");
        assert!(hits.len() <= max && Fragment::of(&hits).as_str().len() <= HITS_BYTES_MAX);
        assert!(!hits.is_empty() || rooms.is_empty(), "no progress");

        all.extend(hits);
        search.rooms = parse_rooms(&Element::new("search", ns::ROOM_SEARCH).with_children(rooms), "before").unwrap();
    }
    all
}

fn assert_each_comes_once_in_archive_order(archives: &Archives, hits: &[Element]) {
    for (number, times) in archives.iter().enumerate() {
        let of_room = hits.iter().filter(|hit| hit.attribute("room") == Some(room(number).as_str()));
        let places: Vec<usize> = of_room.map(|hit| hit.attribute("id").unwrap().parse().unwrap()).collect();
        assert_eq!(places, Vec::from_iter((0..times.len()).rev()));
    }
}

fn archives() -> impl Strategy<Value = Archives> {
    prop::collection::vec(prop::collection::vec(0..60_u64, 0..50), 1..5)
}

proptest! {
    #[test]
    fn the_answers_have_each_hit_once_from_the_newest_on(mut archives in archives(), max in 1..60_usize) {
        archives.iter_mut().for_each(|times| times.sort_unstable());
        let hits = all_hits(&archives, max, "tea");

        assert_each_comes_once_in_archive_order(&archives, &hits);
        prop_assert!(hits.iter().rev().is_sorted_by_key(|hit| hit.attribute("time")));
    }

    #[test]
    fn times_that_go_back_lose_no_hit(archives in archives(), max in 1..60_usize) {
        assert_each_comes_once_in_archive_order(&archives, &all_hits(&archives, max, "tea"));
    }
}

#[test]
fn long_messages_are_cut_and_take_several_answers() {
    let archives = vec![vec![1, 2, 3]; 30];
    let hits = all_hits(&archives, HITS_MAX, &"&".repeat(2 * TEXT_CHARS_MAX));

    assert_each_comes_once_in_archive_order(&archives, &hits);
    assert_eq!(hits[0].text().len(), TEXT_CHARS_MAX);
}

#[test]
fn a_room_that_has_not_answered_keeps_its_cursor() {
    let search = RoomSearch { rooms: [(room(0), Some("7".to_owned()))].into(), words: "tea".to_owned(), max: 1 };
    let answer = Hits::new(&search).finish();

    let row = answer.children().next().unwrap();
    assert_eq!((row.attribute("before"), row.attribute("error")), (Some("7"), Some("unavailable")));
}
