//! What each device does, and when. The schedule follows from the options alone, so a slow server gets no less work.
//!
//! The proportions are assumptions about an office, not measurements of one.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use conclave_preload::Dice;

use super::Day;
use crate::accounts::Ring;

const CONTACTS: usize = 20;
const ROOM_MEMBERS: Range<usize> = 3..10;
const BODY_BYTES: Range<usize> = 10..200;

const MESSAGES_PER_LOGIN: usize = 20;
const MESSAGES_PER_RESUMPTION: usize = 10;
const MESSAGES_PER_STATUS: usize = 10;

/// One marker covers all earlier messages, so a member marks only one in this many messages of a room.
const ROOM_MESSAGES_PER_MARKER: usize = 3;

const TYPING_MS: Range<usize> = 1000..4000;
const UNREAD_MS: Range<usize> = 1000..5000;
const DISCONNECTED_MS: Range<usize> = 500..3000;
/// Shorter than the warm-up, so that the window has as many logins as logouts.
const LOGGED_OUT_MS: Range<usize> = 5000..10_000;

/// After an absence, a device has this long to connect before its next action.
const CONNECTING: Duration = Duration::from_millis(500);

/// Actions that would come later than this after the last window are brought forward.
const OVERTIME: Duration = Duration::from_secs(1);

pub struct Schedule {
    /// Each begins where the previous one ends.
    pub periods: Vec<Period>,
    pub people: Ring,
    /// The members of each room. The first is the owner.
    pub rooms: Vec<Vec<usize>>,
    pub messages: Vec<Message>,
    /// The desktop and the phone of the first person, then those of the second, and so on.
    pub devices: Vec<DevicePlan>,
    dice: Dice,
}

/// A part of the day with a constant rate: a warm-up, and then a measured window.
#[derive(Clone, Copy)]
pub struct Period {
    /// Messages with a body per second.
    pub rate: u16,
    pub start: Duration,
    pub window_start: Duration,
    pub end: Duration,
}

impl Period {
    pub fn length(self) -> Duration {
        self.end - self.start
    }

    fn messages(self) -> usize {
        usize::from(self.rate) * self.length().as_secs() as usize
    }
}

pub struct Message {
    pub author: usize,
    pub to: Chat,
    pub body_bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Chat {
    Room(usize),
    Person(usize),
}

#[derive(Default)]
pub struct DevicePlan {
    pub person: usize,
    pub resource: &'static str,
    /// Selects the node of the first connection.
    pub door: usize,
    pub rooms: Vec<usize>,
    pub steps: Vec<Step>,
    /// The messages that the device must have in the end.
    pub expected: BTreeSet<usize>,
    absences: Vec<Range<Duration>>,
}

pub struct Step {
    pub at: Duration,
    pub action: Action,
}

/// A number is a position in [`Schedule::messages`].
#[derive(Clone, Copy)]
pub enum Action {
    Type(usize),
    Send(usize),
    Read(usize),
    ChangeStatus,
    LogOut { until: Duration },
    Disconnect { until: Duration },
}

#[derive(Clone, Copy)]
enum DeviceKind {
    Desktop,
    Phone,
}

impl DeviceKind {
    fn of(self, person: usize) -> usize {
        2 * person + self as usize
    }
}

impl Schedule {
    pub fn new(day: &Day, periods: &[Period]) -> Schedule {
        let people = usize::from(day.people);
        let mut schedule = Schedule {
            periods: periods.to_vec(),
            people: Ring { accounts: people, contacts: CONTACTS.min((people - 1) / 2 * 2) },
            rooms: Vec::new(),
            messages: Vec::new(),
            devices: Vec::new(),
            dice: Dice::new(day.seed),
        };
        (0..people).for_each(|person| schedule.add_devices(person));
        (0..day.rooms.map_or(people / 2, usize::from)).for_each(|_| schedule.add_room());

        // Absences come first, because the other actions avoid them.
        for &period in periods {
            (0..period.messages() / MESSAGES_PER_LOGIN).for_each(|_| schedule.add_absence(period, DeviceKind::Desktop));
            (0..period.messages() / MESSAGES_PER_RESUMPTION).for_each(|_| schedule.add_absence(period, DeviceKind::Phone));
        }
        for &period in periods {
            (0..period.messages() / MESSAGES_PER_STATUS).for_each(|_| schedule.add_status(period));
            (0..period.messages()).for_each(|_| schedule.add_message(period));
        }

        schedule.devices.iter_mut().for_each(|device| device.steps.sort_by_key(|step| step.at));
        schedule
    }

    pub fn end(&self) -> Duration {
        self.periods.last().map_or(Duration::ZERO, |last| last.end) + OVERTIME
    }

    fn add_devices(&mut self, person: usize) {
        for resource in ["desktop", "phone"] {
            let door = self.dice.below(usize::from(u16::MAX));
            self.devices.push(DevicePlan { person, resource, door, ..DevicePlan::default() });
        }
    }

