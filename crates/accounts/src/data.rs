//! The data that an account stores, and its changes. The rules are in `features`.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Encoded, Fragment, Jid};

use crate::BoundSession;
use crate::blocklist::Blocklist;
use crate::fast::TokenSlots;
use crate::features::archive::Preferences;
use crate::features::import::archive::ArchiveMark;
use crate::features::last_activity::LastActivity;
use crate::features::pending::Pending;
use crate::features::pep::{Item, NodeConfig};
use crate::features::push::{self, PhoneRooms, PushRegistration, PushTarget};
use crate::features::roster::Contact;
use crate::features::teams::BookmarkOrigin;
use crate::features::wipes::{DueWipe, WipeKey};
use crate::lazy_roster::LazyRoster;
use crate::shared_map::SharedMap;

/// The data of one account. It outlives the account's sessions. Cloning must be cheap, because the home clones the data for each
/// request.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AccountData {
    /// The `<vCard/>` element. Since feature level 10, a new photo is stored as PEP items instead.
    pub vcard: Option<Fragment>,
    /// The roster.
    pub contacts: LazyRoster,
    /// Names the last change of the roster (RFC 6121 §2.6).
    pub roster_version: Option<Arc<str>>,
    /// The subscription requests that the account has not answered, by sender.
    pub requests: SharedMap<BareJid, Encoded>,
    /// The blocklist.
    pub blocked: Blocklist,
    /// The apps that want pushes.
    pub pushes: SharedMap<PushTarget, PushRegistration>,
    /// The FAST tokens, by client. Since feature level 12.
    pub fast_tokens: SharedMap<Arc<str>, TokenSlots>,
    /// The PEP nodes, by name.
    pub nodes: SharedMap<Arc<str>, NodeConfig>,
    /// The PEP items and the private XML, by node and id.
    pub items: SharedMap<(Arc<str>, Arc<str>), Item>,
    /// The JIDs that have subscribed explicitly to a PEP node, by node and account. Each list has the oldest first, and is never
    /// empty.
    pub subscribers: SharedMap<(Arc<str>, BareJid), Arc<[Jid]>>,
    /// The rooms of the account's teams whose bookmarks are settled. Since feature level 19.
    pub team_bookmarks: SharedMap<BareJid, BookmarkOrigin>,
    /// The id of the account's archive, which is the log index of its first message.
    pub archive: Option<u64>,
    /// `None` if the archive has no imported message. Since feature level 21.
    pub imported: Option<Arc<ArchiveMark>>,
    /// `None` if the archive has no older part. Since feature level 22.
    pub merged: Option<Arc<ArchiveMark>>,
    /// Which messages the archive takes; `None` means all.
    pub preferences: Option<Arc<Preferences>>,
    /// The offline messages from before feature level 15. Maps the log index of each to its size in bytes.
    pub offline: SharedMap<u64, u32>,
    /// The received messages that no client has taken, by log index.
    pub pending: SharedMap<u64, Pending>,
    /// The log index of the first message that was ever pending.
    pub tracked_since: Option<u64>,
    /// The log index of the last Bind2 login. Its client fetches all earlier messages from the archive.
    pub synced: Option<u64>,
    /// The wipes that the home has yet to carry out. Since feature level 22.
    pub wipes: SharedMap<WipeKey, DueWipe>,
    /// The last unavailable presence.
    pub last_activity: Option<LastActivity>,
}

