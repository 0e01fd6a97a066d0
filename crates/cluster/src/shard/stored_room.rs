//! Rooms as records of the state store. Each part of a room has a record of its own; `proto/room.proto` describes the keys.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use conclave_meta::Undecodable;
use conclave_muc::effect::GroupchatMessage;
use conclave_muc::versions::Versions;
use conclave_muc::{
    Affiliate, Hat, JoinRequests, LazyQueue, Moderated, Numbered, Occupant, PostId, Recent, RecentMessage, Remembered, Room,
    RoomState, SlowedSender, Subject, VCard,
};
use conclave_xmpp::{BareJid, Timestamp};
use sha2::{Digest, Sha256};

use crate::planted::{self, Bug};
use crate::shard::block::Block;
use crate::shard::interner::Interner;
use crate::shard::packing::{Layout, StoredList};
use crate::wire::room;

const ROOM: &[u8] = b"room/";
const HEAD: &str = "head";
const TOMBSTONE: &str = "grave";
const SUBJECT: &str = "subject";
const AFFILIATE: &str = "affiliate/";
const PACKED_AFFILIATES: &str = "affiliates";
const OCCUPANT: &str = "occupant/";
const HISTORY: &str = "history/";
const VCARD: &str = "vcard";
const VERSIONS: &str = "versions";
const HAT: &str = "hat/";
const MODERATED: &str = "moderated/";
const PACKED_MODERATIONS: &str = "moderations";
const INVITED: &str = "invited/";
const REQUEST: &str = "request/";
const SPEAKER: &str = "speaker/";
const POST_ID: &str = "post/";
const REMOTE_LINE: &str = "remote/";

/// The maximum length of a JID, nick or URI in a key, in bytes. A key contains up to two such names, and must fit the state
/// store's limit of 1024 bytes.
const NAME_BYTES_MAX: usize = 480;

/// The records that differ between two versions of a room. `before` or `after` is `None` if the room does not exist in that
/// version. In the result, `None` marks a deleted record. Parts that both versions share in memory are skipped.
pub fn changes(before: Option<&Room>, after: Option<&Room>, layout: Layout) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
    changes_among(before, after, [layout; 2], None)
}

/// Whether `key` belongs to a room's record of the kind `part`.
///
/// The part follows a zero byte. Plain JIDs and nicks contain none. Hashed ones do, but only hex digits follow it.
pub(crate) fn is_room_part(key: &[u8], part: &str) -> bool {
    key.starts_with(b"room/") && key.split(|byte| *byte == 0).skip(1).any(|rest| rest.starts_with(part.as_bytes()))
}

/// The affiliations in a record of a shard; none if it is of another kind.
pub(crate) fn affiliates_in(key: &[u8], value: &[u8]) -> Result<Vec<(BareJid, Affiliate)>, Undecodable> {
    if is_room_part(key, AFFILIATE) {
        return Ok(vec![room::decode_affiliate(value)?]);
    }
    if is_room_part(key, PACKED_AFFILIATES) { room::unpack_affiliates(value) } else { Ok(Vec::new()) }
}

