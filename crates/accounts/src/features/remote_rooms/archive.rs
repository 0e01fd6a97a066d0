//! Turns the results of a room's archive (XEP-0313) into the plain lines that the client has missed.

use conclave_xmpp::delay::delay;
use conclave_xmpp::{Condition, Element, Feature, Iq, Jid, Message, MessageKind, Stamp, Stanza, Timestamp, ns, stamp::TIES_MAX};

use super::cursor::{self, Cursor};
use super::{Repair, RepairStep, Repairing, is_same_room, requests};

/// The lines that one repair fetches, besides the held ones. A client that has missed more is better served by its own query.
const LINES_MAX: u32 = 500;

/// The pages that one repair asks for. That is enough for an archive that gives ten lines a page.
const PAGES_MAX: u32 = 50;

/// A result can be older than the cursor, because the cursor's line took time to arrive, and clocks differ. One that is much
/// older shows that the archive ignores the cursor, as ejabberd does with an id that it does not know.
const OLDER_MS_MAX: u64 = 600_000;

/// An archive that lacks a line of this age has expired it, and still has the later ones.
const EXPIRY_MS_MIN: u64 = 24 * 60 * 60 * 1000;

/// A client stamps a live line when it reads it. On a busy machine or a mobile link, that is up to this much later than the cursor
/// says.
const ARRIVAL_MS_MAX: u64 = 10_000;

/// The pause between the room's word that it has the seat, and the first query. MongooseIM writes its archive every two seconds.
const WRITE_MS_MAX: u64 = 5000;

const TIES: u64 = TIES_MAX as u64;

pub(super) fn result_in(stanza: &Stanza) -> Option<&Element> {
    stanza.payloads().iter().find(|payload| payload.is("result", ns::MAM))
}

pub(super) fn is_result_for_repair(stanza: &Stanza) -> bool {
    result_in(stanza).and_then(|result| result.attribute("queryid")).is_some_and(requests::is_of_repair)
}

/// A line from the archive.
struct Archived<'a> {
    id: &'a str,
    time: Timestamp,
    message: Message,
    author: Jid,
}

impl Archived<'_> {
    /// `None` if the result is malformed, or its line is not of `room`.
    fn read<'a>(result: &'a Element, room: &Jid) -> Option<Archived<'a>> {
        let forwarded = result.child("forwarded", ns::FORWARD)?;
        let time = cursor::stamp_of(forwarded.child("delay", ns::DELAY)?)?;

        let element = forwarded.child("message", ns::CLIENT)?;

        // Openfire names a result by its number in the database, but pages by the ids of the lines.
        let id = cursor::id_among(room, element.children()).or(result.attribute("id")).filter(|id| cursor::is_usable(id))?;
        let Ok(Stanza::Message(message)) = Stanza::from_element(element.clone()) else { return None };
        let author = message.head.from.clone().filter(|author| is_same_room(author, room))?;

        Some(Archived { id, time, message, author })
    }
}

impl Repair {
    pub(super) fn begin_pause(&mut self, now: u64) {
        self.step = RepairStep::Pause;
        self.due = now + WRITE_MS_MAX;
    }
}