    fn add_room(&mut self) {
        let size = self.draw(ROOM_MEMBERS);
        let mut members = Vec::new();
        while members.len() < size {
            let person = self.dice.below(self.people.accounts);
            if !members.contains(&person) {
                members.push(person);
            }
        }

        for device in members.iter().copied().flat_map(devices_of) {
            self.devices[device].rooms.push(self.rooms.len());
        }
        self.rooms.push(members);
    }

    /// A desktop logs out, and a phone loses its connection. Adds nothing if the device is already absent at that time.
    fn add_absence(&mut self, period: Period, kind: DeviceKind) {
        let at = self.draw_time(period);
        let length = self.draw_duration(match kind {
            DeviceKind::Desktop => LOGGED_OUT_MS,
            DeviceKind::Phone => DISCONNECTED_MS,
        });
        let until = self.end().min(at + length);
        let action = match kind {
            DeviceKind::Desktop => Action::LogOut { until },
            DeviceKind::Phone => Action::Disconnect { until },
        };

        let absence = at..until + CONNECTING;
        let device = &mut self.devices[kind.of(self.dice.below(self.people.accounts))];
        if device.absences.iter().all(|other| other.end < absence.start || absence.end < other.start) {
            device.absences.push(absence);
            device.steps.push(Step { at, action });
        }
    }

    fn add_status(&mut self, period: Period) {
        let at = self.draw_time(period);
        let person = self.dice.below(self.people.accounts);
        let device = self.draw_device(person, at);
        self.add_step(device, at, Action::ChangeStatus);
    }

    /// Half of the messages go to a room, and half to a contact.
    fn add_message(&mut self, period: Period) {
        let number = self.messages.len();
        let message = if number.is_multiple_of(2) { self.draw_room_message() } else { self.draw_direct_message() };
        let at = self.draw_time(period);
        let sender = self.draw_device(message.author, at);
        let typing = self.draw_duration(TYPING_MS);
        self.add_step(sender, at.saturating_sub(typing), Action::Type(number));
        self.add_step(sender, at, Action::Send(number));

        let participants = match message.to {
            Chat::Room(room) => self.rooms[room].clone(),
            Chat::Person(contact) => vec![message.author, contact],
        };
        let is_direct = matches!(message.to, Chat::Person(_));
        for person in participants {
            for device in devices_of(person).into_iter().filter(|device| !is_direct || *device != sender) {
                self.devices[device].expected.insert(number);
            }
            if person != message.author && (is_direct || self.dice.below(ROOM_MESSAGES_PER_MARKER) == 0) {
                let read = self.end().min(at + self.draw_duration(UNREAD_MS));
                let reader = self.draw_device(person, read);
                self.add_step(reader, read, Action::Read(number));
            }
        }
        self.messages.push(message);
    }

    /// An absent device acts when it is back.
    fn add_step(&mut self, device: usize, at: Duration, action: Action) {
        let device = &mut self.devices[device];
        device.steps.push(Step { at: device.present_from(at), action });
    }

    fn draw_room_message(&mut self) -> Message {
        let room = self.dice.below(self.rooms.len());
        Message { author: *self.dice.pick(&self.rooms[room]), to: Chat::Room(room), body_bytes: self.draw(BODY_BYTES) }
    }

    fn draw_direct_message(&mut self) -> Message {
        let Ring { accounts, contacts } = self.people;
        let author = self.dice.below(accounts);
        let steps = 1 + self.dice.below(contacts / 2);
        let contact = (author + self.dice.pick(&[steps, accounts - steps])) % accounts;
        Message { author, to: Chat::Person(contact), body_bytes: self.draw(BODY_BYTES) }
    }

    /// Either device of a person, but the one that is back first if any is absent.
    fn draw_device(&mut self, person: usize, at: Duration) -> usize {
        let mut devices = devices_of(person);
        devices.rotate_left(self.dice.below(2));
        devices.sort_by_key(|device| self.devices[*device].present_from(at));
        devices[0]
    }

    /// Times are independent of each other, so bursts and pauses occur.
    fn draw_time(&mut self, period: Period) -> Duration {
        period.start + self.draw_duration(0..period.length().as_millis() as usize)
    }

    fn draw_duration(&mut self, milliseconds: Range<usize>) -> Duration {
        Duration::from_millis(self.draw(milliseconds) as u64)
    }

    fn draw(&mut self, range: Range<usize>) -> usize {
        range.start + self.dice.below(range.len())
    }
}

impl DevicePlan {
    fn present_from(&self, at: Duration) -> Duration {
        self.absences.iter().find(|absence| absence.contains(&at)).map_or(at, |absence| absence.end)
    }
}

fn devices_of(person: usize) -> [usize; 2] {
    [DeviceKind::Desktop.of(person), DeviceKind::Phone.of(person)]
}
