//! In a cluster of the previous release's feature level, nodes write only fields and kinds that programs of that level know.
//! Replicas with such programs would drop other fields, and then differ from the others.

use conclave_accounts::{Account, AccountRequest, Secret};
use conclave_cluster::shard::entry::{ShardChange, ShardEntry};
use conclave_cluster::wire::log::encode;
use conclave_meta::wire::encode_entry;
use conclave_meta::{
    ApiToken, Authority, FEATURE_LEVEL, FEATURE_LEVEL_MIN, Meta, MetaChange, MetaRequest, NewNode, Team, TeamRequest, UnixSeconds,
};
use conclave_muc::Origin;
use conclave_xmpp::{Attachment, Credentials, Feature};

use crate::bench::{Bench, join, open, say};
use crate::codec::entry;
use crate::samples::{bare, changes, session};
use crate::wire::Released;

const NONE: Vec<String> = Vec::new();

/// The releases at whose levels this program serves.
fn served() -> impl Iterator<Item = &'static (u32, Released)> {
    assert!(Released::all().iter().any(|(level, _)| *level == FEATURE_LEVEL_MIN), "the lowest level has no archive");
    Released::all().iter().filter(|(level, _)| *level >= FEATURE_LEVEL_MIN)
}

fn with_newest_flags(change: ShardChange) -> ShardEntry {
    ShardEntry { trashes_temporary: true, dates_members: true, ..entry(change) }
}

#[test]
fn entries_of_an_earlier_level_have_no_field_that_came_later() {
    let presence = Some("p".into());
    let origin = Origin { session: session(), attachment: Attachment(5), number: 12, floor: 11, iq: Some("i".into()), presence };
    for &(level, ref released) in served() {
        for change in changes() {
            let change = ShardChange::Room { room: bare("r@c"), origin: Some(origin.clone()), change };
            let entry = with_newest_flags(change);
            assert_eq!(released.unknown(".conclave.log.v1.Entry", &encode(&entry, level)), NONE, "level {level}: {entry:?}");
        }
    }
}

/// Replicas must keep the same bytes. So the records that follow from old entries may not have new fields.
#[test]
fn records_of_a_room_that_an_earlier_level_made_have_no_field_that_came_later() {
    for &(level, ref released) in served() {
        let mut bench = Bench::at_level(level);
        let asked = [("ann", join("Ann")), ("ann", say("before")), ("ann", open()), ("bob", join("Bob")), ("bob", say("hi"))];
        for (who, stanza) in asked {
            bench.ask(who, stanza.with("id", "7").with("xml:lang", "de"));
            bench.commit_all();
        }
        let records: Vec<_> = bench.replica.shard().freeze().collect();
        let parts = [("head", ".Head"), ("occupant/", ".Occupant"), ("affiliates", ".Affiliates"), ("history/", ".Message")];
        for (part, message) in parts {
            let prefix = format!("room/r@c\0{part}");
            let of_part: Vec<_> = records.iter().filter(|(key, _)| key.starts_with(prefix.as_bytes())).collect();
            assert!(!of_part.is_empty(), "no record of {part}");
            for (key, value) in of_part {
                let unknown = released.unknown(&format!(".conclave.room.v1{message}"), value);
                assert_eq!(unknown, NONE, "level {level}: {}", String::from_utf8_lossy(key));
            }
        }
    }
}