/// The records that differ between two versions of a room, each in its layout; `None` marks a deleted record. If `affiliates` is
/// given, only the affiliations of those JIDs may differ.
pub(crate) fn changes_among(
    before: Option<&Room>,
    after: Option<&Room>,
    layouts: [Layout; 2],
    affiliates: Option<&BTreeSet<BareJid>>,
) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
    let Some(jid) = before.or(after).map(Room::jid) else { return Vec::new() };
    let mut difference = Difference { prefix: prefix(jid), layouts, changes: Vec::new() };
    let tombstones = [before, after].map(|room| room?.tombstone());
    difference.of_part(TOMBSTONE, tombstones, |tombstone| room::encode_room_tombstone(jid, tombstone));
    let (before, after) = (before.and_then(Room::state), after.and_then(Room::state));
    difference.of_heads(jid, before.as_ref(), after.as_ref());
    difference.of_subjects(before.as_ref(), after.as_ref());
    difference.of_affiliates(before.as_ref(), after.as_ref(), affiliates);
    difference.of_occupants(before.as_ref(), after.as_ref());
    difference.of_histories(before.as_ref(), after.as_ref());
    difference.of_part(VCARD, [&before, &after].map(|state| state.as_ref()?.vcard.as_ref()), room::encode_vcard);
    difference.of_part(VERSIONS, [&before, &after].map(|state| state.as_ref()?.versions.as_ref()), room::encode_versions);
    difference.of_hats(before.as_ref(), after.as_ref());
    difference.of_requests(before.as_ref(), after.as_ref());
    difference.of_moderations(before.as_ref(), after.as_ref());

    let states = [before.as_ref(), after.as_ref()];
    difference.of_numbered(INVITED, states.map(|state| Some(&state?.invitations)), room::encode_invited);
    difference.of_numbered(SPEAKER, states.map(|state| Some(state?.speakers.items())), room::encode_speaker);
    difference.of_numbered(POST_ID, states.map(|state| Some(state?.post_ids.items())), room::encode_post_id);
    difference.of_numbered(REMOTE_LINE, states.map(|state| Some(state?.remote_lines.items())), room::encode_recent_line);
    difference.changes
}

/// All state store records of a room, as pairs of key and value.
pub fn records(room: &Room, layout: Layout) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut records: Vec<_> =
        changes(None, Some(room), layout).into_iter().filter_map(|(key, value)| Some((key, value?))).collect();
    records.retain(|(key, _)| !(planted::is(Bug::SnapshotWithoutOccupancy) && is_of_occupant(key)));
    records
}

/// Decodes all rooms from a shard's key-value records. The records may come in any order; those not about rooms are skipped.
pub fn read<'a>(records: impl Iterator<Item = (&'a [u8], &'a [u8])>) -> Result<BTreeMap<BareJid, Room>, Undecodable> {
    read_interning(records, &mut Interner::new(0))
}

pub(crate) fn read_interning<'a>(
    records: impl Iterator<Item = (&'a [u8], &'a [u8])>,
    jids: &mut Interner<BareJid>,
) -> Result<BTreeMap<BareJid, Room>, Undecodable> {
    let mut rooms: BTreeMap<&[u8], Parts> = BTreeMap::new();
    for (key, value) in records {
        let Some(rest) = key.strip_prefix(ROOM) else { continue };
        let (room, part) = split(rest).ok_or_else(|| Undecodable::lacks("the terminator of the room address in a key"))?;
        rooms.entry(room).or_default().take(part, value, jids)?;
    }
    rooms.into_values().map(Parts::room).collect()
}