/// A change of the field of [`AccountData`] with the same name. Each change replaces one record of the state store, or removes it
/// if the value is `None`. All but `VCard` are since feature level 10.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum DataChange {
    VCard(Option<Fragment>),
    Contact(BareJid, Option<Contact>),
    RosterVersion(Option<Arc<str>>),
    Request(BareJid, Option<Encoded>),
    Blocked(Jid, Option<()>),
    /// Since feature level 12.
    Push(PushTarget, Option<PushRegistration>),
    /// Since feature level 12.
    FastTokens(Arc<str>, Option<TokenSlots>),
    /// Removing a node also removes its items and subscribers.
    Node(Arc<str>, Option<NodeConfig>),
    Item((Arc<str>, Arc<str>), Option<Item>),
    Subscriber((Arc<str>, BareJid), Option<Arc<[Jid]>>),
    /// Since feature level 19.
    TeamBookmark(BareJid, Option<BookmarkOrigin>),
    Archive(Option<u64>),
    /// Since feature level 21.
    Imported(Option<Arc<ArchiveMark>>),
    /// See [`AccountData::merged`].
    Merged(Option<Arc<ArchiveMark>>),
    Preferences(Option<Arc<Preferences>>),
    Offline(u64, Option<u32>),
    /// Since feature level 15.
    Pending(u64, Option<Pending>),
    /// Since feature level 15.
    TrackedSince(Option<u64>),
    Synced(Option<u64>),
    /// Since feature level 22.
    Wipe(WipeKey, Option<DueWipe>),
    LastActivity(Option<LastActivity>),
}

impl AccountData {
    /// Applies a change, without checking any rule.
    pub fn apply(&mut self, change: &DataChange) {
        match change.clone() {
            DataChange::VCard(vcard) => self.vcard = vcard,
            DataChange::Contact(jid, contact) => {
                let contact = contact.map(|contact| self.sharing_groups(contact));
                self.contacts.set(&jid, contact);
            }
            DataChange::RosterVersion(version) => self.roster_version = version,
            DataChange::Request(jid, request) => self.requests.set(&jid, request),
            DataChange::Blocked(jid, blocked) => self.blocked.set(&jid, blocked),
            DataChange::Push(target, registration) => self.pushes.set(&target, registration),
            DataChange::FastTokens(agent, slots) => self.fast_tokens.set(&agent, slots),
            DataChange::Node(name, config) => {
                if config.is_none() {
                    self.items.retain(|(node, _), _| *node != name);
                    self.subscribers.retain(|(node, _), _| *node != name);
                }
                self.nodes.set(&name, config);
            }
            DataChange::Item(key, item) => self.items.set(&key, item),
            DataChange::Subscriber(key, jids) => self.subscribers.set(&key, jids),
            DataChange::TeamBookmark(room, origin) => self.team_bookmarks.set(&room, origin),
            DataChange::Archive(archive) => self.archive = archive,
            DataChange::Imported(mark) => self.imported = mark,
            DataChange::Merged(mark) => self.merged = mark,
            DataChange::Preferences(preferences) => self.preferences = preferences,
            DataChange::Offline(index, bytes) => self.offline.set(&index, bytes),
            DataChange::Pending(index, pending) => self.pending.set(&index, pending),
            DataChange::TrackedSince(index) => self.tracked_since = index,
            DataChange::Synced(index) => self.synced = index,
            DataChange::Wipe(key, due) => self.wipes.set(&key, due),
            DataChange::LastActivity(activity) => self.last_activity = activity,
        }
    }