/// What nodes and administrators ask of meta, once its cluster has begun.
fn requests() -> Vec<MetaRequest> {
    let register = |node: u32| MetaRequest::Register {
        location: Default::default(),
        node,
        peer: format!("h{node}:1"),
        version: "1".to_owned(),
        clients: vec!["h:2".to_owned()],
        http: Some("h:3".to_owned()),
        feature_level: u32::MAX,
        service: Default::default(),
    };
    let ann = || bare("ann@example.org");
    let credentials = Credentials::derive("secret", &[1; 16], 4096).unwrap();
    let token = ApiToken::new("secret", &["rooms".to_owned()], 1, UnixSeconds(5)).unwrap();
    vec![
        register(1),
        register(2),
        MetaRequest::Made { shard: 0, voters: vec![1, 2] },
        MetaRequest::Account(AccountRequest::Add(ann(), credentials.clone())),
        TeamRequest::Create(Team { name: "Sales".to_owned(), members: [ann()].into(), ..Team::default() }).into(),
        TeamRequest::RaiseRevision { logged: 7 }.into(),
        MetaRequest::Account(AccountRequest::SetSuspended(ann(), true)),
        MetaRequest::Account(AccountRequest::Import(ann(), Account::new(credentials, 0, Default::default()), true)),
        MetaRequest::Account(AccountRequest::Delete(ann())),
        MetaRequest::AddApiToken { name: "bot".to_owned(), token },
        MetaRequest::DeleteApiToken { name: "bot".to_owned() },
        MetaRequest::BackedUp { seconds: UnixSeconds(7) },
        MetaRequest::Set { key: "admins".to_owned(), value: "a@example.org".to_owned() },
        MetaRequest::Invite { peer: "h3:1".to_owned() },
        MetaRequest::DrainWhenSafe { node: 2, is_safe: true, leaving: vec![2] },
        register(2),
        MetaRequest::Drain { node: 2 },
        MetaRequest::Remove { node: 3 },
    ]
}

/// Asks meta for everything in a cluster of this level. Returns the fields of its entries and of its first record that `released`
/// does not know.
fn unknown_to_meta(level: u32, released: &Released) -> Vec<String> {
    let mut meta = Meta::default();
    let begin = MetaRequest::Begin {
        cluster: "c".to_owned(),
        shards: 1,
        wait_for: 1,
        secret: Secret([7; 32]),
        authority: Authority { certificate: "certificate".to_owned(), key: "key".to_owned() },
        nodes: vec![NewNode { node: 1, peer: "h1:1".to_owned() }, NewNode { node: 2, peer: "h2:1".to_owned() }],
        service: Default::default(),
    };
    let (changes, _) = meta.decide(&begin).unwrap();
    changes.iter().chain([&MetaChange::FeatureLevel(level)]).for_each(|change| meta.apply(change));
    let mut unknown = Vec::new();
    for request in requests() {
        // Meta refuses what needs a higher level.
        let Ok((changes, _)) = meta.decide(&request) else { continue };
        unknown.extend(released.unknown(".conclave.meta.v1.Entry", &encode_entry(&changes)));
        changes.iter().for_each(|change| meta.apply(change));
        let head = meta.records().into_iter().find(|(key, _)| key == b"head").unwrap();
        unknown.extend(released.unknown(".conclave.meta.v1.Head", &head.1));
    }
    unknown.sort();
    unknown.dedup();
    unknown
}

#[test]
fn meta_writes_nothing_that_programs_of_the_cluster_s_level_do_not_know() {
    for &(level, ref released) in served() {
        assert_eq!(unknown_to_meta(level, released), NONE, "level {level}");
    }
}

/// This shows that the checks can fail.
#[test]
fn entries_of_a_later_level_have_fields_that_an_earlier_one_does_not_know() {
    let (_, previous) = served().next().unwrap();
    let entry = with_newest_flags(ShardChange::TeamRevision(7));
    let unknown = previous.unknown(".conclave.log.v1.Entry", &encode(&entry, FEATURE_LEVEL));
    assert_eq!(unknown, [75, 88].map(|field| format!(".conclave.log.v1.Entry has no field {field}")));

    let (_, first) = &Released::all()[0];
    assert_ne!(unknown_to_meta(FEATURE_LEVEL_MIN, first), NONE);
}

#[test]
fn the_manual_lists_each_feature_of_the_newest_level() {
    let page = include_str!("../../../../docs/internals/formats.md");
    let table = page.lines().skip_while(|line| !line.starts_with("| Level |")).take_while(|line| line.starts_with('|'));
    let rows = table.filter(|line| line.starts_with(&format!("| {FEATURE_LEVEL} |")));
    let listed: Vec<&str> = rows.map(|row| row.split('|').map(str::trim).nth(3).unwrap()).collect();

    let newest = Feature::ALL.iter().filter(|feature| feature.level() == FEATURE_LEVEL);
    let summaries: Vec<&str> = newest.map(|feature| feature.summary()).collect();

    assert_eq!(listed.join(" "), summaries.join(" "));
}