impl Repairing<'_> {
    /// Call this when the room has the seat, so that every later line comes live.
    pub(super) fn pause(mut self) {
        if !self.decision.has(Feature::RoomViews) {
            return self.ask_archive();
        }

        self.repair.begin_pause(self.decision.at.clock);
        self.save();
    }

    pub(super) fn ask_archive(mut self) {
        let Some(cursor) = self.seat.cursor.as_ref().filter(|_| self.repair.pages < PAGES_MAX) else {
            return self.finish_incomplete();
        };

        if self.repair.step != RepairStep::Archive {
            let last_shown = cursor.time.plus(ARRIVAL_MS_MAX).min(self.decision.at.now);
            self.repair.stamp_us = self.repair.stamp_us.max(last_shown.0.saturating_mul(TIES));
            self.repair.early_held = self.held_lines().len() as u32;
        }

        // This page, or a later one, has the lines that did not fit.
        self.repair.has_dropped = false;
        self.repair.pages += 1;
        self.ask(RepairStep::Archive);
    }

    pub(super) fn take_result(mut self, result: &Element) {
        // Earlier results can have timed out while the shard had no home.
        if self.repair.epoch != self.decision.at.serial.epoch {
            return self.ask_archive();
        }

        // After the first result, the cursor's id is the archive's own, and its time can be that of a line without a delay.
        let live_cursor = self.seat.cursor.as_ref().filter(|_| self.repair.lines == 0);
        let oldest = live_cursor.map_or(Timestamp::default(), |cursor| cursor.time.minus(OLDER_MS_MAX));
        let line = Archived::read(result, &self.seat.occupant).filter(|line| line.time >= oldest);
        let Some(mut line) = line else { return self.finish_incomplete() };

        let place = self.place_of_held(line.id);
        match place {
            // The gap is closed. Further pages would only chase the talk, which the home has already.
            Some(place) if place >= self.repair.early_held as usize => return self.finish(),
            Some(_) => {}
            None if self.repair.lines >= LINES_MAX => return self.finish_incomplete(),
            None => self.repair.lines += 1,
        }

        self.repair.failures = 0;
        self.await_answer();

        // Some archives begin with the line that `after` names.
        if self.cursor_id() != Some(line.id) {
            // biboumi's archive lacks the ids by which a client recognises its own line.
            if let Some(Stanza::Message(live)) = place.and_then(|place| self.release_before(place)) {
                line.message = live;
            }
            self.show(line);
        }
        self.save();
    }

    /// Takes the error of a query. If the cursor's line has expired, its time stands in for it.
    pub(super) fn take_refusal(mut self, condition: Option<Condition>) {
        let expired_before = self.decision.at.now.minus(EXPIRY_MS_MIN);
        let old = self.seat.cursor.as_mut().filter(|cursor| cursor.id.is_some() && cursor.time < expired_before);
        let Some(cursor) = old.filter(|_| condition == Some(Condition::ItemNotFound)) else { return self.finish_incomplete() };

        cursor.id = None;
        self.ask_archive();
    }

    /// Takes the room's disco#info. A room without an archive can still answer queries, with nothing or with its short history.
    pub(super) fn note_features(&mut self, info: Option<&Element>) {
        let is_archive = |feature: &Element| feature.is("feature", ns::DISCO_INFO) && feature.attribute("var") == Some(ns::MAM);
        if !info.is_some_and(|info| info.children().any(is_archive)) {
            self.seat.cursor = None;
        }
    }

    /// Takes the result of the query, which follows its lines.
    pub(super) fn take_end_of_page(self, answer: &Iq) {
        let Some(fin) = answer.payload().filter(|fin| fin.is("fin", ns::MAM)) else { return self.finish_incomplete() };
        let last = fin.child("set", ns::RSM).and_then(|set| set.child("last", ns::RSM)).map(Element::text);
        let last = last.filter(|last| !last.is_empty());
        let is_complete = matches!(fin.attribute("complete"), Some("true" | "1"));

        let is_sound = last.as_deref().map_or(is_complete, |last| Some(last) == self.cursor_id());
        if !is_sound {
            return self.retry();
        }

        if is_complete && !self.repair.has_dropped { self.finish() } else { self.ask_archive() }
    }

    fn show(&mut self, Archived { id, time, mut message, author }: Archived<'_>) {
        let room = self.seat.occupant.to_bare();
        let now = self.decision.at.now;
        let stamp = self.next_stamp(time);
        self.seat.cursor = Some(Cursor { id: Some(id.into()), time: stamp.time.min(now) });

        // The author's real address in `<x/>` stays. The client needs it to decrypt the line of somebody whose presence it has missed.
        let is_of_archive = |payload: &Element| payload.is("delay", ns::DELAY) || cursor::is_id_by(&room, payload);
        message.payloads.retain(|payload| !is_of_archive(payload));
        message.payloads.push(Element::new("stanza-id", ns::STANZA_ID).with("by", room.as_str()).with("id", id));

        // With a delay, Profanity would show the user's own line a second time. Without one, another device sorts the line by its
        // arrival, so no later line may have an earlier stamp.
        if author.is_same(&self.seat.occupant) || stamp.time > now {
            self.repair.stamp_us = now.plus(ARRIVAL_MS_MAX).0.saturating_mul(TIES);
        } else {
            message.payloads.push(delay(room.as_str(), stamp));
        }

        if message.kind != MessageKind::Groupchat {
            return;
        }
        self.repair.has_read_subject |= message.is_subject() && self.view().is_some();

        let line = Stanza::Message(message);
        if !self.view().is_some_and(|view| view.has_aside(&line)) {
            self.deliver(&author, &line);
        }
    }

    /// Clients sort by stamps, and Gajim reverses equal ones. So stamps rise strictly, and none is later than the next live line.
    fn next_stamp(&mut self, archived: Timestamp) -> Stamp {
        let wanted = archived.min(self.decision.at.now).0.saturating_mul(TIES);
        let stamp = wanted.max(self.repair.stamp_us.saturating_add(1));

        self.repair.stamp_us = stamp;
        Stamp::tied(Timestamp(stamp / TIES), (stamp % TIES) as usize)
    }
}