struct Difference {
    prefix: Vec<u8>,
    /// The layout before and after.
    layouts: [Layout; 2],
    changes: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Difference {
    fn put(&mut self, part: &str, name: &str, value: Option<Vec<u8>>) {
        let key = [&self.prefix, part.as_bytes(), named(name).as_bytes()].concat();
        self.changes.push((key, value));
    }

    fn of_heads(&mut self, jid: &BareJid, before: Option<&RoomState>, after: Option<&RoomState>) {
        let same = |before: &RoomState, after: &RoomState| {
            Arc::ptr_eq(&before.config, &after.config)
                && before.locked == after.locked
                && before.locked_until == after.locked_until
                && before.occupant_key == after.occupant_key
                && before.used == after.used
                && before.archive == after.archive
                && before.trimming == after.trimming
                && before.imported == after.imported
                && before.merged == after.merged
                && before.created == after.created
                && before.creator == after.creator
                && before.is_recoverable == after.is_recoverable
                && before.announced == after.announced
                && before.retracted == after.retracted
                && before.invite_tokens == after.invite_tokens
                && (before.removals.ptr_eq(&after.removals) || before.removals == after.removals)
                && before.legacy_speakers == after.legacy_speakers
                && before.muted == after.muted
        };
        let unchanged = match (before, after) {
            (Some(before), Some(after)) => same(before, after),
            (before, after) => before.is_none() && after.is_none(),
        };
        if !unchanged {
            self.put(HEAD, "", after.map(|after| room::encode_head(jid, after)));
        }
    }

    fn of_subjects(&mut self, before: Option<&RoomState>, after: Option<&RoomState>) {
        let subject = |state: Option<&RoomState>| state.and_then(|state| state.subject.clone());
        let message = |subject: &Option<Subject>| subject.as_ref().map(|subject| Arc::as_ptr(&subject.message));
        let (before, after) = (subject(before), subject(after));
        if message(&before) != message(&after) {
            self.put(SUBJECT, "", after.as_ref().map(room::encode_subject));
        }
    }

    fn keeps_layout(&self) -> bool {
        self.layouts[0] == self.layouts[1]
    }

    /// Compares the packed record of a list. Returns those of the two states in which the list has single records instead.
    fn of_packed<'a>(
        &mut self,
        part: &str,
        [before, after]: [Option<&'a RoomState>; 2],
        pack: fn(&RoomState) -> Option<Vec<u8>>,
    ) -> [Option<&'a RoomState>; 2] {
        let before = StoredList::new(before, self.layouts[0], pack);
        let after = StoredList::new(after, self.layouts[1], pack);

        if before.packed != after.packed {
            self.put(part, "", after.packed);
        }
        [before.single, after.single]
    }

    fn of_affiliates(&mut self, before: Option<&RoomState>, after: Option<&RoomState>, among: Option<&BTreeSet<BareJid>>) {
        if self.keeps_layout() && before.zip(after).is_some_and(|(before, after)| before.affiliates.ptr_eq(&after.affiliates)) {
            return;
        }

        let [before, after] = self.of_packed(PACKED_AFFILIATES, [before, after], room::pack_affiliates);
        // Packing deletes the unchanged affiliations too, and unpacking writes them.
        let among = among.filter(|_| before.is_some() && after.is_some());

        let all = |state: Option<&RoomState>| state.map(|state| state.affiliates.clone()).unwrap_or_default();
        let (before, after) = (all(before), all(after));
        let [had, has] = [&before, &after].map(|all| among.into_iter().flatten().filter_map(|jid| all.get_key_value(jid)));
        let changed = if among.is_some() { differing(had, has) } else { differing(before.iter(), after.iter()) };
        for (jid, affiliate) in changed {
            self.put(AFFILIATE, jid.as_str(), affiliate.map(|affiliate| room::encode_affiliate(jid, affiliate)));
        }
    }

    fn of_occupants(&mut self, before: Option<&RoomState>, after: Option<&RoomState>) {
        let [before, after] = [before, after].map(|state| state.map(|state| state.occupants.to_map()).unwrap_or_default());
        if before.ptr_eq(&after) {
            return;
        }
        for (nick, occupant) in differing(before.iter(), after.iter()) {
            self.put(OCCUPANT, nick.as_str(), occupant.map(|occupant| room::encode_occupant(occupant)));
        }
    }

    /// Compares the message histories of two versions of a room. `differing` needs its inputs sorted by stanza id. The histories
    /// already are, because a stanza id starts with the fixed-width log index.
    fn of_histories(&mut self, before: Option<&RoomState>, after: Option<&RoomState>) {
        if before.zip(after).is_some_and(|(before, after)| before.history.shares_encoding(&after.history)) {
            return;
        }
        let all = [before, after].map(|state| state.map(|state| state.history.to_queue()).unwrap_or_default());
        let [before, after] = all.each_ref().map(|history| history.iter().map(|message| (&message.stanza_id, message)));
        for (id, message) in differing(before, after) {
            self.put(HISTORY, id, message.map(|message| room::encode_message(message)));
        }
    }

    /// Compares two versions of a part of a room that is stored as a single record.
    fn of_part<T>(&mut self, part: &str, [before, after]: [Option<&Arc<T>>; 2], encode: impl Fn(&T) -> Vec<u8>) {
        if before.map(Arc::as_ptr) != after.map(Arc::as_ptr) {
            self.put(part, "", after.map(|after| encode(after)));
        }
    }

    fn of_hats(&mut self, before: Option<&RoomState>, after: Option<&RoomState>) {
        if before.zip(after).is_some_and(|(before, after)| before.hats.ptr_eq(&after.hats)) {
            return;
        }
        let [before, after] = [before, after].map(|state| state.into_iter().flat_map(|state| state.hats.iter()));
        for (uri, hat) in differing(before, after) {
            self.put(HAT, uri, hat.map(|hat| room::encode_hat(uri, hat)));
        }
    }

    fn of_requests(&mut self, before: Option<&RoomState>, after: Option<&RoomState>) {
        let [before, after] = [before, after].map(|state| state.into_iter().flat_map(|state| state.join_requests.iter()));
        for (jid, request) in differing(before, after) {
            self.put(REQUEST, jid.as_str(), request.map(|request| room::encode_join_request(request)));
        }
    }

    /// Compares two versions of a list whose items are stored under their numbers.
    fn of_numbered<T>(&mut self, part: &str, [before, after]: [Option<&Numbered<T>>; 2], encode: fn(&T) -> Vec<u8>) {
        if before.zip(after).is_some_and(|(before, after)| before.ptr_eq(after)) {
            return;
        }
        for (number, item) in differing(before.into_iter().flatten(), after.into_iter().flatten()) {
            self.put(part, &format!("{number:016x}"), item.map(|item| encode(item)));
        }
    }

    /// Compares the moderation logs of two versions of a room. `differing` needs its inputs sorted by id. The logs already are,
    /// because their ids are fixed-width sequence numbers.
    fn of_moderations(&mut self, before: Option<&RoomState>, after: Option<&RoomState>) {
        if self.keeps_layout()
            && before.zip(after).is_some_and(|(before, after)| is_same_log(&before.moderated, &after.moderated))
        {
            return;
        }

        let [before, after] = self.of_packed(PACKED_MODERATIONS, [before, after], room::pack_moderations);
        let all = [before, after].map(|state| state.map(|state| state.moderated.to_queue()).unwrap_or_default());
        let [before, after] = all.each_ref().map(|all| all.iter().map(|moderated| (moderated.id(), moderated)));
        for (id, moderated) in differing(before, after) {
            self.put(MODERATED, &id, moderated.map(|moderated| room::encode_moderated(moderated)));
        }
    }
}

/// A moderation log only gains new actions and drops its oldest ones. So every change shows in its length or in its first action.
fn is_same_log(before: &LazyQueue<Moderated>, after: &LazyQueue<Moderated>) -> bool {
    if !before.is_decoded() || !after.is_decoded() {
        return before.shares_encoding(after);
    }
    before.len() == after.len() && before.peek().map(Arc::as_ptr) == after.peek().map(Arc::as_ptr)
}

/// Compares two maps, given as iterators that must be sorted by key. Returns each new or changed key with its value, and each
/// deleted key with `None`.
fn differing<'a, K: Ord, V: 'a>(
    before: impl Iterator<Item = (K, &'a Arc<V>)>,
    after: impl Iterator<Item = (K, &'a Arc<V>)>,
) -> Vec<(K, Option<&'a Arc<V>>)> {
    let (mut before, mut after) = (before.peekable(), after.peekable());
    let mut out = Vec::new();
    loop {
        let order = match (before.peek(), after.peek()) {
            (None, None) => return out,
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some((before, _)), Some((after, _))) => before.cmp(after),
        };
        let former = if order.is_le() { before.next() } else { None };
        let latter = if order.is_ge() { after.next() } else { None };
        match (former, latter) {
            (Some((_, former)), Some((_, latter))) if Arc::ptr_eq(former, latter) => {}
            (_, Some((key, latter))) => out.push((key, Some(latter))),
            (Some((key, _)), None) => out.push((key, None)),
            (None, None) => {}
        }
    }
}

/// The beginning of the keys of a room.
pub fn prefix(room: &BareJid) -> Vec<u8> {
    [ROOM, named(room.as_str()).as_bytes(), b"\0"].concat()
}

/// Encodes a name (a JID, nick or URI) for use in a key. A long name is replaced by a zero byte followed by the name's hash. No
/// name contains a zero byte (RFC 3920, appendices A.5 and B.5), so the two forms never collide.
fn named(name: &str) -> Cow<'_, str> {
    if name.len() <= NAME_BYTES_MAX {
        return Cow::Borrowed(name);
    }
    let digits = hex::encode(Sha256::digest(name.as_bytes()));
    Cow::Owned(format!("\0{digits}"))
}

fn number_of(digits: &[u8]) -> Result<u64, Undecodable> {
    let number = std::str::from_utf8(digits).ok().and_then(|digits| u64::from_str_radix(digits, 16).ok());
    number.ok_or_else(|| Undecodable::lacks("a hexadecimal number in a key"))
}

fn is_of_occupant(key: &[u8]) -> bool {
    let part = key.strip_prefix(ROOM).and_then(split).map(|(_, part)| part);
    part.is_some_and(|part| part.starts_with(OCCUPANT.as_bytes()))
}

/// Splits a key, without its prefix, into the room's name and the name of the record within that room.
fn split(rest: &[u8]) -> Option<(&[u8], &[u8])> {
    // A zero byte ends the room's name. Search from the second byte, because a long name is stored as a zero byte followed by a
    // hash.
    let end = rest.iter().skip(1).position(|byte| *byte == 0)? + 1;
    Some((&rest[..end], &rest[end + 1..]))
}

/// Collects the state store records of one room while a shard is loaded.
#[derive(Default)]
struct Parts<'a> {
    head: Option<&'a [u8]>,
    tombstone: Option<&'a [u8]>,
    subject: Option<&'a [u8]>,
    affiliates: Vec<(BareJid, Arc<Affiliate>)>,
    occupants: Vec<Arc<Occupant>>,
    /// The encoded messages of the room's history, by stanza id.
    history: BTreeMap<&'a [u8], &'a [u8]>,
    vcard: Option<VCard>,
    versions: Option<Versions>,
    hats: Vec<(String, Arc<Hat>)>,
    /// The room's encoded moderation actions, by their ids.
    moderated: BTreeMap<&'a [u8], &'a [u8]>,
    packed_moderations: Option<&'a [u8]>,
    invitations: Remembered,
    join_requests: JoinRequests,
    speakers: Recent<SlowedSender>,
    post_ids: Recent<PostId>,
    remote_lines: Recent<RecentMessage>,
}