    /// The changes that turn this data into `target`, for checkpoints and snapshots.
    pub fn changes_to(&self, target: &AccountData) -> Vec<DataChange> {
        fn changed<T: PartialEq + Clone>(before: &T, after: &T) -> Option<T> {
            (before != after).then(|| after.clone())
        }
        let AccountData {
            vcard,
            contacts,
            roster_version,
            requests,
            blocked,
            pushes,
            fast_tokens,
            nodes,
            items,
            subscribers,
            team_bookmarks,
            archive,
            imported,
            merged,
            preferences,
            offline,
            pending,
            tracked_since,
            synced,
            wipes,
            last_activity,
        } = target;
        let mut all = Vec::from_iter(changed(&self.vcard, vcard).map(DataChange::VCard));
        if !self.contacts.is_clone_of(contacts) {
            let [before, after] = [&self.contacts, contacts].map(LazyRoster::to_map);
            all.extend(before.changes_to(&after).map(|(jid, contact)| DataChange::Contact(jid, contact)));
        }
        all.extend(changed(&self.roster_version, roster_version).map(DataChange::RosterVersion));
        all.extend(self.requests.changes_to(requests).map(|(jid, request)| DataChange::Request(jid, request)));
        all.extend(self.blocked.changes_to(blocked).map(|(jid, blocked)| DataChange::Blocked(jid, blocked)));
        all.extend(self.pushes.changes_to(pushes).map(|(target, registration)| DataChange::Push(target, registration)));
        all.extend(self.fast_tokens.changes_to(fast_tokens).map(|(agent, slots)| DataChange::FastTokens(agent, slots)));
        all.extend(self.nodes.changes_to(nodes).map(|(name, config)| DataChange::Node(name, config)));
        all.extend(self.items.changes_to(items).map(|(key, item)| DataChange::Item(key, item)));
        all.extend(self.subscribers.changes_to(subscribers).map(|(key, jids)| DataChange::Subscriber(key, jids)));
        all.extend(self.team_bookmarks.changes_to(team_bookmarks).map(|(room, origin)| DataChange::TeamBookmark(room, origin)));
        all.extend(changed(&self.archive, archive).map(DataChange::Archive));
        all.extend(changed(&self.imported, imported).map(DataChange::Imported));
        all.extend(changed(&self.merged, merged).map(DataChange::Merged));
        all.extend(changed(&self.preferences, preferences).map(DataChange::Preferences));
        all.extend(self.offline.changes_to(offline).map(|(index, bytes)| DataChange::Offline(index, bytes)));
        all.extend(self.pending.changes_to(pending).map(|(index, pending)| DataChange::Pending(index, pending)));
        all.extend(changed(&self.tracked_since, tracked_since).map(DataChange::TrackedSince));
        all.extend(changed(&self.synced, synced).map(DataChange::Synced));
        all.extend(self.wipes.changes_to(wipes).map(|(key, due)| DataChange::Wipe(key, due)));
        all.extend(changed(&self.last_activity, last_activity).map(DataChange::LastActivity));
        all
    }

    /// What the nodes of the account's sessions need to know of this data.
    pub fn profile(&self) -> Profile {
        Profile {
            avatar: self.hash_for_rooms(),
            blocklist: self.blocked.clone(),
            has_blocklist: !self.blocked.entries().is_empty(),
            push_sessions: self.pushes.entries().iter().filter_map(|(_, registration)| registration.session).collect(),
            rooms: None,
            has_carbons: false,
        }
    }

    /// The profile for the node of one session.
    pub fn profile_for(&self, bound: &BoundSession) -> Profile {
        let profile = self.profile();
        let rooms = profile.push_sessions.contains(&bound.session.id).then(|| push::phone_rooms(self, bound));
        let rooms = rooms.filter(|rooms| *rooms != PhoneRooms::default()).map(Arc::new);
        Profile { rooms, has_carbons: bound.is(|state| state.has_carbons), ..profile }
    }
}

/// The part of an account's data that affects stanzas which do not pass the account's home. The home sends it to the node of each
/// session, and again when it changes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Profile {
    /// The hash of the avatar, if everybody may see it; empty if the user has turned it off. The node adds it to the session's
    /// presence in rooms.
    pub avatar: Option<Arc<str>>,
    /// The node applies it to what occupants of rooms send to the session alone.
    pub blocklist: Blocklist,
    /// Whether the account blocks anybody. If so, even its chat states must pass its home.
    pub has_blocklist: bool,
    /// The ids of the sessions that have enabled push.
    pub push_sessions: Vec<u64>,
    /// `None` if the session has no push, or there is nothing to know of its rooms.
    pub rooms: Option<Arc<PhoneRooms>>,
    /// Whether the session has enabled carbons. The node drops those of rooms otherwise.
    pub has_carbons: bool,
}
