//! In a cluster of an earlier feature level, nodes write only fields and kinds that programs of that level know. Replicas with
//! such programs would drop other fields, and then differ from the others.

use conclave_accounts::{Account, AccountRequest, Secret};
use conclave_cluster::meta::{ApiToken, Authority, Meta, MetaChange, MetaRequest, NewNode, Team, TeamRequest, UnixSeconds};
use conclave_cluster::shard::entry::ShardChange;
use conclave_cluster::wire::log::encode;
use conclave_cluster::wire::meta::encode_entry;
use conclave_muc::Origin;
use conclave_xmpp::{Attachment, Credentials, Feature};

use crate::bench::{Bench, join, open, say};
use crate::codec::entry;
use crate::samples::{bare, changes, session};
use crate::wire::Released;

const NONE: Vec<String> = Vec::new();

#[test]
fn entries_of_an_earlier_level_have_no_field_that_came_later() {
    let presence = Some("p".into());
    let origin = Origin { session: session(), attachment: Attachment(5), number: 12, floor: 11, iq: Some("i".into()), presence };
    for &(level, ref released) in Released::all() {
        for change in changes() {
            let change = ShardChange::Room { room: bare("r@c"), origin: Some(origin.clone()), change };
            let entry = entry(change);
            assert_eq!(released.unknown(".conclave.log.v1.Entry", &encode(&entry, level)), NONE, "level {level}: {entry:?}");
        }
    }
}

/// Replicas must keep the same bytes. So the records that follow from old entries may not have new fields.
#[test]
fn records_of_a_room_that_an_earlier_level_made_have_no_field_that_came_later() {
    for &(level, ref released) in Released::all() {
        let mut bench = Bench::at_level(level);
        let asked = [("ann", join("Ann")), ("ann", say("before")), ("ann", open()), ("bob", join("Bob")), ("bob", say("hi"))];
        for (who, stanza) in asked {
            bench.ask(who, stanza.with("id", "7").with("xml:lang", "de"));
            bench.commit_all();
        }
        let records: Vec<_> = bench.replica.shard().freeze().collect();
        let is_packed = Feature::PackedLists.exists_at(level);
        let affiliations = if is_packed { ("affiliates", ".Affiliates") } else { ("affiliate/", ".Affiliate") };
        let parts = [("head", ".Head"), ("occupant/", ".Occupant"), affiliations, ("history/", ".Message")];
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
    for &(level, ref released) in Released::all() {
        assert_eq!(unknown_to_meta(level, released), NONE, "level {level}");
    }
}

/// This shows that the checks can fail.
#[test]
fn entries_of_a_later_level_have_fields_that_an_earlier_one_does_not_know() {
    let [(_, level_1), (_, level_2), ..] = Released::all() else { panic!("levels 1 and 2 are released") };
    let change = ShardChange::Room { room: bare("r@c"), origin: None, change: changes().remove(0) };
    let entry = entry(change);
    let unknown = level_1.unknown(".conclave.log.v1.Entry", &encode(&entry, 2));
    assert_eq!(unknown, [".conclave.log.v1.Seat has no field 4", ".conclave.log.v1.Creation has no field 3"]);
    let unknown = unknown_to_meta(3, level_2);
    let expected = [10, 11, 12].map(|field| format!(".conclave.meta.v1.Change has no field {field}"));
    assert_eq!(unknown, [&expected[..], &[".conclave.meta.v1.Head has no field 7".to_owned()]].concat());
}

#[test]
fn the_manual_lists_each_feature_at_its_level() {
    let page = include_str!("../../../../docs/formats.md");
    let rows = page.lines().skip_while(|line| !line.starts_with("| Level |")).skip(2).take_while(|line| line.starts_with('|'));
    let level_and_features = |row: &str| {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        format!("{}: {}", cells[1], cells[3])
    };
    let listed: Vec<String> = rows.map(level_and_features).collect();

    let describe = |features: &[Feature]| {
        let summaries: Vec<&str> = features.iter().map(|feature| feature.summary()).collect();
        format!("{}: {}", features[0].level(), summaries.join(" "))
    };
    let known: Vec<String> = Feature::ALL.chunk_by(|one, next| one.level() == next.level()).map(describe).collect();

    assert_eq!(listed, known);
    assert_eq!(known.len(), conclave_cluster::meta::FEATURE_LEVEL as usize);
}