impl<'a> Parts<'a> {
    fn take(&mut self, part: &'a [u8], value: &'a [u8], jids: &mut Interner<BareJid>) -> Result<(), Undecodable> {
        if part == HEAD.as_bytes() {
            self.head = Some(value);
        } else if part == TOMBSTONE.as_bytes() {
            self.tombstone = Some(value);
        } else if part == SUBJECT.as_bytes() {
            self.subject = Some(value);
        } else if part.starts_with(AFFILIATE.as_bytes()) {
            let (jid, affiliate) = room::decode_affiliate(value)?;
            self.add_affiliate(jid, affiliate, jids);
        } else if part == PACKED_AFFILIATES.as_bytes() {
            for (jid, affiliate) in room::unpack_affiliates(value)? {
                self.add_affiliate(jid, affiliate, jids);
            }
        } else if part.starts_with(OCCUPANT.as_bytes()) {
            self.occupants.push(room::decode_occupant(value)?.into());
        } else if let Some(id) = part.strip_prefix(HISTORY.as_bytes()) {
            self.history.insert(id, value);
        } else if part == VCARD.as_bytes() {
            self.vcard = Some(room::decode_vcard(value)?);
        } else if part == VERSIONS.as_bytes() {
            self.versions = Some(room::decode_versions(value)?);
        } else if part.starts_with(HAT.as_bytes()) {
            let (uri, hat) = room::decode_hat(value)?;
            self.hats.push((uri, hat.into()));
        } else if let Some(id) = part.strip_prefix(MODERATED.as_bytes()) {
            self.moderated.insert(id, value);
        } else if part == PACKED_MODERATIONS.as_bytes() {
            self.packed_moderations = Some(value);
        } else if part.starts_with(INVITED.as_bytes()) {
            let invited = room::decode_invited(value)?;
            self.invitations.insert_mut(invited.number, invited.into());
        } else if part.starts_with(REQUEST.as_bytes()) {
            let request = room::decode_join_request(value)?;
            self.join_requests.insert_mut(request.jid.clone(), request.into());
        } else if let Some(digits) = part.strip_prefix(SPEAKER.as_bytes()) {
            self.speakers.insert(number_of(digits)?, room::decode_speaker(value)?);
        } else if let Some(digits) = part.strip_prefix(POST_ID.as_bytes()) {
            self.post_ids.insert(number_of(digits)?, room::decode_post_id(value)?);
        } else if let Some(digits) = part.strip_prefix(REMOTE_LINE.as_bytes()) {
            self.remote_lines.insert(number_of(digits)?, room::decode_recent_line(value)?);
        } else {
            return Err(Undecodable::lacks("a known room record type"));
        }
        Ok(())
    }

    fn add_affiliate(&mut self, mut jid: BareJid, affiliate: Affiliate, jids: &mut Interner<BareJid>) {
        jids.intern(&mut jid);
        self.affiliates.push((jid, affiliate.into_shared()));
    }

    fn room(self) -> Result<(BareJid, Room), Undecodable> {
        if let (None, Some(tombstone)) = (self.head, self.tombstone) {
            let (jid, tombstone) = room::decode_room_tombstone(tombstone)?;
            return Ok((jid.clone(), Room::with_tombstone(jid, tombstone.into())));
        }

        let moderated = match self.packed_moderations {
            Some(record) => {
                let block = Block::of([record]);
                LazyQueue::encoded(move || {
                    block.read(room::unpack_moderations).map(|lists| lists.into_iter().flatten().collect())
                })?
            }
            None => lazy_moderations(Block::of(self.moderated.values()))?,
        };

        let (jid, head) = room::decode_head(self.head.ok_or_else(|| Undecodable::lacks("the room header"))?)?;
        let state = RoomState {
            invitations: self.invitations,
            join_requests: self.join_requests,
            speakers: self.speakers,
            post_ids: self.post_ids,
            remote_lines: self.remote_lines,
            moderated,
            affiliates: self.affiliates.into_iter().collect(),
            occupants: self.occupants.into_iter().collect(),
            subject: self.subject.map(|bytes| room::decode_subject(bytes, &jid)).transpose()?,
            history: lazy_history(Block::of(self.history.values()), jid.clone())?,
            vcard: self.vcard.map(Arc::new),
            versions: self.versions.map(Arc::new),
            hats: self.hats.into_iter().collect(),
            ..head
        };
        Ok((jid.clone(), Room::with_state(jid, state)))
    }
}

/// Encodes the room's history and moderation log, unless they have an item from after `idle_since`.
pub(super) fn encode_idle_queues(room: &mut Room, idle_since: Timestamp) {
    let jid = room.jid().clone();
    let Some((history, moderated)) = room.queues_mut() else { return };

    if history.is_decoded_and_idle_since(idle_since)
        && let Ok(encoded) = lazy_history(Block::of(history.iter().map(|message| room::encode_message(message))), jid)
    {
        *history = encoded;
    }
    if moderated.is_decoded_and_idle_since(idle_since)
        && let Ok(encoded) = lazy_moderations(Block::of(moderated.iter().map(|action| room::encode_moderated(action))))
    {
        *moderated = encoded;
    }
}

fn lazy_history(block: Block, jid: BareJid) -> Result<LazyQueue<GroupchatMessage>, Undecodable> {
    LazyQueue::encoded(move || block.read(|record| room::decode_message(record, &jid)))
}

fn lazy_moderations(block: Block) -> Result<LazyQueue<Moderated>, Undecodable> {
    LazyQueue::encoded(move || block.read(room::decode_moderated))
}
